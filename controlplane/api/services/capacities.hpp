// Measures the bounded tables of the control plane in which live entries can run out of
// room, for the problem near_capacity and its metric. registry/README.md lists all bounded tables.
// Control thread only.
#pragma once

#include <cstddef>
#include <vector>

#include "controlplane/api/health/capacity.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::replication {
class ClaimTable;
class OfferTable;
}  // namespace sluice::replication

namespace sluice::controlplane {

class AddressBook;
class NameMatchTable;
class Selectors;
struct Registry;

struct CapacitySources {
  const Registry& registry;
  const Tenants& tenants;
  const AddressBook& addresses;
  const Selectors& selectors;
  const NameMatchTable& name_matches;
  // These three are unset outside a cluster.
  std::size_t expression_limit = 0;  // Each other router accepts this many from this router.
  const replication::ClaimTable* claims = nullptr;
  const replication::OfferTable* offers = nullptr;
};

// Returns one result for each table of the whole router, and for each other table and each tenant
// that uses it. A table without such a tenant has one empty result.
std::vector<health::Capacity> measure_capacities(const CapacitySources& sources);

}  // namespace sluice::controlplane
