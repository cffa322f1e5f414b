// Declares the routes that interpret their requests: MCP, A2A, jobs, and the list of capabilities.
// A route returns the handler of its exchange, or nullptr if it has already responded. Use it from
// one thread only.
#pragma once

#include <cstdint>
#include <memory>

#include "dataplane/gateway/http/exchange.hpp"

namespace sluice::gateway {

// Serves /mcp and /mcp/NAME.
std::unique_ptr<Handler> serve_mcp(Exchange& exchange);
// Serves the paths below kJobsPath, and a POST to /any/ or /agent/ with mode=job.
std::unique_ptr<Handler> serve_job(Exchange& exchange);
inline constexpr std::string_view kJobsPath = "/jobs/";
inline constexpr std::string_view kJobListPath = "/jobs";
// Serves GET /capabilities, which lists what the client may call.
std::unique_ptr<Handler> serve_capabilities(Exchange& exchange);
// Serves an A2A agent card below /any/ or /agent/, or the JSON-RPC call for the extended card.
std::unique_ptr<Handler> serve_card(Exchange& exchange);
// Returns whether the request is the JSON-RPC call for the extended card.
bool is_card_call(const HttpRequest& request);
// Serves any other A2A call to /any/ or /agent/. For a request of another protocol, it does nothing
// and returns nullptr.
std::unique_ptr<Handler> serve_if_a2a(Exchange& exchange);
// Returns the request's A2A version as `major << 8 | minor`, or 0 if it names none. The value is
// sent as the message type.
std::uint16_t a2a_version_of(const HttpRequest& request);
inline constexpr std::uint16_t kA2aVersion1 = 0x100;

}  // namespace sluice::gateway
