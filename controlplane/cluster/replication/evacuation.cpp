#include "controlplane/cluster/replication/evacuation.hpp"

#include <algorithm>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

using controlplane::Agent;
using controlplane::AgentKind;

namespace {

constexpr std::uint64_t kLateNs = kNsPerSecond;  // a heartbeat may come this late
constexpr std::uint32_t kAgentsAtOnce = 16'384;

}  // namespace

void Evacuation::begin(std::uint64_t now_ns, std::uint64_t until_ns) {
  began_ns_ = now_ns;
  until_ns_ = until_ns;
  settled_ = 0;
  moving_.clear();
}

void Evacuation::finish() {
  finished_ = true;
  say_farewell_();
}

// Whether the agent may still go to another router. An agent sends a heartbeat in each third of its
// lease. The reply to the first one informs it that this router is leaving. If the agent then sends
// another heartbeat to this router, it has no second router.
bool Evacuation::may_go(const Agent& agent) const {
  if (agent.kind != AgentKind::kRegistered || agent.standby) return false;
  if (is_handing_over_(agent.id)) return true;
  // If another router has the agent only as standby, the agent has not moved yet.
  const std::uint32_t claim = claims_.find(agent.id);
  if (claim != kNoIndex && claims_.at(claim).kind != ClaimKind::kStandby) return false;
  const auto* lease = registry_.leases.find(agent);
  if (lease == nullptr) return false;
  const std::uint64_t told_by_ns =
      began_ns_ + std::max(1u, lease->granted_s / 3) * kNsPerSecond + kLateNs;
  return lease->renewed_ns <= static_cast<std::int64_t>(told_by_ns) || moving_.contains(agent.id);
}

// Once an agent is known to remain at this router, its slot is not checked again.
bool Evacuation::look_further() {
  const auto& agents = registry_.agents();
  const std::uint32_t end = std::min(agents.slots_end(), settled_ + kAgentsAtOnce);
  while (settled_ < end && !may_go(agents.at(settled_)))
    ++settled_;
  return settled_ == end && end < agents.slots_end();
}

bool Evacuation::is_over() {
  look_further();
  return settled_ >= registry_.agents().slots_end();
}

bool Evacuation::count(Staying& staying, std::size_t most_names) const {
  const auto& agents = registry_.agents();
  const std::uint32_t end = std::min(agents.slots_end(), staying.slot + kAgentsAtOnce);
  for (; staying.slot < end; ++staying.slot) {
    const Agent& agent = agents.at(staying.slot);
    const bool is_here = agent.kind == AgentKind::kRegistered || agent.kind == AgentKind::kStatic;
    if (!is_here || claims_.find(agent.id) != kNoIndex) continue;
    if (++staying.count > most_names) continue;
    staying.first.emplace_back(agent.name_view().empty() ? to_string(agent.id)
                                                         : std::string(agent.name_view()));
  }
  return end < agents.slots_end();
}

}  // namespace sluice::replication
