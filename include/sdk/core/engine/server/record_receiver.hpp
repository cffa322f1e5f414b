// Keeps records in order at their subscriber; caller/record_sender.hpp is the counterpart. A record
// reaches the program only when all earlier transfers of its sender have ended, so many can be in
// flight and still stay in order. Batches are split here. One thread.
//
// A program that moves publishes through several agents in turn, and changes to the next one only
// when its calls have ended. The next agent's first record therefore releases those that are held.
// A record of any but the current agent may be a delayed one whose call has failed. It is accepted
// only if its frame proves that it was sent after the current agent's records had arrived.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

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
  // Reads the payload of a cancel frame with kNoTransfer, if there is one.
  static void handle_introduction(Peer& peer, const Received& in);
  // Call this after each frame. Delivers the records that no longer wait for an earlier transfer.
  void deliver_ready(Peer& peer) {
    if (requester_of(peer).records.has_held()) release(peer, false);
  }
  // Delivers all held records. The missing ones before them are rejected if they still arrive.
  void deliver_all(Peer& peer) { release(peer, true); }
  // Calls deliver_all() if the records have waited too long.
  void advance(Peer& peer, std::uint64_t now_ns) {
    if (now_ns >= requester_of(peer).records.next_ns()) deliver_all(peer);
  }
  // Delivers the records of the peer's previous process, and forgets that process.
  void handle_restart(Peer& peer) {
    deliver_all(peer);
    requester_of(peer).records = {};
  }

 private:
  // What an agent and its stand-ins have in common: the agent's id, and the tenant.
  using Program = std::pair<Id, std::uint16_t>;

  // Returns the program to which a record belongs, and learns it from the datagram if necessary.
  static Program program_of(Peer& peer, const Received& in);
  // Returns the agent that has sent the program's latest record, unless that is `peer`.
  Peer* current_agent(const Program& program, const Peer& peer);
  // Returns false after it has refused a fragment whose record would be out of order.
  bool admits(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns);
  // Returns whether the frame was sent after `arrived_ns`. Otherwise, it sends the peer a packet
  // whose acknowledgement will prove that for later frames.
  static bool is_sent_after(Peer& peer, FragmentView frame, std::uint64_t arrived_ns,
                            std::uint64_t now_ns);
  // Returns whether this record may release those of another agent, or must follow them.
  bool may_follow(const ReceivedRecords& other, const Received& in) const noexcept;
  // Call this when a record is complete. Makes the peer its program's current agent, and delivers
  // the held records of the previous one.
  void make_current(Peer& peer, const Received& in, std::uint64_t now_ns);
  // Removes the programs whose agents are forgotten, once their number has doubled.
  void forget_programs();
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
  PeerTransport& transport_;  // queues refusals, and finds the other agents of a program
  Handlers& handlers_;
  MessageReceiver& messages_;  // admits, acknowledges and reassembles the fragments
  // The current agent of each program whose latest record came from a stand-in.
  std::map<Program, Id> current_;
  std::size_t remembered_ = 0;  // the size of `current_` after forget_programs()
};

}  // namespace sluice::agentlib
