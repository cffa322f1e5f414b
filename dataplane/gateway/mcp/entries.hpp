// Converts a server's tools, prompts and resources into entries for the combined lists at /mcp. A
// client rejects a whole list for one malformed entry, so each entry is repaired if possible, and
// otherwise omitted. Legacy clients use an MCP revision that begins with `initialize`. Any thread
// may call these functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/mcp/request.hpp"

namespace sluice::gateway::mcp {

enum class ListKind : std::uint8_t { kTools, kPrompts, kResources, kTemplates, kInstructions };

// Returns whether a caller who may use only some tools of a server gets this kind of list.
constexpr bool is_tool_access(ListKind kind) noexcept {
  return kind == ListKind::kTools || kind == ListKind::kInstructions;
}

// Describes how one kind of list is requested and returned in JSON-RPC.
struct ListForm {
  std::string_view method;
  std::string_view member;  // This member of the result contains the list.
  std::string_view key;     // This member of an entry contains its name.
};
const ListForm& form_of(ListKind kind) noexcept;

struct ListEntry {
  std::string name;         // The server uses this name. For a resource, it is the URI.
  std::string listed_name;  // Clients see this name at /mcp.
  std::string json;  // The definition has the listed name. Instructions are plain text instead.
  std::string legacy_json = {};  // Legacy clients get this definition instead, unless it is empty.
  // Clients must repeat these arguments of the tool in HTTP headers.
  std::vector<MirroredArgument> mirrored = {};
  std::string mended = {};  // This text tells the operator what the gateway has changed.
  // For a tool of an SDK's App, this capability leads directly to the tool's function.
  std::string function = {};
  // If not all replicas of an App have the tool, these are some that do.
  std::vector<Id> replicas = {};

  std::size_t memory_bytes() const noexcept;
  friend bool operator==(const ListEntry&, const ListEntry&) = default;
};

// The error says why the entry is left out.
std::expected<ListEntry, std::string> read_entry(std::string_view server, ListKind kind, Json json);
// Repairs one server's result of tools/list for a legacy client. Returns nullopt if it has no
// tools.
std::optional<std::string> tools_for_legacy_client(const JsonObject& result);

// Models accept tool names of 64 characters, and hosts prepend their own name for the gateway.
inline constexpr std::size_t kMostListedName = 48;
// Names that release 0.3.0 shortened to this length can still be called.
inline constexpr std::size_t kMostLegacyListedName = 64;
// Returns SERVER__TOOL. If that is longer than `most` or has characters that hosts reject, it
// returns a shortened form that ends in a hash.
std::string listed_name_of(std::string_view server, std::string_view tool,
                           std::size_t most = kMostListedName);
// Returns whether the name ends like such a shortened form.
bool may_be_fitted(std::string_view listed_name);

}  // namespace sluice::gateway::mcp
