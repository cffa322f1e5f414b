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
  bool may_start(MessageView frame) const noexcept;
  // Starts the request's stream with its first chunk. With EngineOptions::hands_out_parts, that
  // chunk is queued for a handler. Otherwise it is kept to be joined.
  void start(Request& request, MessagePtr first);
  // Acknowledges and reassembles a valid fragment of a later chunk, and then calls
  // deliver_chunks(). Refuses it if there is no room, if the stream is too large or abandoned, or
  // if it is plaintext in an encrypted stream. Duplicates and chunks of ended requests are only
  // acknowledged.
  void handle_fragment(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns);

  // Takes the request's next chunk. With `notifies`, an event follows kNone when a chunk arrives.
  // The chunk leaves the memory budget. Reading the last chunk of a one-way stream confirms the
  // stream to its sender, and ends the request.
  ReadOutcome read(std::uint64_t id, MessagePtr& part, bool notifies);
  // Returns false if read() would return kNone.
  bool is_readable(std::uint64_t id) const noexcept;
  // Takes back a first chunk, because the program wants the stream as one message. Returns false,
  // and leaves the chunk to the program, if it has read further. Otherwise the handler's slot is
  // freed, and the joined message is queued when it is complete, unless it was cancelled.
  bool join(MessagePtr& first);

 private:
  // Returns whether the stream's window and the memory budget allow a new chunk. If memory for
  // joining is short, this may make the request the favoured one.
  bool has_room_for(const Request& request, FragmentView frame);
  // Moves this chunk, if any, and those that have waited for it to Input::parts. Then it calls
  // deliver_joined() for a complete stream that is to be joined, or queues SLUICE_EVENT_READABLE if
  // the program waits.
  void deliver_chunks(Request& request, MessagePtr part);
  // Joins a complete stream, and queues it for a handler. A one-way stream is confirmed to its
  // sender at once. If joining fails, the request ends with an error.
  void deliver_joined(Request& request);

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  Counters& tally_;           // counts only the streams that could not be joined
  EventQueue& events_;        // gets SLUICE_EVENT_READABLE
  PeerTransport& transport_;  // only queues refusals
  const Access& access_;  // If it has lists, an encrypted stream must not continue in plaintext.
  Admission& admission_;  // queues first chunks and joined requests, and frees the slot in join()
  Requests& requests_;
  Handlers& handlers_;  // queues joined one-way streams, and confirms those that were read
  // While memory is short, only the request with this id may collect more chunks to be joined.
  std::uint64_t favoured_request_ = 0;
};

}  // namespace sluice::agentlib
