#include "sdk/core/engine/caller/reply_receiver.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace sluice::agentlib {
namespace {

// False if a cancellation is on its way already, or a long list has filled the sender with them.
bool may_cancel(const Sender& sender, std::uint64_t transfer) noexcept {
  return sender.messages().size() < TransferWindow::kTransfers &&
         std::ranges::none_of(
             sender.messages(),
             [transfer](const auto& message) {
               return message->kind == FrameKind::kCancel && message->transfer == transfer;
             });
}

}  // namespace

Call* ReplyReceiver::find_call(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  Call* call = callee_of(peer).calls.find(transfer);
  if (call == nullptr) call = calls_.bind_late(peer, transfer, now_ns);
  if (call == nullptr) {
    call = offers_.open().find(transfer, peer.id());
    if (call == nullptr || !call->offer()->is_direct) return nullptr;
    if (call->wants_reply() && !call->is<FanOut>()) calls_.bind(*call, peer, transfer, now_ns);
  }
  return call->wants_reply() || call->upload ? call : nullptr;
}

void ReplyReceiver::handle_fragment(Peer& peer, const Received& in, FragmentView frame,
                                    std::uint64_t now_ns) {
  Call* call = find_call(peer, frame.transfer(), now_ns);
  if (call == nullptr) {
    offers_.measure_distance(peer, frame.is_direct(), now_ns);
    return peer.acks().add(frame, true, now_ns);
  }
  if (const auto* sending = call->as<Sending>()) {  // the reply acknowledges the request, too
    peer.sender().remove(sending->message);
    calls_.mark_delivered(*call, peer, sending->transfer, now_ns);
  }
  auto* awaiting = call->as<AwaitingReply>();
  FanOut::Reply* of_member =
      awaiting != nullptr ? nullptr : &call->as<FanOut>()->reply_of(peer.id());
  PartsIn* reply = awaiting != nullptr ? &awaiting->reply : of_member;
  const std::uint32_t part = frame.is_chunk() ? frame.chunk_number() : 0;
  if (reply->has(part)) return peer.acks().add(frame, true, now_ns);
  if (awaiting != nullptr) {
    awaiting->heard_ns = now_ns;
  } else {
    of_member->reason = SLUICE_OK;  // it may have refused another copy of the request
  }
  const std::uint32_t unread_parts = calls_.unread_chunks(*call);
  const bool is_next = part == reply->next_part && unread_parts == 0;
  const bool has_room =
      part - reply->next_part < PartsIn::max_ahead(frame) &&
      reply->takes_more(frame, unread_parts, memory_, callee_of(peer).read_ahead, now_ns) &&
      memory_.fits(frame.message_bytes(), is_next ? MemoryShare::kAwaited : MemoryShare::kReading);
  if (!has_room && !peer.incoming().has_begun(true, frame.transfer(), part)) {
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy);
  }
  const auto fits_memory = [&] {
    return memory_.fits(frame.message_bytes(), MemoryShare::kAwaited);
  };
  Assembled got = peer.incoming().add(in, frame, fits_memory, false, now_ns);
  if (got.refused != RefuseReason::kNone) {
    transport_.refusals().refuse(peer.id(), frame, got.refused);
    if (got.refused == RefuseReason::kTooLarge || got.refused == RefuseReason::kDamaged)
      fail_unusable(*call, peer, frame.transfer(), got.refused, now_ns);
    return;
  }
  if (is_fragmented(in, frame) || frame.is_chunk()) {
    transport_.acknowledge(peer, in, frame, got.message && frame.is_last_chunk(), now_ns);
  } else {
    peer.acks().add(frame, false, now_ns);  // The next request will probably carry it.
  }
  if (!got.message) return;
  if (call->options.to.capability) note_answer(*call, peer, frame, now_ns);
  handle_reply(*call, *reply, frame, std::move(got.message), now_ns);
}

