#include "sdk/core/engine/caller/post_writer.hpp"

#include <algorithm>
#include <bit>

#include "sdk/core/engine/common/replica_tag.hpp"

namespace sluice::agentlib {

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
  const std::size_t tag_bytes = post_tag_bytes(inputs_.options, to.capability);
  const std::size_t room = max_payload - std::min(max_payload, payload.size() + tag_bytes);
  const std::size_t trace_bytes = options.trace ? trace_option_bytes(*options.trace, room) : 0;
  if (trace_bytes + tag_bytes == 0) return out;
  transport_.writer().release_buffers();  // a program may post for long without any input
  const auto header = transport_.writer().insert_options(out, trace_bytes + tag_bytes);
  if (options.trace && trace_bytes != 0)
    write_trace_options(header.first(trace_bytes), *options.trace);
  if (tag_bytes != 0)
    store(&header[trace_bytes], ReplicaTagOption{.tag = Big32(inputs_.options.replica_tag)});
  return out;
}

}  // namespace sluice::agentlib
