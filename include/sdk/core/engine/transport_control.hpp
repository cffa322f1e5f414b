// The functions of the transport that the driver and the encryption layer may use. None of them
// exposes a peer or its messages. An object is valid for as long as its Engine; one thread.
#pragma once

#include <cstdint>
#include <optional>

#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

class TransportControl {
 public:
  explicit TransportControl(PeerTransport& transport) noexcept : transport_(transport) {}

  // Returns an envelope and a frame from this agent, which the user completes and sends itself.
  Datagram::Head head_for(const Id& to, FrameKind kind, std::uint64_t now_ns) {
    Datagram out;
    transport_.writer().write_head(out, to, kind, nullptr, now_ns);
    return out.head;
  }
  // Changes the encryption mode and the room that datagrams leave for it, and tells the peers.
  void set_seal(Seal seal) { transport_.set_seal(seal); }
  // Returns whether the agent can encrypt, or nullopt if its current process has not said so yet.
  std::optional<bool> peer_seals(const Id& agent) const noexcept {
    return transport_.peer_seals(agent);
  }
  // Queues the refusal kRestarted if the frame expects an answer from another process of this
  // agent. Returns whether it did.
  bool refuse_earlier(const Id& from, FrameView frame) {
    return transport_.refuse_earlier(from, frame);
  }
  // Queues the refusal kClock if the offer names this agent, and its timestamp is over 75 s off.
  void refuse_if_clocks_differ(const Datagram::Head& offer, std::uint64_t now_ns) {
    if (names_receiver(offer.envelope) && transport_.is_stale(offer.envelope, now_ns))
      transport_.refusals().refuse(offer.envelope.source, offer.view(), RefuseReason::kClock);
  }
  // Queues and counts a refusal which says that the frame should have been encrypted.
  void refuse_plaintext(const Id& from, MessageView frame) {
    transport_.refusals().deny(from, frame, denied_type::kClear);
  }

 private:
  PeerTransport& transport_;
};

}  // namespace sluice::agentlib
