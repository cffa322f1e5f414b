// What the engine cannot know for its reports of calls: tools, failures that are written in a
// reply, and calls that end before it has them.
#include <algorithm>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"

namespace sluice::gateway {

std::shared_ptr<const std::string> ClientAgent::tool_of(const Ask& ask) {
  if (ask.tool.empty()) return nullptr;
  return std::make_shared<const std::string>(
      without_credentials(ask.tool.substr(0, 2 * kMaxToolBytes)));
}

void ClientAgent::count_failure(std::string_view to, std::shared_ptr<const std::string> tool,
                                CallFailure failure, const std::optional<Id>& member,
                                std::string_view why, const std::optional<TraceContext>& trace,
                                std::uint16_t code, std::string_view function) {
  auto options = target_of(to, function);
  if (!options) return;
  options->tool = std::move(tool);
  options->trace = trace;
  engine().count_failure(*options, failure, member, why, now_ns(), code);
  touch();
}

void ClientAgent::count_unsent_call(const Ask& ask, const Failure& failure) {
  if (failure.refusal) return;
  const bool is_missing = ask.to.starts_with('@') && !ask.member;
  count_failure(ask.to, tool_of(ask), agentlib::counted_as(failure.reason, is_missing),
                std::nullopt, {}, ask.context);
}

// The end of a reply follows its answer at once, but perhaps in a datagram of its own.
void ClientAgent::end_concluded() {
  std::erase_if(concluded_, [this](const auto& one) {
    const auto [call, until_ns] = one;
    if (!engine().is_open(call)) return true;
    if (now_ns() < until_ns) return false;
    engine().cancel(call, now_ns());
    return true;
  });
}

}  // namespace sluice::gateway
