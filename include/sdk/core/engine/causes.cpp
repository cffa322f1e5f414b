// How long a call waits for the other agent, and what its error says when the time is over. If the
// library knows a cause that is not the other agent's fault, the error names it.
#include <algorithm>
#include <string>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

// Returns when the other agent has had `wait_ns` to answer what happened at `from_ns`. The time
// begins again while a rate holds this agent back, while the message waits behind others that the
// same agent takes, after this program has stood still, and, within a deadline, while no router
// answers.
std::uint64_t Engine::patience_ns(const Call& call, std::uint64_t from_ns,
                                  std::uint64_t wait_ns) const noexcept {
  const std::uint64_t held_ns = call.options.deadline_ns == kNever
                                    ? std::min(limited_ns_, from_ns + kMostExcusedNs)
                                    : std::max(limited_ns_, outage_ns_);
  const auto* sending = call.as<Sending>();
  const bool is_behind = sending != nullptr && sending->message->in_flight == 0 &&
                         sending->message->hold_ns == 0 && !call.attempts.was_busy;
  const std::uint64_t turn_ns =
      is_behind ? sending->peer->sender.progress_ns() : call.attempts.queued_ns;
  return std::max({from_ns, held_ns, turn_ns, resumed_ns_}) + wait_ns;
}

// When a call fails that no agent has accepted.
std::uint64_t Engine::accept_ns(const Call& call) const noexcept {
  const CallOptions& given = call.options;
  // A member that has accepted the offer is no longer what the call waits for.
  const std::uint64_t wait_ns = call.peer() != nullptr && given.to.capability ? 0 : given.wait_ns;
  return patience_ns(call, call.attempts.started_ns,
                     std::max({options_.accept_timeout_ns, wait_ns, given.silence_ns}));
}

// When a call fails whose receiver routers report as missing. After an outage, it may be
// registering again like this agent.
std::uint64_t Engine::missing_until_ns(const Call& call) const noexcept {
  const CallOptions& given = call.options;
  const bool is_given = given.wait_ns != 0 && (call.peer() == nullptr || !given.to.capability);
  const std::uint64_t default_ns = kMissingNs + 2 * router_.cluster_round_trip_ns;
  return std::max(call.attempts.missing_ns + (is_given ? given.wait_ns : default_ns),
                  outage_ns_ > call.attempts.started_ns ? outage_ns_ + kSilenceNs : 0);
}

Failure Engine::timeout_of(const Call& call) const {
  Failure failure{.reason = SLUICE_TIMEOUT,
                  .delivered = was_delivered(call),
                  .retryable = true,
                  .notice = call.attempts.notice};
  if (call.is<Resolving>()) {
    failure.reason = SLUICE_UNREACHABLE;
    failure.text =
        "no router has replied to the request to resolve '" + call.options.expression + "'";
  } else if (call.is<AwaitingReply>()) {
    failure.text = with_cause(call, "no reply within the time limit");
  } else if (call.attempts.was_busy) {
    failure.reason = SLUICE_BUSY;
    failure.text = "the other agent is busy and cannot accept more messages at the moment";
  } else if (call.attempts.missing_ns != 0) {
    failure.reason = SLUICE_UNREACHABLE;
    const bool is_certain = failure.delivered == SLUICE_NOT_DELIVERED;
    failure.text = (is_certain ? "not delivered: " : "probably not delivered: ") +
                   std::string(to_string(call.attempts.notice));
    if (call.attempts.notice == NoticeReason::kUnknownDestination)
      failure.text += why_missing(call);
    if (outage_ns_ > call.attempts.started_ns) failure.text += "; before that, no router answered";
  } else if (call.offer() != nullptr && call.offer()->hindrance.is_denial) {
    failure.reason = SLUICE_DENIED;
    failure.retryable = false;
    failure.text = call.offer()->hindrance.text;
  } else if (const std::string cause = cause_of(call); !cause.empty()) {
    failure.text = "the message was not confirmed in time: " + cause;
  } else {
    failure.text = "the other agent did not accept the message in time";
  }
  // A plaintext offer contains the payload, which a program without this library may have handled.
  if (failure.reason == SLUICE_TIMEOUT && sealing_.mode == Seal::kOff &&
      call.first_contact() != 0 && call.offer()->may_have_arrived) {
    failure.delivered = SLUICE_MAYBE_DELIVERED;
  }
  return failure;
}

std::string Engine::why_missing(const Call& call) const {
  if (call.options.to.capability && call.peer() != nullptr) {
    const std::string name = name_of(call);
    return "; the chosen replica" + (name.empty() ? name : " of" + name) + " has disconnected";
  }
  return name_of(call) +
         (call.options.is_member
              ? "; this agent is its only member, and never receives its own messages"
              : "");
}

void Engine::note_name(const Id& destination, std::string_view text) {
  constexpr std::size_t kMostNames = 10'000;
  if (names_.size() >= kMostNames) names_.clear();
  names_.insert_or_assign(destination, std::string(text));
}

// Returns the destination in quotes, after a blank; empty if its text is not known.
std::string Engine::name_of(const Call& call) const {
  if (!call.options.expression.empty()) return " '" + call.options.expression + "'";
  const auto found = names_.find(call.options.to.id);
  return found == names_.end() ? std::string() : " '" + found->second + "'";
}

std::string Engine::with_cause(const Call& call, std::string text) const {
  const std::string cause = cause_of(call);
  return cause.empty() ? std::move(text) : text + ": " + cause;
}

// Returns an empty text if no cause is known.
std::string Engine::cause_of(const Call& call) const {
  if (resumed_ns_ > call.attempts.first_ns) {
    return "this program was stalled for " + std::to_string(stood_still_ns_ / kNsPerMs) + " ms";
  }
  if (router_.is_silent) return "no router answers";
  if (outage_ns_ > call.attempts.first_ns) return "no router answered for a while";
  const bool may_need_channel =
      sealing_.mode == Seal::kRequired ||
      (sealing_.mode == Seal::kOffered &&
       (call.peer() == nullptr || (call.peer()->features & agent_feature::kSeals) != 0));
  if (may_need_channel && !sealing_.problem.empty())
    return "this agent cannot seal (encrypt): " + sealing_.problem;
  if (const Offer* offer = call.offer(); offer != nullptr && offer->hindrance.text != nullptr)
    return offer->hindrance.text;
  const bool is_sent = call.is<AwaitingReply>() && !call.upload;
  std::uint32_t too_long = call.peer() == nullptr ? 0 : call.peer()->sender.size().blocked();
  if (call.attempts.notice == NoticeReason::kTooBig && too_big_bytes_ <= PathSize::kLeast) {
    too_long = PathSize::kLeast;  // The latest notice may be about the remainder of a piece.
  }
  if (too_long != 0 && !is_sent) {
    return "datagrams of " + std::to_string(too_long) +
           " bytes do not reach the other agent; check the MTU of the path";
  }
  if (limited_ns_ >= call.attempts.started_ns) {
    return "the router drops messages that exceed the rate limit of the tenant or of a rule";
  }
  if (is_sent || call.attempts.notice == NoticeReason::kNone ||
      call.attempts.notice == NoticeReason::kTooBig) {
    return {};
  }
  return "a router has reported '" + std::string(to_string(call.attempts.notice)) + "'";
}

}  // namespace sluice::agentlib
