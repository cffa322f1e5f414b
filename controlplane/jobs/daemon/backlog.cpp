#include "controlplane/jobs/daemon/backlog.hpp"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

namespace sluice::jobs {
namespace {

void add_counts(link::Backlog& row, std::uint16_t tenant, const StorageUsage::Counts& counts) {
  const auto count = [&](State state) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(counts[state], 0));
  };
  row.set_tenant(tenant);
  row.set_waiting(row.waiting() + count(State::kWaiting));
  row.set_running(row.running() + count(State::kRunning));
  row.set_done(row.done() + count(State::kDone));
  row.set_failed(row.failed() + count(State::kFailed));
  row.set_cancelled(row.cancelled() + count(State::kCancelled));
}

void add_delays(link::Backlog& row, const JobLane& lane, const Broker::Leadership& leadership) {
  constexpr std::size_t kMaxObstacleBytes = 120;
  const std::int64_t now_ms = leadership.ledger.clock().now_ms();
  const std::int64_t due_ms = std::min({lane.oldest_due_ms(), lane.waiting_since_ms, now_ms});
  row.set_oldest_s(std::max(row.oldest_s(), static_cast<std::uint64_t>(now_ms - due_ms) / 1000));
  if (!leadership.scheduler.is_stalled(lane)) return;
  row.set_stalled(true);
  if (!row.destination().empty())
    row.set_obstacle(
        agentlib::shortened(leadership.scheduler.obstacle_of(lane), kMaxObstacleBytes));
}

}  // namespace

void add_backlog(const Broker::Leadership& leadership, link::Report& report) {
  constexpr int kMaxDestinations = 200;
  constexpr std::size_t kMaxDestinationBytes = 400;
  const StorageUsage& usage = leadership.ledger.usage();
  const std::string exceeded = usage.any_exceeded();
  report.set_is_full(!exceeded.empty());
  report.set_nearly_full(exceeded.empty() ? usage.nearly_full() : exceeded);
  std::map<std::uint16_t, link::Backlog*> tenants;
  for (const auto& [tenant, counts] : usage.tenants())
    add_counts(*(tenants[tenant] = report.add_tenants()), tenant, counts);
  for (const auto& [claims, pass] : leadership.scheduler.passes())
    (*tenants.at(pass.tenant)->mutable_open_by_key())[pass.key] += pass.jobs;
  std::map<std::pair<std::uint16_t, std::string_view>, link::Backlog*> destinations;
  for (const auto& [key, counts] : usage.lanes()) {
    if (counts.open() == 0 && report.destinations_size() >= 10 * kMaxDestinations) continue;
    link::Backlog*& row = destinations[{key.tenant, key.destination}];
    if (row == nullptr)
      (row = report.add_destinations())
          ->set_destination(key.destination.substr(0, kMaxDestinationBytes));
    add_counts(*row, key.tenant, counts);
    const auto lane = leadership.scheduler.lanes().find(key);
    if (lane == leadership.scheduler.lanes().end()) continue;
    for (link::Backlog* sum : {row, tenants.at(key.tenant)})
      add_delays(*sum, lane->second, leadership);
  }
  auto& rows = *report.mutable_destinations();
  std::sort(rows.pointer_begin(), rows.pointer_end(),
            [](const link::Backlog* a, const link::Backlog* b) {
              return std::tuple(a->stalled(), a->failed(), a->waiting()) >
                     std::tuple(b->stalled(), b->failed(), b->waiting());
            });
  if (rows.size() > kMaxDestinations)
    rows.DeleteSubrange(kMaxDestinations, rows.size() - kMaxDestinations);
}

}  // namespace sluice::jobs
