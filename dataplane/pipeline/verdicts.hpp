// Functions for messages that are not simply forwarded, but dropped, held, punted or answered. Each
// function takes ownership of the message, counts it in exactly one counter of its ingress port,
// traces it, and sends, queues or frees its buffer. Worker only.
#pragma once

#include "dataplane/pipeline/lane.hpp"

namespace sluice::dataplane {

inline std::uint8_t* frame_start(const rte_mbuf& frame) noexcept {
  return static_cast<std::uint8_t*>(frame.buf_addr) + frame.data_off;
}
inline void set_frame(rte_mbuf& frame, std::uint8_t* start, std::uint32_t bytes) noexcept {
  frame.data_off = static_cast<std::uint16_t>(start - static_cast<std::uint8_t*>(frame.buf_addr));
  frame.data_len = static_cast<std::uint16_t>(bytes);
  frame.pkt_len = bytes;
}
// Stores the lengths of the headers in the mbuf, for the manager.
inline void mark_headers(rte_mbuf& frame, const Parsed& parsed) noexcept {
  frame.l2_len = parsed.l2_bytes & 0x7f;
  frame.l3_len = parsed.l3_bytes;
}

inline bool is_traced(const Lane& lane, unsigned i) noexcept {
  return (lane.batch.traced >> i & 1) != 0;
}
// Starts recording message i, which has the trace flag, unless its tenant has used up its limit.
void begin_flagged_trace(Lane& lane, const Burst& burst, unsigned i) noexcept;
// Starts recording the messages of the batch that match the filter. burst.trace must be set.
void begin_traces(Lane& lane, const Burst& burst) noexcept;
void trace_step(Lane& lane, unsigned i, const TraceRecorder::Step& step) noexcept;
// Records the last step of a message and finishes its record.
void trace_end(Lane& lane, const Burst& burst, unsigned i,
               const TraceRecorder::Step& step) noexcept;

// These functions take message i of the batch.
void drop(Lane& lane, const Burst& burst, unsigned i, DropReason reason,
          link::TraceStage stage) noexcept;
void hold(Lane& lane, const Burst& burst, unsigned i) noexcept;
void hold_unknown(Lane& lane, const Burst& burst, unsigned i) noexcept;
// Also takes short heartbeats; see requests.cpp.
void punt(Lane& lane, const Burst& burst, unsigned i, const Message& message) noexcept;
void answer_echo(Lane& lane, const Burst& burst, unsigned i) noexcept;

// Keeps the sender's lease from ending if a message that never reached a batch would have renewed
// it.
void excuse_discarded(Lane& lane, const ForwardingState& state, const Message& message,
                      std::uint64_t now_ns) noexcept;

// Drops frame i of the batch, which is no valid message.
void drop_frame(Lane& lane, const Burst& burst, unsigned i, const Parsed& parsed) noexcept;

// Collects the frames for the kernel and passes them on together.
inline void to_host(Lane& lane, rte_mbuf* frame) noexcept {
  lane.for_host[lane.for_host_count++] = frame;
}
void flush_host(Lane& lane) noexcept;

}  // namespace sluice::dataplane
