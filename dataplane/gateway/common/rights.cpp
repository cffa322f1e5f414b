#include "dataplane/gateway/common/rights.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/names.hpp"

namespace sluice::gateway {

Rights::Rights(const agent::PassClaims& pass, const agent::PassClaims* grants) {
  pass_.call = pass.call;
  pass_.tools = pass.tools;
  if (grants != nullptr) grants_ = *grants;
}

bool Rights::may_call(std::string_view capability) const {
  return !limits_calls() ||
         (check_capability_name(capability).has_value() && agent::may_call(pass_, capability) &&
          agent::may_call(grants_, capability));
}

bool Rights::may_reach(std::string_view capability) const {
  return !limits_calls() ||
         (check_capability_name(capability).has_value() && agent::may_reach(pass_, capability) &&
          agent::may_reach(grants_, capability));
}

bool Rights::may_use(std::string_view server, std::string_view tool) const {
  if (!limits_calls()) return true;
  const std::string capability = std::string("mcp/").append(server);
  const auto allows = [&](const agent::PassClaims& claims) {
    return agent::may_call(claims, capability) ||
           std::ranges::any_of(claims.tools, [&](const std::string& pattern) {
             return agent::fits_tool(pattern, server, tool);
           });
  };
  return allows(pass_) && allows(grants_);
}

bool Rights::has_only_tools() const noexcept {
  const auto has_only = [](const agent::PassClaims& claims) {
    return claims.call.empty() && !claims.tools.empty();
  };
  return has_only(pass_) || has_only(grants_);
}

std::string Rights::explain_denial(std::string_view name) const {
  if (may_reach(name) && !may_call(name))
    return fmt::format(
        "for {}, only tools/list and tools/call of some tools are allowed, at the MCP endpoints",
        name);
  if (is_user())
    return fmt::format("this user may not call {}; see GET /capabilities", cited_text(name));
  if (name == jobs::kCapability)
    return "to use jobs, a restricted pass also needs --call sluice/jobs";
  if (has_only_tools()) return "this pass may call only tools, at the MCP endpoints";
  return fmt::format("this pass may call only {}; give the name of such a capability",
                     fmt::join(pass_.call, ", "));
}

std::optional<Failure> Rights::denial_of(std::string_view to, bool is_tool_access) const {
  if (!limits_calls()) return std::nullopt;
  const bool is_capability = to.starts_with('@') || to.starts_with('*');
  const std::string_view name = to.substr(is_capability ? 1 : 0);
  if (is_capability && (is_tool_access ? may_reach(name) : may_call(name))) return std::nullopt;
  return refused(Refusal::kDenied, explain_denial(name));
}

std::optional<Failure> Rights::denial_of(const AccessTarget& target) const {
  if (auto denial = denial_of(target.to, target.is_tool_access)) return denial;
  const std::string_view server = std::string_view(target.to).substr(target.to.find('/') + 1);
  if (target.tool.empty() || may_use(server, target.tool)) return std::nullopt;
  return refused(Refusal::kDenied, "the tool " + cited_text(target.tool) + " is not allowed");
}

bool Rights::includes(const Rights& other) const {
  const auto has_all = [](const auto& patterns, const auto& wanted) {
    return std::ranges::all_of(
        wanted, [&](const std::string& one) { return std::ranges::count(patterns, one) != 0; });
  };
  const auto covers = [&](const agent::PassClaims& wide, const agent::PassClaims& narrow) {
    return !agent::limits_calls(wide) ||
           (agent::limits_calls(narrow) && has_all(wide.call, narrow.call) &&
            has_all(wide.tools, narrow.tools));
  };
  return covers(pass_, other.pass_) && covers(grants_, other.grants_);
}

}  // namespace sluice::gateway
