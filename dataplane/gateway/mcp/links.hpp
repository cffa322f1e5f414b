// Rewrites resource URIs for /mcp. Two servers may use the same URI, and any gateway may get the
// request to read it, so a URI is marked with its server's name: file:///a becomes
// sluice-mcp.NAME.file:///a. Hosts recognise a tool's UI pages by their scheme, so ui://a becomes
// ui://sluice-mcp.NAME.a. HTTP and HTTPS links stay as they are. Any thread may call these
// functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/json.hpp"

namespace sluice::gateway::mcp {

// Identifies the tool, prompt or resource that a name or URI at /mcp stands for.
struct ServerItem {
  std::string server;
  std::string name;  // The server uses this name. For a resource, it is the URI.
};

// Adds the server's mark to a URI or URI template.
std::string marked(std::string_view server, std::string_view uri);
// Reverses marked(). Returns nullopt if the URI has no valid mark.
std::optional<ServerItem> link_in(std::string_view uri);

// Marks the links in a result of a tool, a prompt or a resource. Returns nothing if it has none.
std::optional<std::string> result_with_marks(std::string_view server, Json result);
// Returns a tool's `_meta` with the URI of its UI page marked.
std::string meta_with_marks(std::string_view server, Json meta);
// Removes this server's mark from all URIs in the arguments. Returns nullopt if they contain no
// mark of any server.
std::optional<std::string> without_marks(std::string_view server, Json arguments);

}  // namespace sluice::gateway::mcp
