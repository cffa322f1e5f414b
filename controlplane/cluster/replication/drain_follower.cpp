#include "controlplane/cluster/replication/drain_follower.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::replication {
namespace {

// An agent also disappears from the list when its first router loses it. The standby then takes
// over within this time; otherwise an operator has ended the drain.
constexpr std::uint64_t kTakeOverNs = 2 * kNsPerSecond;

const RosterExchange::Received& drained_in(const RosterExchange& rosters) {
  static const Id kAddress = id_of_name(kDrainingName);
  return rosters.find(kAddress);
}

}  // namespace

bool DrainFollower::is_drained(const Id& agent, std::uint16_t tenant) const {
  return std::ranges::any_of(drained_in(rosters_), [&](const auto& entry) {
    return entry.first.second == tenant && claims_.is_up(entry.first.first) &&
           std::ranges::binary_search(entry.second->replicas, agent, {},
                                      &controlplane::ListedReplica::id);
  });
}

bool DrainFollower::set_draining(std::uint32_t slot, bool draining) {
  return controlplane::is_draining(directory_.agents(), slot) == draining ||
         directory_.set_capability(slot, std::string(kDrainingName), draining).has_value();
}

// A drain may have ended while this control plane was down.
void DrainFollower::adopt_restored(std::uint64_t now_ns) {
  constexpr std::uint64_t kFirstListsNs = 15 * kNsPerSecond;
  const controlplane::AgentTable& agents = directory_.agents();
  if (agents.capabilities().find(id_of_name(kDrainingName)) == kNoIndex) return;
  for (std::uint32_t slot = 0; slot < agents.slots_end(); ++slot) {
    const controlplane::Agent& agent = agents.at(slot);
    if (agent.is_used() && agent.standby && controlplane::is_draining(agents, slot))
      listed_ns_[agent.id] = now_ns + kFirstListsNs;
  }
}

void DrainFollower::tick(std::uint64_t now_ns) {
  if (!std::exchange(has_started_, true)) adopt_restored(now_ns);
  const controlplane::AgentTable& agents = directory_.agents();
  const auto find_standby = [&agents](const Id& id) {
    const std::uint32_t slot = agents.find(id);
    return slot != kNoIndex && agents.at(slot).waits ? slot : kNoIndex;
  };
  for (const auto& [origin, roster] : drained_in(rosters_)) {
    if (!claims_.is_up(origin.first)) continue;
    for (const controlplane::ListedReplica& replica : roster->replicas) {
      const std::uint32_t slot = find_standby(replica.id);
      if (slot != kNoIndex && agents.at(slot).tenant == origin.second && set_draining(slot, true))
        listed_ns_[replica.id] = now_ns;
    }
  }
  std::erase_if(listed_ns_, [&](const auto& entry) {
    if (now_ns < entry.second + kTakeOverNs) return false;
    const std::uint32_t slot = find_standby(entry.first);
    return slot == kNoIndex || set_draining(slot, false);
  });
}

}  // namespace sluice::replication
