// Watches whether the first router can still reach the agent. NAT forgets a mapping, and gives the
// agent another port with its next datagram; the router then denies its messages, and sends to the
// old port. After some silence the agent sends an echo to itself, which keeps the mapping, and
// which only the dataplane sees, so that long leases stay cheap. Unlike an echo to the router, it
// also fails where source guard is off. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class ReturnPath {
 public:
  // Sets the silence after which an echo is due; 0: never.
  void set_silence(std::uint64_t ns) noexcept { silence_ns_ = ns; }
  // Call this when the router has forwarded something to the agent, or has registered it.
  void heard(std::uint64_t now_ns) noexcept {
    heard_ns_ = now_ns;
    awaits_echo_ = false;
  }
  // Call this when the router denies a message because of its source.
  void denied(std::uint64_t now_ns) noexcept {
    register_ns_ = std::min(register_ns_, std::max(now_ns, repaired_ns_ + kRepairEveryNs));
  }

  enum class Due : std::uint8_t { kNothing, kEcho, kRegistration };
  // Returns what must be sent now, and assumes that it is sent.
  Due next(std::uint64_t now_ns) noexcept {
    if (now_ns < next_ns()) return Due::kNothing;
    const bool is_lost = awaits_echo_ || now_ns >= register_ns_;
    heard_ns_ = now_ns;
    awaits_echo_ = !is_lost;
    if (!is_lost) return Due::kEcho;
    register_ns_ = UINT64_MAX;
    repaired_ns_ = now_ns;
    return Due::kRegistration;
  }
  std::uint64_t next_ns() const noexcept {
    if (silence_ns_ == 0) return register_ns_;
    return std::min(register_ns_, heard_ns_ + (awaits_echo_ ? kEchoNs : silence_ns_));
  }

 private:
  static constexpr std::uint64_t kRepairEveryNs = 200 * kNsPerMs;
  static constexpr std::uint64_t kEchoNs = 700 * kNsPerMs;  // longer than a satellite link takes

  std::uint64_t silence_ns_ = 0;
  std::uint64_t heard_ns_ = 0;              // or when the open echo was sent
  std::uint64_t register_ns_ = UINT64_MAX;  // when the agent must register again
  std::uint64_t repaired_ns_ = 0;
  bool awaits_echo_ = false;  // an echo has not returned yet
};

}  // namespace sluice::agentlib
