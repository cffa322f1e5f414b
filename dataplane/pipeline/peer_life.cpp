#include "dataplane/pipeline/peer_life.hpp"

#include <bit>

#include "dataplane/pipeline/notice.hpp"
#include "dataplane/pipeline/verdicts.hpp"
#include "sluice/wire/flow_port.hpp"
#include "sluice/wire/link_probe.hpp"

namespace sluice::dataplane {
namespace {

// Sends the reply in the probe's own buffer. Returns false if the caller still owns the buffer.
bool answer_flow_probe(Lane& lane, const Burst& burst, unsigned i,
                       const Message& message) noexcept {
  // If NAT has changed the source port, messages from that port would not be accepted.
  if (!is_flow_port(message.sender.udp_port) || (burst.usable_ports >> burst.ingress & 1) == 0)
    return false;
  // Without `routers`, source guard admits a peer's messages only from the port of their route.
  if (burst.guard && !is_from_router(*burst.state, message)) return false;
  Envelope reply = message.envelope;
  reply.source = burst.state->router_id;
  reply.routing_key.set(kFlowProbeReply + reply.routing_key.get() % kFlowPorts);
  rte_mbuf* frame = lane.batch.frame[i];
  if (!make_answer(*frame, lane.batch.parsed(i), *burst.state, reply)) return false;
  lane.egress.add(burst.ingress, frame, frame->pkt_len,
                  Egress::tag(burst.ingress, FrameRole::kForeign, reply.traffic_class()));
  return true;
}

}  // namespace

void note_message(Lane& lane, const Burst& burst) noexcept {
  const Batch& batch = lane.batch;
  const std::uint32_t random = static_cast<std::uint32_t>(burst.now_tsc) * 0x9e3779b1U >> 16;
  const unsigned from = random * batch.count >> 16;
  const unsigned i =
      (from + std::countr_zero(std::rotr(batch.messages, static_cast<int>(from)))) % 64;
  const PeerSigns* signs = burst.state->peers->signs_of(batch.sender(i));
  if (signs != nullptr && signs->counts_on(burst.ingress)) signs->note_message(burst.now_tsc);
}

bool take_probe(Lane& lane, const Burst& burst, unsigned i, const Message& message) noexcept {
  if (message.envelope.type != static_cast<std::uint8_t>(MessageType::kLinkProbe)) [[likely]]
    return false;
  const PeerSigns* signs = burst.state->peers->signs_of(message.sender.address);
  if (signs == nullptr) return false;
  const bool counts = signs->counts_on(burst.ingress);
  // On a trunk, accepts the probes of routers that this router does not monitor there.
  if (!counts && !burst.trunk) return false;
  --(burst.released ? lane.tally.released : lane.tally.messages);
  ++lane.tally.probes;
  ++lane.quiet_frames;
  const std::uint64_t key = message.envelope.routing_key.get();
  switch (key - key % kFlowPorts) {
    case kFlowProbe:
      if (answer_flow_probe(lane, burst, i, message)) return true;
      break;
    case kFlowProbeReply:
      if (counts) signs->note_flow_reply(key % kFlowPorts);
      break;
    default:
      if (counts) signs->note_probe(burst.now_tsc, message.envelope.message_type.get());
  }
  rte_pktmbuf_free(lane.batch.frame[i]);
  return true;
}

}  // namespace sluice::dataplane
