// The public interface of the pipeline: takes bursts of received frames and forwards, answers,
// holds, punts or drops them. The stages classify -> resolve -> police -> rewrite -> egress run in
// three passes over a batch (run.hpp). There is one object per worker, created on the main thread;
// then only that worker uses it, between its quiescent reports. After creation it never allocates,
// locks or enters the kernel.
#pragma once

#include <rte_mbuf.h>
#include <rte_mempool.h>

#include <array>
#include <cstdint>
#include <memory>

#include "dataplane/pipeline/ports.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class Tables;
struct Lane;
struct PortChange;
struct QueueRoom;

// A worker's report to the manager that source guard refused a message. If the ring is full, the
// report is lost.
struct DeniedSource {
  link::SourceDenied what;
  std::uint16_t reserved;  // padding: ring elements are multiples of four bytes
};
static_assert(sizeof(DeniedSource) % 4 == 0);

// A worker's report to the manager that an agent has sent its load. If the ring is full, the report
// is lost.
struct LoadReport {
  Id agent;
  std::uint16_t tenant;
  std::uint8_t load;
  std::uint8_t reserved;
};
static_assert(sizeof(LoadReport) % 4 == 0);

// Single-producer rings; a null ring is treated as full.
struct PipelineExits {
  rte_ring* to_host = nullptr;
  rte_ring* to_hold = nullptr;
  rte_ring* to_control = nullptr;
  rte_ring* trace = nullptr;   // elements of sizeof(link::TimedTrace)
  rte_ring* denied = nullptr;  // elements of sizeof(DeniedSource)
  rte_ring* loads = nullptr;   // elements of sizeof(LoadReport)
  rte_ring* beats = nullptr;   // elements of sizeof(link::Beat)
};

struct PipelineConfig {
  std::uint16_t worker = 0;
  std::uint16_t workers = 1;  // number of workers that share the rate limits
  int socket = -1;
  std::uint64_t tsc_hz = 0;
  std::uint64_t seed = 0;       // for the hash of the negative cache; any random number
  std::uint32_t copies = 1024;  // largest number of copies of a message to all members
  const PortTable* ports = nullptr;
  const Tables* tables = nullptr;
  rte_mempool* mempool = nullptr;  // for copies
  link::WorkerCounters* counters = nullptr;
  PipelineExits exits;
  std::array<PortEgress, kMaxPorts> egress{};
};

// Work that the caller wants done while the lookups of a burst wait for memory. It may overwrite
// the array in which the frames were passed, but must not use the pipeline.
struct Interlude {
  void (*run)(void* argument) noexcept = nullptr;
  void* argument = nullptr;
};

class Pipeline {
 public:
  static Result<std::unique_ptr<Pipeline>> create(const PipelineConfig& config);
  ~Pipeline();
  Pipeline(const Pipeline&) = delete;
  Pipeline& operator=(const Pipeline&) = delete;

  void change_ports(PortChange& change) noexcept;  // call between two bursts

  // Processes n <= 64 frames that were received on one port, given by its index in the
  // configuration. Takes ownership of all frames.
  void receive(std::uint16_t port, rte_mbuf** frames, unsigned n, std::uint64_t now_tsc) noexcept;
  // Like receive(), for a burst that is probably followed by another one at once. Keeps its frames
  // and counts; the next burst sends them while it waits for the tables' memory. So do
  // change_ports(), stop() and, before it makes copies, drain_egress().
  void receive_and_keep(std::uint16_t port, rte_mbuf** frames, unsigned n, std::uint64_t now_tsc,
                        Interlude interlude = {}) noexcept;
  void send_kept() noexcept;  // call it if no burst follows
  // Returns whether the next burst will wait for the tables' memory. Otherwise, kept frames only
  // take space in the first-level cache.
  bool gains_from_keeping() const noexcept;
  // Like receive(), but for frames that another worker has received and counted (frames and bytes),
  // or that the manager has released from the hold queue. mbuf->port is the port on which each
  // frame was received.
  void receive_dispatched(rte_mbuf** frames, unsigned n, std::uint64_t now_tsc) noexcept;
  void receive_released(rte_mbuf** frames, unsigned n, std::uint64_t now_tsc) noexcept;
  // Sends complete frames through the port in mbuf->port (a DPDK port id). The frames come from the
  // manager (foreign) or from another worker's pipeline (passed).
  void transmit_foreign(rte_mbuf** frames, unsigned n) noexcept;
  void transmit_passed(rte_mbuf** frames, unsigned n) noexcept;

  // Counts frames and bytes that this worker received but passed to another worker. That worker
  // counts the messages.
  void count_dispatched(std::uint16_t port, std::uint64_t frames, std::uint64_t bytes) noexcept;
  // Passes received frames to another worker through `ring`. Those for which their tenant has no
  // room there are dropped (kDispatchFull). Returns whether any was passed.
  bool dispatch(std::uint16_t port, std::uint16_t worker, rte_ring* ring, rte_mbuf** frames,
                unsigned n) noexcept;
  // Processes a few urgent frames (triage.hpp) of a burst that would otherwise wait in a long
  // backlog. Moves the others to the front, and returns their number.
  unsigned expedite(std::uint16_t port, rte_mbuf** frames, unsigned n,
                    std::uint64_t now_tsc) noexcept;
  // Decides which of n <= 64 frames from a receive queue get a place in its backlog. Moves these to
  // the front, and returns their number. Counts the others as received, and drops them (kOverload).
  unsigned admit(std::uint16_t port, const QueueRoom& room, rte_mbuf** frames, unsigned n) noexcept;
  // At shutdown: drops frames that are still in a ring, either dispatched by another worker or
  // released from the hold queue (kShutdown).
  void shut_out(rte_mbuf** frames, unsigned n, bool released) noexcept;

  // Sends frames that wait for congested ports, and makes more copies of messages to many members.
  // Called once per loop. Returns true if any frame was sent or dropped.
  bool drain_egress() noexcept;
  bool egress_idle() const noexcept;
  // Sets the clock. Called every few milliseconds, and after a sleep.
  void set_clock(std::uint64_t now_tsc, std::uint64_t wall_ns) noexcept;
  // At shutdown: drops all waiting frames (kShutdown).
  void stop() noexcept;

  // The threads to wake: a bit per worker, and whether the manager has new work. Each call resets
  // the value that it returns. With `can_wait`, new work counts only if a ring is filling up.
  std::uint64_t take_worker_wakeups() noexcept;
  bool take_manager_wakeup(bool can_wait = false) noexcept;
  // Returns how many link probes were received or sent since the last call. They do not keep an
  // idle worker awake.
  unsigned take_quiet() noexcept;

 private:
  explicit Pipeline(std::unique_ptr<Lane> lane) noexcept;
  std::unique_ptr<Lane> lane_;
};

}  // namespace sluice::dataplane
