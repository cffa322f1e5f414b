#include "controlplane/cluster/replication/protocol/own_offers.hpp"

#include <utility>

namespace sluice::replication {
namespace {

void append_to(OwnOffers::Offers& offers, const std::string& name, std::uint16_t tenant,
               std::uint32_t agents) {
  Offer& offer = *offers.Add();
  offer.set_capability(name);
  offer.set_tenant(tenant);
  offer.set_agents(agents);
}

}  // namespace

OwnOffers::OwnOffers(const controlplane::AgentTable& agents, const SipKey& sum_key)
    : agents_(agents), sum_key_(sum_key) {
  take_existing();
  for (Offers told; has_changes(); told.Clear())
    take_changes(told);
}

bool OwnOffers::take_existing() {
  constexpr std::size_t kWorkAtOnce = 65'536;  // agents and their capabilities
  for (std::size_t work = 0; taken_ < agents_.slots_end(); ++work) {
    if (work >= kWorkAtOnce) return true;
    const std::uint32_t slot = taken_++;
    if (!agents_.at(slot).is_used()) continue;
    const auto capabilities = agents_.capabilities().set(agents_.at(slot).capabilities);
    for (const auto capability : capabilities)
      member_added(capability, slot);
    agent_changed(slot);
    work += capabilities.size();
  }
  taken_ = kNoIndex;
  return false;
}

void OwnOffers::agent_changed(std::uint32_t slot) {
  if (slot >= taken_) return;
  const bool away = is_reachable_ && !is_reachable_(slot);
  if (away == is_away(slot)) return;
  const auto count_all = [&](int sign) {
    for (const auto capability : agents_.capabilities().set(agents_.at(slot).capabilities))
      count(capability, slot, sign);
  };
  if (away) count_all(-1);
  if (away_.size() <= slot) away_.resize(slot + std::size_t{1});
  away_[slot] = away;
  if (!away) count_all(+1);
}

void OwnOffers::agent_removed(std::uint32_t slot) {
  if (slot < away_.size()) away_[slot] = false;
}

// Agents behind peers do not belong to this router, and waiting standby agents are members at other
// routers.
void OwnOffers::count(std::uint32_t capability, std::uint32_t slot, int sign) {
  const controlplane::Agent& agent = agents_.at(slot);
  if (slot >= taken_ || agent.peer != kNoIndex || agent.waits || is_away(slot)) return;
  const std::uint32_t position = position_of(capability, agent.tenant);
  Entry& entry = entries_[position];
  entry.agents += static_cast<std::uint32_t>(sign);
  if (!std::exchange(entry.is_queued, true)) changed_.push_back(position);
}

std::uint32_t OwnOffers::position_of(std::uint32_t capability, std::uint16_t tenant) {
  const controlplane::Capability& offered = agents_.capabilities().at(capability);
  const auto [at, fresh] = by_key_.try_emplace({offered.id, tenant}, 0);
  if (fresh) {
    at->second = entries_.allocate();
    entries_[at->second].key = at->first;
    entries_[at->second].name = offered.name;
  }
  return at->second;
}

void OwnOffers::take_changes(Offers& to) {
  for (; !changed_.empty() && to.size() < static_cast<int>(kMostOffers); changed_.pop_front()) {
    Entry& entry = entries_[changed_.front()];
    entry.is_queued = false;
    if (const std::uint32_t now = rounded(entry.agents); now != entry.told) {
      sum_ -= entry.hash;
      entry.told = now;
      entry.hash = hash_of(sum_key_, entry.key, now);
      sum_ += entry.hash;
      append_to(to, entry.name, entry.key.tenant, now);
    }
    if (entry.agents > 0) continue;
    by_key_.erase(entry.key);
    entries_.release(changed_.front());
  }
}

void OwnOffers::append(Offers& to, const std::vector<bool>& wanted, std::uint32_t position) const {
  const Entry& entry = entries_[position];
  if (entry.told > 0 && wanted[entry.hash & (wanted.size() - 1)])
    append_to(to, entry.name, entry.key.tenant, entry.told);
}

void OwnOffers::add_to(std::span<std::uint64_t> sums) const {
  for (std::uint32_t position = 0; position < end(); ++position) {
    const std::uint64_t hash = entries_[position].hash;
    sums[hash & (sums.size() - 1)] += hash;
  }
}

}  // namespace sluice::replication
