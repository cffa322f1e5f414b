#include "sdk/core/engine/caller/call_errors.hpp"

#include <string>
#include <string_view>
#include <utility>

namespace sluice::agentlib {
namespace {

Failure failure_of(RefuseReason reason) {
  Failure failure{.reason = SLUICE_DENIED, .delivered = SLUICE_NOT_DELIVERED};
  switch (reason) {
    case RefuseReason::kTooLarge:
      failure.reason = SLUICE_TOO_LARGE;
      failure.text = "the other agent does not accept messages of this size";
      break;
    case RefuseReason::kExpired:
      failure.reason = SLUICE_TIMEOUT;
      failure.text = "the time limit passed before the other agent had received the whole message";
      break;
    case RefuseReason::kAbandoned:
      failure.reason = SLUICE_LOST_CONTACT;
      failure.retryable = true;
      failure.text = "the other agent timed out waiting for the rest of the message";
      break;
    case RefuseReason::kClock:
      failure.text = "the clocks of the two agents differ by more than a minute; synchronise them";
      break;
    case RefuseReason::kDamaged:
      failure.reason = SLUICE_SYSTEM;
      failure.text = "the other agent could not decompress the message";
      break;
    case RefuseReason::kNoKey:
      failure.text =
          "the other agent cannot decrypt the message, or accepts only encrypted messages; both "
          "agents need the same payload-keys";
      break;
    default:
      failure.reason = SLUICE_BUSY;
      failure.retryable = true;
      failure.text = "the other agent is busy and cannot accept more messages at the moment";
  }
  return failure;
}

}  // namespace

void CallErrors::note_name(const Id& destination, std::string_view text) {
  constexpr std::size_t kMaxNames = 10'000;
  if (names_.size() >= kMaxNames) names_.clear();
  names_.insert_or_assign(destination, std::string(text));
}

Failure CallErrors::timeout_of(const Call& call) const {
  const Interruptions& interruptions = transport_.interruptions();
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
    if (interruptions.outage_ns > call.attempts.started_ns)
      failure.text += "; before that, no router answered";
  } else if (call.offer() != nullptr && call.offer()->problem.is_denial) {
    failure.reason = SLUICE_DENIED;
    failure.retryable = false;
    failure.text = call.offer()->problem.text;
  } else if (const std::string cause = cause_of(call); !cause.empty()) {
    failure.text = "the message was not confirmed in time: " + cause;
  } else {
    failure.text = "the other agent did not accept the message in time";
  }
  // A plaintext offer contains the payload, which a program without this library may have handled.
  if (failure.reason == SLUICE_TIMEOUT && inputs_.sealing.mode == Seal::kOff &&
      call.first_contact() != 0 && call.offer()->may_have_arrived) {
    failure.delivered = SLUICE_MAYBE_DELIVERED;
  }
  return failure;
}

Failure CallErrors::refusal_of(const Call& call, RefusalView refusal) const {
  const RefuseReason reason = refusal.reason();
  const std::uint16_t why = refusal.denial();
  const bool is_denied = reason == RefuseReason::kDenied ||
                         (reason == RefuseReason::kNoKey && why == denied_type::kClear);
  return is_denied ? denial_of(call, why) : failure_of(reason);
}

std::string CallErrors::with_cause(const Call& call, std::string text) const {
  const std::string cause = cause_of(call);
  return cause.empty() ? std::move(text) : text + ": " + cause;
}

Failure CallErrors::denial_of(const Call& call, std::uint16_t why) const {
  const std::string callee =
      call.options.capability ? " '" + *call.options.capability + "'" : name_of(call);
  const std::string begin = "the service " + inputs_.sealing.service + " may not call" +
                            (callee.empty() ? " this agent" : callee);
  Failure failure{.reason = SLUICE_DENIED, .delivered = SLUICE_NOT_DELIVERED};
  if (why == denied_type::kClear) {
    failure.text = "the other agent accepts only sealed messages (end-to-end encryption)" +
                   (callee.empty() ? callee : " for" + callee) +
                   ", and this message was plaintext" +
                   (inputs_.sealing.problem.empty() ? "" : ": " + inputs_.sealing.problem);
  } else if (why == denied_type::kPass) {
    failure.text =
        begin +
        ": its pass allows only calls to the capabilities listed with --call, addressed by name";
  } else if (why == denied_type::kUser) {
    failure.text = "this agent's new pass does not cover the user of the stream; see --act-for";
  } else {
    failure.text = begin + ": it is not among the callers that the other agent allows";
  }
  return failure;
}

std::string CallErrors::why_missing(const Call& call) const {
  if (call.options.to.capability && call.peer() != nullptr) {
    const std::string name = name_of(call);
    return "; the chosen replica" + (name.empty() ? name : " of" + name) + " has disconnected";
  }
  return name_of(call) +
         (call.options.is_member
              ? "; this agent is its only member, and never receives its own messages"
              : "");
}

std::string CallErrors::cause_of(const Call& call) const {
  const Interruptions& interruptions = transport_.interruptions();
  if (interruptions.resumed_ns > call.attempts.first_ns) {
    return "this program was stalled for " +
           std::to_string(interruptions.suspended_for_ns / kNsPerMs) + " ms";
  }
  if (inputs_.router.is_silent) return "no router answers";
  if (interruptions.outage_ns > call.attempts.first_ns) return "no router answered for a while";
  const bool may_need_channel =
      inputs_.sealing.mode == Seal::kRequired ||
      (inputs_.sealing.mode == Seal::kOffered &&
       (call.peer() == nullptr || call.peer()->supports(agent_feature::kSeals)));
  if (may_need_channel && !inputs_.sealing.problem.empty())
    return "this agent cannot seal (encrypt): " + inputs_.sealing.problem;
  if (const Offer* offer = call.offer(); offer != nullptr && offer->problem.text != nullptr)
    return offer->problem.text;
  const bool is_sent = call.is<AwaitingReply>() && !call.upload;
  const bool was_overloaded = transport_.peers().overloaded_ns() > call.attempts.first_ns;
  std::uint32_t too_long = call.peer() == nullptr || was_overloaded
                               ? 0
                               : call.peer()->sender().size().blocked(call.attempts.first_ns);
  if (call.attempts.notice == NoticeReason::kTooBig && transport_.size_limit().is_exhausted()) {
    too_long = PathSize::kLeast;  // The latest notice may be about the remainder of a fragment.
  }
  if (too_long != 0 && !is_sent) {
    return "datagrams of " + std::to_string(too_long) +
           " bytes do not reach the other agent; check the MTU of the path";
  }
  if (interruptions.limited_ns >= call.attempts.started_ns) {
    return "the router drops messages that exceed the rate limit of the tenant or of a rule";
  }
  if (was_overloaded) return "the traffic with many agents has overloaded the network";
  if (is_sent || call.attempts.notice == NoticeReason::kNone ||
      call.attempts.notice == NoticeReason::kTooBig) {
    return {};
  }
  return "a router has reported '" + std::string(to_string(call.attempts.notice)) + "'";
}

std::string CallErrors::name_of(const Call& call) const {
  if (!call.options.expression.empty()) return " '" + call.options.expression + "'";
  const auto found = names_.find(call.options.to.id);
  return found == names_.end() ? std::string() : " '" + found->second + "'";
}

}  // namespace sluice::agentlib
