// Whether it is worth waiting for the answers of a router. A router that leaves a question
// unanswered for too long is silent until it has answered another one promptly. For the next five
// seconds it is on probation: it gets less time, and a relapse continues the same outage. Has no
// I/O and no clock. Control thread only.
#pragma once

#include <cstdint>
#include <deque>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

class Responsiveness {
 public:
  // A publisher caches the answer, so a router that is busy for a moment must not count as silent.
  static constexpr std::uint64_t kPatienceNs = 800 * kNsPerMs;
  // A publisher renews its answers half a second before they expire, and does not notice this wait.
  static constexpr std::uint64_t kProbationPatienceNs = 250 * kNsPerMs;
  static constexpr std::uint64_t kProbationNs = 5 * kNsPerSecond;

  // Every wait is four round trips longer, which allows for a TCP retransmission.
  void set_round_trip(std::uint64_t ns, std::uint64_t queueing_ns) {
    travel_ns_ = (4 * ns) + queueing_ns;
  }
  std::uint64_t travel_ns() const { return travel_ns_; }

  // The numbers must ascend. A router answers in this order.
  void asked(std::uint64_t number, std::uint64_t now_ns);
  void answered(std::uint64_t number, std::uint64_t now_ns);

  bool is_silent(std::uint64_t now_ns) const { return now_ns >= silent_from_ns(); }
  // Returns whether the router is silent, and has no question with which to prove its recovery.
  bool needs_probe() const { return silent_since_ns_ != 0 && open_.empty(); }
  // Returns the time, without travel, after which an unanswered question makes the router silent.
  std::uint64_t patience_ns(std::uint64_t now_ns) const;
  // Returns for how long the router has been silent in its current outage.
  std::uint64_t outage_ns(std::uint64_t now_ns) const;

 private:
  struct Open {
    std::uint64_t number = 0;
    std::uint64_t due_ns = 0;
  };

  std::uint64_t silent_from_ns() const;

  std::deque<Open> open_;
  std::uint64_t travel_ns_ = 0;
  std::uint64_t silent_since_ns_ = 0;  // is set by a late answer
  std::uint64_t probation_end_ns_ = 0;
  std::uint64_t earlier_silence_ns_ = 0;  // in the outage that led to the probation
};

}  // namespace sluice::replication
