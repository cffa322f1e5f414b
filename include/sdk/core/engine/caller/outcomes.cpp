// How calls end: success, failure or another attempt, and the events that tell the program.
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/engine/caller/calls.hpp"
namespace sluice::agentlib {

void Calls::succeed(sluice_event_kind kind, Call& call, MessagePtr message) {
  emit(kind, call, std::move(message));
  destroy(call);
}

void Calls::fail(Call& call, Failure failure, std::uint64_t now_ns) {
  if (call.is_lookahead) return end_lookahead(call, nullptr, now_ns);
  if (RecordSender::is_held(call)) return succeed(SLUICE_EVENT_DELIVERED, call, nullptr);
  const bool needs_cancel =
      RecordSender::needs_cancel(call) ||
      (failure.reason != SLUICE_REFUSED && failure.reason != SLUICE_RESTARTED);
  needs_cancel ? send_cancel(call) : skip_transfer(call);
  if (call.attempts.may_have_run && failure.delivered == SLUICE_NOT_DELIVERED) {
    failure.delivered = SLUICE_MAYBE_DELIVERED;
  }
  if (failure.delivered != SLUICE_NOT_DELIVERED && !call.is_idempotent) failure.retryable = false;
  if (call.collector == 0 && !call.options.is_post) tally_.fail(failure.reason);
  if (is_shutting_down_ && !call.wants_reply()) tally_.lose(Counter::kDroppedUnsent);
  statistics_.count(call, &failure, now_ns);
  emit(SLUICE_EVENT_FAILED, call, nullptr, &failure);
  destroy(call);
}

void Calls::retry_or_fail(Call& call, Failure failure, std::uint64_t now_ns) {
  constexpr std::uint32_t kMaxMembers = 100;
  // Another member does not continue the reply of this one. A request that kills its member must
  // not kill them all, even if each one dies before it has acknowledged the request.
  const bool is_second_loss =
      failure.delivered != SLUICE_NOT_DELIVERED && call.attempts.may_have_run;
  const bool may_repeat =
      !call.has_parts && !is_second_loss &&
      (failure.delivered == SLUICE_NOT_DELIVERED || call.has(SLUICE_REPEATABLE));
  if (!call.options.to.capability || !may_repeat ||
      ++call.attempts.rejections - call.attempts.free_rejections > kMaxMembers ||
      now_ns >= call.options.deadline_ns) {
    return fail(call, std::move(failure), now_ns);
  }
  call.attempts.may_have_run =
      call.attempts.may_have_run || failure.delivered != SLUICE_NOT_DELIVERED;
  // Unless the receiver has restarted, it may have some fragments.
  failure.reason != SLUICE_RESTARTED ? send_cancel(call) : skip_transfer(call);
  restart(call, now_ns);
}

void Calls::fail_at_shutdown(Call& call, std::uint64_t now_ns) {
  const RetryPolicy& retry = *call.options.retry;
  fail(call, {.reason = retry.shutdown_reason, .retryable = true, .text = retry.shutdown_text},
       now_ns);
}

void Calls::cancel(std::uint64_t id, std::uint64_t now_ns) {
  if (Call* call = calls_.find(id)) {
    fail(*call,
         {.reason = SLUICE_CANCELLED, .delivered = was_delivered(*call), .text = "cancelled"},
         now_ns);
  }
}

void Calls::cancel_for_shutdown(bool all, std::uint64_t now_ns) {
  is_shutting_down_ = true;
  std::vector<std::uint64_t> useless;
  calls_.for_each([&](const Call& call) {
    const bool is_whole = !call.upload || call.upload->has_ended;
    if (all || call.wants_reply() || !is_whole || call.attempts.missing_ns != 0)
      useless.push_back(call.id);
  });
  for (const std::uint64_t id : useless)
    cancel(id, now_ns);
}

void Calls::set_denial(std::optional<Failure> denial, std::uint64_t now_ns) {
  denial_ = std::move(denial);
  if (!denial_) return;
  Failure failure = *denial_;
  calls_.for_each([&](Call& call) {
    failure.delivered = was_delivered(call);
    fail(call, failure, now_ns);
  });
}

void Calls::end_collection(Call& call, std::uint64_t now_ns) {
  if (auto failure = call.as<FanOut>()->conclude()) {
    failure->delivered = was_delivered(call);
    return fail(call, *std::move(failure), now_ns);
  }
  succeed(SLUICE_EVENT_REPLY, call, nullptr);  // no more replies
}

void Calls::send_cancel(const Call& call) {
  const Receiver* receiver = call.receiver();
  if (receiver == nullptr || receiver->transfer == 0) return skip_transfer(call);
  transport_.send_cancel(*receiver->peer, receiver->transfer);
}

void Calls::skip_transfer(const Call& call) {
  const auto* sending = call.as<Sending>();
  if (sending == nullptr || sending->message == nullptr) return;
  // A message can have its number long before its first fragment is sent.
  const std::uint64_t transfer = sending->message->transfer;
  if (transfer != 0) records_.skip(*sending->peer, transfer);
}

void Calls::detach(Call& call) {
  if (const Receiver* receiver = call.receiver()) {
    Peer& peer = *receiver->peer;
    const std::uint64_t transfer = receiver->transfer;
    if (auto* awaiting = call.as<AwaitingReply>()) {
      joiner_.discard(awaiting->reply);
    } else if (Outgoing* message = call.as<Sending>()->message) {
      peer.sender().remove(message);
    }
    if (call.upload) {
      peer.sender().remove_if(
          [&](const Outgoing& part) { return part.is_own_part() && part.transfer == transfer; });
    }
    unregister_call(peer, transfer);
    peer.incoming().drop_if(
        [&](const Incoming& one) { return one.is_reply && one.transfer == transfer; });
    transport_.peers().schedule(peer);
  } else if (call.offer() != nullptr) {
    offers_.withdraw(call, nullptr);
  }
  if (auto* fan_out = call.as<FanOut>()) {
    for (FanOut::Reply& reply : fan_out->replies()) {
      joiner_.discard(reply);
      if (reply.child != 0 && !call.options.is_post) release_child(reply.child, true);
    }
  }
  call.state.emplace<Starting>();
}

void Calls::destroy(Call& call) {
  detach(call);
  if (CallObserver* observer = call.options.observer)
    observer->on_progress({.stage = CallProgress::Stage::kEnded});
  timers_.remove(call);
  calls_.erase(call.id);
}

// ---- Events.

void Calls::emit(sluice_event_kind kind, const Call& call, MessagePtr message, Failure* failure) {
  if (call.collector != 0 || call.options.is_post)
    return emit_internal(kind, call, std::move(message), failure);
  if (kind == SLUICE_EVENT_REPLY || kind == SLUICE_EVENT_DELIVERED)
    statistics_.count(call, nullptr, inputs_.now_ns);
  if (message) message->id = call.id;
  Fifo<Event>* queue = call.options.events;
  if (queue == nullptr && call.options.own) queue = &events_.own();
  Event& event = queue != nullptr ? queue->emplace() : events_.emplace();
  event.kind = kind;
  event.id = call.id;
  event.user = call.options.user;
  event.message = std::move(message);
  if (failure != nullptr) event.failure = std::move(*failure);
}

void Calls::emit_internal(sluice_event_kind kind, const Call& call, MessagePtr message,
                          Failure* failure) {
  if (call.options.is_post && kind == SLUICE_EVENT_FAILED) tally_.count(Counter::kDroppedPost);
  Call* collector = calls_.find(call.collector);
  if (collector == nullptr) {
    if (message) memory_.release(message->size);
    return;
  }
  FanOut::Reply& reply = collector->as<FanOut>()->reply_of(call.options.to.id);
  if (message) {
    reply.has_ended = kind == SLUICE_EVENT_REPLY;
    return emit_chunk(*collector, std::move(message));
  }
  if (inputs_.now_ns >= collector->options.deadline_ns) return;  // end_collection() says so
  reply.has_ended = true;
  if (failure == nullptr) {
    reply.reason = SLUICE_OK;  // The replica may have refused another copy of the offer.
  } else if (failure->reason != SLUICE_UNREACHABLE || failure->delivered != SLUICE_NOT_DELIVERED) {
    reply.fail(failure->reason, std::move(failure->text));
  }
}

void Calls::emit_chunk(Call& call, MessagePtr message) {
  if (!call.has_parts) statistics_.note_first_chunk(call);
  call.has_parts = true;
  ++call.unread_parts;
  emit(SLUICE_EVENT_PART, call, std::move(message));
}

std::uint32_t Calls::unread_chunks(const Call& call) const noexcept {
  const Call* collector = call.collector == 0 ? nullptr : calls_.find(call.collector);
  return collector != nullptr ? collector->unread_parts : call.unread_parts;
}

}  // namespace sluice::agentlib
