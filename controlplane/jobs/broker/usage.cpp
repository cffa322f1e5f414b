#include "controlplane/jobs/broker/usage.hpp"

#include <fmt/format.h>

namespace sluice::jobs {

void StorageUsage::count(const LaneKey& lane, const Total& jobs) {
  const bool is_open = jobs.state <= State::kRunning;
  const auto add = [&](Counts& counts) {
    counts.jobs[std::to_underlying(jobs.state)] += jobs.count;
    counts.bytes += jobs.bytes;
    if (!is_open) counts.finished_bytes += jobs.bytes;
  };
  const auto service = services_.try_emplace({lane.tenant, lane.service}).first;
  add(total_);
  add(tenants_[lane.tenant]);
  add(service->second);
  if (is_open || jobs.state == State::kFailed) {
    const auto entry = lanes_.try_emplace(lane).first;
    const bool was_open = entry->second.open() != 0;
    add(entry->second);
    if (was_open != (entry->second.open() != 0)) service->second.lanes += was_open ? -1 : 1;
    if (entry->second.bytes == 0) lanes_.erase(entry);
  }
  if (service->second.bytes == 0) services_.erase(service);
}

std::string_view StorageUsage::limit_on_results(const LaneKey& lane) const {
  const auto fits = [](const auto& map, const auto& key, std::int64_t limit_mb) {
    const auto found = map.find(key);
    return found == map.end() || found->second.finished_bytes < limit_mb << 20;
  };
  if (limits_.free_mb < limits_.min_free_mb / 2)
    return "there is no space for results, because less than half of jobs.min-free-mb is free";
  if (!fits(tenants_, lane.tenant, limits_.tenant_mb))
    return "there is no space for results, because finished jobs fill jobs.tenant-mb";
  if (!fits(services_, std::pair(lane.tenant, lane.service), limits_.service_mb))
    return "there is no space for results, because finished jobs fill jobs.service-mb";
  return {};
}

std::string StorageUsage::limit_above(std::int64_t percent, const LaneKey& lane,
                                      std::optional<std::int64_t> bytes) const {
  constexpr std::int64_t kMaxOpenJobs = 1'000'000;
  constexpr std::int64_t kMaxLanes = 1000;
  const auto counts_in = [](const auto& map, const auto& key) {
    const auto found = map.find(key);
    return found == map.end() ? Counts() : found->second;
  };
  const auto exceeds = [&](std::int64_t used, std::int64_t limit) {
    return used * 100 > limit * percent;
  };
  const Counts service = counts_in(services_, std::pair(lane.tenant, lane.service));
  const Counts tenant = counts_in(tenants_, lane.tenant);
  const std::int64_t added = lane.destination.empty() ? 0 : 1;
  if (exceeds(limits_.min_free_mb, limits_.free_mb))
    return fmt::format("the disk has {} MiB free, and jobs.min-free-mb is {}", limits_.free_mb,
                       limits_.min_free_mb);
  if (exceeds(service.open() + added, limits_.service_jobs))
    return fmt::format("{} has {} open jobs, and jobs.service-jobs is {}", lane.service,
                       service.open(), limits_.service_jobs);
  if (bytes && exceeds(service.bytes + *bytes, std::int64_t{limits_.service_mb} << 20))
    return fmt::format("the jobs of {} need {} MiB, and jobs.service-mb is {}", lane.service,
                       ((service.bytes + *bytes) >> 20) + 1, limits_.service_mb);
  if (bytes && exceeds(tenant.bytes + *bytes, std::int64_t{limits_.tenant_mb} << 20))
    return fmt::format("the jobs of tenant {} need {} MiB, and jobs.tenant-mb is {}", lane.tenant,
                       ((tenant.bytes + *bytes) >> 20) + 1, limits_.tenant_mb);
  if (exceeds(service.lanes + added, kMaxLanes) && counts_in(lanes_, lane).open() == 0)
    return fmt::format("{} has open jobs for {} destinations, and the limit is {}", lane.service,
                       service.lanes, kMaxLanes);
  if (exceeds(total_.open() + added, kMaxOpenJobs))
    return fmt::format("{} jobs are open, and the limit is {}", total_.open(), kMaxOpenJobs);
  return {};
}

std::string StorageUsage::any_limit_above(std::int64_t percent) const {
  for (const auto& [key, counts] : services_)
    if (std::string text = limit_above(percent, {key.first, key.second, {}}, 0); !text.empty())
      return text;
  return limit_above(percent, {}, 0);
}

}  // namespace sluice::jobs
