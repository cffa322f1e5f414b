// Finds out which batches of a client's queued records have an outcome for every delivery. The
// client then need not count them as lost if its connection breaks before the next flush. Use it
// from one thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "dataplane/gateway/common/clock.hpp"
#include "sdk/core/driver/driver.hpp"

namespace sluice::gateway {

class BatchSettlement {
 public:
  // `wake` must cause a call of pop_settled().
  BatchSettlement(Clock& clock, std::function<void()> wake)
      : clock_(clock), timer_(clock, std::move(wake)) {}

  // Call this when the publisher has the batch's records. The number 0 asks for no report.
  void add(std::uint64_t batch) noexcept {
    if (batch != 0) latest_ = batch;
  }
  // Returns the number of a batch that has settled together with all earlier ones.
  std::optional<std::uint64_t> pop_settled(agentlib::Driver& driver) {
    if ((awaited_ == 0 && latest_ == 0) || clock_.now_ns() < next_check_ns_) return std::nullopt;
    agentlib::Publisher& publisher = driver.publisher();
    if (awaited_ == 0) {
      awaited_ = std::exchange(latest_, 0);
      flush_mark_ = publisher.begin_flush();
    }
    next_check_ns_ = clock_.now_ns() + kPauseNs;
    timer_.at(next_check_ns_);
    if (!publisher.is_flushed(flush_mark_)) return std::nullopt;
    return std::exchange(awaited_, 0);
  }

 private:
  static constexpr std::uint64_t kPauseNs = 50 * kNsPerMs;  // The outcome is checked this often.

  Clock& clock_;
  Timer timer_;
  std::uint64_t next_check_ns_ = 0;
  std::uint64_t latest_ = 0;   // This batch waits for the next flush mark.
  std::uint64_t awaited_ = 0;  // This batch has settled when `flush_mark_` is flushed.
  std::uint64_t flush_mark_ = 0;
};

}  // namespace sluice::gateway
