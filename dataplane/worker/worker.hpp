// A worker: one poll loop on one core. Made on the main thread, run on its lcore; request_stop()
// may be called from any thread, and run() returns once every buffer of the worker has been sent,
// passed on or counted as dropped (kShutdown). Workers pass frames to one another, so destroy them
// only when all of them have returned and no thread pushes to their rings any more; the ports must
// still be open then.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "dataplane/worker/context.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

class Worker {
 public:
  // Allocates everything that the worker will need, on the worker's NUMA node.
  static Result<std::unique_ptr<Worker>> create(const WorkerContext& context);
  ~Worker();
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  // Runs on the worker's lcore: registers with the tables' readers, polls until stopped, and
  // unregisters.
  void run() noexcept;

  // For rte_eal_remote_launch; the argument is a Worker*. Returns 0.
  static int launch(void* worker) noexcept;

  // For the manager: makes the worker serve the ports of `context`, which may differ only in
  // `served`, `egress` and the rings between workers. `fresh`: bit per port whose counters start at
  // zero. The worker adopts the change between two bursts; until then has_taken_ports() is false.
  // If it has not adopted the previous change yet, a later call of has_taken_ports() passes this
  // one on.
  void change_ports(const WorkerContext& context, std::uint32_t fresh);
  bool has_taken_ports();

  // Any thread may call this. The worker finishes its loop, drains its rings and returns from
  // run().
  void request_stop() noexcept;

  // Any thread may call this. False before run() begins and after it has returned.
  bool running() const noexcept { return running_.load(std::memory_order_acquire); }

 private:
  class Loop;
  explicit Worker(const WorkerContext& context);
  void offer_queued();

  WorkerContext context_;
  std::unique_ptr<Loop> loop_;
  std::optional<WorkerContext> queued_;  // the newest change that the loop has not been offered
  std::uint32_t queued_fresh_ = 0;
  std::atomic<bool> stop_{false};
  std::atomic<bool> running_{false};
};

}  // namespace sluice::dataplane
