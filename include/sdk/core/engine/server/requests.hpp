// Owns the open requests, and sends their replies. Whichever way a request ends, this class frees
// its handler slot, its unread chunks and its nested calls. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <unordered_map>

#include "sdk/core/engine/common/call_counts.hpp"
#include "sdk/core/engine/common/events.hpp"
#include "sdk/core/engine/common/slots.hpp"
#include "sdk/core/engine/server/admission.hpp"
#include "sdk/core/engine/server/drain_state.hpp"
#include "sdk/core/engine/server/requester.hpp"
#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

// The server's view of the calls that handlers make on behalf of their requests.
class ChildCalls {
 public:
  virtual bool is_open(std::uint64_t call) const noexcept = 0;
  // The call's parent has ended. Unless `cancels`, the call continues with its own deadline.
  virtual void release(std::uint64_t call, bool cancels) = 0;

 protected:
  ~ChildCalls() = default;
};

class Requests {
 public:
  Requests(const EngineInputs& inputs, MemoryBudget& memory, EventQueue& events,
           PeerTransport& transport, ChildCalls& child_calls, const DrainState& drain,
           Admission& admission)
      : inputs_(inputs),
        memory_(memory),
        events_(events),
        transport_(transport),
        child_calls_(child_calls),
        drain_(drain),
        admission_(admission) {}

  // Takes a request, assigns its id, and lists it in its Requester. Its peer and its transfer
  // number must be set.
  Request& add(std::unique_ptr<Request> request);
  // Returns null if the request has ended. One that was cancelled unfetched stays, without a peer.
  Request* find(std::uint64_t id) const noexcept { return requests_.find(id); }
  std::size_t size() const noexcept { return requests_.size(); }
  template <class Action>
  void for_each(const Action& action) const {
    requests_.for_each(action);
  }
  // Returns whether the request is unanswered, and its caller still waits.
  bool is_awaited(std::uint64_t id) const noexcept;
  // Returns whether the caller accepts a compressed reply.
  bool may_compress(std::uint64_t id) const noexcept;
  // Adds the running handlers to the statistics.
  void count_open(CallCounts& counts, std::uint64_t now_ns) const;

  // Sends a reply or a chunk of it. The frame_flag kLastPart ends and destroys the request. A final
  // reply may allow the caller to skip its next offer. During a drain, the sender's RequestPolicy
  // may turn an error into error_type::kClosed.
  void send_reply(Request& request, Payload&& payload, std::uint8_t flags, std::uint16_t type);
  // Ends the request with an error_type. `text` must be static.
  void send_error(Request& request, std::string_view text, std::uint16_t type);
  // Returns whether a blocked writer of the reply should continue. It also should after the end.
  bool has_room(std::uint64_t id) const noexcept;
  // Call this when the peer has acknowledged a chunk of a reply. It frees that room, and queues
  // SLUICE_EVENT_ROOM if the program waits for it and has_room() holds.
  void handle_arrived_chunk(Peer& peer, const Outgoing& message);

  // Ends a request whose caller no longer waits, and stops sending its reply. Its nested calls are
  // cancelled and its chunks discarded. The program gets SLUICE_EVENT_CANCELLED if it has fetched
  // the request. A queued one only loses its peer, and is dropped when its turn comes.
  void cancel(Peer& peer, std::uint64_t transfer);
  // Calls cancel() for each open request of the peer.
  void cancel_all(Peer& peer);
  // Destroys a request that its Requester no longer lists. This frees its slot, and its remaining
  // nested calls continue by themselves.
  void erase(Request& request);
  // With EngineOptions::holds_cancelled_slots, a cancelled request keeps its slot until this is
  // called, because its handler may still be running.
  void release_slot(std::uint64_t request);
  // Returns how many cancelled requests still keep a slot.
  std::size_t held_slots() const noexcept { return cancelled_slots_.size(); }

  // Ties a nested call to the request, until release_children() cancels or detaches it.
  void add_child(Request& request, std::uint64_t call);
  void release_children(Request& request, bool cancels);

  // Stops receiving the chunks of a streamed request, and discards those that have arrived.
  void close_input(Peer& peer, Request& request);
  // Returns the object that joins and accounts for the chunks of streamed requests.
  ChunkJoiner& joiner() noexcept { return joiner_; }

 private:
  // The fields of a cancelled Request that are needed to free its slot.
  struct HeldSlot {
    std::uint32_t place = 0;    // the index of its handler, for Admission::leave()
    std::uint64_t bytes = 0;    // the message's size
    std::uint64_t sent_to = 0;  // the address under which count_open() reports it
  };

  const EngineInputs& inputs_;
  MemoryBudget& memory_;      // accounts for unacknowledged replies and unread chunks
  EventQueue& events_;        // gets SLUICE_EVENT_ROOM and SLUICE_EVENT_CANCELLED
  PeerTransport& transport_;  // schedules the peers that have a new reply
  ChildCalls& child_calls_;
  const DrainState& drain_;  // A drain ends runs, and can change the type of errors.
  Admission& admission_;     // frees slots, and says whether other requests wait for a turn
  Slots<Request> requests_;
  std::unordered_map<std::uint64_t, HeldSlot> cancelled_slots_;  // The key is the request's id.
  ChunkJoiner joiner_{memory_};
};

}  // namespace sluice::agentlib
