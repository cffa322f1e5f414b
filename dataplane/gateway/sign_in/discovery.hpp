// Finds the OAuth issuer's keys (RFC 8414, in the order of MCP's chapter on authorization), and
// tells clients who that issuer is (RFC 9728). There are no sockets here. Any thread may use this
// file.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "config/gateway.hpp"
#include "dataplane/gateway/common/request.hpp"
#include "dataplane/gateway/sign_in/keys.hpp"

namespace sluice::gateway {

struct KeyRequest {
  // The number increases with each request, so that stale answers are ignored.
  std::uint64_t number = 0;
  std::string issuer;
  std::string ca_file = {};
  // This is the URL or file of the keys. If it is empty, it is read from the issuer's metadata.
  std::string keys_url = {};
};

struct FetchedKeys {
  std::string url;
  KeySet set;
};

// Returns the content of a URL or file.
using Download = std::function<Result<std::string>(const std::string& url)>;

Result<FetchedKeys> fetch_keys(const KeyRequest& request, const Download& download);

// Returns the protected resource metadata that the request's path names. Returns nullopt for other
// paths, and if sign-in is off.
std::optional<std::string> resource_metadata(const config::Gateway& settings,
                                             const HttpRequest& request);
// Returns the URL of the document that leads the client of this request to the issuer.
std::string resource_metadata_url(const config::Gateway& settings, const HttpRequest& request);

}  // namespace sluice::gateway
