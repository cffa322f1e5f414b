// One tool, prompt or resource of a server, as /mcp lists it. A client refuses a whole list for one
// entry that it does not like, so each is mended if that can be done, or else left out. Plain
// functions; any thread.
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

// Whether a caller gets this list who may use only some tools of its server.
constexpr bool is_tool_access(ListKind kind) noexcept {
  return kind == ListKind::kTools || kind == ListKind::kInstructions;
}

struct ListForm {
  std::string_view method;
  std::string_view member;  // of the result
  std::string_view key;     // the member that names an entry
};
const ListForm& form_of(ListKind kind) noexcept;

struct ListEntry {
  std::string name;              // at its server; that of a resource is its URI
  std::string listed_name;       // at /mcp
  std::string json;              // with that name; instructions are plain text
  std::string legacy_json = {};  // for old clients; empty: the same
  std::vector<MirroredArgument> mirrored = {};
  std::string mended = {};  // what was changed, for the operator
  // An App names the capability of the tool's function.
  std::string function = {};
  // If not all replicas of an App have the tool, these are some that do.
  std::vector<Id> replicas = {};

  std::size_t memory_bytes() const noexcept;
  friend bool operator==(const ListEntry&, const ListEntry&) = default;
};

// The error says why the entry is left out.
std::expected<ListEntry, std::string> read_entry(std::string_view server, ListKind kind, Json json);
// Mends the tools in one server's own list for an old client. Returns nothing if it has none.
std::optional<std::string> tools_for_legacy_client(const JsonObject& result);

// Models take 64 characters, and hosts put their own name of the gateway in front.
inline constexpr std::size_t kMostListedName = 48;
inline constexpr std::size_t kMostLegacyListedName = 64;  // up to release 0.3.0
// Returns NAME__TOOL, or if hosts of models would refuse that, a name that ends in a hash of it.
std::string listed_name_of(std::string_view server, std::string_view tool,
                           std::size_t most = kMostListedName);
// Whether this may be a name of the second kind.
bool may_be_fitted(std::string_view listed_name);

}  // namespace sluice::gateway::mcp
