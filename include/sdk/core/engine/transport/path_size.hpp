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
  // Returns the size of the datagrams that were lost, if no shorter ones have arrived in their
  // place. Congestion can look the same for a while, so it returns 0 unless many were lost, and
  // only tiny ones that were sent since that time have arrived.
  std::uint32_t blocked(std::uint64_t since_ns) const noexcept {
    constexpr std::uint32_t kConclusive = 6;
    return losses_in_row_ >= kConclusive && sizeable_ns_ < since_ns ? blocked_ : 0;
  }

  // Call this for each acknowledged datagram. It clears the evidence against datagrams of its size.
  void arrived(std::uint32_t bytes, std::uint64_t sent_ns) noexcept {
    if (bytes >= passed_) {
      passed_ = bytes;
      passed_ns_ = sent_ns;
    }
    if (bytes >= kLeast) {
      sizeable_ns_ = sent_ns;
      losses_in_row_ = 0;
    }
    if (bytes >= lost_) lost_ = losses_ = 0;
    if (bytes >= most_) blocked_ = 0;
    if (bytes >= too_long_) times_ = 0;
  }
  // Call this if a datagram is missing although a later one has arrived. The loss counts towards
  // narrow(), unless the datagram is short, predates the current limit, or a later one as long has
  // arrived.
  void lost(std::uint32_t bytes, std::uint64_t sent_ns) noexcept {
    if (bytes <= below(lost_) || sent_ns < evidence_ns_) return;
    if (bytes <= passed_ && sent_ns <= passed_ns_) return;  // a later one as long has arrived
    lost_ = std::max(lost_, bytes);
    if (losses_ == 0 || sent_ns != sent_ns_) {  // a burst counts once
      ++losses_;
      ++losses_in_row_;
    }
    sent_ns_ = sent_ns;
  }
  // Call this when a short datagram stays unanswered too. Earlier losses then prove nothing.
  void record_outage(std::uint64_t now_ns) noexcept { evidence_ns_ = now_ns; }
  // Lowers the size if long datagrams were lost three times, and none of them has arrived since.
  // Chance can look the same, so the size holds only briefly at first. Returns whether it did.
  // On an overloaded link, short datagrams fit into a full queue more often, so it takes more
  // losses.
  bool narrow(bool has_small_share, std::uint64_t now_ns) noexcept {
    constexpr std::uint32_t kMaxTimes = 8;  // about 10 minutes, as in RFC 8899, 5.1.1
    if (losses_ < (has_small_share ? 6 : 3)) return false;
    most_ = below(lost_);
    blocked_ = too_long_ = lost_;
    lost_ = losses_ = passed_ = 0;
    evidence_ns_ = now_ns;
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
  std::uint32_t lost_ = 0;           // the longest of the datagrams that count in losses_
  std::uint32_t losses_ = 0;         // how many bursts of long datagrams were lost in a row
  std::uint32_t losses_in_row_ = 0;  // likewise, since a datagram of kLeast bytes or more arrived
  std::uint64_t sizeable_ns_ = 0;    // when that one was sent
  std::uint32_t passed_ = 0;         // the longest datagram that has arrived
  std::uint64_t passed_ns_ = 0;      // when the last of these was sent
  // When the latest lost datagram was sent.
  std::uint64_t sent_ns_ = 0;
  std::uint64_t evidence_ns_ = 0;  // The losses of earlier datagrams do not count.
  std::uint64_t until_ns_ = 0;
};

}  // namespace sluice::agentlib
