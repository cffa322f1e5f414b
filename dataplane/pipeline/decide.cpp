#include "dataplane/pipeline/decide.hpp"

#include "dataplane/pipeline/choose.hpp"
#include "dataplane/pipeline/next_hop.hpp"
#include "dataplane/pipeline/rewrite.hpp"

namespace sluice::dataplane {
namespace {

using link::TraceStage;
using link::Verdict;

Decision refuse(DropReason reason, TraceStage stage = TraceStage::kResolve) noexcept {
  return {.stage = stage, .reason = reason};
}
Decision forward(const Adjacency& adjacency, std::uint16_t udp_port) noexcept {
  return {.verdict = Verdict::kForward, .target = {&adjacency, udp_port}};
}

// Returns how a port treats a message type. Control messages from agents go to the control plane.
// Replies and notices are created by routers, so only trunks accept them; see also
// is_from_router().
Verdict admission(MessageType type, bool trunk) noexcept {
  switch (type) {
    case MessageType::kData:
    case MessageType::kEcho:
    case MessageType::kEchoReply:
      return Verdict::kForward;
    case MessageType::kRegister:
    case MessageType::kUnregister:
    case MessageType::kResolve:
    case MessageType::kHeartbeat:
      return trunk ? Verdict::kDrop : Verdict::kPunt;
    case MessageType::kRegisterReply:
    case MessageType::kResolveReply:
    case MessageType::kNotice:
      return trunk ? Verdict::kForward : Verdict::kDrop;
    case MessageType::kHeartbeatReply:
    case MessageType::kLoad:
    case MessageType::kLinkProbe:  // take_probe() has already handled those of routers
      return Verdict::kDrop;
  }
  return Verdict::kDrop;
}

bool is_trunk(const Surroundings& around, const Message& message) noexcept {
  return around.state.port[message.ingress].role == link::PortRole::kTrunk;
}

[[gnu::noinline]] Decision to_group(const Surroundings& around, const Message& message,
                                    std::uint32_t group, const Draws& draws) noexcept {
  // Cannot happen, because no agent has an id that equals the key of a capability.
  if ((message.envelope.flags & message_flag::kCapability) == 0)
    return refuse(DropReason::kUnknownDestination);
  const bool to_all = (message.envelope.flags & message_flag::kAllMembers) != 0;
  const FoundMember found = find_member(around, message, group, draws);
  if (found.adjacency == nullptr) {
    if (found.unresolved) return {.verdict = Verdict::kHold};
    if (!to_all) return refuse(DropReason::kEmptyGroup);
    // If the sender is the only member, nobody gets the message, and this is not an error.
    if (!found.has_sender || found.reason != DropReason::kEmptyGroup) return refuse(found.reason);
  }
  if (to_all) return {.verdict = Verdict::kDeliverSeveral};
  Decision decision = forward(*found.adjacency, found.udp_port);
  decision.member = found.member;
  return decision;
}

}  // namespace

// Maximum number of backups followed: a route may have two links to a router, followed by two links
// to the agent's standby.
constexpr unsigned kMostBackups = 3;

NextHop next_hop(const Surroundings& around, std::uint32_t index) noexcept {
  const AdjacencyTable& table = around.tables.adjacencies;
  const auto port_is_up = [&](const Adjacency& adjacency) {
    return (around.usable_ports & table.ways().exits(AdjacencyTable::port(adjacency))) != 0;
  };
  const Adjacency* way = &table.at(index);
  NextHop hop;
  for (unsigned followed = 0;; ++followed) {
    const bool first = followed == 0;
    switch (AdjacencyTable::state(*way)) {
      case AdjacencyState::kFree:
        if (first) hop.reason = DropReason::kUnreachable;
        return hop;
      case AdjacencyState::kUnresolved:
        hop.hold = first;
        return hop;
      case AdjacencyState::kUp:
        if (port_is_up(*way)) {
          hop.adjacency = way;
          return hop;
        }
        if (first) hop.reason = DropReason::kPortDown;
        break;
      case AdjacencyState::kDown:
        if (first) hop.reason = DropReason::kAdjacencyDown;
        break;
    }
    if (followed == kMostBackups || way->backup >= kMaxAdjacencies) return hop;
    way = &table.at(way->backup);
  }
}

std::optional<Adjacency> way_out(const WaySets& sets, const Target& target,
                                 const std::uint8_t* envelope,
                                 std::uint32_t usable_ports) noexcept {
  const Adjacency& line = *target.adjacency;
  const Adjacency* link = &line;
  unsigned port = AdjacencyTable::port(line);
  if (WaySets::is_set(port)) {
    const auto receiver = std::uint32_t{Big16(target.udp_port).raw()} << 16 | line.address_sum;
    link = sets.choose(port, flow_bucket(envelope, receiver), usable_ports);
    if (link == nullptr) return std::nullopt;
    port = link->port;
  } else if ((usable_ports >> port & 1) == 0) {
    return std::nullopt;
  }
  return Adjacency{.l2 = link->l2,
                   .l2_bytes = link->l2_bytes,
                   .state = AdjacencyState::kUp,
                   .family = line.family,
                   .port = static_cast<std::uint8_t>(port),
                   .router_port = __atomic_load_n(&line.router_port, __ATOMIC_RELAXED),
                   .mtu = AdjacencyTable::mtu(line),
                   .address_sum = line.address_sum,
                   .backup = kNoIndex,
                   .source = line.source,
                   .destination = line.destination};
}

Message read_message(const std::uint8_t* start, const Parsed& parsed,
                     std::uint16_t ingress) noexcept {
  const std::uint8_t* udp = start + parsed.udp_offset();
  return {.envelope = load<Envelope>(udp + sizeof(UdpHeader)),
          .sender = {.address = source_address(udp, parsed.family()),
                     .udp_port = header_at<UdpHeader>(udp).source_port.get()},
          .ingress = ingress,
          .udp_bytes = parsed.udp_bytes};
}

Decision admit(const Surroundings& around, const Message& message) noexcept {
  const bool trunk = is_trunk(around, message);
  if (trunk && !around.state.peers->contains(message.sender.address)) {
    return refuse(DropReason::kUnknownPeer, TraceStage::kPolice);
  }
  const auto type = static_cast<MessageType>(message.envelope.type);
  Verdict verdict = admission(type, trunk);
  if (verdict == Verdict::kDrop && !trunk && is_from_router(around.state, message)) {
    verdict = admission(type, true);
  }
  if (verdict == Verdict::kDrop) return refuse(DropReason::kTypeNotAllowed, TraceStage::kPolice);
  if (verdict == Verdict::kForward && !around.has_routes) {
    return refuse(DropReason::kNoRouteTable, TraceStage::kPolice);
  }
  return {.verdict = verdict, .stage = TraceStage::kPolice};
}

[[gnu::flatten]] Decision follow_route(const Surroundings& around, const Message& message,
                                       Action action, const Draws& draws) noexcept {
  const Envelope& envelope = message.envelope;
  switch (action.kind()) {
    case ActionKind::kNone:
    case ActionKind::kDeleted:
      return {.verdict = Verdict::kHold, .unknown = true};
    case ActionKind::kUnreachable:
      return refuse(DropReason::kUnreachable);
    case ActionKind::kLocal:
      if (envelope.type == static_cast<std::uint8_t>(MessageType::kEcho)) {
        return {.verdict = Verdict::kAnswer};
      }
      return refuse(DropReason::kTypeNotAllowed);
    case ActionKind::kGroup:
      return to_group(around, message, action.index(), draws);
    case ActionKind::kAdjacency:
      break;
  }
  if (!around.state.tenants->allowed(envelope.tenant.get(), action.tenant())) {
    return refuse(DropReason::kTenantDenied, TraceStage::kPolice);
  }
  const NextHop hop = next_hop(around, action.index());
  if (hop.hold) return {.verdict = Verdict::kHold};
  if (hop.adjacency == nullptr) return refuse(hop.reason);
  return forward(*hop.adjacency, action.udp_port());
}

}  // namespace sluice::dataplane
