// How the gateway finds the keys of its issuer (RFC 8414, in the order of MCP's chapter on
// authorization), and how clients find that issuer (RFC 9728). No sockets; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "config/gateway.hpp"
#include "dataplane/gateway/sign_in/keys.hpp"

namespace sluice::gateway {

struct KeyRequest {
  std::uint64_t number = 0;  // rises
  std::string issuer;
  std::string ca_file = {};
  std::string keys_url = {};  // empty: the issuer's metadata has it
};

struct FetchedKeys {
  std::string url;
  KeySet set;
};

// Returns the body at a URL. The error is kNotFound if the server has answered, but not with 200.
using Download = std::function<Result<std::string>(const std::string& url)>;

Result<FetchedKeys> fetch_keys(const KeyRequest& request, const Download& download);

// The document for a request's path; nothing if that is not the path of one.
std::optional<std::string> resource_metadata(const config::Gateway& settings,
                                             std::string_view path);
// The parameters of WWW-Authenticate that lead a client from this path to the issuer.
std::string sign_in_parameters(const config::Gateway& settings, std::string_view path);

}  // namespace sluice::gateway
