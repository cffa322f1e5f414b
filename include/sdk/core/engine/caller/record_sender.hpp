// Keeps records in order at their publisher. Records are the one-way messages with
// CallOptions::is_ordered, and server/record_receiver.hpp is the counterpart. The other classes of
// the caller only report to this one what happens to calls and peers. Has no clock; one thread.
//
// A receiver acknowledges a record at once, but holds it back until all earlier transfers of its
// sender have ended. The call stays open for that time, because its program may send the next
// record through another agent, as a gateway client does when it moves.
#pragma once

#include <cstdint>
#include <vector>

#include "sdk/core/engine/caller/call.hpp"
#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

class RecordSender {
 public:
  RecordSender(const EngineInputs& inputs, PeerTransport& transport) noexcept
      : inputs_(inputs), transport_(transport) {}

  // Returns whether the call is a record that must start with an offer although the peer is known.
  bool must_wait(const Call& call, Peer& peer, std::uint64_t now_ns) {
    return call.options.is_ordered && (state_of(peer).has_waiting_ || !introduce(peer, now_ns));
  }
  // Call this when a call starts with an offer. Later records must not pass a waiting one.
  static void note_waiting(const Call& call, Peer& peer) {
    state_of(peer).has_waiting_ |= call.options.is_ordered;
  }
  // Returns whether the calls that wait for the peer may go, which the caller must then send.
  bool end_waiting(Peer& peer, std::uint64_t now_ns);
  // Call this before a call's header options are measured and its message goes to the transport.
  void prepare(Call& call, const Peer& peer, Outgoing& message) const {
    message.is_ordered = call.options.is_ordered;
    if (message.is_ordered && !inputs_.options.stand_in_option.empty()) add_name(call, peer);
  }
  // Marks the fragment of a record, and cancels the gaps before that record.
  static void complete_frame(const Call& call, FragmentWriter frame) {
    if (call.options.is_ordered) mark_record(call, frame);
  }

  // Call this when a one-way message has arrived. Returns whether its call must stay open, because
  // the receiver may hold it back.
  static bool hold(const Call& call) { return call.options.is_ordered && add_held(call); }
  // Returns whether hold() has kept the call open. The receiver releases such a record without
  // this agent's help, so the call cannot fail.
  static bool is_held(const Call& call) noexcept {
    return call.options.is_ordered && call.is<AwaitingReply>();
  }
  // Call this after each frame. Passes the held calls that the peer has certainly released to
  // `confirm`, which must end them.
  template <class Confirm>
  static void confirm_released(Peer& peer, const Confirm& confirm) {
    const auto& held = callee_of(std::as_const(peer)).records.held_;
    if (held.empty() || held.front() >= peer.sender().oldest_transfer()) return;
    for (const std::uint64_t end = first_awaited_transfer(peer);
         Call* call = pop_released(peer, end);)
      confirm(*call);
  }
  // Call this before a call's timeouts are checked. Any frame is a sign of life for a held record.
  static void refresh(Call& call) noexcept;

  // Returns whether the failure of this call must be cancelled, even at a receiver that has
  // rejected the message or has restarted. Later records would wait for it.
  static bool needs_cancel(const Call& call) noexcept { return call.options.is_ordered; }
  // Keeps records from waiting for a transfer that ends without the peer's knowledge.
  void skip(Peer& peer, std::uint64_t transfer);
  // Returns the calls that must wait for the peer's successor together with this rejected one, in
  // the transport's order. The result is empty if the call must keep its place for now.
  static std::vector<Call*> calls_to_move(const Peer& peer, Call& refused);

  // Reads the state of the peer's queue.
  static void handle_acknowledgement(Peer& peer, AckView ack) {
    callee_of(peer).queue = {ack.queue_space_plus_one(), ack.backlog()};
  }
  // Call this when the peer has rejected a message as busy.
  static void handle_busy(Peer& peer);
  // Call this when the peer has acknowledged a cancel frame.
  static void handle_cancelled(Peer& peer, const Outgoing& cancel) {
    if (cancel.payload.size() != 0) state_of(peer).is_introduced_ = true;
  }
  // Call this when the peer has a new process, before the wait for that process ends.
  static void reset_queue(Peer& peer);
  // Call this after a restart of either agent, when the transport has dropped its old messages.
  void handle_restart(Peer& peer, std::uint64_t now_ns);
  // Returns whether the receiver may have stopped waiting for this call's record, and released
  // later ones. Its next process would not know that it must reject the record.
  static bool may_be_skipped(const Call& call, std::uint64_t now_ns) noexcept;

 private:
  static SentRecords& state_of(Peer& peer) { return callee_of(peer).records; }
  // Returns whether the peer knows which program this agent's records belong to. Otherwise, it
  // sends this stand-in's introduction as soon as that is possible.
  bool introduce(Peer& peer, std::uint64_t now_ns);
  // Adds the stand-in's name for subscribers that ignore introductions, if there is room.
  void add_name(Call& call, const Peer& peer) const;
  static void mark_record(const Call& call, FragmentWriter frame);
  static bool add_held(const Call& call);
  // Returns the oldest transfer of this agent for which the peer may still be waiting.
  static std::uint64_t first_awaited_transfer(const Peer& peer) noexcept;
  // Returns the next held call with a transfer before `end`, or null.
  static Call* pop_released(Peer& peer, std::uint64_t end);

  const EngineInputs& inputs_;
  PeerTransport& transport_;
};

}  // namespace sluice::agentlib
