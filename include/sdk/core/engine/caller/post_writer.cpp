#include "sdk/core/engine/caller/post_writer.hpp"

#include <algorithm>
#include <bit>

namespace sluice::agentlib {

void add_trace(FrameWriter& writer, Datagram& out, const TraceContext& trace, std::size_t room) {
  const std::size_t bytes = trace_option_bytes(trace, room);
  if (bytes != 0) write_trace_options(writer.insert_options(out, bytes), trace);
}

Datagram PostWriter::post(const Target& to, Bytes payload, std::uint16_t type, std::uint64_t now_ns,
                          const PostOptions& options) {
  Datagram out;
  transport_.writer().write_head(out, to.id, FrameKind::kPiece, nullptr, now_ns);
  out.head_bytes = kEnvelopeBytes;
  out.body = payload;
  Envelope& e = out.head.envelope;
  if (to.capability) e.flags = message_flag::kCapability;
  if (to.all) e.flags |= message_flag::kAllMembers;
  e.payload_length.set(static_cast<std::uint16_t>(payload.size()));
  e.message_type.set(type);
  e.sequence.set(++sequence_);
  tally_.count(Counter::kSent);
  if (to.capability) e.routing_key = load<Big64>(inputs_.options.self.bytes.data());
  if (to.capability && options.conversation != 0) e.routing_key.set(options.conversation);
  constexpr std::uint32_t kLongestMs = 1U << 30;  // see lifetime_ns()
  const std::uint32_t ms = std::min(options.lifetime_ms, kLongestMs);
  e.set_class_and_lifetime(options.priority,
                           ms == 0 ? 0 : static_cast<std::uint8_t>(std::bit_width(ms - 1) + 1));
  if (options.is_recorded) e.flags |= message_flag::kTrace;
  const std::size_t max_payload = transport_.size_limit().datagram_bytes() - kEnvelopeBytes;
  if (options.trace && payload.size() < max_payload) {
    transport_.writer().release_buffers();  // a program may post for long without any input
    add_trace(transport_.writer(), out, *options.trace, max_payload - payload.size());
  }
  return out;
}

}  // namespace sluice::agentlib
