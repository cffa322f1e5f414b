// Reads and rewrites what a server says about its tools, for the client that has asked. Plain
// functions; any thread.
#pragma once

#include <string>
#include <string_view>

#include "dataplane/gateway/mcp/server_lists.hpp"

namespace sluice::gateway::mcp {

// A server's greeting for a caller who may use only tools, and hears of no changes.
std::string with_only_tools(const JsonObject& discovered);

std::string with_allowed_tools(const JsonObject& page, const FleetCaller& caller,
                               std::string_view server);

// Recognises how Apps since release 0.5.0 reject a tool that they lack. Other errors of this code
// could follow a call that has run, for example at a bridge that shares the server's name.
bool says_unknown_tool(Json error);

// Completes one replica's list with the tools that only other replicas have.
std::string with_all_tools(const JsonObject& page, const ServerList& all);

}  // namespace sluice::gateway::mcp
