// Handles replies: puts their parts in order, and joins them if the program wants a whole reply.
#include <algorithm>
#include <string>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

void Engine::take_reply(Call& call, PartsIn& reply, const Frame& frame, MessagePtr message,
                        std::uint64_t now_ns) {
  const bool is_part = (frame.flags & frame_flag::kPart) != 0;
  const bool is_last = !is_part || (frame.flags & frame_flag::kLastPart) != 0;
  if ((frame.flags & frame_flag::kError) != 0) {
    // An error waits for the parts before it, if the program reads them.
    if (!is_part || !call.has(SLUICE_PART) || message->type == error_type::kClosed)
      return take_error(call, reply, *message, now_ns);
    message->flags |= SLUICE_REFUSE;
  }
  message->part = frame.extra.get();
  if (is_part) message->flags |= SLUICE_PART;
  if (is_last) message->flags |= SLUICE_LAST;
  if (!is_part) return hand_over_last(call, reply, std::move(message));
  reply.early.emplace_back(message->part, std::move(message));
  hand_over_parts(call, reply, now_ns);
}

void Engine::take_error(Call& call, PartsIn& reply, const Message& error, std::uint64_t now_ns) {
  memory_ -= error.size;
  // The other agent's library refuses requests whose time is over. The call's timer ends those.
  if (error.size == 0 && now_ns >= call.options.deadline_ns) return;
  std::string text =
      shortened({static_cast<const char*>(error.data), error.size}, SLUICE_MAX_ERROR_BYTES);
  std::ranges::replace(text, '\0', '?');  // it would end the text in C
  const bool is_gone = error.type == error_type::kGone;
  const sluice_reason reason = is_gone ? SLUICE_LOST_CONTACT : SLUICE_REFUSED;
  if (auto* fan_out = call.as<FanOut>()) {  // the call goes on with the other members' replies
    drop(reply);
    return fan_out->reply_of(error.sender()).fail(reason, std::move(text));
  }
  if (error.type == error_type::kReturned) return take_returned(call, std::move(text), now_ns);
  const bool has_code = (error.type & error_type::kCode) != 0;
  Failure failure{.reason = reason,
                  .delivered = was_delivered(call),
                  .retryable = is_gone,
                  .code = static_cast<std::uint16_t>(has_code ? error.type & SLUICE_MAX_CODE : 0),
                  .text = std::move(text),
                  .is_released = error.type == error_type::kClosed};
  is_gone ? fail_or_ask_next(call, std::move(failure), now_ns)
          : fail(call, std::move(failure), now_ns);
}

// Passes the parts to the program in order, up to the first missing one.
void Engine::hand_over_parts(Call& call, PartsIn& reply, std::uint64_t now_ns) {
  while (MessagePtr message = reply.take_next()) {
    if ((message->flags & SLUICE_REFUSE) != 0) return take_error(call, reply, *message, now_ns);
    const bool is_last = (message->flags & SLUICE_LAST) != 0;
    if (!call.has(SLUICE_PART)) {
      collected_ += message->size;
      reply.parts.push_back(std::move(message));
      // The other half is reserved for messages that arrive in the meantime.
      if (collected_ > options_.max_memory / 2) {
        return fail(
            call,
            {.reason = SLUICE_TOO_LARGE,
             .delivered = SLUICE_DELIVERED,
             .text = "the reply is too large to be received as a whole; request it as a stream"},
            now_ns);
      }
      if (!is_last) continue;
      message = joined(reply);
      if (!message) {
        return fail(call,
                    {.reason = SLUICE_SYSTEM,
                     .delivered = SLUICE_DELIVERED,
                     .text = "not enough memory for the reply"},
                    now_ns);
      }
      collected_ -= message->size;
    }
    if (is_last) return hand_over_last(call, reply, std::move(message));
    tell_part(call, std::move(message));
  }
}

// The last message of an agent's reply ends the call, unless others may answer, too.
void Engine::hand_over_last(Call& call, PartsIn& reply, MessagePtr message) {
  if (!call.wants_reply()) {  // a message in parts: all of it was read
    memory_ -= message->size;
    tell(SLUICE_EVENT_DELIVERED, call, nullptr, {});
    return end(call);
  }
  if (!call.is<FanOut>()) {
    tell(SLUICE_EVENT_REPLY, call, std::move(message), {});
    return end(call);
  }
  reply.has_ended = true;
  tell_part(call, std::move(message));
}

void Engine::tell_part(Call& call, MessagePtr message) {
  if (!std::exchange(call.has_parts, true))  // The first part can win a race.
    call_counts_.note_success(call.options.to.id, call.attempts.first_ns, now_ns_);
  ++call.unread_parts;
  tell(SLUICE_EVENT_PART, call, std::move(message), {});
}

// Joins the parts to one message, for a program that did not ask for parts. Returns nullptr, and
// keeps the parts, if there is not enough memory.
MessagePtr Engine::joined(PartsIn& in) {
  std::size_t size = 0;
  for (const MessagePtr& part : in.parts)
    size += part->size;
  MessagePtr whole = in.parts.size() == 1 ? std::move(in.parts.front()) : Message::create(size);
  if (!whole) return nullptr;
  if (in.parts.size() > 1) {
    std::byte* to = whole->bytes();
    for (const MessagePtr& part : in.parts)
      to = std::copy_n(part->bytes(), part->size, to);
    std::copy_n(in.parts.front()->from, sizeof whole->from, whole->from);
    if (std::ranges::all_of(in.parts, [](const MessagePtr& part) { return !!part->caller; }))
      whole->caller = in.parts.front()->caller;
    whole->flags = SLUICE_LAST;
  }
  in.parts.clear();  // the sum of their sizes stays the same
  return whole;
}

void Engine::drop(PartsIn& in) {
  for (const auto& [part, message] : in.early)
    memory_ -= message->size;
  for (const MessagePtr& message : in.parts) {
    memory_ -= message->size;
    collected_ -= message->size;
  }
  in.early.clear();
  in.parts.clear();
}

}  // namespace sluice::agentlib
