// How the gateway finds the keys of its issuer (RFC 8414, in the order of MCP's chapter on
// authorization), and how clients find that issuer (RFC 9728). No sockets; any thread.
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
  std::uint64_t number = 0;  // rises
  std::string issuer;
  std::string ca_file = {};
  std::string keys_url = {};  // or a file; empty: the issuer's metadata has it
};

struct FetchedKeys {
  std::string url;
  KeySet set;
};

// Returns the content of a URL or file.
using Download = std::function<Result<std::string>(const std::string& url)>;

Result<FetchedKeys> fetch_keys(const KeyRequest& request, const Download& download);

// The document for a request's path; nothing if that is not the path of one.
std::optional<std::string> resource_metadata(const config::Gateway& settings,
                                             const HttpRequest& request);
// Returns the URL of the document that leads the client of this request to the issuer.
std::string resource_metadata_url(const config::Gateway& settings, const HttpRequest& request);

}  // namespace sluice::gateway
