#include "sdk/core/engine/server/stream_receiver.hpp"

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "sdk/core/engine/common/call_context.hpp"

namespace sluice::agentlib {

// Messages in parts that are joined here must leave room for each other to grow.
bool StreamReceiver::may_start(MessageView frame) const noexcept {
  const bool is_joined = frame.starts_stream() && !inputs_.options.hands_out_parts;
  return !is_joined || requests_.joiner().bytes() <= inputs_.options.max_memory / 4;
}

void StreamReceiver::start(Request& request, MessagePtr first) {
  request.input = std::make_unique<Input>();
  Input& input = *request.input;
  input.next_part = 1;
  if (first->context && first->context->user) input.user = first->context->user->text();
  first->flags |= SLUICE_PART;
  if (inputs_.options.hands_out_parts) return admission_.add(std::move(first), inputs_.now_ns);
  input.is_joined = true;
  input.bytes = first->size;
  requests_.joiner().add(first->size);
  input.parts.push_back(std::move(first));
}

bool StreamReceiver::has_room_for(const Request& request, FragmentView frame) {
  const std::uint32_t part = frame.chunk_number();
  const std::uint32_t size = frame.message_bytes();
  Input& input = *request.input;
  const bool is_next = part == input.next_part;
  if (part - input.next_part >= PartsIn::max_ahead(frame)) return false;
  if (!input.is_joined) {
    const MemoryShare behind = input.is_read ? MemoryShare::kReading : MemoryShare::kUnread;
    const std::size_t unread = input.parts.size();
    return input.takes_more(frame, unread, memory_, requester_of(*request.peer).read_ahead,
                            inputs_.now_ns) &&
           memory_.fits(size, is_next && input.is_awaited ? MemoryShare::kAwaited : behind);
  }
  if (!is_next) return memory_.fits(size, MemoryShare::kUnread);
  // Parts to be joined stay in memory until the message is complete. If they need too much of it,
  // only one message may receive further parts, and the others wait until it has ended.
  if (requests_.joiner().bytes() + size > inputs_.options.max_memory / 4) {
    const Request* one = requests_.find(favoured_request_);
    if (one == nullptr || !one->input) favoured_request_ = request.id;
    if (favoured_request_ != request.id) return false;
  }
  return memory_.fits(size, MemoryShare::kWhole);
}

void StreamReceiver::handle_fragment(Peer& peer, const Received& in, FragmentView frame,
                                     std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer();
  const std::uint32_t part = frame.chunk_number();
  const std::uint32_t size = frame.message_bytes();
  Request* request = requester_of(peer).requests.find(transfer);
  if (request == nullptr || !request->input || request->input->has(part)) {
    // The part is a repetition, or the program has already replied to the message. If the message
    // was abandoned, there is no reply, so its sender must be informed.
    if (peer.incoming().is_abandoned(transfer)) {
      return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kAbandoned);
    }
    return peer.acks().add(frame, true, now_ns);
  }
  if (request->is_sealed && in.caller == nullptr &&
      (inputs_.sealing.mode != Seal::kOff || access_.has_lists()))
    return transport_.refusals().deny(peer.id(), frame, denied_type::kClear);
  Input& input = *request->input;
  // A handler may already work for the user, so it is too late to omit the user instead.
  if (!input.user.empty() && in.caller != nullptr && !may_name_user(*in.caller, input.user))
    return transport_.refusals().deny(peer.id(), frame, denied_type::kUser);
  const std::uint64_t most_joined =
      std::min<std::uint64_t>(SLUICE_MAX_MESSAGE_BYTES, inputs_.options.max_memory / 8 * 3);
  if (input.is_joined && input.bytes + size > most_joined) {
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kTooLarge);
  }
  // A part of which a fragment has arrived already occupies its memory, so its other fragments are
  // never refused for lack of room.
  if (!peer.incoming().has_begun(false, transfer, part) && !has_room_for(*request, frame)) {
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy);
  }
  const auto fits_memory = [&] { return memory_.fits(size, MemoryShare::kAwaited); };
  Assembled got = peer.incoming().add(in, frame, fits_memory, access_.has_lists(), now_ns);
  if (got.refused != RefuseReason::kNone)
    return transport_.refusals().refuse(peer.id(), frame, got.refused);
  transport_.acknowledge(peer, in, frame, got.message && frame.is_last_chunk(), now_ns);
  if (!got.message) return;
  got.message->id = request->id;
  got.message->part = part;
  got.message->flags = SLUICE_PART;
  if (frame.is_last_chunk()) got.message->flags |= SLUICE_LAST;
  deliver_chunks(*request, input.put_in_order(std::move(got.message)));
}

