// Counts this router's agents by capability and tenant, and remembers the numbers that were
// announced to the other routers. An agent whose host is not responding is not counted, so that the
// others send messages elsewhere. OwnLog passes on the changes of the registry, and sends the
// offers with its batches. Control thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/frames.hpp"
#include "controlplane/cluster/replication/protocol/offer.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::replication {

class OwnOffers {
 public:
  using Offers = google::protobuf::RepeatedPtrField<Offer>;

  // Takes the first step of take_existing(); the numbers from it are treated as announced.
  OwnOffers(const controlplane::AgentTable& agents, const SipKey& sum_key);
  // Counts more of the agents that existed before this object. Returns whether some are left.
  bool take_existing();

  // Sets the function that returns whether messages can reach the agent in `slot`, as far as this
  // is known. Without this function, all agents count.
  void set_reachability(std::function<bool(std::uint32_t slot)> is_reachable) {
    is_reachable_ = std::move(is_reachable);
    for (std::uint32_t slot = 0; slot < std::min(taken_, agents_.slots_end()); ++slot)
      if (agents_.at(slot).is_used()) agent_changed(slot);
  }
  // Call this when the agent became reachable or unreachable.
  void agent_changed(std::uint32_t slot);
  // Call these for the changes that a RegistryObserver gets, after `is_reachable` has seen them.
  void agent_added(std::uint32_t slot) { agent_changed(slot); }
  void agent_removed(std::uint32_t slot);
  void member_added(std::uint32_t capability, std::uint32_t slot) { count(capability, slot, +1); }
  void member_removed(std::uint32_t capability, std::uint32_t slot) { count(capability, slot, -1); }

  bool has_changes() const { return !changed_.empty(); }
  // Appends up to kMostOffers changes, and marks them as announced to the other routers.
  void take_changes(Offers& to);

  std::size_t size() const { return by_key_.size(); }
  // All announced offers have positions below end().
  std::uint32_t end() const { return entries_.end(); }
  // Appends the offer at this position, if there is one and it is in a wanted bucket.
  void append(Offers& to, const std::vector<bool>& wanted, std::uint32_t position) const;
  std::uint64_t sum() const { return sum_; }
  void add_to(std::span<std::uint64_t> sums) const;

 private:
  struct Entry {
    OfferKey key;
    std::string name;
    std::uint32_t agents = 0;
    std::uint32_t told = 0;
    std::uint64_t hash = 0;  // of the offer as last announced
    bool is_queued = false;
  };

  void count(std::uint32_t capability, std::uint32_t slot, int sign);
  bool is_away(std::uint32_t slot) const { return slot < away_.size() && away_[slot]; }
  std::uint32_t position_of(std::uint32_t capability, std::uint16_t tenant);

  const controlplane::AgentTable& agents_;
  SipKey sum_key_;
  std::function<bool(std::uint32_t)> is_reachable_;
  std::vector<bool> away_;  // by slot: the agent is not counted, because it cannot be reached
  controlplane::SlotArray<Entry> entries_;
  std::unordered_map<OfferKey, std::uint32_t, OfferKeyHash> by_key_;
  std::deque<std::uint32_t> changed_;  // positions in entries_, each once
  std::uint64_t sum_ = 0;
  std::uint32_t taken_ = 0;  // agents from this slot on are ignored; kNoIndex: none is
};

}  // namespace sluice::replication
