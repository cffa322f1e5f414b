#include "controlplane/routing/link/receive_losses.hpp"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

namespace sluice::controlplane {
namespace {

// An occasional damaged frame on an idle port must not keep the dead agents of all ports.
constexpr std::uint64_t kLeastLoss = 8;

std::uint32_t workers_of(const link::StatusRegion& status) {
  return std::min<std::uint32_t>(status.workers, kMaxWorkers);
}

std::uint64_t dropped_on_port(const link::StatusRegion& status, std::uint32_t port,
                              DropReason reason) {
  std::uint64_t sum = 0;
  for (std::uint32_t i = 0; i < workers_of(status); ++i)
    sum += link::read(status.counters[i].port[port].dropped[std::to_underlying(reason)]);
  return sum;
}

// The number of ways that share the counters of one receive queue: the members of a bond, and the
// workers to which software dispatches its frames.
std::uint64_t ways_per_queue(const link::StatusRegion& status, std::uint32_t port) {
  const auto members = std::ranges::count_if(status.bond_member, [&](link::BondMemberInfo member) {
    return member.state == link::BondState::kActive && member.port == port;
  });
  const int workers =
      status.port[port].dispatch != 0 ? std::popcount(status.port[port].workers) : 1;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(members, 1) * std::max(workers, 1));
}

}  // namespace

std::uint64_t ReceiveLosses::Counter::growth(std::uint64_t now) noexcept {
  return now - std::min(now, std::exchange(last_, now));
}

ReceiveLosses::Period ReceiveLosses::read(const link::StatusRegion& status,
                                          const link::NicRegion* nics, std::uint64_t punts_lost) {
  const bool is_same = std::exchange(instance_, status.instance) == status.instance;
  const bool is_first = !std::exchange(has_read_, true) || !is_same;
  bool endangers = has_stalled_worker(status);
  std::uint64_t requests = punts_lost;
  Share all;
  for (std::uint32_t port = 0; port < std::min<std::uint32_t>(status.ports, kMaxPorts); ++port) {
    const Share share = read_port(status, nics, port);
    all.unseen += share.unseen;
    all.frames += share.frames;
    // Trunks carry no heartbeats.
    endangers |= status.port[port].role != link::PortRole::kTrunk && share.unseen >= kLeastLoss &&
                 share.unseen > share.on_weakest_way / 2;
    requests += dropped_on_port(status, port, DropReason::kPuntLimited) +
                dropped_on_port(status, port, DropReason::kPuntFull);
  }
  endangers |= all.unseen > all.frames / 2;
  const Period period{.endangers_leases = endangers, .requests = requests_.growth(requests)};
  return is_first ? Period() : period;
}

// Few drivers count the frames that such a worker misses. Even an idle worker wakes up many times a
// second.
bool ReceiveLosses::has_stalled_worker(const link::StatusRegion& status) {
  bool found = false;
  for (std::uint32_t i = 0; i < workers_of(status); ++i) {
    const std::uint64_t loops = link::read(status.counters[i].loops);
    if (std::exchange(loops_[i], loops) == loops && status.worker[i].used != 0) found = true;
  }
  return found;
}

ReceiveLosses::Share ReceiveLosses::read_port(const link::StatusRegion& status,
                                              const link::NicRegion* nics, std::uint32_t index) {
  Port& port = ports_[index];
  const std::uint64_t unseen =
      port.unseen.growth(link::read(status.port[index].missed) +
                         dropped_on_port(status, index, DropReason::kDispatchFull));
  const auto queues =
      std::clamp<std::uint32_t>(status.port[index].rx_queues, 1, link::kMaxReceiveQueues);
  std::uint64_t frames = 0;
  for (std::uint32_t i = 0; i < workers_of(status); ++i)
    frames += link::read(status.counters[i].port[index].frames);
  frames = port.frames.growth(frames);
  const std::uint64_t received =
      nics == nullptr ? frames / queues : frames_of_weakest_queue(port, nics->port[index], queues);
  return {unseen, frames, received / ways_per_queue(status, index)};
}

// Drivers do not say which queue has overflowed, so the port's losses are blamed on the least busy
// of the queues that had frames waiting. If none had, the frames were lost before they reached a
// queue, and the busiest queue has lost the most.
std::uint64_t ReceiveLosses::frames_of_weakest_queue(Port& port, const link::NicPortInfo& now,
                                                     std::uint32_t queues) {
  constexpr std::uint64_t kBurstsOfAFullRing = 2;  // at least
  port.queues.resize(queues);
  std::uint64_t busiest = 0;
  std::optional<std::uint64_t> weakest;
  for (std::uint32_t i = 0; i < queues; ++i) {
    const std::uint64_t frames = port.queues[i].frames.growth(link::read(now.queue[i].frames));
    busiest = std::max(busiest, frames);
    if (port.queues[i].full_bursts.growth(link::read(now.queue[i].full_bursts)) >=
        kBurstsOfAFullRing) {
      weakest = std::min(weakest.value_or(frames), frames);
    }
  }
  return weakest.value_or(busiest);
}

}  // namespace sluice::controlplane
