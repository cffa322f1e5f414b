// Stores the agents and finds them by id, by slot and by capability. Does not decide who may have
// an id. Only the directory changes it; all others read it. One thread. 64 bytes per agent, plus
// its name and 5 to 11 bytes of index.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "controlplane/registry/agent.hpp"
#include "controlplane/registry/agent_counts.hpp"
#include "controlplane/registry/capabilities.hpp"
#include "controlplane/registry/id_index.hpp"
#include "controlplane/registry/name_arena.hpp"
#include "controlplane/registry/slot_array.hpp"

namespace sluice::controlplane {

class AgentTable {
 public:
  explicit AgentTable(const SipKey& key) : index_(AesIdHash(key), IdOf{&agents_}) {}
  AgentTable(const AgentTable&) = delete;
  AgentTable& operator=(const AgentTable&) = delete;

  std::uint32_t find(const Id& id) const { return index_.find(id); }  // slot or kNoIndex
  // The steps in which many agents are found at once; see IdIndex.
  std::uint64_t hash_of(const Id& id) const { return index_.hash_of(id); }
  void prefetch(std::uint64_t hash) const { index_.prefetch(hash); }
  std::uint32_t guess(std::uint64_t hash) const { return index_.guess(hash); }
  std::uint32_t find(const Id& id, std::uint64_t hash) const { return index_.find(id, hash); }
  const Agent& at(std::uint32_t slot) const { return agents_[slot]; }
  // All slots are below this number. An unused slot holds no agent (see Agent::is_used).
  std::uint32_t slots_end() const { return agents_.end(); }
  // Returns the first slot from `slot` on whose agent has not registered itself, or slots_end().
  // Passes millions of the others quickly.
  std::uint32_t next_listed(std::uint32_t slot) const;
  std::size_t size() const { return agents_.size(); }
  const AgentCounts& counts() const { return counts_; }
  const Capabilities& capabilities() const { return capabilities_; }
  // Calls `visit` for each agent with this capability until `visit` returns false. Agents behind
  // peers come last. An agent may be visited twice.
  void for_each_member(std::uint32_t capability,
                       const std::function<bool(std::uint32_t slot)>& visit) const;
  // The same for the agents of these tenants, in their order, without a look at any other agent. No
  // tenants: all.
  void for_each_member(std::uint32_t capability, std::span<const std::uint16_t> tenants,
                       const std::function<bool(std::uint32_t slot)>& visit) const;
  // Whether these are exactly the agent's capabilities.
  bool has_capabilities(std::uint32_t slot, std::span<const std::string> names) const;
  std::size_t memory_bytes() const;

  void reserve(std::size_t agents) { index_.reserve(agents); }
  // Adds an agent without capabilities.
  std::uint32_t insert(const AgentSpec& spec, std::uint32_t added_s);
  // Replaces the agent's data with the data in `spec`, except its id, its capabilities and an
  // existing name. `added_s` replaces the old time only if the agent becomes a standby, or is one
  // no longer: if several routers claim an agent, the one with the latest time has it.
  void assign(std::uint32_t slot, const AgentSpec& spec, std::uint32_t added_s);
  // Sets whether a standby agent waits. The agent must have no capabilities at the time of the
  // call, because a waiting agent is not listed as a member of any.
  void set_waits(std::uint32_t slot, bool waits) { agents_[slot].waits = waits; }
  void set_lease(std::uint32_t slot, std::uint32_t lease) { agents_[slot].lease = lease; }
  void set_generation(std::uint32_t slot, std::uint8_t generation) {
    agents_[slot].generation = generation;
  }
  // Called for each capability that the agent has gained or lost, unless the agent waits.
  using MemberChange = std::function<void(std::uint32_t capability, bool added)>;
  // Called once after all calls of MemberChange, with the handles of the old and the new set of
  // capabilities, unless the agent waits.
  using SetChange = std::function<void(std::uint32_t before, std::uint32_t after)>;
  bool set_capabilities(std::uint32_t slot, std::span<const std::string> names,
                        const MemberChange& tell, const SetChange& tell_sets);
  // Erases the agent, which must have no capabilities left.
  void erase(std::uint32_t slot);

 private:
  struct IdOf {
    const SlotArray<Agent>* agents;
    const Id& operator()(std::uint32_t slot) const noexcept { return (*agents)[slot].id; }
  };

  static constexpr std::uint32_t kBlock = 1024;  // slots

  void count(std::uint32_t slot, int sign);
  bool is_member(std::uint32_t capability, bool behind_peer, std::uint16_t tenant,
                 std::uint32_t slot) const;

  SlotArray<Agent> agents_;
  NameArena names_;
  IdIndex<AesIdHash, IdOf> index_;
  Capabilities capabilities_;
  AgentCounts counts_;
  std::vector<std::uint16_t> listed_;  // by block: agents that have not registered themselves
};

// Whether the agent has the capability kDrainingName.
bool is_draining(const AgentTable& agents, std::uint32_t slot);

}  // namespace sluice::controlplane
