#include "dataplane/gateway/agents/users_pass_monitor.hpp"

#include <utility>

#include "dataplane/gateway/agents/agent.hpp"

namespace sluice::gateway {

UsersPassMonitor::UsersPassMonitor(AgentPool& pool, SignIn& sign_in)
    : pool_(pool),
      sign_in_(sign_in),
      start_timer_(pool.clock(), [this] { start_probe(); }),
      end_timer_(pool.clock(), [this] { probe_.reset(); }) {
  pool.on_user_verdict = [this](const ClientAgent& agent, const Failure* refusal) {
    take_verdict(agent, refusal);
  };
}

void UsersPassMonitor::take_verdict(const ClientAgent& agent, const Failure* refusal) {
  const std::uint64_t pass_id = agent.account().pass.claims.id;
  // A client can repeat the name that it has chosen at any rate, so that starts no probe.
  if (refusal == nullptr || (!agent.was_open() && !agent.has_chosen_name())) {
    sign_in_.note_verdict(pass_id, refusal);
  } else if (agent.was_open() && pass_id == sign_in_.pass().claims.id) {
    start_timer_.after(0);
  }
}

void UsersPassMonitor::start_probe() {
  if (probe_ || sign_in_.pass_is_refused()) return;
  auto probe = pool_.bind(sign_in_.pass().text, {.from = {}, .own_agent = this}, *this);
  if (probe) probe_ = *std::move(probe);
}

void UsersPassMonitor::on_end(const Failure& failure) {
  if (failure.refusal == Refusal::kBadPass)
    sign_in_.note_verdict(probe_->account()->pass.claims.id, &failure);
  end_timer_.after(0);
}

}  // namespace sluice::gateway
