// The transport's connection to one other agent: which process it is, what it supports, and the
// messages in both directions. After a change that may produce a datagram or move a timer, call
// PeerTable::schedule(). Has no clock; one thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "sdk/core/engine/common/limits.hpp"
#include "sdk/core/engine/common/peer_identity.hpp"
#include "sdk/core/engine/transport/acknowledgements.hpp"
#include "sdk/core/engine/transport/reassembler.hpp"
#include "sdk/core/engine/transport/sender.hpp"
#include "sdk/core/engine/transport/throttle.hpp"

namespace sluice::agentlib {

// The base of what a higher layer stores for each peer. The transport only owns it.
class PeerExtension {
 public:
  // Each layer has one position in a Peer, which its extension names as `kSlot`.
  enum Slot : std::uint8_t { kCaller, kServer, kSlotCount };
  virtual ~PeerExtension() = default;
};

class Peer {
 public:
  Peer(const Id& id, Sender&& sender, MemoryBudget& memory, std::uint64_t now_ns);
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  const Id& id() const noexcept { return id_; }
  // These hold the outgoing messages, the incomplete incoming ones, and the acknowledgements owed.
  Sender& sender() noexcept { return sender_; }
  const Sender& sender() const noexcept { return sender_; }
  Reassembler& incoming() noexcept { return incoming_; }
  const Reassembler& incoming() const noexcept { return incoming_; }
  Acknowledgements& acks() noexcept { return acks_; }
  // Returns a higher layer's state for this peer, and creates it on first use.
  template <class State>
  State& extension() {
    PeerExtension* state = extensions_[State::kSlot].get();
    return state != nullptr ? static_cast<State&>(*state) : add_extension<State>();
  }
  // Returns that state for reading, or its initial value if it has not been created.
  template <class State>
  const State& extension() const noexcept {
    const PeerExtension* state = extensions_[State::kSlot].get();
    return state != nullptr ? static_cast<const State&>(*state) : kInitial<State>;
  }

  // Makes the peer's next turn send a probe, which the peer answers with an acknowledgement.
  void request_probe() noexcept { pending_.probe = true; }
  // Like request_probe(), unless one was requested this way very recently. Returns whether it did.
  bool request_another_probe(std::uint64_t now_ns) noexcept {
    if (now_ns < next_probe_ns_) return false;
    next_probe_ns_ = now_ns + (limits::kLastProbesGapNs / 2);
    return pending_.probe = true;
  }
  // Sets whether the next turn sends an echo request, which programs without this library answer.
  void set_echo_request(bool is_wanted) noexcept { pending_.echo = is_wanted; }
  // For the FrameWriter. Each returns whether that control frame waits, and clears the request.
  bool pop_probe_request() noexcept { return take(pending_.probe); }
  bool pop_echo_request() noexcept { return take(pending_.echo); }
  bool pop_timeout_request() noexcept { return take(pending_.timeout); }
  // Call this for each throttled fragment. Delays the next one by the throttle's gap.
  void pace(Throttle& throttle, std::uint64_t now_ns) noexcept {
    throttle.sent(pacing_.next_ns, now_ns);
  }
  // Call this for each datagram with fragments on a path with a small share. Delays the next one.
  void keep_share(std::size_t datagram_bytes, std::uint64_t now_ns) noexcept;
  // Returns whether the next fragment must still wait. If so, next_ns() includes the wait's end.
  bool wait_for_pacing(std::uint64_t now_ns) noexcept {
    pacing_.is_waiting = now_ns < pacing_.next_ns && !sender_.has_short_probe();
    return pacing_.is_waiting || sender_.waits_for_pacer(now_ns);
  }

