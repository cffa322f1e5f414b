// Options lie between the envelope and the payload, and the envelope's header length counts them.
// Each begins with its kind and its length in units of 16 bytes. Routers forward them unchanged.
// Every agent depends on these layouts. Any thread may use this file.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice {

enum class OptionKind : std::uint8_t {
  kSeal = 1,     // The datagram is encrypted, and belongs to a channel.
  kHello = 2,    // The payload after the frame is the first message of a channel's handshake.
  kWelcome = 3,  // It is the second message of that handshake.
  kTrace = 4,    // See trace_context.hpp.
  kTraceState = 5,
  kJob = 6,         // See job_option.hpp.
  kStandIn = 7,     // See stand_in_option.hpp.
  kReplicaTag = 8,  // See replica_tag.hpp.
  kContext = 9,     // See context_option.hpp.
};

// This is the layout of kHello and kWelcome, and of the first half of kSeal.
struct ChannelOption {
  OptionKind kind{};
  std::uint8_t units = 1;
  Big16 zero{};
  Big32 channel{};  // This is the receiver's number for the channel, or 0 in a hello.
  Big64 counter{};  // The sender numbers its encrypted datagrams in the channel from 0.
};
struct SealOption {
  ChannelOption head{.kind = OptionKind::kSeal, .units = 2};
  std::array<std::uint8_t, 16> tag{};
};
static_assert(sizeof(ChannelOption) == kHeaderUnitBytes && alignof(ChannelOption) == 1);
static_assert(sizeof(SealOption) == 2 * kHeaderUnitBytes);

// Returns the first option of this kind, or an empty span. `header` is the envelope with its
// options. Unknown kinds are skipped, and a length of 0 or beyond the header ends the search.
inline std::span<const std::byte> find_option(std::span<const std::byte> header,
                                              OptionKind kind) noexcept {
  for (std::size_t at = kEnvelopeBytes; at + kHeaderUnitBytes <= header.size();) {
    const std::size_t bytes = std::to_integer<std::size_t>(header[at + 1]) * kHeaderUnitBytes;
    if (bytes == 0 || at + bytes > header.size()) break;
    if (header[at] == std::byte{std::to_underlying(kind)}) return header.subspan(at, bytes);
    at += bytes;
  }
  return {};
}

}  // namespace sluice
