// What an agent counts for its program, and the warning about what it has dropped. The names are
// part of the interface: see sluice_counters(). Has no clock; one thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/timers.hpp"
#include "sluice/agent.h"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

// The counters of sluice_counters(). Each has a row in counters.cpp, in this order.
enum class Counter : std::uint8_t {
  kSent,
  kResent,
  kReceived,
  kReceivedUnconfirmed,
  kHandlerFailed,
  kRefusedFull,
  kRefusedPlaces,
  kRefusedStalled,
  kRefusedClosing,
  kRefusedOther,
  kReturnedStalled,
  kReturnedClosing,
  kDroppedFull,
  kDroppedSocket,
  kDroppedUnreadable,
  kDroppedExpired,
  kDroppedCancelled,
  kDroppedReply,
  kDroppedClosing,
  kDroppedUnanswered,
  kDroppedUnsent,
  kFileShared,
  kChannels,
  kRefusedCaller,
  kRefusedMember,
  kDroppedClear,
  kDroppedAltered,
  kDroppedReplay,
  kDroppedNoChannel,
  kDroppedHandshake,
  kDroppedPost,
  kDroppedRecords,
  kPublishedPartly,
  kSubscriptionGaps,
  kDroppedMetadata,
  kDroppedUser,
  kCount,
};

// Counts unusable datagrams and retransmission timeouts.
struct ProtocolCounts {
  std::uint64_t malformed = 0;     // They could not be parsed, or had invalid fields.
  std::uint64_t stale = 0;         // They came from an earlier process, or had a wrong time.
  std::uint64_t misaddressed = 0;  // They were meant for another agent.
  std::uint64_t repeated = 0;      // Their message had already arrived.
  std::uint64_t timeouts = 0;      // how often a retransmission timer has expired
};

class Counters {
 public:
  void count(Counter counter, std::uint64_t times = 1) noexcept {
    values_[std::to_underlying(counter)] += times;
  }
  // Like count(), for a loss of which the program is warned.
  void lose(Counter counter, std::uint64_t times = 1) noexcept {
    count(counter, times);
    unreported_[std::to_underlying(counter)] += times;
    has_unreported_ = has_unreported_ || times != 0;
  }
  // Like lose(), but the program is warned only of the first loss of this kind.
  void lose_once(Counter counter) noexcept {
    (*this)[counter] == 0 ? lose(counter) : count(counter);
  }
  // Counts a call that omits its inherited user. That is normal where nobody uses --act-for, so
  // the one warning needs that claim in this agent's pass, or in the pass of an earlier caller.
  void omit_user(bool has_claim) noexcept {
    const bool warns =
        (has_claim || has_delegating_caller_) && !std::exchange(warned_of_user_, true);
    warns ? lose(Counter::kDroppedUser) : count(Counter::kDroppedUser);
  }
  void record_delegating_caller() noexcept { has_delegating_caller_ = true; }
  // Counts a failed call.
  void fail(sluice_reason reason) noexcept { ++failed_[reason]; }
  std::uint64_t operator[](Counter counter) const noexcept {
    return values_[std::to_underlying(counter)];
  }
  // Returns the name and value of each Counter and of the failed calls by reason, without
  // protocol().
  std::vector<sluice_counter> list() const;
  ProtocolCounts& protocol() noexcept { return protocol_; }
  const ProtocolCounts& protocol() const noexcept { return protocol_; }

  // When the program must get a warning; kNever if there is no new loss, or one is on its way.
  std::uint64_t warning_ns() const noexcept {
    return has_unreported_ && !is_warning_queued_ ? quiet_until_ns_ : kNever;
  }
  // Ends the pause between warnings, so that unreported losses are reported at once.
  void expedite_warning() noexcept { quiet_until_ns_ = 0; }
  // Call this when a warning event is queued, so that no second one becomes due.
  void begin_warning() noexcept { is_warning_queued_ = true; }
  // Returns the losses since the last call as a text; empty if there are none. This ends the queued
  // warning, and the next one is due after 5 s at the earliest.
  std::string pop_warning(std::uint64_t now_ns);

 private:
  using Values = std::array<std::uint64_t, std::to_underlying(Counter::kCount)>;

  ProtocolCounts protocol_;
  Values values_{};
  // The losses that no warning has mentioned yet.
  Values unreported_{};
  std::array<std::uint64_t, SLUICE_SYSTEM + 1> failed_{};  // calls, by reason
  std::uint64_t quiet_until_ns_ = 0;                       // No warning is due before this time.
  bool has_unreported_ = false;
  bool has_delegating_caller_ = false;
  bool warned_of_user_ = false;
  bool is_warning_queued_ = false;  // This holds from begin_warning() to pop_warning().
};

}  // namespace sluice::agentlib
