// Links to resources at /mcp. Two servers may use one URI, and any gateway may get the request to
// read it, so a link carries a mark with its server's name: file:///a becomes
// sluice-mcp.NAME.file:///a. Hosts know the pages of tools by their scheme, so ui://a becomes
// ui://sluice-mcp.NAME.a. Links to the web stay as they are. Plain functions; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/json.hpp"

namespace sluice::gateway::mcp {

// What a name or a link at /mcp stands for.
struct ServerItem {
  std::string server;
  std::string name;  // as the server knows it; that of a resource is its URI
};

// These two take a template, too.
std::string marked(std::string_view server, std::string_view uri);
std::optional<ServerItem> link_in(std::string_view uri);

// Marks the links in a result of a tool, a prompt or a resource. Returns nothing if it has none.
std::optional<std::string> result_with_marks(std::string_view server, Json result);
// Marks the page that the _meta of a tool names.
std::string meta_with_marks(std::string_view server, Json meta);
// Takes this server's mark off all links in the arguments. Returns nothing if none has it.
std::optional<std::string> without_marks(std::string_view server, Json arguments);

}  // namespace sluice::gateway::mcp