  // Returns who has sent the latest frame, or null if that frame was plaintext.
  const std::shared_ptr<const PeerIdentity>& identity() const noexcept { return identity_; }
  // Returns the number that identifies the peer's process, or 0 before its first frame.
  std::uint64_t incarnation() const noexcept { return incarnation_; }
  // Records the peer's process. Returns true if it replaces an earlier one, whose packets, finished
  // transfers and features are then forgotten.
  bool set_incarnation(std::uint64_t incarnation);
  // Returns when the latest frame arrived, or else when the peer was added.
  std::uint64_t heard_ns() const noexcept { return heard_ns_; }
  // Call this for each frame from the peer's current process. Updates heard_ns() and identity(),
  // and resets missing_ns() and the count of echoes.
  void note_frame(const PeerIdentity* identity, std::uint64_t now_ns) {
    heard_ns_ = now_ns;
    missing_ns_ = 0;
    echoes_ = 0;
    if (identity_.get() != identity)
      identity_ = identity == nullptr ? nullptr : identity->shared_from_this();
  }
  // Returns since when routers have reported the peer as unknown, or 0 if they have not.
  std::uint64_t missing_ns() const noexcept { return missing_ns_; }
  void note_missing(std::uint64_t now_ns) noexcept {
    if (missing_ns_ == 0) missing_ns_ = now_ns;
  }

  // Reads a frame's feature word, which also contains the idle timeout that the peer asks for.
  void handle_features(std::uint32_t word) noexcept;
  bool knows_features() const noexcept { return knows_features_; }
  // `feature` is an agent_feature.
  bool supports(std::uint32_t feature) const noexcept { return (features_ & feature) != 0; }
  // Adds a cancellation to the sender. The caller ensures that the peer gets a turn to send.
  void queue_cancel(std::uint64_t transfer);
  // Reads the limits that only acknowledgement frames state.
  void handle_limits(AckView ack, const AckHints& hints, std::uint64_t now_ns) noexcept {
    Path& path = sender_.path();
    const auto drops = static_cast<std::uint16_t>(ack.socket_drops() - overflows_);
    overflows_ = ack.socket_drops();
    if (drops != 0) path.note_overflow(drops, now_ns);
    path.set_allowance(ack.allowance_bytes());
    path.set_peer_share(hints.share_bytes.get());
    acks_.allow_delay(std::uint64_t{hints.max_ack_delay_us.get()} * 1000);
  }
  // Returns the frame flags without those that the peer's current process does not understand. The
  // peer may have restarted with an older release since a message was queued.
  std::uint8_t supported_flags(std::uint8_t flags) const noexcept {
    return supports(agent_feature::kRuns) ? flags
                                          : static_cast<std::uint8_t>(flags & ~frame_flag::kAgain);
  }
  // Returns the largest datagram between the peer and its router, or 0 without jumbo frames.
  std::uint32_t jumbo_bytes() const noexcept {
    return (features_ >> agent_feature::kJumboShift & 0xff) * agent_feature::kJumboUnit;
  }
  // Returns whether payloads to the peer may be compressed. Encrypted ones may not, because their
  // length would reveal something about their content.
  bool expands() const noexcept { return supports(agent_feature::kCompression) && !is_encrypted(); }
  // Returns whether routers cannot read the payloads to the peer.
  bool is_encrypted() const noexcept { return identity_ && !identity_->is_readable(); }

  // Returns for how long this agent tolerates the peer's silence, or 0 for the default.
  std::uint64_t idle_timeout_ns() const noexcept { return idle_timeout_ns_; }
  void extend_idle_timeout(std::uint64_t ns) noexcept {
    idle_timeout_ns_ = std::max(idle_timeout_ns_, ns);
  }
  void reset_idle_timeout() noexcept { idle_timeout_ns_ = 0; }
  // Returns for how long the peer is asked to tolerate this agent's silence, or 0 for the default.
  std::uint32_t requested_timeout_s() const noexcept { return requested_timeout_s_; }
  // Call this before sending a message whose sender tolerates this much silence. Above the default,
  // it raises requested_timeout_s() and requests a frame that announces it. A value that was left
  // from calls that have ended is reset first.
  void request_timeout(std::uint64_t silence_ns) noexcept;
  // Returns for how long an incomplete message waits for its next fragment.
  std::uint64_t reassembly_timeout_ns() const noexcept {
    return std::max(30 * kNsPerSecond, idle_timeout_ns_);
  }
  // Returns whether so many retransmissions were unanswered that the peer counts as down.
  bool is_unresponsive() const noexcept;
  // Returns when the transport's next timer for this peer expires, or kNever.
  std::uint64_t next_ns() const noexcept {
    std::uint64_t due_ns = std::min(sender_.next_ns(), acks_.next_ns());
    if (!incoming_.empty())
      due_ns = std::min(due_ns, incoming_.stalest_ns() + reassembly_timeout_ns());
    return pacing_.is_waiting ? std::min(due_ns, pacing_.next_ns) : due_ns;
  }

