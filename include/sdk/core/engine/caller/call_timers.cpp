#include "sdk/core/engine/caller/call_timers.hpp"

#include <algorithm>
#include <optional>

namespace sluice::agentlib {

std::uint64_t CallTimers::extended_ns(const Call& call, std::uint64_t from_ns,
                                      std::uint64_t wait_ns) const noexcept {
  const std::uint64_t held_ns =
      call.options.deadline_ns == kNever
          ? std::min(interruptions_.limited_ns, from_ns + limits::kMaxExtensionNs)
          : std::max(interruptions_.limited_ns, interruptions_.outage_ns);
  const auto* sending = call.as<Sending>();
  const bool is_behind =
      sending != nullptr && sending->message->is_waiting_for_turn() && !call.attempts.was_busy;
  const std::uint64_t turn_ns =
      is_behind ? sending->peer->sender().progress_ns() : call.attempts.queued_ns;
  const Peer* peer = call.attempts.was_busy ? nullptr : call.peer();
  const std::uint64_t delayed_ns =
      peer == nullptr ? 0
                      : std::min(transport_.delayed_ns(*peer), from_ns + limits::kMaxExtensionNs);
  return std::max({from_ns, held_ns, turn_ns, delayed_ns, interruptions_.resumed_ns}) + wait_ns;
}

std::uint64_t CallTimers::accept_ns(const Call& call) const noexcept {
  const CallOptions& given = call.options;
  // A member that has accepted the offer is no longer what the call waits for.
  const std::uint64_t wait_ns = call.peer() != nullptr && given.to.capability ? 0 : given.wait_ns;
  return extended_ns(call, call.attempts.started_ns,
                     std::max({inputs_.options.accept_timeout_ns, wait_ns, given.silence_ns}));
}

// When a call fails whose receiver routers report as missing. After an outage, it may be
// registering again like this agent.
std::uint64_t CallTimers::missing_until_ns(const Call& call) const noexcept {
  const CallOptions& given = call.options;
  const bool is_given = given.wait_ns != 0 && (call.peer() == nullptr || !given.to.capability);
  const std::uint64_t default_ns = limits::kMissingNs + 2 * inputs_.router.cluster_round_trip_ns;
  return std::max(call.attempts.missing_ns + (is_given ? given.wait_ns : default_ns),
                  interruptions_.outage_ns > call.attempts.started_ns
                      ? interruptions_.outage_ns + limits::kSilenceNs
                      : 0);
}

// It is inlined so that set() does not pay for finding the cause.
[[gnu::always_inline]] inline Deadline CallTimers::next_deadline(
    const Call& call, std::uint64_t now_ns) const noexcept {
  const CallOptions& given = call.options;
  Deadline next{call.is_orphan ? Deadline::kOrphaned : Deadline::kTimeLimit, given.deadline_ns,
                given.deadline_ns};
  const auto add = [&](Deadline::Cause cause, std::uint64_t due_ns,
                       std::optional<std::uint64_t> timer_ns = {}) {
    if (next.due_ns > now_ns && due_ns < next.due_ns) next = {cause, due_ns, next.timer_ns};
    next.timer_ns = std::min(next.timer_ns, timer_ns.value_or(due_ns));
  };
  if (const auto* sending = call.as<Sending>())
    add(Deadline::kRestarted, sending->message->proof_deadline_ns());
  if (call.attempts.missing_ns != 0 && !call.is<FanOut>()) {
    // Packets in transit may still arrive. That is never ruled out for the offers of a repeatable
    // request, so it waits as long as for any answer, unless it has its own limit.
    const bool is_certain =
        was_delivered(call) == SLUICE_NOT_DELIVERED ||
        (call.is<ReplicaSelection>() && given.wait_ns != 0 && call.attempts.rejections == 0);
    const std::uint64_t until_ns = missing_until_ns(call);
    add(Deadline::kNotAccepted, is_certain ? until_ns : kNever,
        std::max(until_ns, now_ns + 100 * kNsPerMs));
  }
  if (const Receiver* receiver = call.receiver(); receiver != nullptr && receiver->heard_ns != 0) {
    const std::uint64_t lost_ns = extended_ns(call, receiver->heard_ns, call.silence_ns());
    add(Deadline::kLostContact, lost_ns);
    const std::uint64_t probe_ns = receiver->heard_ns + limits::kProbeAfterNs;
    const std::uint64_t gap_ns = lost_ns <= now_ns + limits::kProbeAfterNs
                                     ? limits::kLastProbesGapNs
                                     : limits::kProbeAfterNs / 2;
    add(Deadline::kProbe, probe_ns, now_ns < probe_ns ? probe_ns : now_ns + gap_ns);
  } else if (call.is<Resolving>()) {
    add(Deadline::kNotAccepted, call.attempts.started_ns + inputs_.options.accept_timeout_ns);
  } else if (!call.is<FanOut>() && !call.is<Buffering>()) {
    add(Deadline::kNotAccepted, accept_ns(call));
    if (const auto* sending = call.as<Sending>()) {
      add(Deadline::kReconsider, sending->reconsider_ns);
      // The receiver's silence counts from its first acknowledgement, which only a timer notices.
      add(Deadline::kProbe, kNever, now_ns + limits::kProbeAfterNs);
    }
  }
  if (const Offer* offer = call.offer()) add(Deadline::kRepeatOffer, offer->due_ns);
  return next;
}

void CallTimers::set(Call& call, std::uint64_t now_ns) {
  // The time must lie in the future, so that a loop over pop_due() ends.
  timers_.set(call, std::max(next_deadline(call, now_ns).timer_ns, now_ns + 1), now_ns);
}

std::optional<Deadline::Cause> CallTimers::overdue(const Call& call,
                                                   std::uint64_t now_ns) const noexcept {
  const Deadline next = next_deadline(call, now_ns);
  return now_ns >= next.due_ns ? std::optional(next.cause) : std::nullopt;
}

}  // namespace sluice::agentlib
