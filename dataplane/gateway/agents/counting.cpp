// What the engine cannot know for its reports of calls: tools, failures that are written in a
// reply, and calls that end before it has them.
#include <algorithm>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"

namespace sluice::gateway {

std::shared_ptr<const std::string> Agent::tool_of(const Ask& ask) {
  if (ask.tool.empty()) return nullptr;
  return std::make_shared<const std::string>(
      without_credentials(ask.tool.substr(0, 2 * kMaxToolBytes)));
}

void Agent::count_failure(std::string_view to, std::string_view tool, CallFailure failure,
                          const std::optional<Id>& member, std::string_view why) {
  agentlib::CallCounts& counts = engine().call_counts();
  if (!counts.is_on()) return;
  // The same row as in the engine, which has the calls that are made.
  const auto options = target_of(to);
  if (!options) return;
  agentlib::CallKey key{.tool = tool};
  if (options->capability) {
    key.target = CallTarget::kCapability;
    key.name = *options->capability;
  } else if (options->to.capability) {
    key.target = CallTarget::kExpression;
    key.name = options->expression;
  } else if (options->service) {
    key.target = CallTarget::kService;
    key.name = *options->service;
  }
  agentlib::CountedCalls& row = counts.row(key, now_ns());
  if (!member) ++row.calls;
  counts.fail(row, failure, 0, member && *member != Id{} ? &*member : nullptr, why, now_ns());
  touch();
}

void Agent::count_unmade(const Ask& ask, const Failure& failure) {
  if (failure.refusal) return;
  const bool is_missing = ask.to.starts_with('@') && !ask.member;
  CallFailure kind = CallFailure::kOther;
  if (failure.reason == SLUICE_UNREACHABLE)
    kind = is_missing ? CallFailure::kNoMember : CallFailure::kUnreachable;
  if (failure.reason == SLUICE_REFUSED) kind = CallFailure::kHandlerError;
  if (failure.reason == SLUICE_BUSY) kind = CallFailure::kBusy;
  if (failure.reason == SLUICE_TIMEOUT) kind = CallFailure::kTimeout;
  if (failure.reason == SLUICE_LOST_CONTACT) kind = CallFailure::kLostContact;
  const auto tool = tool_of(ask);
  count_failure(ask.to, tool ? std::string_view(*tool) : "", kind, std::nullopt, {});
}

// The end of a reply follows its answer at once, but perhaps in a datagram of its own.
void Agent::end_concluded() {
  std::erase_if(concluded_, [this](const auto& one) {
    const auto [call, until_ns] = one;
    if (!engine().is_open(call)) return true;
    if (now_ns() < until_ns) return false;
    engine().cancel(call, now_ns());
    return true;
  });
}

}  // namespace sluice::gateway
