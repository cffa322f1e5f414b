// The state of the path to another agent: round-trip time and loss by RFC 9002 (sections 5 and 6),
// and how much may be in flight, given congestion and the other agent's limits. One thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sdk/core/engine/transport/ack_delay.hpp"
#include "sdk/core/engine/transport/congestion_window.hpp"
#include "sdk/core/engine/transport/loss_causes.hpp"
#include "sdk/core/engine/transport/pacer.hpp"
#include "sdk/core/engine/transport/path_capacity.hpp"
#include "sdk/core/engine/transport/shared_link.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class Path {
 public:
  static constexpr std::uint32_t kPiece = 1400;  // about the size of a fragment

  std::uint32_t window() const noexcept { return std::min(congestion_.bytes(), flow_window()); }
  // Returns whether another packet may join so many bytes in flight.
  bool admits(std::uint32_t bytes) const noexcept {
    return bytes < window() && bytes < share() &&
           (!capacity_.must_drain() || bytes == 0 || !has_allowance());
  }
  // The credit is the share of the other agent's socket buffer.
  void set_credit(std::uint16_t kib) noexcept {
    credit_ = std::max(std::uint32_t{kib} << 10, kPiece);
    // Every frame has a credit, but only acknowledgements state the share that it is derived from.
    if (credit_ - kPiece > peer_share_) peer_share_ = SharedLink::kUnlimited;
  }
  // These are the path's shares of this agent's link and of the other agent's; see SharedLink.
  void set_own_share(std::uint32_t bytes, bool is_congested) noexcept {
    own_share_ = bytes;
    is_own_link_congested_ = is_congested;
  }
  void set_peer_share(std::uint32_t bytes) noexcept {
    peer_share_ = bytes == 0 ? SharedLink::kUnlimited : bytes;
  }
  // Returns whether so many paths share a link that this one gets only a few datagrams.
  // Before its first acknowledgement, the other agent can say so only with a tiny credit.
  bool has_small_share() const noexcept { return share() < 4 * kPiece || credit_ < 2 * kPiece; }
  // Returns the pause after a datagram that makes the sender keep such a small share.
  std::uint64_t pause_ns(std::uint64_t datagram_bytes) const noexcept {
    if (!is_own_link_congested_ && peer_share_ == SharedLink::kUnlimited) return 0;
    // The samples are too far apart to follow a queue, so the rate must not depend on one.
    const std::uint64_t base_ns = capacity_.base_ns();
    if (base_ns < kNsPerMs && share() >= kPiece) return 0;  // Timers are not that precise.
    return std::min(std::max(base_ns, kNsPerMs) * datagram_bytes / share(), kLongestNs);
  }
  // The allowance is the share of its memory for data in transit. Earlier releases state none.
  void set_allowance(std::uint64_t bytes) noexcept {
    allowance_ =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(bytes, CongestionWindow::kMaxBytes));
  }
  std::uint32_t allowance() const noexcept { return allowance_; }
  bool has_allowance() const noexcept { return allowance_ != 0; }
  // Returns whether the windows grow beyond their fixed sizes.
  bool is_scaled() const noexcept { return capacity_.is_long() && has_allowance(); }
  // Returns how many messages or chunks may be in flight beyond the fixed limits.
  std::uint32_t extra_messages() const noexcept {
    return has_allowance() ? capacity_.packets() : 0;
  }
  std::uint32_t extra_bytes() const noexcept { return std::min(capacity_.bytes(), allowance_); }
  PathCapacity& capacity() noexcept { return capacity_; }
  CongestionWindow& congestion() noexcept { return congestion_; }
  Pacer::Rate pacing_rate() const noexcept {
    constexpr std::uint32_t kMaxBurstBytes = 128 << 10;
    const std::uint64_t bytes = window();
    const std::uint64_t period_ns = std::min(round_trip_ns(), kLongestNs);
    const std::uint32_t burst = std::clamp(credit_ / 2, 2 * kPiece, kMaxBurstBytes);
    if (congestion_.is_in_slow_start()) return {2 * bytes, period_ns, burst};
    // After a loss, the path's queue may be shallow, so a burst covers about a millisecond.
    const std::uint64_t short_burst =
        CongestionWindow::kInitialBytes + (bytes * kNsPerMs / period_ns);
    return {bytes + (bytes / 4), period_ns,
            static_cast<std::uint32_t>(std::min<std::uint64_t>(burst, short_burst))};
  }
  // Returns whether so many bytes in flight justify a larger congestion window.
  bool is_filled_by(std::uint32_t bytes) const noexcept {
    return (congestion_.is_in_slow_start() ? 2 * bytes : bytes + kPiece) >= window();
  }

  void acknowledged(std::uint32_t bytes, bool was_full) noexcept {
    tries_ = 0;
    alone_ -= std::min(alone_, bytes);
    if (was_full && congestion_.bytes() < 2 * flow_window())
      congestion_.grow(bytes, round_trip_ns());
  }
  // `streams` is as for support_streams(), or 0 unless may_support_streams().
  void congested(bool was_full, std::uint32_t streams) noexcept {
    congestion_.shrink(is_scaled() && was_full ? window() : congestion_.bytes(),
                       streams_window(streams));
  }
  // Streams of small chunks, such as tokens, cannot slow down, so random loss would make them fall
  // behind for good. Unless a queue or the loss rate shows congestion, each of them may use the
  // smallest window that a connection of its own would have.
  bool may_support_streams() const noexcept {
    if (!is_measured()) return true;
    return capacity_.is_long() && loss_rate_.is_low() && !has_queue();
  }
  // Returns whether the congestion window is smaller than support_streams() would make it.
  bool is_too_small_for(std::uint32_t streams) const noexcept {
    return congestion_.bytes() < streams_window(streams);
  }
  // Returns by how much queues lengthen the round trip.
  std::uint64_t queue_ns() const noexcept {
    const std::uint64_t ns = std::uint64_t{std::min(latest_us_, smooth_us_)} * 1000;
    return ns - std::min(ns, capacity_.base_ns());
  }
  // Returns whether that is more than jitter (RFC 9406).
  bool has_queue() const noexcept {
    return queue_ns() >= std::clamp(capacity_.base_ns() / 8, 4 * kNsPerMs, 16 * kNsPerMs);
  }
  // Returns whether a queue is so long that calls and leases may expire before it drops anything.
  // If the path has only become longer, PathCapacity::must_drain() finds that out.
  bool has_excessive_queue() const noexcept {
    constexpr std::uint32_t kMaxQueueUs = 500'000;
    return latest_us_ > kMaxQueueUs &&
           std::uint64_t{latest_us_ - kMaxQueueUs} * 1000 > 2 * capacity_.base_ns();
  }
  void support_streams(std::uint32_t streams) noexcept {
    congestion_.support(streams_window(streams));
  }
  LossRate& loss_rate() noexcept { return loss_rate_; }
  // The other agent's socket has dropped datagrams. That is a matter of flow control:
  // a program that pauses for a few milliseconds says nothing about the network.
  void note_overflow(std::uint32_t drops, std::uint64_t now_ns) noexcept {
    if (!is_scaled()) return;
    capacity_.note_overflow(now_ns);
    overflows_.report(drops, round_trip_ns(), now_ns);
  }
  SocketOverflows& overflows() noexcept { return overflows_; }
  // Call remember() before a loss, and restore() if it proves false.
  void remember() noexcept { before_loss_ = congestion_; }
  void restore() noexcept { congestion_.restore(before_loss_); }
  // A packet that counted as lost was acknowledged after this time. From then on, only time tells
  // a loss (RFC 8985, 6.2).
  void reordered(std::uint64_t after_ns) noexcept {
    const std::uint64_t late_ns = after_ns - std::min(after_ns, round_trip_ns());
    reorder_ns_ = std::min(std::max({reorder_ns_, late_ns * 5 / 4, kNsPerMs}),
                           std::max(round_trip_ns(), kMostReorderNs));
  }
  // A loss was real, and the wait for reordered packets has delayed its repair.
  void really_lost() noexcept {
    reorder_ns_ = reorder_ns_ < kNsPerMs / 4 ? 0 : reorder_ns_ - reorder_ns_ / 16;
  }
  bool reorders() const noexcept { return reorder_ns_ != 0; }
  // The round trip to assume until one is measured (RFC 9002, 6.2.2).
  void guess(std::uint64_t round_trip_ns) noexcept {
    latest_us_ = static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(round_trip_ns / 1000, kLeastGuessUs, kMostGuessUs));
  }
  bool is_measured() const noexcept { return smooth_us_ != 0; }
  std::uint64_t round_trip_ns() const noexcept { return std::uint64_t{smooth_us_} * 1000; }
  void measured(std::uint64_t round_trip_ns) noexcept {
    const auto us =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(round_trip_ns / 1000, 1u << 28));
    latest_us_ = us;
    if (smooth_us_ == 0) {
      smooth_us_ = std::max(us, 1u);
      vary_us_ = us / 2;
      return;
    }
    const std::uint32_t apart = us > smooth_us_ ? us - smooth_us_ : smooth_us_ - us;
    vary_us_ = (3 * vary_us_ + apart) / 4;
    smooth_us_ = std::max((7 * smooth_us_ + us) / 8, 1u);
  }

  // How long a packet may be missing after a later one has arrived (RFC 9002, 6.1.2).
  std::uint64_t loss_delay_ns() const noexcept {
    const std::uint64_t ns = std::uint64_t{std::max(smooth_us_, latest_us_)} * 1000 * 9 / 8;
    return std::min(std::max(ns, kNsPerMs) + reorder_ns_, kLongestNs);
  }
  // How long to wait for an acknowledgement before a probe is sent (RFC 9002, 6.2.1). The other
  // agent may delay acknowledgements of requests and replies by kAckDelayNs.
  std::uint64_t first_timeout_ns() const noexcept {
    const std::uint64_t us =
        smooth_us_ == 0 ? 3 * latest_us_ : smooth_us_ + std::max(4 * vary_us_, 1000u);
    return us * 1000 + 2 * kAckDelayNs + reorder_ns_ + ack_delay_.max_ns();
  }
  // Returns whether an acknowledgement frame must tell the other agent for how long it may delay
  // its own ones.
  bool must_state_ack_delay(std::uint32_t next_packet) const noexcept {
    return capacity_.is_long() && ack_delay_.is_outdated(round_trip_ns(), next_packet);
  }
  // Returns that delay, for a frame that is being sent.
  std::uint32_t state_ack_delay_us(std::uint32_t next_packet) noexcept {
    return ack_delay_.state_us(capacity_.is_long() ? round_trip_ns() : 0, next_packet);
  }
  // The time doubles with each probe, but unlike in QUIC only up to a limit: calls give up after a
  // few seconds, and must notice before then that an outage has ended.
  std::uint64_t timeout_ns() const noexcept {
    const std::uint64_t ns = first_timeout_ns();
    return std::min({ns << std::min(tries_, 16u), std::max(kMostTimeoutNs, 2 * ns), kLongestNs});
  }
  void timed_out() noexcept {
    ++tries_;
    if (tries_ != 2) return;
    alone_ = next_alone_;
    next_alone_ = std::min(2 * next_alone_, CongestionWindow::kMaxBytes);
  }
  // Whether datagrams of the same size may be joined for the kernel. Some virtual interfaces lose
  // joined datagrams, so after two timeouts they are sent one by one until enough bytes have
  // arrived.
  bool may_join() const noexcept { return alone_ == 0; }
  std::uint32_t tries() const noexcept {
    return tries_;
  }  // timeouts since the last acknowledgement
  void forgive() noexcept { tries_ = 0; }

  static constexpr std::uint64_t kAckDelayNs = kNsPerMs;

 private:
  static constexpr std::uint32_t kLeastGuessUs = 10'000;
  static constexpr std::uint32_t kMostGuessUs = 333'000;
  static constexpr std::uint64_t kMostTimeoutNs = 500 * kNsPerMs;
  // A stall of either side makes a round trip seem seconds long, and the next loss must not wait
  // so.
  static constexpr std::uint64_t kLongestNs = 2 * kNsPerSecond;
  static constexpr std::uint64_t kMostReorderNs = 25 * kNsPerMs;  // on a short path

  static std::uint32_t streams_window(std::uint32_t streams) noexcept {
    return std::min(streams, CongestionWindow::kMaxBytes / CongestionWindow::kMinBytes) *
           CongestionWindow::kMinBytes;
  }
  std::uint32_t share() const noexcept { return std::min(own_share_, peer_share_); }
  std::uint32_t flow_window() const noexcept { return credit_ + extra_bytes(); }

  CongestionWindow congestion_;
  CongestionWindow before_loss_;
  PathCapacity capacity_;
  LossRate loss_rate_;
  SocketOverflows overflows_;
  AllowedAckDelay ack_delay_;
  std::uint64_t reorder_ns_ = 0;  // by which packets may be late
  std::uint32_t credit_ = CongestionWindow::kInitialBytes;
  std::uint32_t allowance_ = 0;
  std::uint32_t own_share_ = SharedLink::kUnlimited;
  std::uint32_t peer_share_ = SharedLink::kUnlimited;
  std::uint32_t smooth_us_ = 0;  // 0: not measured yet
  std::uint32_t latest_us_ = kLeastGuessUs;
  std::uint32_t vary_us_ = 0;
  std::uint32_t tries_ = 0;
  std::uint32_t alone_ = 0;  // bytes to be sent in single datagrams
  std::uint32_t next_alone_ = 1 << 20;
  bool is_own_link_congested_ = false;
};

}  // namespace sluice::agentlib
