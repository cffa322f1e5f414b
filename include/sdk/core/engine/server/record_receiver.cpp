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

}  // namespace

void RecordReceiver::handle_fragment(Peer& peer, const Received& in, RecordsView frame,
                                     std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer();
  const std::uint64_t distance = frame.distance();
  if (distance >= transfer || frame.is_direct()) {
    ++tally_.protocol().malformed;
    return;
  }
  if (!admits(peer, in, frame, now_ns)) return;
  ReceivedRecords& state = requester_of(peer).records;
  state.next_ = std::max(state.next_, transfer - distance);
  const bool is_next = transfer <= state.next_;
  if (!is_next && state.held_records_ != 0 && state.held_records_ >= inputs_.options.max_waiting &&
      !peer.incoming().is_finished(transfer) && !peer.incoming().has_begun(false, transfer, 0))
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy);
  // The records that wait for this one must not take its memory.
  const std::uint64_t exempt_bytes = is_next ? state.held_bytes_ : 0;
  memory_.release(exempt_bytes);
  MessagePtr message = messages_.assemble(peer, in, frame, now_ns);
  memory_.add(exempt_bytes);
  if (message || peer.incoming().has_begun(false, transfer, 0))
    state.last_ = std::max(state.last_, transfer);
  if (!message) return;
  make_current(peer, in, now_ns);
  message->type = frame.message_type();
  message->sent_to = addressed(in.envelope);
  message->priority = in.envelope.traffic_class();
  if (frame.timeout_ms() != 0) message->deadline_ns = now_ns + (frame.timeout_ms() * kNsPerMs);
  state.held_records_ += records_in(*message);
  state.held_bytes_ += message->size;
  if (state.held_.empty()) state.due_ns_ = now_ns + limits::kOutageNs;
  state.held_.push_in_order({transfer, std::move(message)}, [](const auto& one, const auto& other) {
    return one.first < other.first;
  });
  release(peer, false);
}

void RecordReceiver::handle_single(Peer& peer, const Received& in, FragmentView frame,
                                   std::uint64_t now_ns) {
  if (!admits(peer, in, frame, now_ns)) return;
  MessagePtr message = messages_.assemble(peer, in, frame, now_ns);
  if (!message) return;
  make_current(peer, in, now_ns);
  if (ReceivedRecords& state = requester_of(peer).records; !state.has_held() && !frame.is_direct())
    state.next_ = std::max(state.next_, frame.transfer() + 1);
  messages_.deliver(peer, in, frame, std::move(message), now_ns);
}

bool RecordReceiver::admits(Peer& peer, const Received& in, FragmentView frame,
                            std::uint64_t now_ns) {
  ReceivedRecords& state = requester_of(peer).records;
  const std::uint64_t transfer = frame.transfer();
  const Peer* current = current_agent(program_of(peer, in), peer);
  if ((transfer >= state.next_ && current == nullptr) || peer.incoming().is_finished(transfer))
    return true;
  if (transfer < state.next_) {
    transport_.refusals().refuse(peer.id(), frame, RefuseReason::kAbandoned);
    return false;
  }
  const ReceivedRecords& other = requester_of(*current).records;
  // Agents that keep replacing each other publish at the same time, so their records have no order.
  const bool is_concurrent = now_ns < std::min(state.new_until_ns_, other.new_until_ns_);
  if (is_concurrent || !may_follow(other, in) ||
      is_sent_after(peer, frame, other.arrived_ns_, now_ns))
    return true;
  state.challenged_ = std::max(state.challenged_, transfer);
  // This is a normal step of a move, so no counter reports it.
  if (Refusals& refusals = transport_.refusals(); !refusals.is_full())
    refusals.push(refusal_of(peer.id(), frame, RefuseReason::kBusy));
  return false;
}

// ---- Programs that move.

void RecordReceiver::handle_introduction(Peer& peer, const Received& in) {
  const Bytes introduction = in.payload.subspan(sizeof(Frame));
  ReceivedRecords& state = requester_of(peer).records;
  if (introduction.empty() || (state.is_replica_authenticated_ && in.caller == nullptr)) return;
  if (const auto replica = read_introduction(introduction, peer.id())) {
    state.replica_ = replica;
    state.is_replica_authenticated_ = in.caller != nullptr;
  }
}

