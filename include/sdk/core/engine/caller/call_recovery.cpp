#include "sdk/core/engine/caller/call_recovery.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace sluice::agentlib {

// ---- Refusals.

bool CallRecovery::handle_refusal(Peer& peer, const Outgoing& message, RefusalView refusal,
                                  std::uint64_t now_ns) {
  const RefuseReason reason = refusal.reason();
  const bool is_chunk = message.is_own_part();
  Call* call = is_chunk ? callee_of(peer).calls.find(message.transfer) : call_of(message);
  if (call == nullptr) return false;
  if (!is_chunk) call->attempts.was_busy = reason == RefuseReason::kBusy;
  if (reason == RefuseReason::kBusy) {  // The transport itself holds back chunks.
    handle_busy(*call, peer, refusal, now_ns);
    return true;
  }
  Failure failure = errors_.refusal_of(*call, refusal);
  // These refusals say nothing about other copies: an earlier program may have handled one, and a
  // clock may be right again for the next.
  const bool is_uncertain =
      (reason == RefuseReason::kClock && message.was_resent()) ||
      (reason == RefuseReason::kNoKey && message.was_resent_by(refusal.refused_packet()));
  if (is_chunk || is_uncertain) failure.delivered = was_delivered(*call);
  if (reason == RefuseReason::kAbandoned) failure.text = errors_.with_cause(*call, failure.text);
  if (is_chunk || reason == RefuseReason::kDenied) {
    calls_.fail(*call, std::move(failure), now_ns);
  } else {
    calls_.retry_or_fail(*call, std::move(failure), now_ns);
  }
  return true;
}

// The transport sends the message again after a pause, unless the call has a better option.
void CallRecovery::handle_busy(Call& call, Peer& peer, RefusalView refusal, std::uint64_t now_ns) {
  const RetryPolicy& retry = *call.options.retry;
  const BusyAnswer busy = refusal.busy();
  RecordSender::handle_busy(peer);
  // A busy receiver is not silent. The call waits for acceptance, counted from its last progress.
  Sending& sending = *call.as<Sending>();
  sending.busy_ns = now_ns;
  call.attempts.started_ns = std::max(call.attempts.started_ns, sending.message->acknowledged_ns());
  if (busy.is_at_work) {
    // The peer had begun nothing of the message, and now refuses all earlier packets, too.
    Sender::deny_through(*call.as<Sending>()->message, refusal.refused_packet());
    call.attempts.started_ns = now_ns;
  }
  call.report_progress();
  // A closing agent accepts no later copy, and would have acknowledged an earlier one.
  if (busy.announces_successor() && call.is_one_way_by_name())
    return hold_for_successor(peer, call, now_ns);
  if (busy.is_leaving && retry.fails_at_shutdown) return calls_.fail_at_shutdown(call, now_ns);
  if (!call.as<Sending>()->message->is_certainly_missing()) return;
  if (call.options.to.capability)
    return calls_.retry_or_fail(call, errors_.refusal_of(call, refusal), now_ns);
  // Offers are safe to repeat, whereas a copy that meets silence could not be sent again.
  if (busy.is_leaving || (busy.is_at_work && retry.awaits_invitation))
    calls_.return_to_offers(call, now_ns);
}

void CallRecovery::hold_for_successor(Peer& peer, Call& refused, std::uint64_t now_ns) {
  callee_of(peer).is_moving = true;
  for (Call* call : RecordSender::calls_to_move(peer, refused))
    calls_.restart(*call, now_ns);
}

// ---- Notices of routers.

void CallRecovery::handle_capability_notice(const Envelope& about, NoticeReason reason,
                                            std::uint64_t now_ns) {
  if (Call* late = offers_.open().find_superseded_by_sequence(about.sequence.get()))
    late->attempts.may_have_run = false;
  Call* call = offers_.open().find_by_sequence(about.sequence.get());
  if (call == nullptr) return;
  if (reason == NoticeReason::kRateLimited) transport_.handle_rate_limit(about, now_ns);
  note_undelivered(*call, reason, now_ns);
}

