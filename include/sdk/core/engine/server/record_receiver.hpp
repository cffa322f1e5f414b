// Receives records, which are the one-way messages with CallOptions::is_ordered. A record reaches
// the program only when all earlier transfers of its sender have ended, so many can be in flight
// and still stay in order. Batches are split here. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <tuple>

#include "sdk/core/engine/server/message_receiver.hpp"

namespace sluice::agentlib {

class RecordReceiver {
 public:
  RecordReceiver(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
                 PeerTransport& transport, Handlers& handlers, MessageReceiver& messages)
      : inputs_(inputs),
        memory_(memory),
        tally_(tally),
        transport_(transport),
        handlers_(handlers),
        messages_(messages) {}

  // Reassembles a valid fragment with frame_flag::kRecords, and queues the complete message for
  // deliver_ready(). Refuses it if it was skipped already, or too many records wait out of order.
  void handle_fragment(Peer& peer, const Received& in, RecordsView frame, std::uint64_t now_ns);
  // Handles a valid fragment with frame_flag::kSingleRecord, whose message waits for no transfer.
  void handle_single(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns);
  // Call this after each frame. Delivers the records that no longer wait for an earlier transfer.
  void deliver_ready(Peer& peer) {
    if (!requester_of(peer).early.messages.empty()) release(peer, false);
  }
  // Delivers all waiting records. The missing ones before them are rejected if they still arrive.
  void deliver_all(Peer& peer) { release(peer, true); }
  // Calls deliver_all() if the records have waited too long.
  void advance(Peer& peer, std::uint64_t now_ns) {
    if (now_ns >= requester_of(peer).early.due_ns) deliver_all(peer);
  }

 private:
  // What an agent and its stand-ins have in common: the replica_id(), the tenant, and whether a
  // channel has authenticated both. A plaintext record thus never releases encrypted ones.
  using Program = std::tuple<Id, std::uint32_t, bool>;

  static Program program_of(const Peer& peer, const Received& in);
  // Call this when a record is complete. Delivers the waiting records that its program has sent
  // through another agent. Their calls have ended, or the program would not have changed agents.
  void release_predecessor(const Peer& peer, const Received& in);
  // Delivers the waiting records and batches in order, up to the first unfinished transfer, or with
  // `skips_gaps` all of them. Each delivery restarts the time that the others may wait.
  void release(Peer& peer, bool skips_gaps);
  // Copies each record into a message of its own and delivers it. These replace the batch in the
  // memory budget. Trailing bytes are counted as malformed.
  void split_batch(Message& batch);
  // Counts a record as received, and queues it for the handlers as a one-way message of type 0.
  void deliver(MessagePtr record);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;           // counts received, dropped and malformed records
  PeerTransport& transport_;  // queues refusals, and finds the holders
  Handlers& handlers_;
  MessageReceiver& messages_;      // admits, acknowledges and reassembles the fragments
  std::map<Program, Id> holders_;  // the agent of each program whose records are waiting
};

}  // namespace sluice::agentlib
