// Older MCP clients compile the outputSchema of each tool as soon as they receive a list, and
// reject the whole list if one schema fails. They therefore get only the keywords that all drafts
// of JSON Schema and all validators agree on. Any thread may call these functions.
#pragma once

#include <string>

#include "dataplane/gateway/common/json.hpp"

namespace sluice::gateway::mcp {

struct PortableSchema {
  std::string json;
  bool is_changed = false;
};

// The result accepts every value that the given schema accepts, and possibly more.
PortableSchema portable_schema(Json schema);

}  // namespace sluice::gateway::mcp
