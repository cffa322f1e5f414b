// Messages in parts. This agent sends the first part like a message. After that has arrived, it
// sends the others in the same way as the parts of a reply. The other agent reads them one by one,
// or receives them joined.
#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

// ---- Messages of this agent.

bool Engine::takes_part(const Call& call) const noexcept {
  const Upload& upload = *call.upload;
  // Collected parts stay in memory until the program has added the last one, so waiting would not
  // free any: see write().
  if (upload.parts_on_way == 0 || call.is<Buffering>()) return true;
  return fits(1, kWhole) && upload.parts_on_way < kMostParts && upload.bytes_on_way < kMostBytes;
}

bool Engine::takes_part(std::uint64_t id) const noexcept {
  const Call* call = calls_.find(id);
  return call == nullptr || !call->upload || takes_part(*call);
}

ReplyOutcome Engine::write(std::uint64_t id, Payload& payload, std::uint32_t flags,
                           std::uint64_t now_ns) {
  Call* call = calls_.find(id);
  if (call == nullptr || !call->upload || call->upload->has_ended) {
    return ReplyOutcome::kNobodyWaits;
  }
  Upload& upload = *call->upload;
  const bool is_last = (flags & SLUICE_LAST) != 0;
  if (!is_last && !takes_part(*call)) {
    upload.wants_room = (flags & SLUICE_DONT_WAIT) != 0;
    return ReplyOutcome::kFull;
  }
  if (call->is<Buffering>() && !is_last && !fits(payload.size(), kWhole)) {
    fail(*call,
         {.reason = SLUICE_BUSY,
          .retryable = true,
          .text = "not enough memory to combine the chunks, which the other agent's older "
                  "libsluice-agent requires"},
         now_ns);
    return ReplyOutcome::kNobodyWaits;
  }
  auto part = std::make_unique<Outgoing>();
  part->flags = frame_flag::kPart | (is_last ? frame_flag::kLastPart : 0);
  part->is_ordered = true;
  part->type = call->options.type;
  part->priority = call->priority();
  part->part = upload.next_part++;
  part->memory = Counted(memory_, payload.size() + sizeof(Outgoing));
  upload.bytes_on_way += payload.size();
  ++upload.parts_on_way;
  upload.has_ended = is_last;
  part->payload = std::move(payload);
  upload.waiting.push(std::move(part));
  send_parts(*call, now_ns);
  return ReplyOutcome::kTaken;
}

// False until the first part has arrived: until then, the parts may have to be joined, which is
// impossible with compressed ones.
bool Engine::expands_parts(std::uint64_t id) const noexcept {
  const Call* call = calls_.find(id);
  return call != nullptr && call->upload && call->is<AwaitingReply>() && expands(call->peer()->id);
}

void Engine::send_parts(Call& call, std::uint64_t now_ns) {
  if (call.is<Buffering>()) return collect(call, now_ns);
  // The first part must arrive before the others are sent.
  if (!call.is<AwaitingReply>()) return;
  Upload& upload = *call.upload;
  while (!upload.waiting.empty()) {
    std::unique_ptr<Outgoing> part = upload.waiting.pop();
    part->transfer = call.receiver()->transfer;
    part->key = upload.key;
    call.peer()->sender.add(std::move(part));
  }
  schedule(*call.peer());
}

// The other agent's library only knows whole messages, so it gets one when all parts are here.
void Engine::collect(Call& call, std::uint64_t now_ns) {
  Upload& upload = *call.upload;
  call.state.emplace<Buffering>();
  call.attempts.missing_ns = 0;
  const std::uint64_t size = call.options.payload.size() + upload.bytes_on_way;
  if (size > SLUICE_MAX_MESSAGE_BYTES) {
    return fail(call,
                {.reason = SLUICE_TOO_LARGE,
                 .text = "the other agent has an older libsluice-agent, which accepts chunks only "
                         "as one message of at most 16 MiB"},
                now_ns);
  }
  set_timer(call, now_ns);
  if (!upload.has_ended) return tell_room(call);
  auto memory = make_block(size);
  std::byte* to = std::ranges::copy(call.options.payload.bytes(), memory.get()).out;
  while (!upload.waiting.empty())
    to = std::ranges::copy(upload.waiting.pop()->payload.bytes(), to).out;
  call.options.payload = Payload::own(std::move(memory), size);
  call.options.compressed = {};
  call.upload.reset();
  begin(call, now_ns);
}

