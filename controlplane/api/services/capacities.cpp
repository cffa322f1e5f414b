#include "controlplane/api/services/capacities.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "controlplane/cluster/replication/protocol/claim_table.hpp"
#include "controlplane/cluster/replication/protocol/offer_table.hpp"
#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/delivery/selectors/selectors.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/tables/name_match_table.hpp"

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
  const SharedRoom& shared_expressions;

  const Shares& shares() const { return registry.directory.admission().shares(); }
  Fill share_of(const Reserves& table) const { return {table.used().of(id), table.limit_of(id)}; }
  Fill share_of(const SharedRoom& room) const { return {room.of(id), room.limit_of(id)}; }
  // Without reserves, a share is the whole table, which the health rows judge by the status.
  Fill reserved_share_of(const Reserves& table) const {
    return table.has_reserves() ? share_of(table) : Fill{};
  }
};

template <class Measured>
struct Row {
  std::string_view table;
  std::string_view remedy;
  Fill (*measure)(const Measured& of);
};

constexpr Row<CapacitySources> kRouterRows[] = {
    {"name-matches", "remove wildcard names from content rules, or make them narrower",
     [](const CapacitySources& of) {
       return Fill{of.name_matches.size(), of.name_matches.capacity()};
     }},
    {"cluster-agents", "remove agents at other routers, or split the cluster",
     [](const CapacitySources& of) {
       return of.claims == nullptr ? Fill{} : Fill{of.claims->size(), of.claims->limit()};
     }},
};

constexpr Row<Subject> kTenantRows[] = {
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
     "raise store.passes, then: systemctl restart sluice-controlplane; otherwise idle passes may "
     "expire without a warning",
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
    {"cluster-expressions",
     "use fewer expressions at this router, or move some of their callers to other routers",
     [](const Subject& of) {
       return of.expression_limit == 0 ? Fill{} : of.share_of(of.shared_expressions);
     }},
    {"cluster-capabilities",
     "serve fewer distinct capabilities at other routers, or split the cluster",
     [](const Subject& of) {
       return of.offers == nullptr ? Fill{} : of.share_of(of.offers->room());
     }},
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

// Returns the room that this router's expressions need at each other router. The result may be too
// high, because it includes plain names from `sluice capability add`.
SharedRoom shared_expressions(const CapacitySources& sources) {
  SharedRoom room(sources.expression_limit);
  for (const auto& [id, tenant] : sources.tenants)
    room.add(id, sources.addresses.needed_of(id));
  return room;
}

}  // namespace
}  // namespace capacities

std::vector<health::Capacity> measure_capacities(const CapacitySources& sources) {
  std::vector<health::Capacity> all;
  for (const auto& row : capacities::kRouterRows) {
    const auto [used, limit] = row.measure(sources);
    all.push_back({row.table, row.remedy, 0, {}, used, limit});
  }
  const SharedRoom expressions = capacities::shared_expressions(sources);
  for (const auto& row : capacities::kTenantRows) {
    const std::size_t before = all.size();
    for (const auto& [id, tenant] : sources.tenants) {
      const auto [used, limit] = row.measure({sources, id, tenant, expressions});
      if (used != 0 && limit != 0)
        all.push_back({row.table, row.remedy, id, tenant.name, used, limit});
    }
    if (all.size() == before) all.push_back({row.table, row.remedy, 0, {}, 0, 0});
  }
  return all;
}

}  // namespace sluice::controlplane
