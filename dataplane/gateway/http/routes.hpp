// The routes that read what they pass on: MCP, A2A, jobs, and the list of capabilities. Each
// is a Route of exchange.hpp. One thread.
#pragma once

#include <cstdint>
#include <memory>

#include "dataplane/gateway/http/exchange.hpp"

namespace sluice::gateway {

// /mcp and /mcp/NAME
std::unique_ptr<Handler> serve_mcp(Exchange& exchange);
// The paths below kJobsPath, and a POST to /any/ or /agent/ with mode=job.
std::unique_ptr<Handler> serve_job(Exchange& exchange);
inline constexpr std::string_view kJobsPath = "/jobs/";
// /capabilities
std::unique_ptr<Handler> serve_capabilities(Exchange& exchange);
// The card below an address of /any/ or /agent/, or a call to that address for the extended card.
std::unique_ptr<Handler> serve_card(Exchange& exchange);
// Whether the request is such a call.
bool is_card_call(const HttpRequest& request);
// Any other call of A2A to /any/ or /agent/. Returns nullptr, and does nothing, if it is none.
std::unique_ptr<Handler> serve_if_a2a(Exchange& exchange);
// The version of A2A that a request names, as the type of its message; 0: none.
std::uint16_t a2a_version_of(const HttpRequest& request);
inline constexpr std::uint16_t kA2aVersion1 = 0x100;

}  // namespace sluice::gateway
