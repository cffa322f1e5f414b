#include "dataplane/apply/command_check.hpp"

#include <cstring>

#include "sluice/route/capacity.hpp"

namespace sluice::dataplane {

namespace {

using link::CommandKind;

constexpr std::uint16_t kMinMtu = 68;  // RFC 791
constexpr std::uint32_t kMaxHoldMs = 600'000;

// Checks that the bytes of the body after the kind's own struct are zero.
bool rest_is_zero(const link::Command& command, std::size_t used) noexcept {
  static constexpr std::array<std::uint8_t, sizeof(link::Command::Body)> kZero{};
  return std::memcmp(command.body.bytes.data() + used, kZero.data(), kZero.size() - used) == 0;
}

template <class T>
bool all_zero(const T& bytes, std::size_t from) noexcept {
  for (std::size_t i = from; i < bytes.size(); ++i)
    if (bytes[i] != 0) return false;
  return true;
}

bool good(const link::RouteSet& body) noexcept {
  const auto kind = static_cast<std::uint8_t>(body.kind);
  if (kind == 0 || kind > kMaxActionKind || body.reserved != 0 || body.id.is_nil()) return false;
  return body.kind != ActionKind::kAdjacency || body.udp_port != 0;
}

bool good_addresses(const link::AdjacencySet& body) noexcept {
  if (all_zero(body.destination, 0)) return false;
  if (body.family == Family::kIpv6) return true;
  return body.family == Family::kIpv4 && all_zero(body.source, 4) && all_zero(body.destination, 4);
}

bool is_unicast(const MacAddress& mac) noexcept {
  return (mac[0] & 1) == 0 && !all_zero(mac, 0);
}

bool good(const link::AdjacencyWays& body, std::uint16_t ports) noexcept {
  if (body.ports == 0 || std::uint64_t{body.ports} >> ports != 0) return false;
  bool ended = false;
  for (const link::Way& way : body.way) {
    ended = ended || way.weight == 0;
    const bool usable =
        way.port < ports && (body.ports >> way.port & 1) != 0 && is_unicast(way.mac);
    if (ended ? way != link::Way{} : !usable) return false;
  }
  return true;
}

bool good(const link::AdjacencySet& body, std::uint16_t ports) noexcept {
  const auto state = static_cast<std::uint8_t>(body.state);
  if (state == 0 || state > kMaxAdjacencyState || body.variant > 1) return false;
  if (body.port >= ports || body.vlan > kMaxVlan) return false;
  if (body.mtu != 0 && body.mtu < kMinMtu) return false;
  if (body.state == AdjacencyState::kUp && !is_unicast(body.mac)) return false;
  return good_addresses(body);
}

bool good(const link::AdjacencyProbe& body) noexcept {
  return body.udp_port != 0 && body.flows <= 1 && body.flow_test <= link::FlowTest::kBlocked &&
         body.dead_after_ms >= link::kMinDeadAfterMs && body.dead_after_ms <= link::kMaxDeadAfterMs;
}

bool good(const link::MemberSet& body) noexcept {
  if (body.id.is_nil() || body.usable > 1) return false;
  if (body.kind == ActionKind::kGroup) return true;
  return body.kind == ActionKind::kAdjacency && body.udp_port != 0;
}

bool good(const link::GroupDefine& body) noexcept {
  return !body.key.is_nil() && body.room <= kMaxSlots && body.next != body.group &&
         static_cast<std::uint8_t>(body.policy) <= kMaxMemberPolicy;
}

bool good(const link::Settings& body) noexcept {
  return body.message_port != 0 && body.hold_ms <= kMaxHoldMs && body.heartbeats.leaving <= 1 &&
         body.heartbeats.reports <= 1;
}

bool good_state(AdjacencyState state) noexcept {
  return state != AdjacencyState::kFree && static_cast<std::uint8_t>(state) <= kMaxAdjacencyState;
}

}  // namespace

bool well_formed(const link::Command& command, std::uint16_t ports) noexcept {
  const auto& header = command.header;
  const auto& body = command.body;
  if (header.sync_id == 0 || header.reserved != 0 || header.reserved2 != 0) return false;
  switch (header.kind) {
    case CommandKind::kBeginSync:
    case CommandKind::kEndSync:
    case CommandKind::kSweep:
    case CommandKind::kTraceStop:
    case CommandKind::kCountersClear:
      return rest_is_zero(command, 0);
    case CommandKind::kHashKey:
      return rest_is_zero(command, sizeof body.hash_key);
    case CommandKind::kRouterId:
      return rest_is_zero(command, sizeof body.router_id) && !body.router_id.is_nil();
    case CommandKind::kRouteSet:
      return rest_is_zero(command, sizeof body.route_set) && good(body.route_set);
    case CommandKind::kRouteDelete:
      return rest_is_zero(command, sizeof body.route_delete) && !body.route_delete.id.is_nil();
    case CommandKind::kAdjacencySet:
      return good(body.adjacency_set, ports);
    case CommandKind::kAdjacencyState:
      return rest_is_zero(command, sizeof body.adjacency_state) &&
             good_state(body.adjacency_state.state);
    case CommandKind::kAdjacencyDelete:
      return rest_is_zero(command, sizeof body.adjacency_delete);
    case CommandKind::kAdjacencyProbe:
      return rest_is_zero(command, sizeof body.adjacency_probe) && good(body.adjacency_probe);
    case CommandKind::kAdjacencyPair:
      return rest_is_zero(command, sizeof body.adjacency_pair);
    case CommandKind::kNameMatch:
      return rest_is_zero(command, sizeof body.name_match) && body.name_match.matches <= 1;
    case CommandKind::kAdjacencyWays:
      return good(body.adjacency_ways, ports);
    case CommandKind::kGroupBegin:
    case CommandKind::kGroupMember:
    case CommandKind::kGroupCommit:
      return true;  // the applier refuses them whatever they contain
    case CommandKind::kGroupDelete:
      return rest_is_zero(command, sizeof body.group);
    case CommandKind::kLocalAddress:
      return rest_is_zero(command, sizeof body.local_address) && body.local_address.port < ports &&
             body.local_address.present <= 1 && !body.local_address.address.is_unspecified();
    case CommandKind::kPeerAddress:
      return rest_is_zero(command, sizeof body.peer_address) && body.peer_address.present <= 1 &&
             !body.peer_address.address.is_unspecified();
    case CommandKind::kTenantSet:
      return rest_is_zero(command, sizeof body.tenant_set) &&
             body.tenant_set.flags <= link::kKeepsDeadLetters &&
             (body.tenant_set.rate_per_second == 0 || body.tenant_set.burst != 0);
    case CommandKind::kTenantAllow:
      return rest_is_zero(command, sizeof body.tenant_allow) && body.tenant_allow.present <= 1;
    case CommandKind::kTenantDelete:
      return rest_is_zero(command, sizeof body.tenant);
    case CommandKind::kPortSettings:
      return rest_is_zero(command, sizeof body.port_settings) && body.port_settings.port < ports &&
             body.port_settings.source_guard <= 1 && body.port_settings.routers <= 1;
    case CommandKind::kSettings:
      return rest_is_zero(command, sizeof body.settings) && good(body.settings);
    case CommandKind::kTraceStart:
      return rest_is_zero(command, sizeof body.trace_start) && body.trace_start.count >= 1 &&
             body.trace_start.count <= kMaxTracedMessages;
    case CommandKind::kImageBegin:
      return rest_is_zero(command, sizeof body.image_begin) &&
             !all_zero(body.image_begin.segment, 0) && body.image_begin.number != 0 &&
             body.image_begin.dictionary <= kMaxAdjacencies;
    case CommandKind::kImageAdjacency:
      return rest_is_zero(command, sizeof body.image_adjacency) &&
             body.image_adjacency.position < kMaxAdjacencies;
    case CommandKind::kObjectCommit:
      return rest_is_zero(command, sizeof body.image) && !all_zero(body.image.segment, 0);
    case CommandKind::kObjectDrop:
      return rest_is_zero(command, sizeof body.image) && all_zero(body.image.segment, 0);
    case CommandKind::kMemberSet:
      return rest_is_zero(command, sizeof body.member_set) && good(body.member_set);
    case CommandKind::kMemberState:
      return rest_is_zero(command, sizeof body.member_state) && body.member_state.usable <= 1;
    case CommandKind::kMemberDelete:
      return rest_is_zero(command, sizeof body.member);
    case CommandKind::kGroupDefine:
      return rest_is_zero(command, sizeof body.group_define) && good(body.group_define);
    case CommandKind::kGroupSlots:
      return body.group_slots.first < kMaxSlots;
    case CommandKind::kGroupCount:
      return rest_is_zero(command, sizeof body.group_count) && body.group_count.slots <= kMaxSlots;
    case CommandKind::kExplain:
      return rest_is_zero(command, sizeof body.explain) && !body.explain.key.is_nil();
    case CommandKind::kReadGauges:
      return rest_is_zero(command, sizeof body.read_gauges) &&
             all_zero(body.read_gauges.reserved, 0) &&
             body.read_gauges.gauge <= link::Gauge::kTenantMessages;
  }
  return false;
}

}  // namespace sluice::dataplane
