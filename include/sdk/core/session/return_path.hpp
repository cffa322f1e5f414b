// Checks that the first router can still reach the agent. When a NAT mapping expires, the agent
// gets another port. The router then denies its messages and sends to the old port. After a period
// of silence, the agent therefore sends an echo to itself through the router, and registers again
// if the echo is lost. The echo keeps the mapping alive without work for the control plane. Unlike
// an echo to the router, it also detects a lost mapping without source guard. Has no clock; one
// thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class ReturnPath {
 public:
  // Sets the period of silence after which an echo is due. A value of 0 disables echoes.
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
  // The timeout of an echo, which is longer than the round trip of a satellite link.
  static constexpr std::uint64_t kEchoNs = 700 * kNsPerMs;

  std::uint64_t silence_ns_ = 0;
  std::uint64_t heard_ns_ = 0;  // When the router was last heard, or next() last returned work.
  std::uint64_t register_ns_ = UINT64_MAX;  // When a denial makes the agent register again.
  std::uint64_t repaired_ns_ = 0;           // When next() last asked for a registration.
  bool awaits_echo_ = false;
};

}  // namespace sluice::agentlib
