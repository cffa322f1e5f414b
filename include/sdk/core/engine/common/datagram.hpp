// Datagrams that the engine receives and sends: an envelope, and usually a frame. For received
// datagrams, only the lengths are checked here. Plain values; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <utility>

#include "sdk/core/engine/common/message.hpp"
#include "sluice/wire/context_option.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/frame_writers.hpp"

namespace sluice::agentlib {

// A datagram for the router: `head_bytes` of the head, then the body. The engine owns the body,
// which stays valid until the next call of any engine function except output(). With options, the
// head is only the envelope, and the body has them and a copy of the frame.
struct Datagram {
  struct Head {
    Envelope envelope;
    Frame frame;

    FrameView view() const& noexcept { return FrameView(frame); }
    FrameView view() const&& = delete;
  } head;
  std::size_t head_bytes = sizeof(Head);
  Bytes body;
  bool alone = false;               // the kernel must not join it with others: see path.hpp
  std::uint16_t context_bytes = 0;  // The body ends with this many bytes of a context block.

  // Overwrites those bytes with zeros, for a datagram that does not travel in a channel within the
  // tenant. The message keeps its size, and its receiver discards the block.
  void erase_context() const noexcept {
    // Such a body is always a copy in a buffer of the FrameWriter.
    if (context_bytes != 0)
      std::memset(const_cast<std::byte*>(body.last(context_bytes).data()), 0, context_bytes);
  }
};
static_assert(sizeof(Datagram::Head) == kEnvelopeBytes + agent_frame::kHeaderBytes);

struct Received {
  Envelope envelope;
  Bytes payload;
  const PeerIdentity* caller = nullptr;  // the other end of its channel; nullptr: it came in clear
  Bytes header = {};                     // the envelope with its options

  std::optional<TraceContext> trace() const {
    return header.size() > kEnvelopeBytes ? find_trace(header) : std::nullopt;
  }
  // Returns whether the datagram has options other than the seal of its channel.
  bool has_options() const noexcept {
    if (header.size() != kEnvelopeBytes + sizeof(SealOption)) return header.size() > kEnvelopeBytes;
    return header[kEnvelopeBytes] != std::byte{std::to_underlying(OptionKind::kSeal)};
  }
  void copy_options_to(Message& message) const {
    if (!has_options()) return;
    message.trace = find_trace(header);
    if (const auto job = find_job(header)) message.job = std::make_unique<JobOption>(*job);
  }
};

// Returns nullopt if the datagram is not a message of this version. The result is built in place,
// because the loads of a copy would wait until the previous datagram's payload has been stored.
inline std::optional<Received> parse(Bytes datagram) noexcept {
  std::optional<Received> in;
  if (datagram.size() < kEnvelopeBytes) return in;
  const auto e = load<Envelope>(datagram.data());
  const std::size_t header = e.header_bytes();
  if (e.version() != kEnvelopeVersion || header < kEnvelopeBytes ||
      header + e.payload_length.get() > datagram.size()) {
    return in;
  }
  in.emplace(e, datagram.subspan(header, e.payload_length.get()), nullptr, datagram.first(header));
  return in;
}

// Whether a data message has a frame. Without one, a program sent it as a single datagram.
inline bool has_frame(const Received& in) noexcept {
  if (in.envelope.message_type.get() != agent_frame::kMessageType ||
      in.payload.size() < agent_frame::kHeaderBytes) {
    return false;
  }
  const auto first = static_cast<std::uint8_t>(in.payload[0]);
  return first >> 4 == agent_frame::kVersion && (first & 15) != 0 &&
         (first & 15) <= static_cast<std::uint8_t>(FrameKind::kProbe);
}

// Whether another agent has addressed the message to a third one. This agent may have the UDP port
// of one that has died, and routers deliver there until its lease ends.
inline bool is_for_another(const Envelope& envelope, const Id& self) noexcept {
  const auto type = static_cast<MessageType>(envelope.type);
  return (type == MessageType::kData || type == MessageType::kEcho) &&
         (envelope.flags & message_flag::kCapability) == 0 && envelope.destination != self;
}

// Returns whether the sender has chosen the receiver, rather than a router.
inline bool names_receiver(const Envelope& envelope) noexcept {
  return (envelope.flags & message_flag::kCapability) == 0;
}

// Whether a rule of a router made this copy. Unlike agents' messages to a capability, copies do not
// ask for notices.
inline bool is_mirrored(const Envelope& envelope) noexcept {
  constexpr std::uint8_t kBoth = message_flag::kCapability | message_flag::kNotify;
  return (envelope.flags & kBoth) == message_flag::kCapability;
}

// The first bytes of the id that the sender of a piece or offer has addressed. Only 7 of them
// count.
inline std::uint64_t addressed(const Envelope& envelope) noexcept {
  return (envelope.flags & message_flag::kCapability) != 0
             ? load<Big64>(envelope.destination.bytes.data()).get()
             : envelope.routing_key.get();
}

// See Message::broadcast. The sender never uses the same `time` and `count` together again.
inline std::uint64_t broadcast_number(const Envelope& envelope, std::uint64_t time,
                                      std::uint64_t count) noexcept {
  constexpr std::uint64_t kSpread = 0x9e3779b97f4a7c15;
  return (envelope.flags & message_flag::kAllMembers) != 0 ? time + (count * kSpread) : 0;
}

}  // namespace sluice::agentlib
