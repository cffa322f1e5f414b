// Measures the bounded tables of the control plane in which a tenant's live entries can run out of
// room, for the problem near_capacity and its metric. registry/README.md lists all bounded tables.
// Control thread only.
#pragma once

#include <vector>

#include "controlplane/api/health/capacity.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::controlplane {

class AddressBook;
class Selectors;
struct Registry;

struct CapacitySources {
  const Registry& registry;
  const Tenants& tenants;
  const AddressBook& addresses;
  const Selectors& selectors;
};

// Returns one result for each table and each tenant that uses it. A table without such a tenant has
// one empty result.
std::vector<health::Capacity> measure_capacities(const CapacitySources& sources);

}  // namespace sluice::controlplane
