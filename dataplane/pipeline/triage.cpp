#include "dataplane/pipeline/triage.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <optional>
#include <span>
#include <utility>

#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/verdicts.hpp"
#include "dataplane/table/party.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {
namespace {

// The ranks of the frames that count against their source address.
constexpr std::uint32_t kForgedRank = 0;
constexpr std::uint32_t kKernelRank = 1;
constexpr std::uint32_t kControlRank = 2;  // ARP, LACP, neighbour discovery, heartbeats, requests

// Returns the envelope if the frame is a UDP datagram for the message port, and otherwise null.
// Every buffer has room for these headers, so the length is checked last.
const Envelope* find_envelope(const rte_mbuf& frame, std::uint16_t message_port) noexcept {
  constexpr std::uint8_t kIpv4WithoutOptions = 0x45;
  constexpr std::uint16_t kOffsetBits = 0x1fff;
  const std::uint8_t* const start = frame_start(frame);
  const std::uint8_t* at = start + sizeof(EthernetHeader);
  std::uint16_t type = header_at<EthernetHeader>(start).type.get();
  if (type == kEtherTypeVlan) {
    type = header_at<VlanHeader>(at).type.get();
    at += sizeof(VlanHeader);
  }
  if (type == kEtherTypeIpv4) {
    const auto& ip = header_at<Ipv4Header>(at);
    if (ip.version_and_length != kIpv4WithoutOptions || ip.protocol != kIpProtocolUdp ||
        (ip.fragment.get() & kOffsetBits) != 0) {
      return nullptr;
    }
    at += sizeof(Ipv4Header);
  } else if (type == kEtherTypeIpv6 && header_at<Ipv6Header>(at).next_header == kIpProtocolUdp) {
    at += sizeof(Ipv6Header);
  } else {
    return nullptr;
  }
  if (header_at<UdpHeader>(at).destination_port.get() != message_port) return nullptr;
  at += sizeof(UdpHeader);
  return at + kEnvelopeBytes <= start + frame.data_len ? &header_at<Envelope>(at) : nullptr;
}

bool is_for_agents(const Envelope& envelope) noexcept {
  const auto type = static_cast<MessageType>(envelope.type);
  return type == MessageType::kData || type == MessageType::kEcho ||
         type == MessageType::kEchoReply;
}

// Hands out the places of a queue to the frames of one burst.
class Admission {
 public:
  Admission(Lane& lane, std::uint16_t port, const QueueRoom& room, std::uint32_t free) noexcept
      : lane_(lane),
        // Pairs with the release store with which the applier published the object.
        state_(*lane.config.tables->forwarding.load(std::memory_order_acquire)),
        tenants_(*state_.tenants),
        share_(room.share),
        free_(free),
        port_(port),
        is_frozen_(room.is_frozen) {}

  std::uint16_t message_port() const noexcept { return state_.message_port; }

  bool admits(const rte_mbuf& frame, const Envelope* envelope) noexcept {
    if (envelope == nullptr || !is_for_agents(*envelope)) [[unlikely]]
      return admits_other(frame, envelope);
    const std::uint32_t party = party_of_tenant(tenants_, envelope->tenant.get());
    const std::uint32_t rank = envelope->traffic_class();
    if (!has_room(party, rank)) return false;
    if (lane_.audit.is_due(share_.taken(party, 0)) && is_forged(frame)) [[unlikely]] {
      lane_.audit.note_forgery();
      return take_place(party_of_source(FrameStart(frame_start(frame), frame.data_len)),
                        kForgedRank);
    }
    return take_place(party, rank);
  }

 private:
  // Places become free a burst at a time. The linear bound keeps the limit steady meanwhile, or low
  // classes would slip in at the start of each burst.
  bool has_room(std::uint32_t party, std::uint32_t rank) const noexcept {
    constexpr std::uint32_t kTakenPerFree = 3;
    const std::uint32_t taken = share_.taken(party, rank);
    return taken < kTakenPerFree * free_ && ClassShare::leaves_room(taken, free_);
  }

