// What a client may call: the scopes of its pass and, for a signed-in user, also the grants. The
// same rules decide about new calls and about open calls after a change. Plain values; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/refusals.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::gateway {

// The part of a call that needs permission. The fields have the same meaning as in Ask.
struct AccessTarget {
  std::string to;
  bool is_tool_access = false;
  std::string tool = {};
};

class Rights {
 public:
  // Only `call` and `tools` of the claims are used. `grants` is null unless the client is a user,
  // and must then allow something, because empty claims allow everything.
  Rights(const agent::PassClaims& pass, const agent::PassClaims* grants);

  bool is_user() const noexcept { return agent::limits_calls(grants_); }
  // Caller documents these five functions.
  bool limits_calls() const noexcept { return is_user() || agent::limits_calls(pass_); }
  bool may_call(std::string_view capability) const;
  bool may_reach(std::string_view capability) const;
  bool may_use(std::string_view server, std::string_view tool) const;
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
