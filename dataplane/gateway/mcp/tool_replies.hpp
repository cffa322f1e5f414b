// Reads and rewrites what a server says about its tools, for the client that has asked. Any thread
// may call these functions.
#pragma once

#include <string>
#include <string_view>

#include "dataplane/gateway/mcp/server_lists.hpp"

namespace sluice::gateway::mcp {

// Reduces a result of server/discover to the capability `tools`, without change notifications.
std::string with_only_tools(const JsonObject& discovered);

// Removes the tools that the caller may not use from a result of tools/list.
std::string with_allowed_tools(const JsonObject& page, const FleetCaller& caller,
                               std::string_view server);

// Returns whether an "invalid params" error is an App's rejection of a tool that it lacks. Other
// errors with that code could follow a call that has run, for example at a bridge that shares the
// server's name.
bool says_unknown_tool(Json error);

// Completes one replica's list with the tools that only other replicas have.
std::string with_all_tools(const JsonObject& page, const ServerList& all);

}  // namespace sluice::gateway::mcp
