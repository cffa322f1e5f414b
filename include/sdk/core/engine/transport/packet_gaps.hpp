// The receiver's evidence of loss on its link: gaps in a peer's packet numbers, unless the packets
// are only late or the agent's own socket has dropped them. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class PacketGaps {
 public:
  // Returns whether the packet was missing. It no longer is afterwards.
  bool fill(std::uint32_t packet) noexcept {
    const std::uint32_t age = next_ - 1 - packet;
    if (age >= kTracked || (missing_ >> age & 1) == 0) return false;
    missing_ ^= std::uint64_t{1} << age;
    return true;
  }
  // Records any other packet, and returns how many packets it has skipped.
  std::uint32_t add(std::uint32_t packet) noexcept {
    if (next_ != 0 && next_ - 1 - packet < kTracked) return 0;  // It is a duplicate.
    const std::uint32_t gap = packet - next_;
    // After an outage or a restart, the distance says nothing about the link.
    const bool is_continuous = next_ != 0 && gap < kTracked;
    next_ = packet + 1;
    missing_ = is_continuous ? (missing_ << gap | ((std::uint64_t{1} << gap) - 1)) << 1 : 0;
    return is_continuous ? gap : 0;
  }

 private:
  static constexpr std::uint32_t kTracked = 64;

  std::uint64_t missing_ = 0;  // Bit 0 is the packet before next_.
  std::uint32_t next_ = 0;     // the packet that is expected, or 0
};

// The recent drops of this agent's socket that have not explained a gap yet.
class OwnSocketDrops {
 public:
  // `total` counts all drops since the agent has started.
  void update(std::uint64_t total, std::uint64_t now_ns) noexcept {
    if (total == total_) return;
    if (now_ns >= expiry_ns_) unused_ = 0;
    unused_ += total - total_;
    total_ = total;
    expiry_ns_ = now_ns + kLifetimeNs;
  }
  // Returns whether drops explain a gap of so many packets, and uses them up. One drop is enough,
  // because the kernel counts datagrams that it has joined as one.
  bool explain(std::uint32_t packets, std::uint64_t now_ns) noexcept {
    if (unused_ == 0 || now_ns >= expiry_ns_) return false;
    unused_ -= std::min<std::uint64_t>(unused_, packets);
    return true;
  }

 private:
  // A gap shows only with the peer's next packet, which may follow a timeout.
  static constexpr std::uint64_t kLifetimeNs = 2 * kNsPerSecond;

  std::uint64_t total_ = 0;
  std::uint64_t unused_ = 0;
  std::uint64_t expiry_ns_ = 0;
};

}  // namespace sluice::agentlib
