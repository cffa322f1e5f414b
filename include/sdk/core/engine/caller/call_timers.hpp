// Computes what each call is waiting for and until when, and keeps one timer for each call. Time
// during which this agent could not communicate does not count against the receiver. Has no clock;
// one thread.
#pragma once

#include <cstdint>
#include <optional>

#include "sdk/core/engine/caller/call.hpp"
#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

// The next time at which a call needs attention, and why.
struct Deadline {
  // If several causes are overdue, the first one in this list applies.
  enum Cause : std::uint8_t {
    kOrphaned,     // Nobody waits for the parent request.
    kTimeLimit,    // The call's deadline has passed.
    kRestarted,    // After a restart, no proof has come that the message was not received.
    kNotAccepted,  // No receiver was found, or none has acknowledged anything.
    kReconsider,   // A replica that was chosen without an offer has acknowledged nothing.
    kRepeatOffer,  // The next offer is due.
    kLostContact,  // The receiver has been silent for too long.
    kProbe,        // The receiver has been silent for long enough to be probed.
  };
  Cause cause;
  std::uint64_t due_ns;  // when `cause` applies
  // When the timer must fire. It differs from `due_ns` for conditions that are checked
  // periodically.
  std::uint64_t timer_ns;
};

class CallTimers {
 public:
  CallTimers(const EngineInputs& inputs, const PeerTransport& transport) noexcept
      : inputs_(inputs), transport_(transport), interruptions_(transport.interruptions()) {}

  // Sets the call's timer to the next deadline of its current state.
  void set(Call& call, std::uint64_t now_ns);
  void remove(Call& call) { timers_.remove(call); }
  std::uint64_t next_ns() const noexcept { return timers_.next_ns(); }
  // Returns a call whose timer has expired, or null.
  Call* pop_due(std::uint64_t now_ns) { return timers_.take_due(now_ns); }
  // Returns which deadline of the call has passed, if any.
  std::optional<Deadline::Cause> overdue(const Call& call, std::uint64_t now_ns) const noexcept;

 private:
  // Returns the first overdue deadline of the call's state, or else the earliest one.
  Deadline next_deadline(const Call& call, std::uint64_t now_ns) const noexcept;
  // Returns `from_ns + wait_ns`, or a later time if the receiver could not answer. The wait starts
  // again after a rate limit, after a suspension of this process, while the message waits behind
  // others, while the network delays a living peer and, for a call with a deadline, after a router
  // outage.
  std::uint64_t extended_ns(const Call& call, std::uint64_t from_ns,
                            std::uint64_t wait_ns) const noexcept;
  // Return when a call fails that no agent accepts, or whose receiver routers report as missing.
  std::uint64_t accept_ns(const Call& call) const noexcept;
  std::uint64_t missing_until_ns(const Call& call) const noexcept;

  const EngineInputs& inputs_;
  const PeerTransport& transport_;
  const Interruptions& interruptions_;
  Timers<Call> timers_;
};

}  // namespace sluice::agentlib
