// The subscriber's side of published records. A record reaches the program only when all earlier
// transfers of its publisher have ended, so many can be in flight and still stay in order.
#include <algorithm>
#include <cstring>
#include <utility>

#include "sdk/core/engine/common/record_batch.hpp"
#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

namespace {

std::size_t records_in(Message& message) noexcept {
  if ((message.type & record_type::kBatch) == 0) return 1;
  std::size_t count = 0;
  for (Bytes rest(message.bytes(), message.size);
       count < BatchedRecord::kMaxPerBatch && BatchedRecord::take(rest);)
    ++count;
  return count;
}

}  // namespace

// The room limits a publisher's window, and the backlog steers it to other members of a group.
void Engine::state_room(Frame& acknowledgement, std::uint64_t now_ns) noexcept {
  const auto queued = static_cast<std::uint32_t>(waiting());
  const std::uint32_t limit = is_draining() ? 0 : options_.max_waiting;
  acknowledgement.offset.set(std::min<std::uint32_t>(limit - std::min(limit, queued), UINT16_MAX) +
                             1);
  if (admission_.wait(load<Big64>(options_.self.bytes.data()).get(), now_ns) != Wait::kNone)
    acknowledgement.size.set(admission_.is_stalled() ? kStalledQueue : queued);
}

void Engine::take_record_piece(Peer& peer, const Received& in, Frame frame, std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer.get();
  const std::uint64_t distance = frame.message_type.get() & record_type::kDistance;
  if (distance >= transfer || (transfer & kCallTransfer) != 0) {
    ++counters_.malformed;
    return;
  }
  EarlyRecords& early = peer.early;
  if (transfer < early.next && !peer.finished.has(transfer))
    return refuse(peer.id, frame, RefuseReason::kAbandoned);
  early.next = std::max(early.next, transfer - distance);
  frame.flags = 0;
  const bool is_next = transfer <= early.next;
  if (!is_next && early.records != 0 && early.records >= options_.max_waiting &&
      !peer.finished.has(transfer) && !peer.has_begun(false, transfer, 0))
    return refuse(peer.id, frame, RefuseReason::kBusy);
  // The records that wait for this one must not take its memory.
  const std::uint64_t exempt_bytes = is_next ? early.bytes : 0;
  memory_ -= exempt_bytes;
  MessagePtr message = take_request_piece(peer, in, frame, now_ns);
  memory_ += exempt_bytes;
  if (message || peer.has_begun(false, transfer, 0)) early.last = std::max(early.last, transfer);
  if (!message) return;
  message->type = frame.message_type.get();
  message->sent_to = addressed(in.envelope);
  message->priority = in.envelope.traffic_class();
  if (frame.extra.get() != 0) message->deadline_ns = now_ns + (frame.extra.get() * kNsPerMs);
  early.records += records_in(*message);
  early.bytes += message->size;
  if (early.messages.empty()) early.due_ns = now_ns + kOutageNs;
  early.messages.push_in_order(
      {transfer, std::move(message)},
      [](const auto& one, const auto& other) { return one.first < other.first; });
}

// With `gives_up`, records no longer wait for missing ones, which are rejected if they still come.
void Engine::release_records(Peer& peer, bool gives_up) {
  EarlyRecords& early = peer.early;
  while (!early.messages.empty()) {
    for (; early.next <= early.messages.front().first; ++early.next)
      if (!gives_up && !peer.finished.has(early.next)) return;
    early.due_ns = now_ns_ + kOutageNs;
    MessagePtr message = early.messages.pop().second;
    early.records -= records_in(*message);
    early.bytes -= message->size;
    (message->type & record_type::kBatch) != 0 ? split_batch(*message)
                                               : admit_record(std::move(message));
  }
  early.due_ns = kNever;
}

void Engine::split_batch(Message& batch) {
  memory_ -= batch.size;
  Bytes rest(batch.bytes(), batch.size);
  for (std::size_t count = 0; count < BatchedRecord::kMaxPerBatch; ++count) {
    const auto record = BatchedRecord::take(rest);
    if (!record) break;
    MessagePtr message = Message::create(record->payload.size());
    if (!message) {
      tally_.lose(Counter::kDroppedFull);
      continue;
    }
    memory_ += message->size;
    std::memcpy(message->bytes(), record->payload.data(), message->size);
    std::ranges::copy(batch.from, message->from);
    message->caller = batch.caller;
    message->sent_to = batch.sent_to;
    message->priority = batch.priority;
    message->trace = record->trace;
    admit_record(std::move(message));
  }
  if (!rest.empty()) ++counters_.malformed;
}

void Engine::admit_record(MessagePtr record) {
  tally_.count(Counter::kReceived);
  ++posts_waiting_;
  record->type = 0;
  record->turn = {now_ns_, static_cast<std::uint8_t>(record->priority)};
  admission_.add(std::move(record), now_ns_);
}

}  // namespace sluice::agentlib
