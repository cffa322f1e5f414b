// Receives the chunks of streamed requests. The program reads them one by one, or gets them joined
// into one message. A chunk for which there is no room is refused, and its sender tries again. One
// thread.
#pragma once

#include <cstdint>

#include "sdk/core/engine/server/handlers.hpp"

namespace sluice::agentlib {

// The result of reading a stream. kNone means that the next chunk has not arrived yet.
enum class ReadOutcome : std::uint8_t { kPart, kNone, kEnd, kCancelled };

class StreamReceiver {
 public:
  StreamReceiver(const EngineInputs& inputs, MemoryBudget& memory, Counters& tally,
                 EventQueue& events, PeerTransport& transport, const Access& access,
                 Admission& admission, Requests& requests, Handlers& handlers)
      : inputs_(inputs),
        memory_(memory),
        tally_(tally),
        events_(events),
        transport_(transport),
        access_(access),
        admission_(admission),
        requests_(requests),
        handlers_(handlers) {}

  // Returns false if the frame would start a stream for which there is no room to be joined.
  bool may_start(const Frame& frame) const noexcept;
  // Starts the request's stream with its first chunk.
  void start(Request& request, MessagePtr first);
  // Handles a valid fragment of a later chunk.
  void take_piece(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns);

  // Takes the request's next chunk. With `notifies`, an event follows kNone when a chunk arrives.
  ReadOutcome read(std::uint64_t id, MessagePtr& part, bool notifies);
  // Returns false if read() would return kNone.
  bool is_readable(std::uint64_t id) const noexcept;
  // Takes back a first chunk, because the program wants the stream as one message. Returns false,
  // and leaves the chunk to the program, if it has read further.
  bool join(MessagePtr& first);

 private:
  bool has_room_for(const Request& request, std::uint32_t part, std::uint32_t size);
  void deliver_chunks(Request& request);
  void deliver_joined(Request& request);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;
  EventQueue& events_;
  PeerTransport& transport_;
  const Access& access_;
  Admission& admission_;
  Requests& requests_;
  Handlers& handlers_;
  // While memory is short, only the request with this id may collect more chunks to be joined.
  std::uint64_t favoured_request_ = 0;
};

}  // namespace sluice::agentlib
