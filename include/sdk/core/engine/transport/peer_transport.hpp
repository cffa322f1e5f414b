// The engine's transport part, which delivers messages reliably between agents. It handles
// acknowledgements, loss, windows, fragments and path size, but not what the messages mean. Its
// functions return what the higher layers must act on. Has no clock; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/engine/transport/frame_writer.hpp"

namespace sluice::agentlib {

// When this agent was last unable to communicate, or 0 if never. That time does not count against
// the timeouts of its peers.
struct Interruptions {
  std::uint64_t outage_ns = 0;         // No router answered.
  std::uint64_t limited_ns = 0;        // A router dropped a datagram because of a rate limit.
  std::uint64_t resumed_ns = 0;        // This process continued after it had been suspended.
  std::uint64_t suspended_for_ns = 0;  // the length of that suspension
};

// Returns whether a router's notice says that there is no route to the receiver.
constexpr bool is_unroutable(NoticeReason reason) noexcept {
  return reason == NoticeReason::kUnknownDestination || reason == NoticeReason::kUnreachable;
}

// How PeerTransport::admit_sender() treats a frame from an unknown process.
struct FirstFrameRules {
  bool adds_peer = false;      // An unknown agent becomes a peer. Otherwise its frame is ignored.
  bool reports_clock = false;  // A stale timestamp is answered with the refusal kClock.
};

class PeerTransport {
 public:
  // The transport updates the incarnation, the features and the encryption mode in `inputs`.
  PeerTransport(EngineInputs& inputs, MemoryBudget& memory, Counters& tally);

  PeerTable& peers() noexcept { return peers_; }
  const PeerTable& peers() const noexcept { return peers_; }
  FrameWriter& writer() noexcept { return writer_; }
  const FrameWriter& writer() const noexcept { return writer_; }
  Refusals& refusals() noexcept { return refusals_; }
  DatagramLimit& size_limit() noexcept { return size_limit_; }
  Throttle& throttle() noexcept { return throttle_; }
  bool is_rate_limited() const noexcept { return throttle_.is_on(); }
  const Interruptions& interruptions() const noexcept { return interruptions_; }

  // Asks an agent for an acknowledgement, which also states its features. An unknown agent becomes
  // a peer.
  void probe(const Id& agent, std::uint64_t now_ns);
  // Like probe(), for a peer whose calls have waited for a sign of life. They share their probes.
  void probe_silent(Peer& peer, std::uint64_t now_ns) {
    if (peer.request_another_probe(now_ns)) peers_.schedule(peer);
  }
  // Tells the peer reliably that the message or its reply is no longer wanted.
  void send_cancel(Peer& peer, std::uint64_t transfer);
  // Returns when the peer was last known to be alive while only the network has held its messages
  // up, or 0.
  std::uint64_t delayed_ns(const Peer& peer) const noexcept;
  // Resends everything unacknowledged.
  void repeat_all();
  // Sends the delayed acknowledgements without waiting any longer.
  void flush_acknowledgements();
  // Runs the peer's loss and acknowledgement timers. Returns whether a retransmission timed out.
  // After three timeouts without any frame from the peer, it also requests an echo.
  bool advance(Peer& peer, std::uint64_t now_ns);
  // Drops the peer's outgoing replies, chunks and cancellations. Returns the transfers of this
  // agent that have lost a chunk. Dropped replies are counted for a warning.
  std::vector<std::uint64_t> drop_followups(Peer& peer);
  // Records that no router answers at this time, which extends the timeouts of calls and requests.
  void note_outage(std::uint64_t now_ns) noexcept { interruptions_.outage_ns = now_ns; }
  // Call this when a timer fires. If it is 500 ms late, interruptions() records a suspension.
  void note_timer(std::uint64_t due_ns, std::uint64_t now_ns) noexcept;

