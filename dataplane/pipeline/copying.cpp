#include "dataplane/pipeline/copies.hpp"

#include <array>

#include "dataplane/pipeline/verdicts.hpp"

namespace sluice::dataplane {
namespace {

// Makes a copy of two buffers: one for new headers, and one that only refers to the envelope and
// payload of the message.
rte_mbuf* shared_copy(Lane& lane, rte_mbuf* message, const Parsed& parsed) noexcept {
  std::array<rte_mbuf*, 2> buffers;
  if (rte_pktmbuf_alloc_bulk(lane.config.mempool, buffers.data(), 2) != 0) return nullptr;
  auto [head, body] = buffers;
  rte_pktmbuf_attach(body, message);
  const auto payload = static_cast<std::uint16_t>(parsed.udp_bytes - sizeof(UdpHeader));
  body->data_off = static_cast<std::uint16_t>(message->data_off + parsed.envelope_offset());
  body->data_len = payload;
  body->pkt_len = payload;
  head->next = body;
  head->nb_segs = 2;
  head->data_len = sizeof(UdpHeader);
  head->pkt_len = parsed.udp_bytes;
  return head;
}

// Makes a complete copy, for a port whose driver cannot send several segments. The copy starts at
// the UDP header.
rte_mbuf* full_copy(Lane& lane, rte_mbuf* message, const Parsed& parsed) noexcept {
  rte_mbuf* copy =
      rte_pktmbuf_copy(message, lane.config.mempool, parsed.udp_offset(), parsed.udp_bytes);
  if (copy == nullptr || copy->nb_segs == 1) return copy;
  rte_pktmbuf_free(copy);  // the pool's buffers are smaller than the message
  return nullptr;
}

void send_copy(Lane& lane, const Copying& from, rte_mbuf* frame, const Target& target) noexcept {
  const std::uint8_t* payload = frame_start(*from.message) + from.parsed.envelope_offset();
  std::uint8_t* udp = frame_start(*frame);
  const UdpPorts ports =
      ports_towards(*target.adjacency, target.udp_port, from.message_port, load<Envelope>(payload));
  store(udp, outgoing_udp(from.old, *target.adjacency, ports, payload));
  std::uint8_t* start =
      write_headers(udp, *target.adjacency, from.old.service, from.parsed.udp_bytes);
  const auto headers = static_cast<std::uint32_t>(udp - start);
  frame->data_off = static_cast<std::uint16_t>(frame->data_off - headers);
  frame->data_len = static_cast<std::uint16_t>(frame->data_len + headers);
  frame->pkt_len += headers;
  const unsigned port = target.adjacency->port;
  ++lane.tally.of(FrameRole::kCopy);
  lane.egress.add(port, frame, frame->pkt_len,
                  Egress::tag(from.ingress, FrameRole::kCopy, from.traffic_class));
  if (lane.egress.buffered(port) >= kMaxBurst) lane.egress.flush_port(port, lane.tally);
}

}  // namespace

Copying begin_copying(const Burst& burst, rte_mbuf* message, const Parsed& parsed) noexcept {
  std::uint8_t* start = frame_start(*message);
  std::uint8_t* envelope = start + parsed.envelope_offset();
  const Copying from{.message = message,
                     .parsed = parsed,
                     .old = read_headers(start, parsed),
                     .ingress = burst.ingress,
                     .message_port = burst.state->message_port,
                     .traffic_class = load<Envelope>(envelope).traffic_class()};
  envelope[offsetof(Envelope, hop_limit)] -= 1;
  return from;
}

void copy_to(Lane& lane, const Copying& from, const Target& target) noexcept {
  const PortFacts& port = lane.config.ports->port[target.adjacency->port];
  rte_mbuf* frame = port.sends_segments ? shared_copy(lane, from.message, from.parsed)
                                        : full_copy(lane, from.message, from.parsed);
  if (frame == nullptr) {
    ++lane.tally.copies_dropped;
    return;
  }
  send_copy(lane, from, frame, target);
}

void last_copy(Lane& lane, const Copying& from, const Target& target) noexcept {
  rte_mbuf* message = from.message;
  const std::uint32_t udp_offset = message->data_off + from.parsed.udp_offset();
  if (udp_offset < header_bytes(*target.adjacency)) {
    ++lane.tally.copies_dropped;
    rte_pktmbuf_free(message);
    return;
  }
  // The message now starts at its UDP header, so send_copy() must find the payload behind that.
  Copying own = from;
  own.parsed.l2_bytes = 0;
  own.parsed.l3_bytes = 0;
  message->data_off = static_cast<std::uint16_t>(udp_offset);
  message->data_len = from.parsed.udp_bytes;
  message->pkt_len = from.parsed.udp_bytes;
  send_copy(lane, own, message, target);
}

}  // namespace sluice::dataplane
