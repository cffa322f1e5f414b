// A routed tool call is an MCP request that is addressed to the capability of the tool's function,
// such as shop/price. That capability selects the replica and provides the concurrency slot. The
// replica checks access for mcp/shop and delivers the request to the handler of mcp/shop, so a
// caller can do nothing that a request to mcp/shop could not. Plain functions; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sluice/agent.h"
#include "sluice/wire/frame_views.hpp"

namespace sluice::agentlib::tool_call {

// The message type of a routed call, which programs cannot send. A replica repeats it in its accept
// frames, because earlier releases would give the request to the function's own handler.
inline constexpr std::uint16_t kRoutedType = 0xffff;

// Returns whether the frame offers or carries such a call, which must be an unstreamed request.
inline bool is_routed(MessageView frame) noexcept {
  return frame.message_type() == kRoutedType && frame.wants_reply() && !frame.starts_stream();
}

// Returns the capability of a function's MCP server, such as mcp/shop for shop/price.
inline std::string server_of(std::string_view function) {
  return std::string("mcp/").append(function.substr(0, function.find('/')));
}

// A gateway that has not seen a server's list appends this whitespace to a tool call, which leaves
// the JSON value unchanged. An App then redirects the call without running it.
inline constexpr std::string_view kRoutableSuffix = "\t \t\t \t";

// Returns whether a handler's error is such a redirection.
constexpr bool is_redirection(std::uint16_t code, std::string_view text) noexcept {
  return code == 421 && text == "route this call to the tool's function";
}

// Returns true if a failed call has not run, and the gateway will try another route. Only the last
// attempt counts in the statistics.
constexpr bool is_misdirected(bool has_fallback, sluice_reason reason,
                              sluice_delivered delivered) noexcept {
  return has_fallback && delivered == SLUICE_NOT_DELIVERED &&
         (reason == SLUICE_UNREACHABLE || reason == SLUICE_DENIED);
}

}  // namespace sluice::agentlib::tool_call