RecordReceiver::Program RecordReceiver::program_of(Peer& peer, const Received& in) {
  ReceivedRecords& state = requester_of(peer).records;
  if (in.caller != nullptr) {
    if (!std::exchange(state.is_replica_authenticated_, true))
      state.replica_ = replica_id(peer.id(), in.caller->name);
    return {state.replica_.value_or(peer.id()), static_cast<std::uint16_t>(in.caller->tenant)};
  }
  if (!state.replica_ && in.header.size() > kEnvelopeBytes)
    state.replica_ = find_replica_id(in.header, peer.id());
  return {state.replica_.value_or(peer.id()), in.envelope.tenant.get()};
}

Peer* RecordReceiver::current_agent(const Program& program, const Peer& peer) {
  const auto known = current_.find(program);
  const Id& id = known != current_.end() ? known->second : program.first;
  Peer* current = id == peer.id() ? nullptr : transport_.peers().find(id);
  if (current == nullptr) return nullptr;
  const ReceivedRecords& state = requester_of(*current).records;
  return state.arrived_ns_ != kNever && state.tenant_ == program.second ? current : nullptr;
}

// Anyone can forge a plaintext record, but without encryption there are no others.
bool RecordReceiver::may_follow(const ReceivedRecords& other, const Received& in) const noexcept {
  return in.caller != nullptr || !other.is_encrypted_ || inputs_.sealing.mode == Seal::kOff;
}

bool RecordReceiver::is_sent_after(Peer& peer, FragmentView frame, std::uint64_t arrived_ns,
                                   std::uint64_t now_ns) {
  auto& challenge = requester_of(peer).records.challenge_;
  const std::uint32_t next_packet = peer.sender().next_packet();
  const bool is_answered =
      challenge && frame.knows_receiver() &&
      frame.next_expected_packet() - 1 - challenge->packet < next_packet - challenge->packet;
  // A second answer suffices, or an agent that never pauses would starve this one.
  if (is_answered && (challenge->since_ns >= arrived_ns || challenge->is_repeated)) return true;
  if (!challenge || is_answered) challenge = {next_packet, now_ns, is_answered};
  const auto is_challenge = [](const auto& message) {
    return message->kind == FrameKind::kCancel && message->transfer == kNoTransfer;
  };
  if (std::ranges::none_of(peer.sender().messages(), is_challenge)) peer.queue_cancel(kNoTransfer);
  return false;
}

void RecordReceiver::make_current(Peer& peer, const Received& in, std::uint64_t now_ns) {
  const Program program = program_of(peer, in);
  ReceivedRecords& state = requester_of(peer).records;
  state.arrived_ns_ = now_ns;
  state.tenant_ = program.second;
  state.is_encrypted_ = in.caller != nullptr;
  state.challenge_.reset();
  if (Peer* previous = current_agent(program, peer)) {
    const ReceivedRecords& other = requester_of(*previous).records;
    if (!may_follow(other, in)) return;
    state.new_until_ns_ = now_ns + kNsPerSecond;
    // An agent that is still repeating the records that its challenge has refused has not stopped.
    if (now_ns >= other.new_until_ns_ || other.next_ > other.challenged_) deliver_all(*previous);
  }
  if (program.first == peer.id()) return void(current_.erase(program));
  if (current_.insert_or_assign(program, peer.id()).second) forget_programs();
}

void RecordReceiver::forget_programs() {
  if (current_.size() <= 2 * remembered_) return;
  std::erase_if(current_, [this](const auto& item) {
    return transport_.peers().find(item.second) == nullptr;
  });
  remembered_ = current_.size();
}

// ---- Delivery.

void RecordReceiver::release(Peer& peer, bool skips_gaps) {
  ReceivedRecords& state = requester_of(peer).records;
  while (!state.held_.empty()) {
    for (; state.next_ <= state.held_.front().first; ++state.next_)
      if (!skips_gaps && !peer.incoming().is_finished(state.next_)) return;
    state.due_ns_ = inputs_.now_ns + limits::kOutageNs;
    MessagePtr message = state.held_.pop().second;
    state.held_records_ -= records_in(*message);
    state.held_bytes_ -= message->size;
    (message->type & record_type::kBatch) != 0 ? split_batch(*message)
                                               : deliver(std::move(message));
  }
  state.due_ns_ = kNever;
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