void CallRecovery::handle_offer_notice(const Envelope& about, NoticeReason reason,
                                       std::uint64_t now_ns) {
  const Call* meant =
      offers_.open().find_by_sequence(static_cast<std::uint32_t>(about.routing_key.get() >> 32));
  for (Call* call : offers_.offered_to(about.destination))
    if (reason != NoticeReason::kRefused || call == meant) note_undelivered(*call, reason, now_ns);
}

void CallRecovery::handle_fragment_notice(Peer& peer, const Outgoing& message, NoticeReason reason,
                                          std::uint64_t now_ns) {
  Call* call = call_of(message);
  if (message.is_own_part() && !is_unroutable(reason))
    call = callee_of(peer).calls.find(message.transfer);  // A rule may refuse a later chunk.
  if (call != nullptr) note_undelivered(*call, reason, now_ns);
}

void CallRecovery::handle_closed_port(Peer& peer, const ClosedPort& refused, std::uint64_t now_ns) {
  callee_of(peer).closed_ns = now_ns;
  std::vector<std::uint32_t> packets = peer.sender().followers_of(refused.sequence.get());
  packets.push_back(refused.sequence.get());
  std::vector<Call*> moving;
  for (const auto& message : peer.sender().messages()) {
    Call* call = call_of(*message);
    if (call == nullptr || message->acknowledged_ns() != 0) continue;
    auto& sent = call->as<Sending>()->first_fragments;
    const auto is_last_copy = [&](std::uint32_t packet) {
      return sent->note_refused(packet, refused.timestamp_ns.get());
    };
    if (sent && std::ranges::any_of(packets, is_last_copy)) moving.push_back(call);
  }
  for (Call* call : moving) {
    // The attempt counts, and a later failure does not claim that nothing was delivered.
    call->attempts.may_have_run = true;
    calls_.retry_or_fail(*call,
                         {.reason = SLUICE_UNREACHABLE,
                          .delivered = SLUICE_NOT_DELIVERED,
                          .retryable = true,
                          .text = "the replica's host reports that its process has exited"},
                         now_ns);
  }
}

void CallRecovery::handle_closed_port(const ClosedPort& refused, std::uint64_t now_ns) {
  Call* call = offers_.open().find_by_sequence(refused.sequence.get());
  if (call == nullptr || call->options.to.id != refused.destination ||
      !call->is<ReplicaSelection>() || !call->offer()->is_direct || !call->follows_closed_port())
    return;
  call->offer()->due_ns = now_ns;
  calls_.update(*call, now_ns);
}

void CallRecovery::note_undelivered(Call& call, NoticeReason reason, std::uint64_t now_ns) {
  if (Offer* offer = call.offer()) offer->may_have_arrived = false;
  if (reason == NoticeReason::kCongested && call.attempts.missing_ns != 0)
    return;  // Routers also report congestion if many messages wait for a missing agent.
  call.attempts.notice = reason;
  switch (reason) {
    case NoticeReason::kUnknownDestination:
    case NoticeReason::kUnreachable:
      // No router has chosen the member of a run for this request, so it now makes its offer.
      if (call.options.to.capability && call.is<Sending>() &&
          call.as<Sending>()->offers + call.attempts.rejections == 0 &&
          was_delivered(call) == SLUICE_NOT_DELIVERED) {
        Failure failure = errors_.timeout_of(call);
        call.attempts.notice = NoticeReason::kNone;
        return calls_.retry_or_fail(call, std::move(failure), now_ns);
      }
      // The agent may still register, or another router may reach it, so the call goes on.
      if (call.attempts.missing_ns == 0) call.attempts.missing_ns = now_ns;
      call.attempts.was_busy = false;
      return calls_.update(call, now_ns);
    case NoticeReason::kTenantDenied:
    case NoticeReason::kTooManyMembers:
    case NoticeReason::kRefused:
      return calls_.fail(call,
                         {.reason = SLUICE_DENIED,
                          .delivered = was_delivered(call),
                          .notice = reason,
                          .text = "not delivered: " + std::string(to_string(reason))},
                         now_ns);
    case NoticeReason::kRateLimited:
    case NoticeReason::kSourceDenied:
      // The first router has dropped it, so this says nothing about the member or the path, and
      // even an offer to all members can be repeated.
      if (Offer* offer = call.offer()) {
        if (reason == NoticeReason::kRateLimited && !call.is_queued && offer->unanswered != 0)
          --offer->unanswered;
        offer->due_ns = std::min(offer->due_ns, now_ns + offers_.wait_ns(call, now_ns));
        calls_.update(call, now_ns);
      }
      return;
    default:
      return;  // the message is sent again
  }
}

