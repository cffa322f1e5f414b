#include "controlplane/delivery/selectors/cache_leases.hpp"

namespace sluice::controlplane {

void CacheLeases::Recalls::confirm() {
  while (!waiting.empty() && (open.empty() || open.begin()->first > waiting.front().first)) {
    const Done done = std::move(waiting.front().second);
    waiting.pop_front();
    done();
  }
}

void CacheLeases::grant(std::uint16_t tenant, const Id& publisher, const SmallFilter& asked,
                        SendRecall send, std::uint64_t now_ns) {
  Lease& lease = tenants_[tenant].publishers[publisher];
  lease.until_ns = now_ns + kLeaseNs;
  lease.publisher = publisher;
  lease.asked.add(asked);
  lease.send = std::move(send);
}

void CacheLeases::grant_router(std::uint16_t tenant, std::uint32_t router, const SmallFilter& asked,
                               std::uint64_t now_ns) {
  RouterLease& lease = tenants_[tenant].routers[router];
  if (now_ns >= lease.asked_since_ns + kLeaseNs) {
    lease.asked_before = std::exchange(lease.asked, {});
    lease.asked_since_ns = now_ns;
  }
  lease.until_ns = now_ns + kLeaseNs;
  lease.asked.add(asked);
}

void CacheLeases::recall(std::uint16_t tenant, const SmallFilter& changed, Done done) {
  Recalls& recalls = tenants_[tenant].of_routers;
  for (const auto& [router, lease] : tenants_[tenant].routers) {
    if (!lease.asked.overlaps(changed) && !lease.asked_before.overlaps(changed)) continue;
    const std::uint64_t number = next_number(tenant);
    recalls.open[number] = {lease.until_ns};
    finder_->recall(router, tenant, changed, [this, tenant, number] {
      tenants_[tenant].of_routers.open.erase(number);
      tenants_[tenant].of_routers.confirm();
    });
  }
  recall_here(tenant, changed, [&recalls, last = next_number(tenant), done = std::move(done)] {
    recalls.waiting.emplace_back(last, done);
    recalls.confirm();
  });
}

void CacheLeases::recall_here(std::uint16_t tenant, const SmallFilter& changed, Done done) {
  Recalls& recalls = tenants_[tenant].of_publishers;
  if (earlier_until_ns_ != 0) recalls.open[0] = {earlier_until_ns_};
  std::erase_if(tenants_[tenant].publishers, [&](const auto& entry) {
    if (!entry.second.asked.overlaps(changed)) return false;
    const std::uint64_t number = next_number(tenant);
    recalls.open[number] = entry.second;
    entry.second.send(number);
    return true;
  });
  recalls.waiting.emplace_back(next_number(tenant), std::move(done));
  recalls.confirm();
}

void CacheLeases::release(const Id& publisher, std::uint64_t number) {
  const auto tenant = tenants_.find(static_cast<std::uint16_t>(number));
  if (tenant == tenants_.end()) return;
  Recalls& recalls = tenant->second.of_publishers;
  const auto recall = recalls.open.find(number);
  if (recall == recalls.open.end() || recall->second.publisher != publisher) return;
  recalls.open.erase(recall);
  recalls.confirm();
}

void CacheLeases::forget(const Id& publisher) {
  for (auto& [number, tenant] : tenants_) {
    tenant.publishers.erase(publisher);
    std::erase_if(tenant.of_publishers.open,
                  [&](const auto& recall) { return recall.second.publisher == publisher; });
  }
}

void CacheLeases::tick(std::uint64_t now_ns) {
  if (now_ns >= earlier_until_ns_) earlier_until_ns_ = 0;
  const auto has_expired = [now_ns](const auto& lease) { return now_ns >= lease.second.until_ns; };
  for (auto& [id, tenant] : tenants_) {
    std::erase_if(tenant.publishers, has_expired);
    std::erase_if(tenant.routers, has_expired);
    for (Recalls* recalls : {&tenant.of_publishers, &tenant.of_routers}) {
      std::erase_if(recalls->open, has_expired);
      recalls->confirm();
    }
    for (const auto& [number, lease] : tenant.of_publishers.open)
      if (lease.send) lease.send(number);
  }
  std::erase_if(tenants_, [](const auto& entry) {
    const Tenant& tenant = entry.second;
    return tenant.publishers.empty() && tenant.routers.empty() &&
           tenant.of_publishers.open.empty() && tenant.of_routers.open.empty();
  });
}

}  // namespace sluice::controlplane
