// Latency probes of Pktgen-DPDK: UDP packets with a time stamp where a message has its envelope, so
// they cannot be messages. For load tests, a port can pass them to another port, unchanged; they
// then take the same path through queues and workers as messages. Worker only.
#pragma once

#include "dataplane/pipeline/lane.hpp"

namespace sluice::dataplane {

inline constexpr std::size_t kProbeMagicAt = 48;  // in the frame; then sequence number and time
inline constexpr std::uint32_t kProbeMagic = 0xf00dcafe;
inline constexpr std::size_t kProbeBytes = kProbeMagicAt + 16;

inline bool is_latency_probe(const std::uint8_t* frame, std::size_t bytes) noexcept {
  return bytes >= kProbeBytes && load<EthernetHeader>(frame).type.get() == kEtherTypeIpv4 &&
         load<Ipv4Header>(frame + sizeof(EthernetHeader)).protocol == kIpProtocolUdp &&
         load<std::uint32_t>(frame + kProbeMagicAt) == kProbeMagic;
}

// Passes a probe on if the port is configured for it, and counts it as a forwarded message. Returns
// false if the frame has to be classified.
inline bool pass_latency_probe(Lane& lane, const Burst& burst, rte_mbuf* frame,
                               const std::uint8_t* start) noexcept {
  const std::uint16_t to = load_index(lane.config.ports->port[burst.ingress].latency_probes_to);
  if (to == kNoPort) [[likely]]
    return false;
  if (frame->nb_segs != 1 || !is_latency_probe(start, frame->data_len)) return false;
  if ((lane.egress.clear_ports() >> to & 1) == 0) return false;
  ++lane.tally.of(FrameRole::kForwarded);
  lane.egress.add(to, frame, frame->pkt_len,
                  Egress::tag(burst.ingress, FrameRole::kForwarded, kTrafficClasses - 1));
  return true;
}

}  // namespace sluice::dataplane
