// Finds out that the path to another agent loses long datagrams without any report, as tunnels do,
// and says how long they may be (RFC 8899, 4.3: black hole detection). Sizes are those of whole
// datagrams. One thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class PathSize {
 public:
  static constexpr std::uint32_t kUsualMtu = 1500;
  // That MTU, and the smallest ones of IPv6 and IPv4, without the headers of IP and UDP.
  static constexpr std::uint32_t kEthernet = kUsualMtu - 48;
  static constexpr std::uint32_t kNarrow = 1280 - 48;
  static constexpr std::uint32_t kLeast = 576 - 28;

  // Returns the largest datagram to send. A limit expires, unless even shorter datagrams are lost.
  std::uint32_t most(std::uint64_t now_ns) const noexcept {
    return now_ns < until_ns_ || blocked_ != 0 ? most_ : UINT32_MAX;
  }
  // Returns when the latest limit expires, or 0 if there has been none.
  std::uint64_t until_ns() const noexcept { return until_ns_; }
  // The size of the datagrams that were lost, while no shorter ones have arrived in their place;
  // otherwise 0.
  std::uint32_t blocked() const noexcept { return blocked_; }

  // Call this for each acknowledged datagram. It clears the evidence against datagrams of its size.
  void arrived(std::uint32_t bytes, std::uint64_t sent_ns) noexcept {
    if (bytes >= passed_) {
      passed_ = bytes;
      passed_ns_ = sent_ns;
    }
    if (bytes >= lost_) lost_ = losses_ = 0;
    if (bytes >= most_) blocked_ = 0;
    if (bytes >= too_long_) times_ = 0;
  }
  // Call this if a datagram is missing although a later one has arrived. The loss counts towards
  // narrow(), unless the datagram is short, predates the current limit, or a later one as long has
  // arrived.
  void lost(std::uint32_t bytes, std::uint64_t sent_ns) noexcept {
    if (bytes <= below(lost_) || sent_ns < narrowed_ns_) return;
    if (bytes <= passed_ && sent_ns <= passed_ns_) return;  // a later one as long has arrived
    lost_ = std::max(lost_, bytes);
    if (losses_ == 0 || sent_ns != sent_ns_) ++losses_;  // a burst counts once
    sent_ns_ = sent_ns;
  }
  // Lowers the size if long datagrams were lost three times, and none of them has arrived since.
  // Chance can look the same, so the size holds only briefly at first. Returns whether it did.
  bool narrow(std::uint64_t now_ns) noexcept {
    constexpr std::uint32_t kEnough = 3;
    constexpr std::uint32_t kMaxTimes = 8;  // about 10 minutes, as in RFC 8899, 5.1.1
    if (losses_ < kEnough) return false;
    most_ = below(lost_);
    blocked_ = too_long_ = lost_;
    lost_ = losses_ = passed_ = 0;
    narrowed_ns_ = now_ns;
    until_ns_ = now_ns + (2 * kNsPerSecond << times_);
    times_ = std::min(times_ + 1, kMaxTimes);
    return true;
  }

 private:
  // Returns the next lower one of the three standard sizes.
  static std::uint32_t below(std::uint32_t bytes) noexcept {
    if (bytes > kUsualMtu) return kEthernet;
    return bytes > kNarrow ? kNarrow : kLeast;
  }

  std::uint32_t most_ = UINT32_MAX;  // the latest limit, which may have expired
  std::uint32_t too_long_ = 0;       // the size whose loss has caused that limit
  std::uint32_t blocked_ = 0;
  // How often the limit was lowered since a datagram of `too_long_` bytes last arrived. Each time
  // doubles the limit's lifetime.
  std::uint32_t times_ = 0;
  std::uint32_t lost_ = 0;       // the longest of the datagrams that count in losses_
  std::uint32_t losses_ = 0;     // how many bursts of long datagrams were lost in a row
  std::uint32_t passed_ = 0;     // the longest datagram that has arrived
  std::uint64_t passed_ns_ = 0;  // when the last of these was sent
  // When the latest lost datagram was sent.
  std::uint64_t sent_ns_ = 0;
  std::uint64_t narrowed_ns_ = 0;  // when the limit was last lowered
  std::uint64_t until_ns_ = 0;
};

}  // namespace sluice::agentlib
