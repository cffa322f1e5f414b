// How a failure is written for a client of HTTP. A request of JSON-RPC gets an error of JSON-RPC
// with its id, because the clients of MCP and A2A read nothing else. Plain values; any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/gateway.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/common/request.hpp"

namespace sluice::gateway {

// The body of a response of the type application/problem+json.
std::string problem_for(const HttpRequest& request, const Failure& failure);

struct LastEvent {
  std::string_view name;
  std::string data;
};
LastEvent last_event_for(const HttpRequest& request, const Failure& failure);

// The value of WWW-Authenticate (RFC 6750, 3). `scopes` are those that the client should request.
std::string challenge_for(const config::Gateway& settings, const HttpRequest& request,
                          const Failure& failure, const std::vector<std::string>& scopes);

}  // namespace sluice::gateway
