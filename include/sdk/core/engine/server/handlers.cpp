#include "sdk/core/engine/server/handlers.hpp"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

namespace sluice::agentlib {
namespace {
constexpr std::string_view kNotBegun = "the other agent could not begin this request";
}

bool Handlers::mark_fetched(Message& message) {
  memory_.release(message.size);
  if (message.id == 0) {
    if (message.place == 0) --one_way_count_;
    return true;
  }
  Request& request = *requests_.find(message.id);
  request.is_fetched = true;
  request.place = std::exchange(message.place, 0);
  request.handled_bytes = message.size;
  request.sent_to = message.slot_address();
  if (message.function != 0) request.tool_server = message.sent_to;
  call_counts_.note_open(inputs_.now_ns);
  if (request.peer != nullptr) return true;
  tally_.count(Counter::kDroppedCancelled);  // nobody waits for the answer any more
  requests_.erase(request);
  return false;
}

// A message may have arrived before the program gave its list. A request goes back, and is then
// denied like any other.
bool Handlers::drop_if_denied(Message& message) {
  const std::uint16_t why = access_.denial(message.caller.get(), message.sent_to);
  // The pass was judged on arrival; since then the agent may have withdrawn the capability.
  if (why == 0 || why == denied_type::kPass) return false;
  if (message.id != 0) {
    requests_.send_error(*requests_.find(message.id), "the other agent does not allow this caller",
                         error_type::kReturned);
    return true;
  }
  tally_.lose(Counter::kRefusedCaller);
  if (message.place != 0) --one_way_count_;
  admission_.leave(message.place, message.size, inputs_.now_ns);
  return true;
}

bool Handlers::drop_if_late(Message& message, std::uint64_t now_ns) {
  if (message.deadline_ns == 0 || now_ns < message.deadline_ns) return false;
  if (message.id == 0) {
    if ((message.flags & SLUICE_UNCONFIRMED) == 0) return false;  // its sender relies on it
    tally_.count(Counter::kDroppedExpired);
    if (message.place != 0) --one_way_count_;
    admission_.leave(message.place, message.size, now_ns);
  } else if (requests_.is_awaited(message.id)) {
    tally_.lose(Counter::kDroppedExpired);
    requests_.send_error(*requests_.find(message.id), {}, error_type::kReturned);
  }
  return true;
}

// ---- Outcomes.

ReplyOutcome Handlers::reply(std::uint64_t id, Payload& payload, std::uint32_t flags,
                             std::uint16_t code) {
  Request* request = requests_.find(id);
  const bool is_part = (flags & (SLUICE_PART | SLUICE_LAST)) != 0;
  const bool is_last = (flags & SLUICE_LAST) != 0 || !is_part || (flags & SLUICE_REFUSE) != 0;
  if (request == nullptr || request->peer == nullptr) {
    if (is_last) requests_.release_slot(id);
    return ReplyOutcome::kNobodyWaits;
  }
  const bool is_full = !ChunkWindow::on(request->peer->sender().path())
                            .has_room(request->parts_on_way, request->bytes_on_way, memory_) ||
                       (request->parts_on_way != 0 && !memory_.fits(1, MemoryShare::kWhole));
  if (is_part && !is_last && is_full) {
    request->wants_room = (flags & SLUICE_DONT_WAIT) != 0;
    return ReplyOutcome::kFull;
  }
  const bool is_error = (flags & SLUICE_REFUSE) != 0;
  if (is_last) note_outcome(is_error);
  requests_.send_reply(*request, std::move(payload),
                       (is_part ? frame_flag::kPart : 0) | (is_last ? frame_flag::kLastPart : 0) |
                           (is_error ? frame_flag::kError : 0),
                       is_error && code != 0 ? error_type::kCode | code : 0);
  return ReplyOutcome::kTaken;
}

void Handlers::done(Message& message, bool has_failed, std::uint16_t code) {
  if (message.id != 0) return requests_.release_slot(message.id);
  if (message.place == 0) return;
  --one_way_count_;
  note_outcome(has_failed);
  admission_.leave(message.place, message.size, inputs_.now_ns);
  count_handled(message, has_failed, code);
}

void Handlers::note_outcome(bool has_failed) noexcept {
  failures_.note(has_failed);
  if (has_failed) tally_.count(Counter::kHandlerFailed);
}

void Handlers::count_handled(const Message& message, bool has_failed, std::uint16_t code) {
  if (!call_counts_.is_on()) return;
  CallRow& row = call_counts_.handled(message.sent_to, inputs_.now_ns);
  ++row.calls;
  if (has_failed)
    call_counts_.fail(row, CallFailure::kHandlerError, code, nullptr, {}, inputs_.now_ns,
                      trace_id_of(message.trace));
}

void Handlers::give_up(std::uint64_t id, std::string_view why) {
  if (!requests_.is_awaited(id)) return;
  Request& request = *requests_.find(id);
  requests_.release_children(request, true);
  requests_.send_reply(request, Payload::copy(std::as_bytes(std::span(why))),
                       frame_flag::kLastPart | frame_flag::kError, error_type::kGone);
}

// ---- Returning requests.

bool Handlers::may_turn_back(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request != nullptr && request->peer != nullptr && request->is_movable &&
         request->next_part == 0;
}

bool Handlers::turn_back(std::uint64_t id) {
  if (!may_turn_back(id)) return false;
  Request* request = requests_.find(id);
  requests_.release_children(*request, true);
  requests_.send_error(*request, kNotBegun, error_type::kReturned);
  return true;
}

void Handlers::return_stalled(std::uint64_t now_ns) {
  const auto may_return = [this](const Message& message) {
    const Request* request = requests_.find(message.id);
    return request != nullptr && request->is_movable;
  };
  for (const MessagePtr& message : admission_.advance(may_return, now_ns))
    if (return_unfetched(*message, kNotBegun)) tally_.count(Counter::kReturnedStalled);
}

bool Handlers::return_unfetched(Message& message, std::string_view why) {
  memory_.release(message.size);
  admission_.leave(message.place, 0, inputs_.now_ns);
  Request* request = requests_.find(message.id);
  if (request == nullptr) {
    --one_way_count_;
    tally_.lose(Counter::kDroppedClosing);
    return false;
  }
  if (request->peer == nullptr) {
    tally_.count(Counter::kDroppedCancelled);
    requests_.erase(*request);
    return false;
  }
  requests_.send_error(*request, why, error_type::kReturned);
  return true;
}

// ---- Load.

// Messages in handlers keep only new messages out. Replies must pass, because a handler may wait
// for one.
bool Handlers::has_room_for_message(std::uint64_t size) const noexcept {
  return waiting() + requests_.held_slots() < inputs_.options.max_waiting &&
         memory_.fits(size, MemoryShare::kWhole, admission_.handled_bytes());
}

std::uint8_t Handlers::busy(std::uint64_t now_ns) noexcept {
  if (admission_.is_stalled()) return UINT8_MAX;
  return static_cast<std::uint8_t>(std::min<std::size_t>(
      waiting() + requests_.held_slots() + failures_.load(now_ns), UINT8_MAX));
}

}  // namespace sluice::agentlib
