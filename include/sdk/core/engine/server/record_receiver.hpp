// Receives records, which are the one-way messages with CallOptions::is_ordered. A record reaches
// the program only when all earlier transfers of its sender have ended, so many can be in flight
// and still stay in order. Batches are split here. One thread.
#pragma once

#include <cstdint>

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

  // Handles a valid fragment with frame_flag::kRecords.
  void take_piece(Peer& peer, const Received& in, Frame frame, std::uint64_t now_ns);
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
  void release(Peer& peer, bool skips_gaps);
  void split_batch(Message& batch);
  void deliver(MessagePtr record);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;
  PeerTransport& transport_;
  Handlers& handlers_;
  MessageReceiver& messages_;
};

}  // namespace sluice::agentlib
