// Finds the part of a message that content rules examine. Routers and `sluice rule test` use it, so
// both see the same bytes. Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice {

// The agents' library sends long messages in pieces. Each of its frames has this message type, and
// a header between the envelope and the piece.
namespace agent_frame {
inline constexpr std::uint16_t kMessageType = 0xffff;
inline constexpr std::size_t kHeaderBytes = 56;
inline constexpr std::size_t kOffset = 40;  // of the piece in the whole, 4 bytes
inline constexpr std::size_t kWhole = 44;   // size of the whole, 4 bytes
inline constexpr std::size_t kKey = 54;     // number of the key, 2 bytes; 0: not encrypted
inline constexpr std::uint8_t kVersion = 1;
inline constexpr std::uint8_t kPiece = 1;
inline constexpr std::uint8_t kOffer = 3;
inline constexpr std::uint8_t kMaxKind = 9;
}  // namespace agent_frame

// Whether the payload is a frame of the agents' library. Its first byte must be in memory.
inline bool is_agent_frame(const Envelope& envelope, const std::uint8_t* payload) noexcept {
  using namespace agent_frame;
  if (envelope.message_type.get() != kMessageType || envelope.payload_length.get() < kHeaderBytes)
    return false;
  const unsigned kind = payload[0] & 15U;
  return payload[0] >> 4 == kVersion && kind != 0 && kind <= kMaxKind;
}

// Returns how many offers of the same call were rejected or unanswered before this one; 0 for any
// other message. `envelope`: the beginning of a checked message, whose payload follows in memory.
inline std::uint32_t earlier_offers(const std::uint8_t* envelope) noexcept {
  const auto head = load<Envelope>(envelope);
  const std::uint8_t* payload = envelope + head.header_bytes();
  if (!is_agent_frame(head, payload) || (payload[0] & 15U) != agent_frame::kOffer) return 0;
  return load<Big32>(payload + agent_frame::kOffset).get();
}

struct Content {
  const std::uint8_t* data = nullptr;
  std::uint32_t bytes = 0;  // 0: rules find nothing in this message
  // Whether a rule may send the message to another agent. False for frames of the agents' library
  // to a single agent, because the receiver needs the state that the two agents share.
  bool movable = true;
  bool unread = false;  // it has the beginning of a payload, but compressed or encrypted
};

// `envelope`: the beginning of a checked message, whose payload follows in memory.
inline Content content_of(const std::uint8_t* envelope) noexcept {
  using namespace agent_frame;
  const auto head = load<Envelope>(envelope);
  const std::uint8_t* payload = envelope + head.header_bytes();
  const std::uint32_t bytes = head.payload_length.get();
  const bool hidden = (head.flags & (message_flag::kCompressed | message_flag::kEncrypted)) != 0;
  if (!is_agent_frame(head, payload)) return {payload, hidden ? 0 : bytes, true, hidden};
  const unsigned kind = payload[0] & 15U;
  const bool first =
      kind == kOffer || (kind == kPiece && load<Big32>(payload + kOffset).get() == 0);
  const bool movable =
      (kind == kOffer || kind == kPiece) && (head.flags & message_flag::kCapability) != 0;
  if (!first || hidden || load<Big16>(payload + kKey).get() != 0)
    return {payload, 0, movable, first};
  return {payload + kHeaderBytes, static_cast<std::uint32_t>(bytes - kHeaderBytes), movable};
}

}  // namespace sluice
