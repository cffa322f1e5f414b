#include "sdk/core/engine/caller/record_sender.hpp"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

namespace sluice::agentlib {

// ---- Sending.

bool RecordSender::end_waiting(Peer& peer, std::uint64_t now_ns) {
  SentRecords& state = state_of(peer);
  if (state.has_waiting_ && !introduce(peer, now_ns)) return false;
  state.has_waiting_ = false;
  return true;
}

// The transport drops an introduction that stays unanswered. The offers of the waiting records
// continue, and each answer to them leads here again.
bool RecordSender::introduce(Peer& peer, std::uint64_t now_ns) {
  const Bytes introduction = inputs_.options.introduction;
  if (introduction.empty() || state_of(peer).is_introduced_) return true;
  const auto is_introduction = [](const auto& message) {
    return message->kind == FrameKind::kCancel && message->payload.size() != 0;
  };
  if (!transport_.is_established(peer, now_ns) ||
      std::ranges::any_of(peer.sender().messages(), is_introduction))
    return false;
  auto message = std::make_unique<Outgoing>();
  message->kind = FrameKind::kCancel;
  message->transfer = kNoTransfer;
  message->payload = Payload::copy(introduction);
  peer.sender().add(std::move(message));
  transport_.peers().schedule(peer);
  return false;
}

// A channel already tells the receiver the name. The option never displaces a trace context.
void RecordSender::add_name(Call& call, const Peer& peer) const {
  const Bytes name = inputs_.options.stand_in_option;
  if (!peer.identity() && call.option_bytes() + name.size() <= kMaxOptionBytes)
    call.options.header_option = name;
}

void RecordSender::mark_record(const Call& call, FragmentWriter frame) {
  const Sending& sending = *call.as<Sending>();
  Peer& peer = *sending.peer;
  const bool is_batch = call.options.batch_size > 1;
  if (!is_batch && !callee_of(peer).queue.keeps_order()) return frame.mark_single_record();
  const std::uint64_t transfer = sending.message->transfer;
  const std::uint64_t oldest = peer.sender().oldest_transfer();
  frame.mark_records(transfer - oldest, is_batch);
  SentRecords& state = state_of(peer);
  for (const std::uint64_t gap : state.gaps_)
    if (gap > oldest && gap < transfer) peer.queue_cancel(gap);
  std::erase_if(state.gaps_, [transfer](std::uint64_t gap) { return gap < transfer; });
  state.last_ = std::max(state.last_, transfer);
}

// ---- Held records.

bool RecordSender::add_held(const Call& call) {
  Peer& peer = *call.peer();
  if (!callee_of(peer).queue.keeps_order()) return false;
  state_of(peer).held_.push_in_order(call.receiver()->transfer, std::less());
  return true;
}

// The receiver keeps waiting for a cancelled transfer until the cancellation arrives.
std::uint64_t RecordSender::first_awaited_transfer(const Peer& peer) noexcept {
  std::uint64_t first = peer.sender().oldest_transfer();
  for (const auto& message : peer.sender().messages()) {
    if (message->kind == FrameKind::kCancel && message->transfer != kNoTransfer)
      first = std::min(first, message->transfer);
  }
  return first;
}

Call* RecordSender::pop_released(Peer& peer, std::uint64_t end) {
  for (auto& held = state_of(peer).held_; !held.empty() && held.front() < end;) {
    // The call may have reached its time limit.
    if (Call* call = callee_of(peer).calls.find(held.pop())) return call;
  }
  return nullptr;
}

void RecordSender::refresh(Call& call) noexcept {
  if (is_held(call) && call.receiver()->transfer > first_awaited_transfer(*call.peer()))
    call.receiver()->heard_ns = call.peer()->heard_ns();
}

// ---- Failures, moves and restarts.

void RecordSender::skip(Peer& peer, std::uint64_t transfer) {
  const ByTransfer<Call>& calls = callee_of(peer).calls;
  const auto later =
      std::ranges::upper_bound(calls, transfer, {}, [](const auto& item) { return item.first; });
  if (std::any_of(later, calls.end(),
                  [](const auto& item) { return item.second->options.is_ordered; }))
    return transport_.send_cancel(peer, transfer);
  auto& gaps = state_of(peer).gaps_;
  gaps.push_back(transfer);
  std::erase_if(gaps, [&](std::uint64_t gap) { return gap <= peer.sender().oldest_transfer(); });
}

// The peer accepts no record behind a rejected one. Those must not wait for their own refusals, or
// they could reach the successor first.
std::vector<Call*> RecordSender::calls_to_move(const Peer& peer, Call& refused) {
  if (!refused.options.is_ordered) return {&refused};
  const std::uint64_t first = refused.as<Sending>()->transfer;
  std::vector<Call*> calls;
  for (const auto& message : peer.sender().messages()) {
    Call* call = call_of(*message);
    if (call == nullptr) continue;
    const bool follows =
        call->options.is_ordered && (message->transfer == 0 || message->transfer > first);
    // A record in doubt must keep its number, so the others keep theirs until the next refusal.
    if (follows && message->awaits_proof()) return {};
    if (follows || call == &refused) calls.push_back(call);
  }
  return calls;
}

void RecordSender::handle_busy(Peer& peer) {
  if (ReceiverQueue& queue = callee_of(peer).queue; queue.keeps_order()) queue.room = 1;
}

// Records in flight keep their order, so the new process is assumed to support that, but to have no
// room. A probe finds out.
void RecordSender::reset_queue(Peer& peer) {
  Callee& callee = callee_of(peer);
  const bool keeps_order = callee.is_moving || callee.queue.keeps_order();
  callee.queue = {.room = keeps_order ? std::optional(1U) : std::nullopt};
  if (keeps_order) peer.request_probe();
}

void RecordSender::handle_restart(Peer& peer, std::uint64_t now_ns) {
  SentRecords& state = state_of(peer);
  state.gaps_ = peer.sender().ended_transfers();
  if (std::exchange(state.is_introduced_, false)) (void)introduce(peer, now_ns);
}

bool RecordSender::may_be_skipped(const Call& call, std::uint64_t now_ns) noexcept {
  const Receiver& receiver = *call.receiver();
  return call.options.is_ordered && now_ns >= call.attempts.started_ns + limits::kOutageNs &&
         receiver.transfer < callee_of(std::as_const(*receiver.peer)).records.last_;
}

}  // namespace sluice::agentlib
