// Decides what a client may call, from the scopes of its pass and, for a signed-in user, also the
// grants. The same rules apply to new calls, and to open calls after a change. Any thread may use
// this file.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/refusals.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::gateway {

// Holds the properties of a call that need permission.
struct AccessTarget {
  std::string to;  // This is "@CAPABILITY", "*CAPABILITY", or an agent's name or id.
  bool is_tool_access =
      false;              // The call only greets an MCP server, lists its tools, or calls one.
  std::string tool = {};  // This MCP tool is called, named as at its server.
};

class Rights {
 public:
  // Only `call` and `tools` of the claims are used. `grants` is null unless the client is a user,
  // and must then allow something, because empty claims allow everything.
  Rights(const agent::PassClaims& pass, const agent::PassClaims* grants);

  bool is_user() const noexcept { return agent::limits_calls(grants_); }
  // Returns whether the pass or the grants restrict calls at all.
  bool limits_calls() const noexcept { return is_user() || agent::limits_calls(pass_); }
  // Returns whether the pass and the grants both allow every call to this capability.
  bool may_call(std::string_view capability) const;
  // Works like may_call(), but is also true for an MCP server of which some tools are allowed.
  bool may_reach(std::string_view capability) const;
  // Returns whether this tool of mcp/`server` is allowed.
  bool may_use(std::string_view server, std::string_view tool) const;
  // Returns whether the pass, or the grants, name tools and no capability.
  bool has_only_tools() const noexcept;

  // These return the refusal of a call that is not allowed.
  std::optional<Failure> denial_of(std::string_view to, bool is_tool_access) const;
  std::optional<Failure> denial_of(const AccessTarget& target) const;
  // Returns true if every pattern of `other` is also a pattern here.
  bool includes(const Rights& other) const;

  friend bool operator==(const Rights&, const Rights&) = default;

 private:
  std::string explain_denial(std::string_view name) const;

  agent::PassClaims pass_;
  agent::PassClaims grants_;
};

}  // namespace sluice::gateway
