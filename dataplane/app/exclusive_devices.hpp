// Closes the devices that only one process at a time can use, and opens them again, so that a
// dataplane can hand them over to the one that replaces it (app/succession.hpp). The ports keep
// their places and all that refers to them. Meanwhile the workers forward through the other ports,
// and drop messages for these (port_down).
//
// The old process closes the real devices, and opens them again if the new process has failed. Its
// manager keeps running, so it uses the functions that work in the background. In the new process,
// `close()` removes the stand-ins, before the workers run, and `open()` opens the real devices.
// Main thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "config/config.hpp"
#include "dataplane/app/device_task.hpp"
#include "dataplane/app/wiring.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/ports.hpp"
#include "dataplane/worker/worker.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

class ExclusiveDevices {
 public:
  struct Parts {
    const Mempools& pools;
    Ports& ports;
    Wiring& wiring;
    const std::vector<std::unique_ptr<Worker>>& workers;
  };
  explicit ExclusiveDevices(const Parts& parts) : parts_(parts) {}

  // Whether a port has such a device.
  bool exist() const;
  // The number of network cards, open or closed.
  std::size_t cards() const;
  Status close();
  // Opens what close() has closed. The error names the first port that does not open. Such ports
  // remain closed, and can be opened by another call.
  Status open();
  // These start the driver calls of close() and open() on a thread, which wakes the manager when it
  // is done. Nothing else may change the ports until finish() has returned the outcome.
  // begin_close() fails, and keeps the ports, if a worker does not release them in time.
  Status begin_close();
  void begin_open();
  bool is_busy() const noexcept { return task_.is_busy(); }
  bool is_done() const noexcept { return task_.is_done(); }
  Status finish();
  bool are_closed() const noexcept { return !closed_.empty(); }
  // Swaps a started port with the one at `index`, which no worker uses afterwards. Returns false,
  // and swaps nothing, if a worker does not release the port in time.
  bool exchange(std::uint16_t index, std::unique_ptr<OpenPort>& port);
  // Whether all workers use the present ports. Never waits.
  bool are_workers_current();
  // Passes the newest ports to each worker that was late. Never waits. Call this regularly.
  void update_late_workers();

 private:
  struct Closed {
    std::uint16_t index;
    config::Port wanted;
  };
  Status connect();
  bool await_workers(std::chrono::milliseconds limit);

  Parts parts_;
  std::vector<Closed> closed_;
  // The thread owns these three while it runs.
  std::vector<std::unique_ptr<OpenPort>> leaving_;
  std::vector<std::unique_ptr<OpenPort>> opened_;  // in the order of `closed_`; null if it failed
  Status outcome_;
  DeviceTask task_{parts_.wiring.manager()};
};

}  // namespace sluice::dataplane
