// The bridge's handling of dead letters: undelivered messages go to the control plane, and come
// back to be sent again.
#include <cstring>
#include <unordered_set>

#include "dataplane/apply/bridge_state.hpp"
#include "dataplane/apply/frames.hpp"
#include "dataplane/pipeline/choose.hpp"
#include "dataplane/pipeline/dead_letter.hpp"
#include "dataplane/pipeline/next_hop.hpp"
#include "dataplane/pipeline/notice.hpp"
#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/rewrite.hpp"

namespace sluice::dataplane {

namespace {

// Dead letters wait here while the punt ring is half full or the control plane restarts.
constexpr std::size_t kMostWaiting = 4096;
constexpr std::uint16_t kPerTenantAndSecond = 4096;
constexpr std::size_t kMostReplayed = 1024;  // receivers of a repeated message to all members

}  // namespace

// ---- to the control plane ----------------------------------------------------------------------

// Whether the message really comes from its source. If the lifetime of a message has ended or its
// hop limit is 0, the workers drop it before they check its sender. Such a message must not be
// stored for a tenant to which it only claims to belong.
bool ControlBridge::State::is_from_its_source(const rte_mbuf& frame) const {
  const ForwardingState& state = *options.tables->forwarding.load(std::memory_order_relaxed);
  const Message message = read_message(rte_pktmbuf_mtod(&frame, const std::uint8_t*),
                                       parsed_of_held(frame), ingress(frame));
  return is_of_its_tenant(*options.tables, state, message);
}

void ControlBridge::State::keep_dead_letter(const rte_mbuf& frame, DropReason reason) {
  const Tenants& tenants = *options.tables->forwarding.load(std::memory_order_relaxed)->tenants;
  if (!tenants.keep_dead_letters() || !link::is_dead_letter(reason) || is_rule_copy(frame)) return;
  const auto view = view_of(frame);
  if (!view || view->envelope.type != static_cast<std::uint8_t>(MessageType::kData)) return;
  const std::uint16_t tenant = view->envelope.tenant.get();
  if (!tenants.keeps_dead_letters(tenant)) return;
  if (is_of_library(frame, view->envelope, view->offset)) return;
  const bool is_checked = reason != DropReason::kExpired && reason != DropReason::kHopLimit;
  if (!is_checked && !is_from_its_source(frame)) return;
  link::PortCounters& counted = counters.port[ingress(frame)];
  if (view->bytes > sizeof(link::Slot::data)) return link::add(counted.dead_letters_too_big, 1);
  const std::uint32_t party = party_of_tenant(tenants, tenant);
  if (!dead_quota.take(party, now_ns, kPerTenantAndSecond) ||
      !dead_share.admit(party, kMostWaiting - dead_letters.size(), kMostWaiting)) {
    return link::add(counted.dead_letters_missed, 1);
  }
  const auto* bytes = rte_pktmbuf_mtod(&frame, const std::uint8_t*);
  link::Slot& slot = dead_letters.emplace_back();
  slot.header = punt_header(bytes, frame.l2_len, frame.l3_len, *view, ingress(frame), realtime_now);
  slot.header.kind = link::SlotKind::kDeadLetter;
  slot.header.detail = static_cast<std::uint32_t>(reason);
  std::memcpy(slot.data.data(), bytes + view->offset, view->bytes);
}

// Sends waiting dead letters to the control plane. Requests of agents use the same ring, so half of
// it is reserved for them.
void ControlBridge::State::send_dead_letters() {
  bool ok = true;
  while (!dead_letters.empty() && punts && punts->free_slots(ok) > link::PuntRing::capacity / 2) {
    punts->push(&dead_letters.front(), 1, ok);
    dead_letters.pop_front();
    punted = true;
  }
  corrupt = corrupt || !ok;
}

// ---- from the control plane --------------------------------------------------------------------

void ControlBridge::State::replay(const link::Slot& slot, const link::SlotHeader& header) {
  std::array<std::uint8_t, sizeof slot.data> message;  // the control plane may change the slot
  const bool valid = header.bytes >= kEnvelopeBytes && header.bytes <= message.size() &&
                     header.port < options.ports->count;
  if (valid) std::memcpy(message.data(), slot.data.data(), header.bytes);
  const DropReason reason = valid ? send_again(header, message.data()) : DropReason::kTruncated;
  link::Event event{};
  event.kind = link::EventKind::kReplayed;
  event.body.replayed.token = header.detail;
  event.body.replayed.sent = reason == DropReason::kCount ? 1 : 0;
  event.body.replayed.reason = reason == DropReason::kCount ? DropReason{} : reason;
  events.send_surely(event);
}

// Sends a dead letter again. Returns kCount if it was sent to at least one agent.
DropReason ControlBridge::State::send_again(const link::SlotHeader& header,
                                            const std::uint8_t* bytes) {
  const auto envelope = load<Envelope>(bytes);
  const DropReason invalid = check_envelope(envelope, header.bytes, realtime_now);
  if (invalid != DropReason::kCount) return invalid;
  const Message message{.envelope = envelope,
                        .sender = {header.remote, header.remote_udp_port},
                        .ingress = header.port,
                        .udp_bytes = static_cast<std::uint16_t>(sizeof(UdpHeader) + header.bytes)};
  const Decision now = decide_now(message, options.ports->up.load(std::memory_order_relaxed));
  switch (now.verdict) {
    case link::Verdict::kForward:
      return send_to(now.target, bytes, header.bytes);
    case link::Verdict::kDeliverSeveral:
      return send_to_all(message, bytes, header.bytes);
    case link::Verdict::kHold:
      return now.unknown ? DropReason::kUnknownDestination : DropReason::kAdjacencyDown;
    case link::Verdict::kDrop:
      return now.reason;
    default:
      return DropReason::kTypeNotAllowed;
  }
}

// Sends a message to all members of a group. Returns DropReason::kCount if the message was sent to
// at least one member, otherwise the reason why it was not sent.
DropReason ControlBridge::State::send_to_all(const Message& message, const std::uint8_t* bytes,
                                             std::uint32_t size) {
  const Tables& tables = *options.tables;
  const Surroundings around = surroundings(options.ports->up.load(std::memory_order_relaxed));
  std::unordered_set<std::uint32_t> seen;
  DropReason reason = DropReason::kEmptyGroup;
  const auto is_new = [&](std::uint32_t member) { return seen.insert(member).second; };
  const auto send = [&](std::uint32_t member, Action action) {
    if (tables.members.id(member) == message.envelope.source ||
        !around.state.tenants->allowed(message.envelope.tenant.get(), action.tenant())) {
      return true;
    }
    const NextHop hop = next_hop(around, action.index());
    if (hop.adjacency == nullptr) return true;
    const DropReason one = send_to({hop.adjacency, action.udp_port()}, bytes, size);
    if (reason != DropReason::kCount) reason = one;
    return seen.size() < kMostReplayed;
  };
  each_member(tables, route_of(message).index(), is_new, send);
  return reason;
}

DropReason ControlBridge::State::send_to(const Target& target, const std::uint8_t* message,
                                         std::uint32_t bytes) {
  const ForwardingState& state = *options.tables->forwarding.load(std::memory_order_relaxed);
  const UdpPorts ports = ports_towards(*target.adjacency, target.udp_port, state.message_port,
                                       load<Envelope>(message));
  const auto way = way_out(options.tables->adjacencies.ways(), target, message,
                           options.ports->up.load(std::memory_order_relaxed));
  if (!way) return DropReason::kPortDown;
  const link::SlotHeader header = inject_header(*way, *way, ports, bytes);
  const auto mtu = std::min(target.adjacency->mtu, options.ports->port[header.port].mtu);
  if (!valid_inject(header, options.ports->count, mtu)) return DropReason::kTooBig;
  return transmitter.send(header, message).empty() ? DropReason::kCount : DropReason::kEgressFull;
}

}  // namespace sluice::dataplane
