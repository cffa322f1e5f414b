// Gathers the facts for the table of problems (controlplane/api/health/table.hpp), and puts the
// verdict into the router's status. What the control thread knows is read at the time of asking;
// counters are sampled each second; disks, files and other processes are asked by probes, so that
// one that hangs delays a status by a third of a second at most. So does a silent router, when all
// are asked about their calls.
#pragma once

#include <cstdint>
#include <memory>

#include "controlplane/api/health/table.hpp"
#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/subsystems.hpp"

namespace sluice::api {
class StatusReply;
}

namespace sluice::controlplane {

class CircuitWatch;
class ServiceLog;

class HealthWatch {
 public:
  HealthWatch(asio::io_context& io, const Subsystems& subsystems);
  ~HealthWatch();
  HealthWatch(const HealthWatch&) = delete;
  HealthWatch& operator=(const HealthWatch&) = delete;

  // Call this on the control thread, at intervals of at most kTickNs. A later call is a delay.
  static constexpr std::uint64_t kTickNs = 50'000'000;
  void tick(std::uint64_t now_ns);

  // Any thread but the control thread, for which these wait.
  void fill(api::StatusReply& reply);
  health::Findings problems();
  void stop();  // after the last tick()

 private:
  struct Probes;
  struct History;

  void measure_delays(std::uint64_t now_ns);
  void sample();
  void ask_probes();
  health::Facts gather();

  ControlThread control_;
  Subsystems subsystems_;
  std::unique_ptr<Probes> probes_;
  std::unique_ptr<History> history_;  // control thread
  std::unique_ptr<ServiceLog> service_log_;
  std::unique_ptr<CircuitWatch> circuit_watch_;
};

}  // namespace sluice::controlplane
