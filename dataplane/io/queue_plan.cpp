#include "dataplane/io/queue_plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

namespace sluice::dataplane {
namespace {

void assign_workers(const QueueWish& wish, QueuePlan& plan) {
  const auto& preferred = wish.preferred.empty() ? wish.serving : wish.preferred;
  auto pollers = plan.dispatch ? preferred : wish.serving;
  if (!plan.dispatch && plan.rx_queues < pollers.size()) {
    const auto first = static_cast<std::ptrdiff_t>(wish.turn * plan.rx_queues % pollers.size());
    std::rotate(pollers.begin(), pollers.begin() + first, pollers.end());
  }
  for (std::size_t queue = 0; queue < plan.rx_queues; ++queue)
    plan.poller.push_back(pollers[queue % pollers.size()]);

  auto& owners = plan.tx_owner;
  const auto is_owner = [&](std::uint16_t worker) {
    return std::ranges::find(owners, worker) != owners.end();
  };
  // Scarce transmit queues go to the port's own workers first.
  if (plan.tx_queues < wish.workers) owners = pollers;
  for (std::uint16_t worker = 0; worker < wish.workers; ++worker)
    if (!is_owner(worker)) owners.push_back(worker);
  owners.resize(std::min(plan.tx_queues, wish.workers));
  std::size_t turn = 0;
  for (std::uint16_t worker = 0; worker < wish.workers; ++worker)
    plan.sender.push_back(is_owner(worker) ? worker : owners[turn++ % owners.size()]);
  plan.kernel_sender = plan.sender[preferred.front()];
}

}  // namespace

std::vector<std::uint16_t> rank_workers(std::vector<std::uint16_t> serving,
                                        const std::vector<unsigned>& load,
                                        std::size_t port_number) {
  if (serving.empty()) return serving;
  const auto load_of = [&](std::uint16_t worker) { return load[worker]; };
  std::ranges::sort(serving, [&](std::uint16_t a, std::uint16_t b) {
    return load[a] != load[b] ? load[a] < load[b] : a > b;
  });
  const auto equals = std::ranges::count(serving, load_of(serving.front()), load_of);
  const auto first = serving.begin();
  std::rotate(first, first + static_cast<std::ptrdiff_t>(port_number) % equals, first + equals);
  return serving;
}

Result<QueuePlan> plan_queues(const QueueWish& wish, const QueueLimits& limits) {
  const auto serving = static_cast<std::uint32_t>(wish.serving.size());
  const std::uint32_t most_rx =
      limits.equal ? std::min(limits.max_rx, limits.max_tx) : limits.max_rx;
  if (wish.rx_queues && *wish.rx_queues > most_rx) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("{} receive queues configured, but the device has only {}; lower "
                            "ports[].rx-queues, or give the device more queues in its arguments",
                            *wish.rx_queues, most_rx),
                ErrorSource::kConfig);
  }
  if (most_rx == 0 || limits.max_tx == 0) {
    return fail(
        ErrorCode::kUnsupported,
        fmt::format(
            "the device has {} receive and {} transmit queues; at least one of each is required",
            limits.max_rx, limits.max_tx));
  }
  std::uint32_t rx = std::min(wish.rx_queues.value_or(serving), most_rx);
  std::uint32_t tx = std::min<std::uint32_t>(wish.workers, limits.max_tx);
  if (limits.equal) {
    // The driver needs as many receive queues as transmit queues, so both follow the number of
    // workers, unless rx-queues is set. Extra receive queues cost nothing (one worker polls
    // several), but sending over a ring through another worker's transmit queue costs time.
    if (!wish.rx_queues) rx = std::min(std::max(rx, tx), most_rx);
    tx = rx;
  }
  // Rounds down, because the device may not have more.
  if (limits.power_of_two_rx) rx = std::bit_floor(rx);
  QueuePlan plan;
  plan.rx_queues = static_cast<std::uint16_t>(rx);
  plan.tx_queues = static_cast<std::uint16_t>(tx);
  // Dispatch moves most frames to another core, which a few more workers do not make up for.
  plan.dispatch = 2 * rx <= serving;
  assign_workers(wish, plan);
  return plan;
}

}  // namespace sluice::dataplane
