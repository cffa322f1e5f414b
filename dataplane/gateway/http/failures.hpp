// Formats failures for HTTP clients. A JSON-RPC request gets a JSON-RPC error with its id, because
// MCP and A2A clients read nothing else. Any thread may use this file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/gateway.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/common/request.hpp"

namespace sluice::gateway {

// Returns the body of an application/problem+json response.
std::string problem_for(const HttpRequest& request, const Failure& failure);

struct LastEvent {
  std::string_view name;
  std::string data;
};
// Returns the server-sent event that ends a stream with this failure.
LastEvent last_event_for(const HttpRequest& request, const Failure& failure);

// Returns the value of WWW-Authenticate (RFC 6750, 3). The client should request these `scopes`.
std::string challenge_for(const config::Gateway& settings, const HttpRequest& request,
                          const Failure& failure, const std::vector<std::string>& scopes);

}  // namespace sluice::gateway
