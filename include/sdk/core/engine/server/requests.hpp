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

  // Assigns the request's id. Its peer and its transfer number must be set.
  Request& add(std::unique_ptr<Request> request);
  // Returns null if the request has ended.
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

  // Sends a reply or a chunk of it. The frame_flag kLastPart ends and destroys the request.
  void send_reply(Request& request, Payload&& payload, std::uint8_t flags, std::uint16_t type);
  // Ends the request with an error_type. `text` must be static.
  void send_error(Request& request, std::string_view text, std::uint16_t type);
  // Returns whether a blocked writer of the reply should continue. It also should after the end.
  bool has_room(std::uint64_t id) const noexcept;
  // Call this when the peer has acknowledged a chunk of a reply.
  void take_arrived_chunk(Peer& peer, const Outgoing& message);

  // Ends a request whose caller no longer waits, and stops sending its reply.
  void cancel(Peer& peer, std::uint64_t transfer);
  void cancel_all(Peer& peer);
  // Destroys a request that its Requester no longer lists.
  void erase(Request& request);
  // With EngineOptions::holds_cancelled_slots, a cancelled request keeps its slot until this is
  // called, because its handler may still be running.
  void release_slot(std::uint64_t request);
  std::size_t held_slots() const noexcept { return cancelled_slots_.size(); }

  // Ties a nested call to the request, until release_children() cancels or detaches it.
  void add_child(Request& request, std::uint64_t call);
  void release_children(Request& request, bool cancels);

  // Stops receiving the chunks of a streamed request, and discards those that have arrived.
  void close_input(Peer& peer, Request& request);
  ChunkJoiner& joiner() noexcept { return joiner_; }

 private:
  // The fields of a cancelled Request that are needed to free its slot.
  struct HeldSlot {
    std::uint32_t place = 0;
    std::uint64_t bytes = 0;
    std::uint64_t sent_to = 0;
  };

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  EventQueue& events_;
  PeerTransport& transport_;
  ChildCalls& child_calls_;
  const DrainState& drain_;
  Admission& admission_;
  Slots<Request> requests_;
  std::unordered_map<std::uint64_t, HeldSlot> cancelled_slots_;  // The key is the request's id.
  ChunkJoiner joiner_{memory_};
};

}  // namespace sluice::agentlib
