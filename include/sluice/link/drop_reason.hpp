// The list of all reasons for which a message is not forwarded. It defines the enum, and for each
// reason the counter, the metric label, the text for the `sluice` command, and the reason that a
// notice reports to the sender. Any thread.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "sluice/wire/envelope.hpp"

namespace sluice {

// X(enumerator, metric label, text for users, reason in the notice to the sender)
// Append only: the position is the index of the counter in shared memory.
#define SLUICE_DROP_REASONS(X)                                                                \
  X(kTruncated, "truncated", "frame is truncated within its headers", kNone)                  \
  X(kChained, "chained", "message spread over several buffers", kNone)                        \
  X(kBadIpHeader, "bad_ip_header", "IP header length or total length is wrong", kNone)        \
  X(kBadIpChecksum, "bad_ip_checksum", "IPv4 header checksum is wrong", kNone)                \
  X(kFragment, "fragment", "IP fragment", kNone)                                              \
  X(kBadUdpLength, "bad_udp_length", "UDP length does not match the IP length", kNone)        \
  X(kNoUdpChecksum, "no_udp_checksum", "UDP over IPv6 without a checksum", kNone)             \
  X(kBadVersion, "bad_version", "unknown envelope version", kNone)                            \
  X(kBadHeaderLength, "bad_header_length",                                                    \
    "envelope header length is too small or exceeds the datagram", kNone)                     \
  X(kBadPayloadLength, "bad_payload_length", "payload length exceeds the datagram", kNone)    \
  X(kUnknownType, "unknown_type", "unknown message type", kNone)                              \
  X(kReservedBits, "reserved_bits", "a reserved bit or field is not zero", kNone)             \
  X(kHopLimit, "hop_limit", "hop limit reached zero", kHopLimit)                              \
  X(kExpired, "expired", "lifetime expired", kExpired)                                        \
  X(kTypeNotAllowed, "type_not_allowed", "type not allowed on this port", kNone)              \
  X(kSourceDenied, "source_denied", "source id not registered from that address and port",    \
    kSourceDenied)                                                                            \
  X(kUnknownPeer, "unknown_peer", "trunk message from an address that is not a peer", kNone)  \
  X(kTenantDenied, "tenant_denied", "tenant may not address that destination", kTenantDenied) \
  X(kRateLimited, "rate_limited", "tenant exceeds its message rate", kRateLimited)            \
  X(kUnknownDestination, "unknown_destination", "no agent has that id", kUnknownDestination)  \
  X(kHoldFull, "hold_full", "hold queue full, for this id or in total", kCongested)           \
  X(kHoldExpired, "hold_expired", "destination was not reachable before the hold time ended", \
    kUnknownDestination)                                                                      \
  X(kUnreachable, "unreachable", "destination known, but unreachable", kUnreachable)          \
  X(kAdjacencyDown, "adjacency_down", "next hop down and no backup", kUnreachable)            \
  X(kPortDown, "port_down", "egress port has no link", kUnreachable)                          \
  X(kEmptyGroup, "empty_group", "capability has no available member", kUnknownDestination)    \
  X(kTooBig, "too_big", "larger than the egress MTU", kTooBig)                                \
  X(kEgressFull, "egress_full", "egress queue full", kCongested)                              \
  X(kDispatchFull, "dispatch_full", "ring to another worker full", kCongested)                \
  X(kPuntFull, "punt_full", "ring to the control plane full", kCongested)                     \
  X(kPuntLimited, "punt_limited", "too many messages to the control plane", kRateLimited)     \
  X(kPuntTooBig, "punt_too_big", "message too large for the control plane", kTooBig)          \
  X(kNoControlPlane, "no_control_plane", "control plane not connected", kUnreachable)         \
  X(kNoBuffer, "no_buffer", "no free packet buffer, or not enough room in it", kCongested)    \
  X(kNoRouteTable, "no_route_table", "no control plane has configured the dataplane yet",     \
    kUnreachable)                                                                             \
  X(kShutdown, "shutdown", "dataplane stopping", kNone)                                       \
  X(kForeignMac, "foreign_mac", "sent to another station's MAC address", kNone)               \
  X(kTooManyMembers, "too_many_members", "capability has more members than limits.copies",    \
    kTooManyMembers)                                                                          \
  X(kRule, "rule", "refused by a content rule", kRefused)                                     \
  X(kRuleLimit, "rule_limit", "exceeds the rate of a content rule", kRateLimited)             \
  X(kRulesLoading, "rules_loading", "the content rules of its tenant are still being loaded", \
    kCongested)                                                                               \
  X(kReportLimited, "report_limited", "too many call reports", kNone)                         \
  X(kOverload, "overload", "discarded early because the worker is overloaded", kNone)

enum class DropReason : std::uint8_t {
#define SLUICE_X(name, label, text, notice) name,
  SLUICE_DROP_REASONS(SLUICE_X)
#undef SLUICE_X
      kCount
};
inline constexpr std::uint32_t kDropReasons = static_cast<std::uint32_t>(DropReason::kCount);
inline constexpr std::uint32_t kMaxDropReasons = 64;  // number of counters in shared memory
static_assert(kDropReasons <= kMaxDropReasons);

struct DropReasonInfo {
  std::string_view label;
  std::string_view text;
  NoticeReason notice;
};

inline constexpr std::array<DropReasonInfo, kDropReasons> kDropReasonInfo = {{
#define SLUICE_X(name, label, text, notice) {label, text, NoticeReason::notice},
    SLUICE_DROP_REASONS(SLUICE_X)
#undef SLUICE_X
}};

constexpr const DropReasonInfo& info(DropReason reason) noexcept {
  return kDropReasonInfo[static_cast<std::size_t>(reason)];
}

}  // namespace sluice
