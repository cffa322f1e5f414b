// The tenants, and how much of their limits they use.
#include "config/seal.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/delivery/dead_letters/desk.hpp"
#include "controlplane/delivery/selectors/selectors.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

void describe_tenant(const Subsystems& subsystems, std::uint16_t id, const TenantInfo& tenant,
                     api::Tenant& to) {
  to.set_id(id);
  to.set_name(tenant.name);
  for (const auto allowed : tenant.allow)
    to.add_allow(allowed);
  to.set_rate(tenant.rate_per_second);
  to.set_burst(tenant.burst);
  to.set_agents(subsystems.registry.agents().counts().of(id));
  to.set_has_key(!tenant.token_key.empty());
  to.set_only_passes(!tenant.tokens);
  const Leases& leases = subsystems.registry.leases;
  to.set_seal(std::string(config::to_string(tenant.seal)));
  to.set_seal_readable(tenant.seal_readable);
  to.set_can_seal(leases.count(id, Seals::kYes));
  to.set_cannot_seal(leases.count(id, Seals::kNo) +
                     subsystems.registry.agents().counts().static_of(id));
  to.set_seal_unknown(leases.count(id, Seals::kUnknown));
  const auto describe_key = [&](const std::string& key, std::string& text) -> std::uint64_t {
    if (key.empty()) return 0;
    const std::uint32_t number =
        agent::key_id({reinterpret_cast<const std::uint8_t*>(key.data()), key.size()});
    text = agent::key_id_text(number);
    return subsystems.registry.leases.credentials().leases_of_key(id, number);
  };
  to.set_key_agents(describe_key(tenant.token_key, *to.mutable_key()));
  if (tenant.previous_token_key.empty()) return;
  // Leases from the store of an earlier release do not know their key, and end with this one.
  to.set_previous_key_agents(describe_key(tenant.previous_token_key, *to.mutable_previous_key()) +
                             subsystems.registry.leases.credentials().leases_of({.tenant = id}));
}

void add_quotas(const Subsystems& subsystems, std::uint16_t id, const TenantInfo& tenant,
                api::TenantLimits& to) {
  const auto add = [&](const char* key, std::uint64_t used, std::uint64_t limit) {
    auto& quota = *to.add_quotas();
    quota.set_key(key);
    quota.set_used(used);
    quota.set_limit(limit);
  };
  if (tenant.agents != 0)
    add("agents", subsystems.registry.agents().counts().of(id), tenant.agents);
  add("addresses", subsystems.capabilities.book().count_of(id), tenant.addresses);
  if (subsystems.selectors != nullptr)
    add("selectors", subsystems.selectors->table().size_of(id), tenant.selectors);
  if (subsystems.dead_letters == nullptr) return;
  const auto& rings = subsystems.dead_letters->letters.rings();
  const auto ring = rings.find(id);
  if (ring == rings.end() || ring->second.limits.messages == 0) return;
  add("dead-letters", ring->second.letters.size(), ring->second.limits.messages);
  add("dead-letters-mb", ring->second.bytes, ring->second.limits.bytes);
}

}  // namespace

grpc::Status ForwardingService::ListTenants(grpc::ServerContext*, const api::ListTenantsRequest*,
                                            api::ListTenantsReply* reply) {
  control_.run([&] {
    for (const auto& [id, tenant] : subsystems_.tenants)
      describe_tenant(subsystems_, id, tenant, *reply->add_tenants());
  });
  return grpc::Status::OK;
}

grpc::Status ForwardingService::ListLimits(grpc::ServerContext*, const api::ListLimitsRequest*,
                                           api::ListLimitsReply* reply) {
  std::vector<std::uint32_t> with_rate;
  std::vector<api::TenantLimits*> rows;
  control_.run([&] {
    for (const auto& [id, tenant] : subsystems_.tenants) {
      auto& row = *reply->add_tenants();
      describe_tenant(subsystems_, id, tenant, *row.mutable_tenant());
      add_quotas(subsystems_, id, tenant, row);
      if (tenant.rate_per_second == 0) continue;
      with_rate.push_back(id);
      rows.push_back(&row);
    }
  });
  const auto messages = read_gauges(control_, subsystems_, link::Gauge::kTenantMessages, with_rate);
  reply->set_taken_ns(monotonic_ns());
  for (std::size_t i = 0; i < rows.size(); ++i)
    if (const auto count = messages[i]) rows[i]->set_messages(*count);
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