  // Checks a frame from an unknown process. Returns its peer, which the rules may add, or null if
  // the frame is to be ignored. A frame with a stale timestamp or from a superseded process is
  // counted, and may be refused.
  Peer* admit_sender(const Envelope& envelope, FrameView frame, FirstFrameRules rules,
                     std::uint64_t now_ns);
  // Reads the features that a frame states, or asks for them if they are needed.
  void handle_features(Peer& peer, FrameView frame) const noexcept {
    if (frame.states_features()) {
      peer.handle_features(frame.features());
    } else if (!peer.knows_features() && inputs_.options.compresses &&
               frame.kind() == FrameKind::kPiece) {
      peer.request_probe();  // A quick reply has replaced the acknowledgement with the features.
    }
  }
  // Reads the credit and the acknowledgement in a frame that names this agent's process. Moves the
  // messages that are now completely acknowledged from the peer's Sender to `arrived`.
  static void handle_acknowledgement(Peer& peer, const Envelope& envelope, FrameView frame,
                                     std::uint64_t now_ns, Sender::Arrived& arrived);
  // Acknowledges a fragment that has been stored, at once unless it is bulk data. `is_awaited` is
  // as in Acknowledgements::Bulk.
  void acknowledge(Peer& peer, const Received& in, FragmentView frame, bool is_awaited,
                   std::uint64_t now_ns) {
    // Earlier releases allow no delay, but tolerate a short one, which costs little on a
    // high-latency path.
    constexpr std::uint64_t kHighLatencyNs = 10 * kNsPerMs;
    std::uint64_t delay_ns = peer.acks().allowed_delay_ns();
    if (delay_ns == 0) {
      if (inputs_.router.round_trip_ns <= kHighLatencyNs)
        return peer.acks().add(frame, true, now_ns);
      delay_ns = Path::kAckDelayNs;
    }
    peer.acks().add_bulk(frame,
                         {static_cast<std::uint32_t>(in.payload.size()), is_awaited, delay_ns,
                          std::uint32_t{peers_.credit(peer)} << 10},
                         now_ns);
  }
  // Marks a refused fragment for retransmission, after a pause if the peer is busy. Returns its
  // message, so that the owner can end it. Returns null if the message has ended, if the peer has
  // restarted, or if a reply or chunk only has to wait for room.
  static Outgoing* handle_refusal(Peer& peer, RefusalView refusal, std::uint64_t now_ns);
  // Acknowledges a cancellation, and drops the fragments of its message. The transfer counts as
  // finished, so later copies are ignored.
  static void handle_cancel(Peer& peer, CancelView cancel);
  // Handles a router's notice that the packet in `about` was not delivered. Returns the packet's
  // message, or null if that has ended. The packet will be sent again. Depending on the reason, the
  // message pauses, the window shrinks, or the agent slows down.
  Outgoing* handle_notice(Peer& peer, std::uint32_t packet, const Envelope& about,
                          NoticeReason reason, std::uint64_t now_ns);
  // Slows the agent down, because a rate limit has dropped the datagram with this envelope. It also
  // records the interruption, which extends timeouts.
  void handle_rate_limit(const Envelope& about, std::uint64_t now_ns);

  // Returns whether the datagram's timestamp is so far off that it may be a replay.
  bool is_stale(const Envelope& envelope, std::uint64_t now_ns) const noexcept;
  // Queues the refusal kRestarted if the frame expects an answer from another process of this
  // agent. Returns whether it did.
  bool refuse_earlier(const Id& from, FrameView frame);
  // Returns whether the refusal kSuperseded names a plausible later process.
  bool believes_superseded(RefusalView refusal, std::uint64_t now_ns) const noexcept;
  // Takes an incarnation later than `known`. With `has_calls`, it does nothing and returns false
  // within 30 s of the previous renewal.
  bool renew_incarnation(std::uint64_t known, bool has_calls, std::uint64_t now_ns) noexcept;

  // Changes the encryption mode, the announced features and the room that datagrams leave for
  // encryption, and tells the peers.
  void set_seal(Seal seal);
  // Returns whether the agent can encrypt, or nullopt if its current process has not said so yet.
  std::optional<bool> peer_seals(const Id& agent) const noexcept;
  // Returns whether the peer's process and encryption are known, so that payloads may be sent.
  bool is_established(const Peer& peer, std::uint64_t now_ns) const noexcept;

 private:
  // Tells an earlier process of the peer that it is superseded. If the frame refuses a packet, that
  // packet is sent again after a pause.
  void refuse_older(Peer& peer, FrameView frame, std::uint64_t now_ns);

  EngineInputs& inputs_;
  // Counts timeouts, stale frames and dropped replies, and is passed to `refusals_` and `writer_`.
  Counters& tally_;
  PeerTable peers_;
  Throttle throttle_;  // slows offers and fragments down under a router's rate limit
  DatagramLimit size_limit_{inputs_};  // the largest datagram to any peer
  Refusals refusals_{tally_};          // the refuse frames that wait to be sent
  // Builds the outgoing datagrams.
  FrameWriter writer_{inputs_, tally_, peers_, size_limit_, throttle_};
  Interruptions interruptions_;
  std::uint64_t renewed_ns_ = 0;  // when the incarnation last changed
};

}  // namespace sluice::agentlib
