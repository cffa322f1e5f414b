// The registry: all agents with their endpoints and capabilities, the leases of registered agents,
// and the agents that have just left. Control thread only.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>

#include "controlplane/registry/agent_finder.hpp"
#include "controlplane/registry/contacts.hpp"
#include "controlplane/registry/credentials/lease_sweep.hpp"
#include "controlplane/registry/departures.hpp"
#include "controlplane/registry/directory.hpp"
#include "controlplane/registry/inherited_drains.hpp"
#include "controlplane/registry/leases.hpp"
#include "controlplane/registry/other_routers.hpp"
#include "controlplane/registry/revocations.hpp"
#include "controlplane/registry/selector_finder.hpp"
#include "controlplane/registry/unusable_agents.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

// A router sets all of these. The defaults describe a registry without a network or a store.
struct RegistryParts {
  AdmissionChecks admission = {};
  std::function<void()> wake_sweep = [] {};
  Revocations::Effect revocation_effect = Revocations::immediate_effect;
  std::size_t remembered_passes = PassHistory::kCapacity;
};

struct Registry {
  explicit Registry(const SipKey& key, RegistryParts parts = {})
      : directory(key, std::move(parts.admission)),
        leases(directory, departures, key, parts.remembered_passes),
        sweep(*this, std::move(parts.wake_sweep)),
        revocations(std::move(parts.revocation_effect)) {
    directory.observe(unusable);
    directory.observe(inherited_drains);
  }

  const AgentTable& agents() const { return directory.agents(); }
  std::size_t memory_bytes() const { return agents().memory_bytes() + leases.memory_bytes(); }
  // Adds an agent at an operator's request, through the API. `spec` need not have been checked.
  // Errors: those of check_spec() and Directory::claim().
  Result<std::uint32_t> add(const AgentSpec& spec, Time now) {
    if (auto ok = check_spec(spec.id, spec.name, spec.capabilities); !ok) {
      return std::unexpected(ok.error());
    }
    const auto claimed = directory.claim(
        spec, ClaimSource::kCommand, static_cast<std::uint32_t>(now.realtime_ns / kNsPerSecond));
    if (!claimed) return std::unexpected(claimed.error());
    return claimed->slot;
  }
  // Removes an agent. Remembers its last request, if it registered itself, so that the request
  // cannot be replayed. Fails with kNotFound if there is no such agent.
  Status remove(const Id& id, Time now) {
    const auto slot = agents().find(id);
    const Lease* lease = slot == kNoIndex ? nullptr : leases.find(agents().at(slot));
    if (lease != nullptr) {
      departures.add(id, {lease->request_timestamp_ns, now.monotonic_ns + Departures::kKeptNs,
                          agents().at(slot).tenant});
    }
    return directory.remove(id);
  }

  Contacts contacts;
  UnusableAgents unusable;
  Directory directory;
  InheritedDrains inherited_drains{directory.agents()};
  Departures departures{directory};
  Leases leases;
  LeaseSweep sweep;
  Revocations revocations;
};

}  // namespace sluice::controlplane
