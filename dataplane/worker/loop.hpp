// The poll loop of one worker: received frames, rings from other threads, egress, and, without
// work, the idle policy. Owned by Worker; runs on the worker's lcore only.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/pipeline/batch.hpp"
#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/pipeline/port_change.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/worker/context.hpp"
#include "dataplane/worker/idle.hpp"
#include "dataplane/worker/receiver.hpp"
#include "dataplane/worker/ring_scan.hpp"
#include "dataplane/worker/worker.hpp"
#include "sluice/base/cacheline.hpp"

namespace sluice::dataplane {

// On cache lines of its own, because the next object in memory may belong to another worker.
class alignas(kCacheLineBytes) Worker::Loop {
 public:
  // Housekeeping runs after this many loops, and after every sleep. If loops are slow, it still
  // runs this often per second, or the worker would appear to hang.
  static constexpr std::uint64_t kHousekeepingLoops = 1024;
  static constexpr std::uint64_t kLeastHousekeepings = 16;
  // The number of final attempts, at shutdown, to send frames that still wait for a congested port.
  static constexpr unsigned kFinalDrains = 64;
  // The time between two wake-ups of the manager by a busy worker: about 0.2 ms.
  static constexpr std::uint64_t kWakeManagerTsc = 1 << 19;

  Loop(const WorkerContext& context, std::unique_ptr<Pipeline> pipeline);

  void run(const std::atomic<bool>& stop) noexcept;
  // For the manager: gives the loop the ports of `context`, which it takes over between two bursts.
  // `fresh`: bit per port whose counters start at zero. Call only if has_taken_ports().
  void change_ports(const WorkerContext& context, std::uint32_t fresh);
  bool has_taken_ports() noexcept;
  // At shutdown: sends or drops all frames in the rings to this worker and in the egress queues.
  void finish() noexcept;

 private:
  struct BondQueue {  // this worker's transmit queue of a bond
    std::uint16_t dpdk_port = 0;
    std::uint16_t queue = 0;
  };
  // The queues and rings that the loop polls.
  struct Polled {
    explicit Polled(const WorkerContext& context);

    Receiver receiver;
    RingScan dispatched;
    RingScan passed;
    std::unique_ptr<Idler> idler;
    std::vector<BondQueue> bonds;
  };
  struct NextPorts {
    Polled polled;  // when they are taken over: what the loop polled before
    PortChange change;
  };
  using Frames = std::array<rte_mbuf*, kMaxBurst>;

  unsigned poll(std::uint64_t now_tsc) noexcept;
  unsigned poll_rings(std::uint64_t now_tsc, bool busy) noexcept;
  void wake_others(std::uint64_t now_tsc, bool busy) noexcept;
  void account(std::uint64_t now_tsc) noexcept;
  void housekeep(std::uint64_t now_tsc) noexcept;
  void take_ports(std::uint64_t now_tsc) noexcept;
  void clear_counters() noexcept;
  void rest(std::uint64_t now_tsc, const std::atomic<bool>& stop) noexcept;
  void drain_rings() noexcept;

  const WorkerContext& context_;
  link::WorkerCounters& counters_;
  std::unique_ptr<Pipeline> pipeline_;
  Polled polled_;
  unsigned burst_;
  Frames frames_;
  std::uint64_t woke_manager_tsc_ = 0;

  std::uint64_t loops_ = 0;
  std::uint64_t housekeeping_due_tsc_ = 0;
  std::uint64_t busy_since_tsc_ = 0;  // start of the last loop; 0: it had no work
  std::uint64_t loops_published_ = 0;
  std::uint64_t busy_loops_ = 0;
  std::uint64_t busy_tsc_ = 0;
  std::uint64_t longest_tsc_ = 0;
  std::uint64_t clears_seen_ = 0;

  // Used by the manager.
  std::unique_ptr<NextPorts> next_;
  // While this is not null, `next_` belongs to the worker. Each side hands it over with a release
  // store, which pairs with the other side's acquire load.
  alignas(kCacheLineBytes) std::atomic<NextPorts*> offered_{nullptr};
};

}  // namespace sluice::dataplane
