// Notices within a quarter of a second that the router has died. If a datagram stays without any
// answer, the router gets a few echo requests, which its dataplane answers. So it does not matter
// what kind of call was sent, nor whether the other agent or the control plane is slow. Has no
// clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class RouterWatch {
 public:
  enum class Step : std::uint8_t { kNothing, kProbe, kGiveUp };

  // Starts the timer for probes, unless it runs. Call this when something should now arrive from
  // the router.
  void expect(std::uint64_t now_ns) noexcept {
    if (due_ns_ == kNever) due_ns_ = now_ns + kSilenceNs + round_trip_ns_;
  }
  // Makes a probe due at once, unless probing has begun or the router was heard within kSilenceNs.
  // Call this when there is a sign that the router is down.
  void suspect(std::uint64_t now_ns) noexcept {
    if (probes_ == 0 && now_ns >= heard_ns_ + kSilenceNs) due_ns_ = std::min(due_ns_, now_ns);
  }
  // Stops the timer and the probes. Call this for each datagram from the router.
  void heard(std::uint64_t now_ns) noexcept {
    heard_ns_ = now_ns;
    due_ns_ = kNever;
    probes_ = 0;
  }
  // Takes a round-trip sample. Stalls inflate samples, so the estimate rises only slowly.
  void measured(std::uint64_t ns) noexcept {
    round_trip_ns_ = round_trip_ns_ == 0 ? ns : std::min(ns, 2 * round_trip_ns_ + kNsPerMs);
  }
  std::uint64_t round_trip_ns() const noexcept { return round_trip_ns_; }

  std::uint64_t next_ns() const noexcept { return due_ns_; }
  // Returns whether to send an echo request now, or to regard the router as dead.
  Step advance(std::uint64_t now_ns) noexcept {
    if (now_ns < due_ns_) return Step::kNothing;
    if (probes_ == kProbes) {
      probes_ = 0;
      due_ns_ = kNever;
      return Step::kGiveUp;
    }
    due_ns_ = now_ns + kGapNs + (++probes_ == kProbes ? 2 * round_trip_ns_ : 0);
    return Step::kProbe;
  }

 private:
  // After this silence plus a round trip, the router gets kProbes echo requests, kGapNs apart.
  static constexpr std::uint64_t kSilenceNs = 100 * kNsPerMs;
  static constexpr std::uint64_t kGapNs = 25 * kNsPerMs;
  static constexpr std::uint32_t kProbes = 4;

  std::uint64_t due_ns_ = kNever;
  std::uint64_t heard_ns_ = 0;
  // The estimate is 0 until the first sample.
  std::uint64_t round_trip_ns_ = 0;
  // The number of unanswered echo requests.
  std::uint32_t probes_ = 0;
};

}  // namespace sluice::agentlib
