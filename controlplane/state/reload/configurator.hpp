// Applies a configuration, the first one and every later one in the same way: passes the new
// settings to each subsystem, which applies only the differences. check() finds conflicts before
// anything is changed. Control thread only.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "config/config.hpp"
#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/registry/inband.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "controlplane/state/records/absent_tenants.hpp"

namespace sluice::controlplane {

Tenants tenants_of(const config::Config& config);
// Returns the entries of the configuration for CapabilityGroups::configure().
std::vector<std::pair<Expression, AddressUse>> addresses_of(const config::Config& config);
link::Settings settings_of(const config::Config& config);

class Configurator {
 public:
  Configurator(Registry& registry, Peers& peers, Programmer& programmer, InBand& inband,
               Tenants& tenants, AbsentTenants& absent_tenants)
      : registry_(registry),
        peers_(peers),
        programmer_(programmer),
        inband_(inband),
        tenants_(tenants),
        absent_tenants_(absent_tenants) {}

  // Returns an error if `next` cannot replace the configuration in effect.
  Status check(const config::Config& next) const;
  // Applies `next`. Call check() first: it finds all conflicts, so that a reload applies either all
  // of `next` or nothing. An error in apply() is a bug in this program, and leaves `next` partly
  // applied. Releases the texts of the agents' files.
  Status apply(config::Config& next, Time now);
  // Begins to end the leases whose names tenants[].names does not allow. Call this when agents
  // have come from the store.
  void drop_misnamed_agents();

 private:
  Status check_peers(const config::Config& next) const;
  Status check_reserved_names(const Tenants& next) const;
  Status check_room(const config::Config& next) const;
  void apply_tenants(const config::Config& next);
  Status apply_peers(const config::Config& next);
  Status apply_agents(config::Config& next, Time now);
  bool is_still_drained(const config::StaticAgent& agent);
  Status put(const config::StaticAgent& agent, std::uint32_t peer, Time now);
  void drop_outdated_peers(const config::Config& next);
  void drop_outdated_agents(const config::Config& next);
  void drop_agents_of_older_configurations();

  Registry& registry_;
  Peers& peers_;
  Programmer& programmer_;
  InBand& inband_;
  Tenants& tenants_;
  AbsentTenants& absent_tenants_;
  std::uint8_t generation_ = 0;
  // Agents that the configuration in effect, and the one before it, list as being drained.
  std::set<Id> drained_;
  std::set<Id> drained_before_;
};

}  // namespace sluice::controlplane