  bool take_place(std::uint32_t party, std::uint32_t rank) noexcept {
    if (!has_room(party, rank)) return false;
    if (is_frozen_) return true;
    share_.take(party, rank);
    --free_;
    return true;
  }

  std::uint32_t party_of_source(const FrameStart& start) const noexcept {
    return party_of_address(start.source, lane_.config.seed);
  }

  [[gnu::noinline]] bool admits_other(const rte_mbuf& frame, const Envelope* envelope) noexcept {
    const FrameStart start(frame_start(frame), frame.data_len);
    const bool is_control = envelope != nullptr || start.finds_neighbours;
    if (take_place(party_of_source(start), is_control ? kControlRank : kKernelRank)) return true;
    if (const auto message = envelope != nullptr ? message_in(frame) : std::nullopt)
      excuse_discarded(lane_, state_, *message, lane_.clock.ns(cpu::cycles()));
    return false;
  }

  // A malformed message proves no tenant either.
  [[gnu::noinline]] bool is_forged(const rte_mbuf& frame) const noexcept {
    const auto message = message_in(frame);
    return !message || !is_of_its_tenant(*lane_.config.tables, state_, *message);
  }

  std::optional<Message> message_in(const rte_mbuf& frame) const noexcept {
    const FrameView view{frame_start(frame), frame.data_len, frame.nb_segs != 1};
    const Parsed parsed = parse(view, reception_of(state_, *lane_.config.ports, port_, 0));
    if (!parsed.has_envelope) return std::nullopt;
    return read_message(view.data, parsed, port_);
  }

  Lane& lane_;
  const ForwardingState& state_;
  const Tenants& tenants_;
  ClassShare& share_;
  std::uint32_t free_;
  std::uint16_t port_;
  bool is_frozen_;
};

}  // namespace

bool is_urgent(const rte_mbuf& frame, std::uint16_t message_port) noexcept {
  constexpr std::uint8_t kIpProtocolTcp = 6;
  constexpr std::uint16_t kBgp = 179;
  constexpr std::uint16_t kBfd = 3784;
  constexpr std::uint16_t kMultihopBfd = 4784;
  if (const Envelope* envelope = find_envelope(frame, message_port)) {
    return envelope->type == std::to_underlying(MessageType::kHeartbeat) ||
           envelope->type == std::to_underlying(MessageType::kLinkProbe);
  }
  const FrameStart start(frame_start(frame), frame.data_len);
  if (start.finds_neighbours) return true;
  if (start.payload + sizeof(UdpHeader) > frame.data_len) return false;
  // TCP has its ports in the same place.
  const auto& ports = header_at<UdpHeader>(frame_start(frame) + start.payload);
  const std::uint16_t to = ports.destination_port.get();
  if (start.protocol == kIpProtocolUdp) return to == kBfd || to == kMultihopBfd;
  return start.protocol == kIpProtocolTcp && (to == kBgp || ports.source_port.get() == kBgp);
}

Triaged triage(Lane& lane, std::uint16_t port, const QueueRoom& room, rte_mbuf** frames,
               unsigned n) noexcept {
  Triaged result;
  if (!room.is_frozen && !room.share.settle(room.free, room.capacity))
    result.kept = std::min(n, room.free);
  if (result.kept == n) [[likely]]
    return result;
  const std::span rest(frames + result.kept, frames + n);
  for (const rte_mbuf* frame : rest)
    __builtin_prefetch(frame_start(*frame), 0, 3);
  Admission admission(lane, port, room, room.free - result.kept);
  std::array<rte_mbuf*, kMaxBurst> refused;  // NOLINT(*-member-init): filled as far as it is used
  unsigned refused_count = 0;
  for (rte_mbuf* frame : rest) {
    const Envelope* envelope = find_envelope(*frame, admission.message_port());
    if (admission.admits(*frame, envelope)) {
      frames[result.kept++] = frame;
      continue;
    }
    refused[refused_count++] = frame;
    result.messages += envelope != nullptr ? 1 : 0;
    result.bytes += frame->pkt_len;
  }
  result.for_kernel = refused_count - result.messages;
  rte_pktmbuf_free_bulk(refused.data(), refused_count);
  return result;
}

}  // namespace sluice::dataplane