void Engine::part_arrived(const Peer& peer, const Outgoing& part) {
  Call* call = peer.calls.find(part.transfer);
  if (call == nullptr || !call->upload) return;
  --call->upload->parts_on_way;
  call->upload->bytes_on_way -= part.payload.size();
  tell_room(*call);
}

void Engine::tell_room(Call& call) {
  Upload& upload = *call.upload;
  const bool is_enough = call.is<Buffering>() || upload.parts_on_way <= kMostParts / 2;
  if (!upload.wants_room || !is_enough || !takes_part(call)) return;
  upload.wants_room = false;
  push_event({.kind = SLUICE_EVENT_WRITABLE, .id = call.id, .user = call.options.user});
}

// ---- Messages to this agent.

void Engine::begin_input(Request& request, MessagePtr first) {
  request.input = std::make_unique<Input>();
  Input& input = *request.input;
  input.next_part = 1;
  first->flags |= SLUICE_PART;
  if (options_.hands_out_parts) return admission_.add(std::move(first), now_ns_);
  input.is_joined = true;
  input.bytes = first->size;
  joined_ += first->size;
  input.parts.push_back(std::move(first));
}

// Whether there is room for a part of which nothing has arrived yet.
bool Engine::has_room_for(const Request& request, std::uint32_t part, std::uint32_t size) {
  Input& input = *request.input;
  const bool is_next = part == input.next_part;
  if (part - input.next_part >= PartsIn::kMostAhead) return false;
  if (!input.is_joined) {
    const Share behind = input.is_read ? kReading : kUnread;
    return input.takes_more(input.parts.size()) &&
           fits(size, is_next && input.is_awaited ? kAwaited : behind);
  }
  if (!is_next) return fits(size, kUnread);
  // Parts to be joined stay in memory until the message is complete. If they need too much of it,
  // only one message may receive further parts, and the others wait until it has ended.
  if (joined_ + size > options_.max_memory / 4) {
    const Request* one = requests_.find(completed_);
    if (one == nullptr || !one->input) completed_ = request.id;
    if (completed_ != request.id) return false;
  }
  return fits(size, kWhole);
}

void Engine::take_message_part(Peer& peer, const Received& in, const Frame& frame,
                               std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer.get();
  const std::uint32_t part = frame.extra.get();
  const std::uint32_t size = frame.size.get();
  Request* request = peer.requests.find(transfer);
  if (request == nullptr || !request->input || request->input->has(part)) {
    // The part is a repetition, or the program has already replied to the message. If the message
    // was abandoned, there is no reply, so its sender must be informed.
    if (std::ranges::find(peer.abandoned, transfer) != peer.abandoned.end()) {
      return refuse(peer.id, frame, RefuseReason::kAbandoned);
    }
    return acknowledge_later(peer, frame, true, now_ns);
  }
  if (request->is_sealed && in.caller == nullptr &&
      (sealing_.mode != Seal::kOff || access_.has_lists()))
    return deny(peer.id, frame, denied_type::kClear);
  Input& input = *request->input;
  const std::uint64_t most_joined =
      std::min<std::uint64_t>(SLUICE_MAX_MESSAGE_BYTES, options_.max_memory / 8 * 3);
  if (input.is_joined && input.bytes + size > most_joined) {
    return refuse(peer.id, frame, RefuseReason::kTooLarge);
  }
  // A part of which a piece has arrived already occupies its memory, so its other pieces are never
  // refused for lack of room.
  if (!peer.has_begun(false, transfer, part) && !has_room_for(*request, part, size)) {
    return refuse(peer.id, frame, RefuseReason::kBusy);
  }
  Assembled got = assemble(peer, frame, in, now_ns);
  if (got.refused != RefuseReason::kNone) return refuse(peer.id, frame, got.refused);
  acknowledge_later(peer, frame, true, now_ns);
  if (!got.message) return;
  got.message->id = request->id;
  got.message->part = part;
  got.message->flags = SLUICE_PART;
  if ((frame.flags & frame_flag::kLastPart) != 0) got.message->flags |= SLUICE_LAST;
  input.early.emplace_back(part, std::move(got.message));
  hand_over_input(*request);
}

void Engine::hand_over_input(Request& request) {
  Input& input = *request.input;
  while (MessagePtr part = input.take_next()) {
    input.has_ended = (part->flags & SLUICE_LAST) != 0;
    input.is_awaited = false;
    if (input.is_joined) {
      input.bytes += part->size;
      joined_ += part->size;
    }
    input.parts.push_back(std::move(part));
  }
  if (input.is_joined && input.has_ended) return hand_over_whole(request);
  if (input.parts.empty() || !std::exchange(input.wants_parts, false)) return;
  push_event({.kind = SLUICE_EVENT_READABLE, .id = request.id});
}

