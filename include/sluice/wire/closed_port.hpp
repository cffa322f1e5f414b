// The notice that a router sends when an agent's host has answered a datagram with the ICMP error
// "port unreachable". An ordinary notice proves that a datagram was not delivered. This one only
// repeats a host's unauthenticated claim about one copy of the datagram. Its payload is therefore
// shorter than an envelope, which makes SDKs that do not know the difference ignore it. Any thread.
#pragma once

#include <cstdint>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice {

// The payload identifies the datagram by three fields of its envelope.
struct ClosedPort {
  Id destination;
  Big64 timestamp_ns;
  Big32 sequence;
};
static_assert(sizeof(ClosedPort) == 28 && sizeof(ClosedPort) < kNoticePayloadBytes);

struct ClosedPortNotice {
  Envelope envelope;
  ClosedPort payload;
};
static_assert(sizeof(ClosedPortNotice) == kEnvelopeBytes + sizeof(ClosedPort));

// Returns the notice for the sender of `refused`. `now_ns` is the time since the Unix epoch.
inline ClosedPortNotice make_closed_port_notice(const Envelope& refused, const Id& router,
                                                std::uint64_t now_ns) noexcept {
  constexpr std::uint8_t kHopLimit = 64;
  Envelope notice{};
  notice.version_and_length = kVersionAndLength;
  notice.type = std::to_underlying(MessageType::kNotice);
  notice.set_class_and_lifetime(refused.traffic_class(), 0);
  notice.hop_limit = kHopLimit;
  notice.reason = std::to_underlying(NoticeReason::kUnreachable);
  notice.payload_length.set(sizeof(ClosedPort));
  notice.tenant = refused.tenant;
  notice.destination = refused.source;
  notice.source = router;
  notice.timestamp_ns.set(now_ns);
  return {notice, {refused.destination, refused.timestamp_ns, refused.sequence}};
}

// Returns whether a notice has a ClosedPort as its payload.
inline bool reports_closed_port(const Envelope& notice) noexcept {
  return notice.reason == std::to_underlying(NoticeReason::kUnreachable) &&
         notice.payload_length.get() == sizeof(ClosedPort);
}

}  // namespace sluice
