// Maps each id to one agent, even if several claim it (claim.hpp decides), and notifies the
// observers of every change. Does not depend on ports, neighbours, leases or disks. Control thread
// only; time is injected.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "controlplane/registry/admission.hpp"
#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/claim.hpp"
#include "controlplane/registry/observer.hpp"

namespace sluice::controlplane {

class Directory {
 public:
  Directory(const SipKey& key, AdmissionChecks checks)
      : table_(key), admission_(std::move(checks)) {}

  const AgentTable& agents() const { return table_; }
  // Observers are notified in the order in which they were added.
  void observe(RegistryObserver& observer) { observers_.push_back(&observer); }
  // Decides who may enter.
  Admission& admission() { return admission_; }
  const Admission& admission() const { return admission_; }

  struct Granted {
    std::uint32_t slot = kNoIndex;
    bool fresh = false;  // the agent is new, or replaced another one with the same id
    bool moved = false;  // the agent is the same, but has another endpoint
    bool role = false;   // the same agent has become a standby, or is one no longer
    bool other = false;  // other data changed that must survive a restart
    Endpoint before;     // the previous endpoint, if moved
  };
  // Adds the agent or updates the existing one, as prefer() decides. The names in `spec` must have
  // been checked (check_spec). Errors: kAlreadyExists, kExhausted, kInvalidArgument, and
  // kUnavailable if the agent is new and cannot be stored.
  Result<Granted> claim(const AgentSpec& spec, ClaimSource source, std::uint32_t added_s);
  // Returns an error if the agent that now has this id would keep it against the claim. Succeeds if
  // the id is free.
  Status check_claim(const Id& id, const Claim& next) const;
  // Removes the agent. Fails with kNotFound if there is no such agent.
  Status remove(const Id& id);
  // Removes all agents for which `gone` returns true.
  void remove_if(const std::function<bool(const Agent&)>& gone);
  // The same, but leaves the agents that have registered themselves, and takes no time for them.
  void remove_listed_if(const std::function<bool(const Agent&)>& gone);
  // Call this a little before claim(), whose data is far away in memory.
  void prefetch(const Id& id) const {
    table_.prefetch(table_.hash_of(id));
    for (const auto* observer : observers_)
      observer->agent_expected(id);
  }
  // Call this before many agents are added.
  void reserve(std::size_t agents) { table_.reserve(agents); }
  // Sets whether the agent, which must be a standby, waits for its first router to fail. A new one
  // waits. One from the store does not, because it may have been in use when the process ended.
  void set_waits(std::uint32_t slot, bool waits);
  // Adds or removes a capability of the agent. The change lasts until the agent registers other
  // capabilities. Returns whether that changed anything. Error: kExhausted if the agent has too
  // many.
  Result<bool> set_capability(std::uint32_t slot, const std::string& name, bool offered);
  // Records that a configured agent is also part of a later configuration.
  void keep_configured(const Id& id, std::uint8_t generation);

  // Used by Leases: sets the lease of a registered agent, and notifies the observers that the
  // record of an id changed.
  void set_lease(std::uint32_t slot, std::uint32_t lease) { table_.set_lease(slot, lease); }
  void record_changed(const Id& id, std::uint16_t tenant);

 private:
  Result<Granted> insert(const AgentSpec& spec, ClaimSource source, std::uint32_t added_s);
  Result<Granted> change(std::uint32_t slot, const AgentSpec& spec, ClaimSource source,
                         std::uint32_t added_s);
  void erase(std::uint32_t slot);
  bool set_capabilities(std::uint32_t slot, std::span<const std::string> names);

  AgentTable table_;
  std::vector<RegistryObserver*> observers_;
  Admission admission_;
};

}  // namespace sluice::controlplane