void Engine::hand_over_whole(Request& request) {
  Input& input = *request.input;
  const std::uint64_t id = request.id;
  const Message& first = *input.parts.front();
  const std::uint64_t sent_to = first.sent_to;
  const std::uint64_t deadline_ns = first.deadline_ns;
  const std::uint32_t type = first.type;
  const Rank turn = first.turn;
  MessagePtr whole = input.bytes <= SLUICE_MAX_MESSAGE_BYTES ? joined(input) : nullptr;
  if (!whole) {
    constexpr std::string_view kText = "the other agent cannot buffer the whole message";
    tally_.count(Counter::kRefusedOther);
    return send_error(request, kText, 0);
  }
  joined_ -= whole->size;
  whole->sent_to = sent_to;
  whole->deadline_ns = deadline_ns;
  whole->type = type;
  whole->priority = request.priority;
  whole->trace = request.trace;
  whole->turn = turn;
  whole->part = 0;
  whole->id = request.wants_reply ? id : 0;
  whole->flags = request.wants_reply ? SLUICE_ANSWER_WANTED : 0;
  close_input(*request.peer, request);  // its sender may have sent parts behind the last one
  if (!request.wants_reply) {
    ++posts_waiting_;
    send_reply(request, {}, frame_flag::kLastPart, 0);
  }
  admission_.add(std::move(whole), now_ns_);
}

bool Engine::join(MessagePtr& first) {
  Request* request = requests_.find(first->id);
  if (request == nullptr || request->peer == nullptr) {  // was cancelled meanwhile
    release_slot(first->id);
    first.reset();
    return true;
  }
  Input* input = request->input.get();
  if (input == nullptr || input->is_joined || input->next_part != input->parts.size() + 1) {
    return false;
  }
  request->is_fetched = false;
  admission_.leave(request->place, request->handled_bytes, now_ns_);
  input->is_joined = true;
  input->wants_parts = false;
  memory_ += first->size;
  input->parts.insert(input->parts.begin(), std::move(first));
  for (const MessagePtr& part : input->parts)
    input->bytes += part->size;
  joined_ += input->bytes;
  hand_over_input(*request);
  return true;
}

ReadOutcome Engine::read(std::uint64_t id, MessagePtr& part, bool tells) {
  Request* request = requests_.find(id);
  if (request == nullptr || request->peer == nullptr) return ReadOutcome::kCancelled;
  if (!request->input) return ReadOutcome::kEnd;
  Input& input = *request->input;
  input.is_read = true;
  if (input.parts.empty()) {
    if (input.has_ended) return ReadOutcome::kEnd;
    input.wants_parts = tells;
    input.is_awaited = true;
    return ReadOutcome::kNone;
  }
  part = std::move(input.parts.front());
  input.parts.erase(input.parts.begin());
  memory_ -= part->size;
  if ((part->flags & SLUICE_LAST) != 0 && !request->wants_reply) {
    Payload none;
    (void)reply(id, none, 0);  // informs the sender that the program has read all parts
  }
  return ReadOutcome::kPart;
}

bool Engine::has_part(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request == nullptr || request->peer == nullptr || !request->input ||
         request->input->has_ended || !request->input->parts.empty();
}

// Ends the reception of parts, and discards those that have arrived.
void Engine::close_input(Peer& peer, Request& request) {
  for (const MessagePtr& part : request.input->parts) {
    memory_ -= part->size;
    if (request.input->is_joined) joined_ -= part->size;
  }
  request.input->parts.clear();
  drop(*request.input);
  request.input.reset();
  drop_incoming(peer, [&](const Incoming& one) {
    return !one.is_reply && one.part != 0 && one.transfer == request.transfer;
  });
}

// Notes that a message was abandoned. If its sender repeats a piece, it gets a refusal, because it
// would otherwise regard the acknowledged pieces as delivered.
void Engine::abandon(Peer& peer, std::uint64_t transfer) {
  if (peer.abandoned.size() >= TransferWindow::kTransfers)
    peer.abandoned.erase(peer.abandoned.begin());
  peer.abandoned.push_back(transfer);
  peer.finished_like(transfer).add(transfer & ~kCallTransfer);
}

}  // namespace sluice::agentlib