void ReplyReceiver::fail_unusable(Call& call, Peer& peer, std::uint64_t transfer, RefuseReason why,
                                  std::uint64_t now_ns) {
  Failure failure{.reason = SLUICE_SYSTEM,
                  .delivered = SLUICE_DELIVERED,
                  .text = "the reply is damaged and cannot be decoded"};
  if (why == RefuseReason::kTooLarge) {
    failure.reason = SLUICE_TOO_LARGE;
    failure.text = "the reply is too large: this agent accepts at most " +
                   std::to_string(memory_.max_payload_bytes()) +
                   " bytes in one message or chunk; see max_memory";
  }
  auto* fan_out = call.as<FanOut>();
  if (fan_out == nullptr) return calls_.fail(call, std::move(failure), now_ns);
  FanOut::Reply& reply = fan_out->reply_of(peer.id());
  calls_.joiner().discard(reply);
  peer.incoming().drop_if(
      [&](const Incoming& one) { return one.is_reply && one.transfer == transfer; });
  reply.fail(failure.reason, std::move(failure.text));
}

void ReplyReceiver::note_answer(Call& call, const Peer& replica, FragmentView frame,
                                std::uint64_t now_ns) {
  calls_.note_answer(call, replica, frame.continues_run(), now_ns);
  // A replica that fails at once is always free, and must not attract the waiting calls.
  if (!frame.is_last_chunk() || frame.is_error()) return;
  if (Call* next = offers_.waiting().note_free(call, replica.id(), now_ns))
    offers_.enqueue_targeted(*next, replica.id(), now_ns);
}

void ReplyReceiver::handle_list(Peer& peer, Bytes list, std::uint64_t now_ns) {
  for (; list.size() >= sizeof(Big64); list = list.subspan(sizeof(Big64))) {
    const std::uint64_t transfer = load<Big64>(list.data()).get();
    if (Call* call = callee_of(peer).calls.find(transfer)) {
      call->receiver()->heard_ns = now_ns;
    } else if (Call* offered = offers_.open().find(transfer, peer.id())) {
      if (auto* fan_out = offered->as<FanOut>())
        fan_out->reply_of(peer.id());  // its reply is awaited
    } else if (may_cancel(peer.sender(), transfer)) {
      transport_.send_cancel(peer,
                             transfer);  // the first cancellation has not reached this program
    }
  }
}

void ReplyReceiver::handle_reply(Call& call, PartsIn& reply, FragmentView frame, MessagePtr message,
                                 std::uint64_t now_ns) {
  const bool is_part = frame.is_chunk();
  const bool is_last = !is_part || frame.is_last_chunk();
  if (frame.is_error()) {
    // An error waits for the parts before it, if the program reads them.
    if (!is_part || !call.has(SLUICE_PART) || message->type == error_type::kClosed)
      return handle_error(call, reply, *message, now_ns);
    message->flags |= SLUICE_REFUSE;
  }
  message->part = frame.chunk_number();
  if (is_part) message->flags |= SLUICE_PART;
  if (is_last) message->flags |= SLUICE_LAST;
  if (!is_part) return deliver_last(call, reply, std::move(message));
  deliver_chunks(call, reply, reply.put_in_order(std::move(message)), now_ns);
}

