// Decides when an agent asks its router for joined packets, and when it withdraws that request.
// With `segmentation-offload: auto`, a port joins datagrams for a socket from which it has received
// a long joined packet, until that socket sends a datagram with a complete checksum. An agent that
// mostly receives sends such a packet of padded echo requests as its proof. The router never
// notices that its joined packets are lost, so the agent withdraws the proof unless the replies
// return and long packets keep arriving. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/wire/terms.hpp"

namespace sluice::agentlib {

class JoinProof {
 public:
  // This fits the smallest MTU of IPv6, so tunnels on the path carry it too.
  static constexpr std::uint32_t kMaxDatagramBytes = 1200;
  // The padding of a withdrawal identifies its reply.
  static constexpr std::uint32_t kWithdrawalPaddingBytes = 1;

  struct Packet {
    std::uint32_t datagrams = 0;
    std::uint32_t datagram_bytes = 0;
  };
  // A query is an echo request without padding. A withdrawal needs a complete checksum.
  enum class Step : std::uint8_t { kNothing, kQuery, kWithdraw };

  // Call this after a burst of datagrams that could have been joined. Returns whether to ask for
  // the router's terms, which keep the proof within the MTU and away from rate limits.
  bool handle_burst(std::uint64_t now_ns) noexcept {
    if (state_ != State::kIdle || now_ns < next_query_ns_) return false;
    next_query_ns_ = now_ns + kRetryNs;
    awaits_terms_ = true;
    return true;
  }

  // Returns the packet to send, if any. `datagram_bytes` is the agent's own limit.
  std::optional<Packet> handle_terms(std::uint32_t given, std::uint32_t datagram_bytes,
                                     std::uint64_t now_ns,
                                     std::uint64_t round_trip_ns = 0) noexcept {
    if (!std::exchange(awaits_terms_, false)) return std::nullopt;
    const std::uint32_t bytes =
        std::min({kMaxDatagramBytes, datagram_bytes, terms::datagram_bytes(given)});
    if ((given & terms::kNoRate) == 0 || bytes < kMinDatagramBytes) {
      next_query_ns_ = now_ns + kUnsuitableTermsNs;
      return std::nullopt;
    }
    has_proved_ = true;
    round_trip_ns_ = round_trip_ns;
    joined_bytes_ = 0;
    missing_replies_ = (terms::kJoinProofBytes / bytes) + 1;
    enter(State::kTesting, now_ns);
    schedule_repeat(now_ns);
    return Packet{.datagrams = missing_replies_, .datagram_bytes = bytes};
  }

  // Takes each echo reply of the router, with the time of its request.
  void handle_reply(std::uint64_t sent_ns, std::size_t padding_bytes,
                    std::uint64_t now_ns) noexcept {
    if (sent_ns < since_ns_) return;
    if (state_ == State::kWithdrawing && padding_bytes == kWithdrawalPaddingBytes) {
      enter(State::kIdle, now_ns);
      next_query_ns_ = now_ns + pause_ns_;
    } else if (state_ == State::kTesting && sent_ns > since_ns_) {
      // The router answers in order, so the missing replies are lost and not merely late.
      withdraw(false, now_ns);
    } else if (state_ == State::kTesting && padding_bytes > kWithdrawalPaddingBytes &&
               --missing_replies_ == 0) {
      enter(State::kHolding, now_ns);
      due_ns_ = now_ns + kHoldNs;
    }
  }

  // Takes packets that were received together, of which at least one was joined. Short packets do
  // not extend the proof, because they also pass a path that drops the long ones.
  void handle_joined(std::size_t packets, std::size_t bytes, std::uint64_t now_ns) noexcept {
    if (state_ != State::kHolding) return;
    joined_bytes_ += bytes;
    if (bytes > packets * terms::kJoinProofBytes) due_ns_ = now_ns + kHoldNs;
  }

  // Call this when the router or the path has changed. The router may still have an earlier proof.
  void restart() noexcept {
    awaits_terms_ = false;
    next_query_ns_ = pause_ns_ = 0;
    if (!has_proved_) return;
    enter(State::kWithdrawing, kNever);
    due_ns_ = 0;
  }

  std::uint64_t next_ns() const noexcept { return due_ns_; }
  // Returns what to send now.
  Step advance(std::uint64_t now_ns) noexcept {
    if (now_ns < due_ns_) return Step::kNothing;
    if (state_ == State::kHolding) withdraw(joined_bytes_ >= kWorthwhileBytes, now_ns);
    if (state_ == State::kTesting && repeats_ > kMaxQueries) withdraw(false, now_ns);
    since_ns_ = std::min(since_ns_, now_ns);
    schedule_repeat(now_ns);
    return state_ == State::kTesting ? Step::kQuery : Step::kWithdraw;
  }

 private:
  enum class State : std::uint8_t {
    kIdle,
    kTesting,      // The proof was sent, and some of its replies are missing.
    kHolding,      // The replies have returned.
    kWithdrawing,  // The withdrawal is repeated until the router answers it.
  };

  // With smaller datagrams, the proof would exceed the 64 segments of a joined packet.
  static constexpr std::uint32_t kMinDatagramBytes = (terms::kJoinProofBytes / 64) + 1;
  static constexpr std::uint64_t kRetryNs = kNsPerSecond;
  static constexpr std::uint64_t kUnsuitableTermsNs = 60 * kNsPerSecond;
  // A path that begins to drop joined packets loses them for this long.
  static constexpr std::uint64_t kHoldNs = kNsPerSecond;
  // A proof that has brought fewer joined bytes doubles the pause before the next one.
  static constexpr std::uint64_t kWorthwhileBytes = std::uint64_t{50} * terms::kJoinProofBytes;
  static constexpr std::uint64_t kMinPauseNs = kNsPerSecond;
  static constexpr std::uint64_t kMaxPauseNs = 900 * kNsPerSecond;
  static constexpr std::uint32_t kMaxQueries = 8;
  static constexpr std::uint32_t kMaxDoublings = 16;

  void enter(State state, std::uint64_t since_ns) noexcept {
    state_ = state;
    since_ns_ = since_ns;
    due_ns_ = kNever;
    repeats_ = 0;
  }
  void schedule_repeat(std::uint64_t now_ns) noexcept {
    due_ns_ = now_ns + round_trip_ns_ + (kNsPerMs << repeats_);
    repeats_ = std::min(repeats_ + 1, kMaxDoublings);
  }
  void withdraw(bool was_worthwhile, std::uint64_t now_ns) noexcept {
    pause_ns_ = was_worthwhile ? 0 : std::clamp(2 * pause_ns_, kMinPauseNs, kMaxPauseNs);
    enter(State::kWithdrawing, now_ns);
    due_ns_ = now_ns;
  }

  State state_ = State::kIdle;
  bool awaits_terms_ = false;
  bool has_proved_ = false;
  // Replies to earlier requests say nothing about the current state.
  std::uint64_t since_ns_ = 0;
  std::uint64_t due_ns_ = kNever;
  // Bursts before this time are ignored.
  std::uint64_t next_query_ns_ = 0;
  std::uint64_t pause_ns_ = 0;
  std::uint64_t round_trip_ns_ = 0;
  std::uint64_t joined_bytes_ = 0;
  std::uint32_t missing_replies_ = 0;
  std::uint32_t repeats_ = 0;
};

}  // namespace sluice::agentlib
