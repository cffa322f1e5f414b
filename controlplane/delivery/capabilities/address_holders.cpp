#include "controlplane/delivery/capabilities/address_holders.hpp"

#include <algorithm>

namespace sluice::controlplane {

bool AddressHolders::hold(const Use& use, const Id& agent, std::uint64_t now_ns,
                          std::uint64_t until_ns) {
  now_ns_ = now_ns;
  Holders& holders = holders_[use];
  if (std::ranges::find(holders.agents, agent) != holders.agents.end()) return false;
  if (agent.is_nil() || holders.agents.size() == kMostHolders) {
    holders.others_until_ns = until_ns;
  } else {
    holders.agents.push_back(agent);
    by_agent_.emplace(agent, use);
  }
  return revive(use, holders);
}

std::vector<AddressHolders::Use> AddressHolders::agent_left(const Id& agent) {
  std::vector<Use> unused;
  auto at = by_agent_.lower_bound({agent, Use{}});
  for (; at != by_agent_.end() && at->first == agent; at = by_agent_.erase(at)) {
    const Use& use = at->second;
    Holders& holders = holders_.at(use);
    std::erase(holders.agents, agent);
    if (!holders.agents.empty() || holders.others_until_ns > now_ns_) continue;
    std::list<Id>& list = abandoned_[use.tenant];
    holders.place = list.insert(list.end(), use.address);
    holders.is_abandoned = true;
    unused.push_back(use);
  }
  return unused;
}

bool AddressHolders::erase(const Use& use) {
  const auto at = holders_.find(use);
  if (at == holders_.end()) return false;
  const bool was_abandoned = revive(use, at->second);
  for (const Id& agent : at->second.agents)
    by_agent_.erase({agent, use});
  holders_.erase(at);
  return was_abandoned;
}

std::size_t AddressHolders::abandoned_of(std::uint16_t tenant) const {
  const auto list = abandoned_.find(tenant);
  return list == abandoned_.end() ? 0 : list->second.size();
}

bool AddressHolders::revive(const Use& use, Holders& holders) {
  if (!std::exchange(holders.is_abandoned, false)) return false;
  const auto list = abandoned_.find(use.tenant);
  list->second.erase(holders.place);
  if (list->second.empty()) abandoned_.erase(list);
  return true;
}

}  // namespace sluice::controlplane
