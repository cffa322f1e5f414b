// What the caller part knows about an agent that it calls. It lives as long as the transport's
// Peer. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sdk/core/engine/common/by_transfer.hpp"
#include "sdk/core/engine/common/chunks.hpp"
#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/transport/peer.hpp"

namespace sluice::agentlib {

struct Call;

// What a receiver has said about its message queue in its latest acknowledgement.
struct ReceiverQueue {
  // The number of further messages that it can queue, plus 1. Old releases state 0, and the value
  // is nullopt before the first acknowledgement.
  std::optional<std::uint32_t> room;
  std::uint32_t backlog = 0;  // The number of waiting messages is stated only by a slow receiver.

  // Returns whether the receiver is known to support CallOptions::is_ordered and batches.
  bool keeps_order() const noexcept { return room.value_or(0) != 0; }
};

// What the RecordSender knows about its records to one agent.
class SentRecords {
  friend class RecordSender;

  Fifo<std::uint64_t> held_;  // the transfers of the records that the agent may hold, in order
  // The transfers that have ended without the agent's knowledge. While an older transfer is open,
  // the agent would make new records wait for these, too.
  std::vector<std::uint64_t> gaps_;
  std::uint64_t last_ = 0;    // the highest transfer that was sent as an ordered record
  bool has_waiting_ = false;  // Records make offers, and later ones must not pass them.
  bool is_introduced_ =
      false;  // The agent's process has acknowledged this stand-in's introduction.
};

struct Callee final : PeerExtension {
  static constexpr Slot kSlot = kCaller;

  // The open calls to the agent, by transfer number, from their first fragment on.
  ByTransfer<Call> calls;
  SentRecords records;
  ReceiverQueue queue;
  ReadAhead read_ahead;  // for its streamed replies
  // The offer number of the latest invitation that a call has followed, and that call's id. They
  // prevent a repeated invitation from being declined.
  std::uint64_t followed_offer = 0;
  std::uint64_t followed_call = 0;
  // When its host last reported a closed port. Until it is heard again, no call skips its offer.
  std::uint64_t closed_ns = 0;
  // The agent's EngineOptions::replica_tag, which shows that two agents belong to one program.
  std::uint32_t replica_tag = 0;
  bool accepts_tools = false;    // Its latest accept frame announced routed tool calls.
  bool is_moving = false;        // Calls wait for the successor that it has announced.
  bool has_first_calls = false;  // Calls wait for the first contact with it.
};

// Returns the peer's Callee, and creates it on first use.
inline Callee& callee_of(Peer& peer) {
  return peer.extension<Callee>();
}
// Returns an empty Callee if the peer has none yet.
inline const Callee& callee_of(const Peer& peer) noexcept {
  return peer.extension<Callee>();
}

// Lets the peer's frames with this transfer number find the call. The peer then owes replies.
inline void register_call(Peer& peer, std::uint64_t transfer, Call& call) {
  callee_of(peer).calls.add(transfer, call);
  peer.set_owes_replies(true);
}

// Reverses register_call(). After its last call, the peer owes no replies.
inline void unregister_call(Peer& peer, std::uint64_t transfer) {
  ByTransfer<Call>& calls = callee_of(peer).calls;
  calls.remove(transfer);
  peer.set_owes_replies(!calls.empty());
}

}  // namespace sluice::agentlib