void ReplyReceiver::handle_error(Call& call, PartsIn& reply, const Message& error,
                                 std::uint64_t now_ns) {
  memory_.release(error.size);
  // The other agent's library refuses requests whose time is over. The call's timer ends those.
  if (error.size == 0 && now_ns >= call.options.deadline_ns) return;
  std::string text =
      shortened({static_cast<const char*>(error.data), error.size}, SLUICE_MAX_ERROR_BYTES);
  std::ranges::replace(text, '\0', '?');  // it would end the text in C
  const bool is_gone = error.type == error_type::kGone;
  const sluice_reason reason = is_gone ? SLUICE_LOST_CONTACT : SLUICE_REFUSED;
  if (auto* fan_out = call.as<FanOut>()) {  // the call goes on with the other members' replies
    calls_.joiner().discard(reply);
    return fan_out->reply_of(error.sender()).fail(reason, std::move(text));
  }
  if (error.type == error_type::kReturned) return handle_returned(call, std::move(text), now_ns);
  const bool has_code = (error.type & error_type::kCode) != 0;
  Failure failure{.reason = reason,
                  .delivered = was_delivered(call),
                  .retryable = is_gone,
                  .code = static_cast<std::uint16_t>(has_code ? error.type & SLUICE_MAX_CODE : 0),
                  .text = std::move(text),
                  .is_released = error.type == error_type::kClosed};
  is_gone ? calls_.retry_or_fail(call, std::move(failure), now_ns)
          : calls_.fail(call, std::move(failure), now_ns);
}

void ReplyReceiver::handle_returned(Call& call, std::string why, std::uint64_t now_ns) {
  if (!call.options.retry->resends_returned)
    return calls_.fail(
        call, {.reason = SLUICE_CANCELLED, .text = std::move(why), .is_released = true}, now_ns);
  if (call.upload || call.has_parts || now_ns >= call.options.deadline_ns) {
    const sluice_delivered delivered = call.has_parts ? SLUICE_DELIVERED : SLUICE_NOT_DELIVERED;
    return calls_.fail(
        call,
        {.reason = SLUICE_BUSY, .delivered = delivered, .retryable = true, .text = std::move(why)},
        now_ns);
  }
  // After the first return, the replica usually declines further offers by itself.
  const bool is_repeated = call.attempts.rejections++ != 0 && call.options.to.capability;
  const std::uint64_t replica = call.peer()->incarnation();
  calls_.restart(call, now_ns);
  if (is_repeated) call.as<ReplicaSelection>()->avoid(replica);
}

void ReplyReceiver::deliver_chunks(Call& call, PartsIn& reply, MessagePtr message,
                                   std::uint64_t now_ns) {
  for (; message; message = reply.pop_next()) {
    if ((message->flags & SLUICE_REFUSE) != 0) return handle_error(call, reply, *message, now_ns);
    const bool is_last = (message->flags & SLUICE_LAST) != 0;
    if (!call.has(SLUICE_PART)) {
      if (call.options.observer != nullptr) call.options.observer->on_chunk(message->size);
      calls_.joiner().add(message->size);
      reply.parts.push_back(std::move(message));
      // The other half is reserved for messages that arrive in the meantime.
      if (calls_.joiner().bytes() > inputs_.options.max_memory / 2) {
        return calls_.fail(
            call,
            {.reason = SLUICE_TOO_LARGE,
             .delivered = SLUICE_DELIVERED,
             .text = "the reply is too large to be received as a whole; request it as a stream"},
            now_ns);
      }
      if (!is_last) continue;
      message = calls_.joiner().join(reply);
      if (!message) {
        return calls_.fail(call,
                           {.reason = SLUICE_SYSTEM,
                            .delivered = SLUICE_DELIVERED,
                            .text = "not enough memory for the reply"},
                           now_ns);
      }
    }
    if (is_last) return deliver_last(call, reply, std::move(message));
    calls_.emit_chunk(call, std::move(message));
  }
}

void ReplyReceiver::deliver_last(Call& call, PartsIn& reply, MessagePtr message) {
  if (!call.wants_reply()) {  // a message in parts: all of it was read
    memory_.release(message->size);
    return calls_.succeed(SLUICE_EVENT_DELIVERED, call, nullptr);
  }
  if (!call.is<FanOut>()) {
    return calls_.succeed(SLUICE_EVENT_REPLY, call, std::move(message));
  }
  reply.has_ended = true;
  calls_.emit_chunk(call, std::move(message));
}

}  // namespace sluice::agentlib
