// What the caller part knows about an agent that it calls. It lives as long as the transport's
// Peer. One thread.
#pragma once

#include <cstdint>
#include <optional>

#include "sdk/core/engine/common/by_transfer.hpp"
#include "sdk/core/engine/transport/peer.hpp"

namespace sluice::agentlib {

struct Call;

// What a receiver has said about its message queue in its latest acknowledgement.
struct ReceiverQueue {
  // The number of further messages that it can queue, plus 1. Old releases state 0.
  std::optional<std::uint32_t> room;
  std::uint32_t backlog = 0;  // The number of waiting messages is stated only by a slow receiver.

  // Returns whether the receiver is known to support CallOptions::is_ordered and batches.
  bool keeps_order() const noexcept { return room.value_or(0) != 0; }
};

struct Callee final : PeerExtension {
  static constexpr Slot kSlot = kCaller;

  ByTransfer<Call> calls;  // Each call is added when its first fragment is sent.
  ReceiverQueue queue;
  // The latest invitation from the agent, and the call that has followed it.
  std::uint64_t followed_offer = 0;
  std::uint64_t followed_call = 0;
  std::uint32_t replica_tag = 0;  // the agent's EngineOptions::replica_tag
  bool accepts_tools = false;     // Its latest accept frame announced routed tool calls.
  bool is_moving = false;         // Calls wait for the successor that it has announced.
  bool has_first_calls = false;   // Calls wait for the first contact with it.
};

// Returns the peer's Callee, and creates it on first use.
inline Callee& callee_of(Peer& peer) {
  return peer.extension<Callee>();
}
// Returns an empty Callee if the peer has none yet.
inline const Callee& callee_of(const Peer& peer) noexcept {
  return peer.extension<Callee>();
}

// Lets the peer's frames with this transfer number find the call.
inline void register_call(Peer& peer, std::uint64_t transfer, Call& call) {
  callee_of(peer).calls.add(transfer, call);
  peer.set_owes_replies(true);
}

inline void unregister_call(Peer& peer, std::uint64_t transfer) {
  ByTransfer<Call>& calls = callee_of(peer).calls;
  calls.remove(transfer);
  peer.set_owes_replies(!calls.empty());
}

}  // namespace sluice::agentlib
