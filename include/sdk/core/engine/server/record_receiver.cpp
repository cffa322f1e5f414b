#include "sdk/core/engine/server/record_receiver.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "sdk/core/engine/common/record_batch.hpp"
#include "sdk/core/engine/common/stand_in_option.hpp"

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

void note_stand_in(EarlyRecords& early, const Received& in) {
  if (in.header.size() > kEnvelopeBytes && !early.replica)
    early.replica = find_replica_id(in.header, in.envelope.source);
}

}  // namespace

void RecordReceiver::handle_fragment(Peer& peer, const Received& in, RecordsView frame,
                                     std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer();
  const std::uint64_t distance = frame.distance();
  if (distance >= transfer || frame.is_direct()) {
    ++tally_.protocol().malformed;
    return;
  }
  EarlyRecords& early = requester_of(peer).early;
  note_stand_in(early, in);
  if (transfer < early.next && !peer.incoming().is_finished(transfer))
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kAbandoned);
  early.next = std::max(early.next, transfer - distance);
  const bool is_next = transfer <= early.next;
  if (!is_next && early.records != 0 && early.records >= inputs_.options.max_waiting &&
      !peer.incoming().is_finished(transfer) && !peer.incoming().has_begun(false, transfer, 0))
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy);
  // The records that wait for this one must not take its memory.
  const std::uint64_t exempt_bytes = is_next ? early.bytes : 0;
  memory_.release(exempt_bytes);
  MessagePtr message = messages_.assemble(peer, in, frame, now_ns);
  memory_.add(exempt_bytes);
  if (message || peer.incoming().has_begun(false, transfer, 0))
    early.last = std::max(early.last, transfer);
  if (!message) return;
  release_predecessor(peer, in);
  message->type = frame.message_type();
  message->sent_to = addressed(in.envelope);
  message->priority = in.envelope.traffic_class();
  if (frame.timeout_ms() != 0) message->deadline_ns = now_ns + (frame.timeout_ms() * kNsPerMs);
  early.records += records_in(*message);
  early.bytes += message->size;
  if (early.messages.empty()) early.due_ns = now_ns + limits::kOutageNs;
  early.messages.push_in_order(
      {transfer, std::move(message)},
      [](const auto& one, const auto& other) { return one.first < other.first; });
  release(peer, false);
  if (early.messages.empty()) return;
  holders_[program_of(peer, in)] = peer.id();
  early.is_holder = true;
}

void RecordReceiver::handle_single(Peer& peer, const Received& in, FragmentView frame,
                                   std::uint64_t now_ns) {
  note_stand_in(requester_of(peer).early, in);
  MessagePtr message = messages_.assemble(peer, in, frame, now_ns);
  if (!message) return;
  release_predecessor(peer, in);
  messages_.deliver(peer, in, frame, std::move(message), now_ns);
}

RecordReceiver::Program RecordReceiver::program_of(const Peer& peer, const Received& in) {
  if (in.caller != nullptr)
    return {replica_id(peer.id(), in.caller->name), in.caller->tenant, true};
  return {requester_of(peer).early.replica.value_or(peer.id()), in.envelope.tenant.get(), false};
}

void RecordReceiver::release_predecessor(const Peer& peer, const Received& in) {
  if (holders_.empty()) return;
  const auto holder = holders_.find(program_of(peer, in));
  if (holder == holders_.end() || holder->second == peer.id()) return;
  if (Peer* predecessor = transport_.peers().find(holder->second)) deliver_all(*predecessor);
}

void RecordReceiver::release(Peer& peer, bool skips_gaps) {
  EarlyRecords& early = requester_of(peer).early;
  while (!early.messages.empty()) {
    for (; early.next <= early.messages.front().first; ++early.next)
      if (!skips_gaps && !peer.incoming().is_finished(early.next)) return;
    early.due_ns = inputs_.now_ns + limits::kOutageNs;
    MessagePtr message = early.messages.pop().second;
    early.records -= records_in(*message);
    early.bytes -= message->size;
    (message->type & record_type::kBatch) != 0 ? split_batch(*message)
                                               : deliver(std::move(message));
  }
  early.due_ns = kNever;
  if (std::exchange(early.is_holder, false))
    std::erase_if(holders_, [&](const auto& holder) { return holder.second == peer.id(); });
}

void RecordReceiver::split_batch(Message& batch) {
  memory_.release(batch.size);
  Bytes rest(batch.bytes(), batch.size);
  for (std::size_t count = 0; count < BatchedRecord::kMaxPerBatch; ++count) {
    const auto record = BatchedRecord::take(rest);
    if (!record) break;
    MessagePtr message = Message::create(record->payload.size());
    if (!message) {
      tally_.lose(Counter::kDroppedFull);
      continue;
    }
    memory_.add(message->size);
    std::memcpy(message->bytes(), record->payload.data(), message->size);
    std::ranges::copy(batch.from, message->from);
    message->caller = batch.caller;
    message->sent_to = batch.sent_to;
    message->priority = batch.priority;
    message->trace = record->trace;
    deliver(std::move(message));
  }
  if (!rest.empty()) ++tally_.protocol().malformed;
}

void RecordReceiver::deliver(MessagePtr record) {
  tally_.count(Counter::kReceived);
  record->type = 0;
  record->turn = {inputs_.now_ns, static_cast<std::uint8_t>(record->priority)};
  handlers_.add_one_way(std::move(record));
}

}  // namespace sluice::agentlib
