// Finds out whether datagrams from all flow ports (sluice/wire/flow_port.hpp) reach another router.
// A firewall may admit only the message port, so the flow ports count as open only after a probe
// from each of them has been answered. The check then keeps testing one port after another, and
// starts again if a port stops working. It uses no clock or socket. One thread.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "sluice/base/clock.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/wire/flow_port.hpp"

namespace sluice::dataplane {

class FlowCheck {
 public:
  using State = link::FlowTest;
  using Ports = std::bitset<kFlowPorts>;  // by index, starting at kFirstFlowPort

  FlowCheck() = default;
  // Continues from the result of an earlier dataplane.
  explicit FlowCheck(State inherited) noexcept : state_(inherited) {}

  // For a link whose messages use the flow ports regardless of the result, and are lost meanwhile.
  void report_early() noexcept { attempts_to_report_ = kAttemptsToClose + 4; }

  void on_replies(const Ports& answered, std::uint64_t now_ns) noexcept;
  // Returns the indexes of the ports to probe now. There are several only if `may_batch` is set.
  std::vector<std::size_t> advance(std::uint64_t now_ns, bool may_batch);
  State state() const noexcept { return state_; }

 private:
  static constexpr std::size_t kBatch = 32;
  static constexpr std::uint64_t kRetryNs = 15 * kNsPerMs;
  static constexpr std::uint64_t kNextPortNs = 100 * kNsPerMs;
  static constexpr std::uint64_t kSlowRetryNs = kNsPerSecond;
  // Congestion must not close the ports, because one queue would then get all messages. Counting
  // attempts instead of time also excuses a pause of this process.
  static constexpr std::uint64_t kAttemptsToClose = 50;
  // The additional slow attempts take longer than the detection of a failed router.
  static constexpr std::uint64_t kAttemptsToReport = kAttemptsToClose + 12;

  std::uint64_t attempts_to_report_ = kAttemptsToReport;
  State state_ = State::kUnknown;
  Ports pending_ = Ports().set();  // never empty
  std::size_t last_probed_ = 0;
  std::uint64_t attempts_ = 0;  // since the last reply for a pending port
  std::uint64_t due_ns_ = 0;
};

}  // namespace sluice::dataplane