// ---- Unresponsive and restarted peers.

void CallRecovery::fail_unsupported(Peer& peer, std::uint64_t now_ns) {
  std::vector<Call*> calls = offers_.offered_to(peer.id());
  for (const auto& message : peer.sender().messages())
    if (call_of(*message) != nullptr) calls.push_back(call_of(*message));
  for (Call* call : calls) {
    // Such a program receives the payload of an offer like any other datagram.
    const bool is_unsent = call->first_contact() != 0 && offers_.payload_bytes(*call, now_ns) == 0;
    calls_.fail(*call,
                {.reason = SLUICE_REFUSED,
                 .delivered = is_unsent ? SLUICE_NOT_DELIVERED : SLUICE_MAYBE_DELIVERED,
                 .text = "the other agent does not acknowledge messages; it accepts only single "
                         "datagrams, such as those from the library's 'post' or 'sluice send'"},
                now_ns);
  }
}

void CallRecovery::fail_upload(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  Call* call = callee_of(peer).calls.find(transfer);
  if (call == nullptr) return;
  calls_.fail(*call,
              {.reason = SLUICE_LOST_CONTACT,
               .delivered = SLUICE_MAYBE_DELIVERED,
               .retryable = true,
               .text = errors_.with_cause(
                   *call, "the other agent does not acknowledge a chunk of the stream")},
              now_ns);
}

void CallRecovery::handle_restart(Peer& peer, std::uint32_t first_new, const char* why,
                                  std::uint64_t now_ns) {
  const std::uint64_t proof_due_ns =
      now_ns + std::max(kNsPerSecond, peer.sender().path().timeout_ns());
  const Sender::Arrived old = peer.sender().restart(first_new, proof_due_ns);
  calls_.records().handle_restart(peer, now_ns);
  for (const auto& message : peer.sender().messages())
    if (message->awaits_proof()) calls_.update(*call_of(*message), now_ns);
  for (const auto& message : old) {
    Call* call = call_of(*message);
    if (call == nullptr) continue;
    const sluice_delivered delivered = was_delivered(*call);
    call->as<Sending>()->message = nullptr;  // The sender has already removed it.
    calls_.retry_or_fail(*call, restart_failure(why, delivered), now_ns);
  }
  for (const auto& [sequence, call] : offers_.open()) {
    if (!call->is<FanOut>()) continue;
    for (FanOut::Reply& reply : call->as<FanOut>()->replies()) {
      if (reply.from != peer.id() || reply.has_ended || reply.child != 0) continue;
      calls_.joiner().discard(reply);
      reply.fail(SLUICE_RESTARTED, why);
    }
  }
  std::vector<Call*> waiting;
  for (const auto& [transfer, call] : callee_of(peer).calls)
    if (call->is<AwaitingReply>() || RecordSender::may_be_skipped(*call, now_ns))
      waiting.push_back(call);
  for (Call* call : waiting)
    calls_.retry_or_fail(*call, restart_failure(why, was_delivered(*call)), now_ns);
}

void CallRecovery::end_uncertain(Peer& peer, const char* why, std::uint64_t now_ns) {
  std::vector<Call*> uncertain;
  for (const auto& message : peer.sender().messages())
    if (message->awaits_proof()) uncertain.push_back(call_of(*message));
  for (Call* call : uncertain)
    calls_.retry_or_fail(*call, restart_failure(why, was_delivered(*call)), now_ns);
}

void CallRecovery::fail_fan_outs(const char* why, std::uint64_t now_ns) {
  std::vector<Call*> fan_outs;
  for (const auto& [sequence, call] : offers_.open())
    if (call->is<FanOut>()) fan_outs.push_back(call);
  for (Call* call : fan_outs)
    calls_.fail(*call, restart_failure(why), now_ns);
}

}  // namespace sluice::agentlib