void StreamReceiver::deliver_chunks(Request& request, MessagePtr part) {
  Input& input = *request.input;
  for (; part; part = input.pop_next()) {
    input.has_ended = (part->flags & SLUICE_LAST) != 0;
    input.is_awaited = false;
    if (input.is_joined) {
      input.bytes += part->size;
      requests_.joiner().add(part->size);
    }
    input.parts.push_back(std::move(part));
  }
  if (input.is_joined && input.has_ended) return deliver_joined(request);
  if (input.parts.empty() || !std::exchange(input.wants_parts, false)) return;
  events_.push({.kind = SLUICE_EVENT_READABLE, .id = request.id});
}

void StreamReceiver::deliver_joined(Request& request) {
  Input& input = *request.input;
  const std::uint64_t id = request.id;
  const Message& first = *input.parts.front();
  const std::uint64_t sent_to = first.sent_to;
  const std::uint64_t deadline_ns = first.deadline_ns;
  const std::uint32_t type = first.type;
  const Rank turn = first.turn;
  std::shared_ptr<const CallContext> context = first.context;
  MessagePtr whole =
      input.bytes <= SLUICE_MAX_MESSAGE_BYTES ? requests_.joiner().join(input) : nullptr;
  if (!whole) {
    constexpr std::string_view kText = "the other agent cannot buffer the whole message";
    tally_.count(Counter::kRefusedOther);
    return requests_.send_error(request, kText, 0);
  }
  whole->sent_to = sent_to;
  whole->deadline_ns = deadline_ns;
  whole->type = type;
  whole->priority = request.priority;
  whole->trace = request.trace;
  if (whole->caller) whole->context = std::move(context);  // No chunk was plaintext.
  whole->turn = turn;
  whole->part = 0;
  whole->id = request.wants_reply ? id : 0;
  whole->flags = request.wants_reply ? SLUICE_ANSWER_WANTED : 0;
  requests_.close_input(*request.peer,
                        request);  // its sender may have sent parts behind the last one
  if (request.wants_reply) return admission_.add(std::move(whole), inputs_.now_ns);
  requests_.send_reply(request, {}, frame_flag::kLastPart, 0);
  handlers_.add_one_way(std::move(whole));
}

ReadOutcome StreamReceiver::read(std::uint64_t id, MessagePtr& part, bool notifies) {
  Request* request = requests_.find(id);
  if (request == nullptr || request->peer == nullptr) return ReadOutcome::kCancelled;
  if (!request->input) return ReadOutcome::kEnd;
  Input& input = *request->input;
  input.is_read = true;
  if (input.parts.empty()) {
    if (input.has_ended) return ReadOutcome::kEnd;
    input.wants_parts = notifies;
    input.is_awaited = true;
    return ReadOutcome::kNone;
  }
  part = std::move(input.parts.front());
  input.parts.erase(input.parts.begin());
  memory_.release(part->size);
  if ((part->flags & SLUICE_LAST) != 0 && !request->wants_reply) {
    Payload none;
    (void)handlers_.reply(id, none, 0);  // informs the sender that the program has read all parts
  }
  return ReadOutcome::kPart;
}

bool StreamReceiver::is_readable(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request == nullptr || request->peer == nullptr || !request->input ||
         request->input->has_ended || !request->input->parts.empty();
}

bool StreamReceiver::join(MessagePtr& first) {
  Request* request = requests_.find(first->id);
  if (request == nullptr || request->peer == nullptr) {  // was cancelled meanwhile
    requests_.release_slot(first->id);
    first.reset();
    return true;
  }
  Input* input = request->input.get();
  if (input == nullptr || input->is_joined || input->next_part != input->parts.size() + 1) {
    return false;
  }
  request->is_fetched = false;
  admission_.leave(request->place, request->handled_bytes, inputs_.now_ns);
  input->is_joined = true;
  input->wants_parts = false;
  memory_.add(first->size);
  input->parts.insert(input->parts.begin(), std::move(first));
  for (const MessagePtr& part : input->parts)
    input->bytes += part->size;
  requests_.joiner().add(input->bytes);
  deliver_chunks(*request, nullptr);
  return true;
}

}  // namespace sluice::agentlib
