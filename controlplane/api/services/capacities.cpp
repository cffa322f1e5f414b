#include "controlplane/api/services/capacities.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/delivery/selectors/selectors.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::controlplane {
namespace capacities {
namespace {

struct Fill {
  std::uint64_t used = 0;
  std::uint64_t limit = 0;  // 0 means that there is none.
};

struct Subject : CapacitySources {
  std::uint16_t id;
  const TenantInfo& tenant;

  const Shares& shares() const { return registry.directory.admission().shares(); }
  Fill share_of(const Reserves& table) const { return {table.used().of(id), table.limit_of(id)}; }
  // Without reserves, a share is the whole table, which the problem table_filling reports.
  Fill reserved_share_of(const Reserves& table) const {
    return table.has_reserves() ? share_of(table) : Fill{};
  }
};

struct Row {
  std::string_view table;
  std::string_view remedy;
  Fill (*measure)(const Subject& of);
};

constexpr Row kRows[] = {
    {"agents", "raise tenants[].agents",
     [](const Subject& of) {
       return Fill{of.registry.agents().counts().of(of.id), of.tenant.agents};
     }},
    {"addresses",
     "raise tenants[].addresses, stop the agents that use them, or undo `sluice capability add`",
     [](const Subject& of) { return Fill{of.addresses.needed_of(of.id), of.tenant.addresses}; }},
    {"selectors",
     "raise tenants[].selectors, stop the agents that subscribe, or undo `sluice selector add`",
     [](const Subject& of) {
       return Fill{of.selectors.table().size_of(of.id), of.tenant.selectors};
     }},
    {"revocations",
     "replace many revocations by a pattern such as 'ci/**', or rotate the tenant's key; then "
     "remove the needless ones with `sluice revoke --undo`",
     [](const Subject& of) {
       return Fill{of.registry.revocations.in_force(of.id), Revocations::kMostInForce};
     }},
    {"pass-history",
     "idle passes may otherwise expire without a warning, so give tasks passes for at most one "
     "day, and revoke the passes that are no longer needed",
     [](const Subject& of) {
       const PassHistory& history = of.registry.leases.credentials().history();
       return Fill{history.needed(of.id), history.limit_of(of.id)};
     }},
    {"groups", "raise dataplane.groups, then: systemctl restart sluice-dataplane",
     [](const Subject& of) { return of.reserved_share_of(of.shares().groups); }},
    {"group-memory", "raise dataplane.group-memory-mb, then: systemctl restart sluice-dataplane",
     [](const Subject& of) { return of.share_of(of.shares().slots); }},
    {"group-routes", "raise dataplane.routes, then: systemctl restart sluice-dataplane",
     [](const Subject& of) { return of.reserved_share_of(of.shares().routes); }},
    // The last two shares bind only tenants with a quota of agents.
    {"members", "raise dataplane.members, then: systemctl restart sluice-dataplane",
     [](const Subject& of) {
       return of.tenant.agents == 0 ? Fill{} : of.reserved_share_of(of.shares().members);
     }},
    {"adjacencies", "raise dataplane.adjacencies, then: systemctl restart sluice-dataplane",
     [](const Subject& of) {
       return of.tenant.agents == 0 ? Fill{} : of.reserved_share_of(of.shares().hosts);
     }},
};

}  // namespace
}  // namespace capacities

std::vector<health::Capacity> measure_capacities(const CapacitySources& sources) {
  std::vector<health::Capacity> all;
  for (const capacities::Row& row : capacities::kRows) {
    const std::size_t before = all.size();
    for (const auto& [id, tenant] : sources.tenants) {
      const auto [used, limit] = row.measure({sources, id, tenant});
      if (used != 0 && limit != 0)
        all.push_back({row.table, row.remedy, id, tenant.name, used, limit});
    }
    if (all.size() == before) all.push_back({row.table, row.remedy, 0, {}, 0, 0});
  }
  return all;
}

}  // namespace sluice::controlplane