  // A peer that owes replies gets a share of the receive window, and is not forgotten.
  void set_owes_replies(bool owes) noexcept { owes_replies_ = owes; }
  bool owes_replies() const noexcept { return owes_replies_; }

  // Sends an echo request to measure the round trip, unless one was sent recently.
  void measure_with_echo(std::uint64_t now_ns) noexcept;
  // Returns the time of that request, which the reply repeats, or 0 if there was none.
  std::uint64_t echo_ns() const noexcept { return echo_ns_; }
  // Counts an echo reply. Returns true if the peer has sent several but never a frame, which means
  // that it does not use this library.
  bool count_echo() noexcept { return incarnation_ == 0 && ++echoes_ >= 5; }
  void reset_echoes() noexcept { echoes_ = 0; }

  // Peers of release 0.2.0 do not report that they know a later process with this agent's name. The
  // following functions infer it. Call this one for each frame that names this agent's process.
  void note_recognition(std::uint64_t timestamp_ns) noexcept {
    ignored_accepts_ = 0;
    if (recognised_ns_ == 0) recognised_ns_ = timestamp_ns;
  }
  // Returns whether the peer knew this agent's process before that time on the peer's clock.
  bool recognised_before(std::uint64_t timestamp_ns) const noexcept {
    return recognised_ns_ != 0 && timestamp_ns > recognised_ns_;
  }
  // Call this after each offer. Counts an accept frame to a peer of release 0.2.0, and returns true
  // once the peer has ignored 8 of them over at least 2 s.
  bool count_ignored_accept(std::uint64_t now_ns) noexcept;
  void reset_ignored_accepts() noexcept { ignored_accepts_ = 0; }
  // Call this when this agent takes a new incarnation. Marks the incomplete incoming messages other
  // than replies as abandoned, and forgets that the peer has recognised this agent.
  void note_own_restart();

 private:
  // The control frames that wait to be sent to the peer.
  struct Pending {
    bool probe = false;    // asks the peer's library for an acknowledgement
    bool echo = false;     // asks for an echo, which programs without this library also send
    bool timeout = false;  // announces requested_timeout_s()
  };
  // Spaces out the fragments to the peer under a rate limit, or on a path with a small share.
  struct Pacing {
    std::uint64_t next_ns = 0;  // No fragment is sent before this time.
    bool is_waiting = false;    // The peer's timer must fire at that time.
  };

  // What readers see in place of an extension that has not been created.
  template <class State>
  static constexpr State kInitial{};

  static bool take(bool& request) noexcept { return request && std::exchange(request, false); }
  template <class State>
  [[gnu::noinline, gnu::cold]] State& add_extension() {
    extensions_[State::kSlot] = std::make_unique<State>();
    return static_cast<State&>(*extensions_[State::kSlot]);
  }

  Id id_;
  std::shared_ptr<const PeerIdentity> identity_;
  std::array<std::unique_ptr<PeerExtension>, PeerExtension::kSlotCount> extensions_;
  std::uint64_t incarnation_ = 0;
  std::uint64_t heard_ns_;
  std::uint64_t missing_ns_ = 0;
  std::uint64_t idle_timeout_ns_ = 0;
  std::uint64_t echo_ns_ = 0;
  std::uint64_t next_probe_ns_ = 0;
  std::uint64_t recognised_ns_ = 0;  // the peer's timestamp when it first named this process, or 0
  std::uint64_t first_ignored_ns_ = 0;  // when the first of `ignored_accepts_` was queued
  std::uint32_t ignored_accepts_ = 0;   // accept frames since the peer last named this process
  std::uint32_t features_ = 0;          // the peer's agent_feature bits and its jumbo size
  std::uint32_t requested_timeout_s_ = 0;
  std::uint16_t overflows_ = 0;  // the count of socket drops that the peer has last stated
  std::uint8_t echoes_ = 0;      // echo replies from a peer that has never sent a frame
  bool knows_features_ = false;
  bool owes_replies_ = false;
  Pending pending_;
  Pacing pacing_;
  Acknowledgements acks_;
  Reassembler incoming_;
  Sender sender_;
};

}  // namespace sluice::agentlib
