// Decides whether a thread busy-polls before it sleeps on the sockets. Replies often arrive within
// microseconds, and waking a sleeping CPU takes as long. A thread therefore spins if the previous
// wait was short, unless other threads have recently kept the CPU for longer than spinning has
// saved. Has no clock; one thread at a time.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class SpinPolicy {
 public:
  // A thread spins for at most this long.
  static constexpr std::uint64_t kSpinNs = 50'000;

  // One wait for datagrams, including its spinning.
  struct Wait {
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    // The longest time for which another thread had the CPU during the spinning.
    std::uint64_t preempted_ns = 0;
    bool has_spun = false;
    // The agent shares memory with a router on this host.
    bool is_local = false;
  };

  bool should_spin(std::uint64_t now_ns) const noexcept {
    return was_short_ && now_ns >= paused_until_ns_;
  }

  void record(const Wait& wait) noexcept {
    const std::uint64_t short_ns =
        wait.is_local ? (4 * kSpinNs) + std::min(wait.preempted_ns, kLocalPeerNs) : kSpinNs;
    was_short_ = wait.end_ns - wait.begin_ns < short_ns;
    if (!wait.has_spun) return;
    if (wait.preempted_ns <= (wait.is_local ? kLocalPeerNs : kSpinNs)) {
      saved_ns_ = std::min(saved_ns_ + kWakeUpNs, kMaxSavedNs);
    } else if (wait.preempted_ns <= saved_ns_) {
      saved_ns_ -= wait.preempted_ns;
    } else {
      paused_until_ns_ = wait.end_ns + std::min(20 * wait.preempted_ns, kMaxPauseNs);
      saved_ns_ = kMaxSavedNs;
    }
  }

 private:
  // With a local router, a thread that returns the CPU within this time is probably the other agent
  // handling a batch. A busy thread would keep the CPU for a whole time slice.
  static constexpr std::uint64_t kLocalPeerNs = 500'000;
  // The time that an undisturbed spin saves.
  static constexpr std::uint64_t kWakeUpNs = 10'000;
  static constexpr std::uint64_t kMaxSavedNs = 5 * kNsPerMs;
  static constexpr std::uint64_t kMaxPauseNs = 50 * kNsPerMs;

  bool was_short_ = false;
  // The time that spinning has saved, less the time that it has lost to other threads.
  std::uint64_t saved_ns_ = kMaxSavedNs;
  std::uint64_t paused_until_ns_ = 0;
};

}  // namespace sluice::agentlib
