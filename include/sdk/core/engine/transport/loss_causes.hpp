// Evidence that the losses of a path have another cause than congestion: a low loss rate, and
// overflows of the receiver's socket. Has no clock; one thread.
#pragma once

#include <cstdint>

namespace sluice::agentlib {

// The share of the last few hundred datagrams that was lost.
class LossRate {
 public:
  void record_arrival() noexcept {
    constexpr std::uint32_t kRemembered = 512;
    if (++arrived_ != kRemembered) return;
    arrived_ /= 2;
    lost_ /= 2;
  }
  void record_loss() noexcept { ++lost_; }
  // Returns whether it is about 3 % at most. A sender that overloads a link loses more.
  bool is_low() const noexcept { return lost_ <= 3 + (arrived_ / 32); }

 private:
  std::uint32_t arrived_ = 0;
  std::uint32_t lost_ = 0;
};

// The drops that the receiver has reported for its socket. Each one explains one loss.
class SocketOverflows {
 public:
  void report(std::uint32_t drops, std::uint64_t round_trip_ns, std::uint64_t now_ns) noexcept {
    // Drops that have explained nothing by now were datagrams of other senders.
    if (now_ns > reported_ns_ + (2 * round_trip_ns)) drops_ = 0;
    drops_ += drops;
    reported_ns_ = now_ns;
  }
  // Returns whether a drop explains the loss of this packet, and uses that drop up. Datagrams that
  // left together may have been joined by the kernel, which then counts them as one drop.
  bool explain(std::uint32_t packet, std::uint32_t bytes, std::uint64_t sent_ns) noexcept {
    constexpr std::uint32_t kMaxJoinedBytes = 64 << 10;
    if (sent_ns >= reported_ns_) return false;
    if (packet != next_packet_ || sent_ns != sent_ns_ || joined_bytes_ + bytes > kMaxJoinedBytes) {
      if (drops_ == 0) return false;
      --drops_;
      sent_ns_ = sent_ns;
      joined_bytes_ = 0;
    }
    joined_bytes_ += bytes;
    next_packet_ = packet + 1;
    return true;
  }

 private:
  std::uint64_t reported_ns_ = 0;
  std::uint32_t drops_ = 0;  // that have explained no loss yet
  // These describe the packets that the latest drop has explained.
  std::uint32_t next_packet_ = 0;
  std::uint32_t joined_bytes_ = 0;
  std::uint64_t sent_ns_ = 0;
};

}  // namespace sluice::agentlib
