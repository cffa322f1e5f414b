#include "dataplane/gateway/common/call_context.hpp"

#include <utility>

#include "sdk/core/engine/caller/call_options.hpp"
#include "sluice/agent/users.hpp"

namespace sluice::gateway {
namespace {

std::unexpected<Failure> invalid_context(std::string text) {
  return std::unexpected(refused(Refusal::kInvalid, std::move(text)));
}

Failure denial_of_user(const agent::PassClaims& pass, const agentlib::User& user) {
  if (pass.users) return refused(Refusal::kDenied, "a signed-in user cannot act for a user");
  return refused(Refusal::kDenied, std::string("this pass may not act for the users of ") +
                                       user.service + "; create a pass with --act-for");
}

}  // namespace

std::expected<CheckedContext, Failure> checked_context(const GivenContext& given,
                                                       const agent::PassClaims& pass,
                                                       bool is_encrypted) {
  if (!given.metadata && !given.user && !given.default_metadata && !given.default_user) return {};
  Result<agentlib::ContextPtr> defaults = nullptr;
  bool omits_user = false;
  if (given.is_carried && is_encrypted) {
    const bool is_covered = given.default_user && agent::may_act_for(pass, *given.default_user);
    omits_user =
        !is_covered && !given.user && !pass.users && !given.default_user.value_or("").empty();
    defaults = agentlib::parse_context(given.default_metadata.value_or(""),
                                       is_covered ? *given.default_user : std::string_view());
  }
  if (!defaults) return invalid_context(defaults.error().message());
  agentlib::CallOptions options;
  const Status ok = agentlib::set_context(
      options, {.metadata = given.metadata, .for_user = given.user}, *std::move(defaults));
  if (!ok) return invalid_context(ok.error().message());
  CheckedContext context{options.context, options.flags, omits_user, !pass.act_for.empty()};
  if (!agentlib::has_explicit_context(options)) return context;
  if (!context.user().empty() && !agent::may_act_for(pass, context.user()))
    return std::unexpected(denial_of_user(pass, *context.values->user));
  if (!given.is_carried)
    return invalid_context("only requests, sends and jobs can have metadata or a user");
  if (!is_encrypted) {
    return invalid_context(
        "metadata and a user need encryption; set the tenant's 'seal' to offered or required");
  }
  return context;
}

}  // namespace sluice::gateway
