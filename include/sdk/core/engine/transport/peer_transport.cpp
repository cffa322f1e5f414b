#include "sdk/core/engine/transport/peer_transport.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "sluice/wire/options.hpp"

namespace sluice::agentlib {
namespace {

// Routers also report congestion if too many messages wait for an agent that is missing. Without
// acknowledgements the window does not slow a sender down: it would repeat at the pace of notices.
bool is_quiet(const Peer& peer, std::uint64_t now_ns) noexcept {
  return peer.incarnation() == 0 ||
         now_ns >= peer.heard_ns() + 2 * peer.sender().path().round_trip_ns() + 10 * kNsPerMs;
}

}  // namespace

PeerTransport::PeerTransport(EngineInputs& inputs, MemoryBudget& memory, Counters& tally)
    : inputs_(inputs), tally_(tally), peers_(inputs, memory, tally) {}

// ---- Sending and timers.

void PeerTransport::probe(const Id& agent, std::uint64_t now_ns) {
  Peer* peer = peers_.find_or_add(agent, now_ns);
  if (peer == nullptr) return;
  peer->request_probe();
  peers_.schedule(*peer);
}

void PeerTransport::send_cancel(Peer& peer, std::uint64_t transfer) {
  peer.queue_cancel(transfer);
  peers_.schedule(peer);
}

std::uint64_t PeerTransport::delayed_ns(const Peer& peer) const noexcept {
  constexpr std::uint64_t kRecentNs = 30 * kNsPerSecond;
  const std::uint64_t overloaded_ns = peers_.overloaded_ns();
  const bool is_congested = peer.sender().path().has_small_share() ||
                            (overloaded_ns != 0 && peer.heard_ns() < overloaded_ns + kRecentNs);
  return is_congested ? peer.heard_ns() : peer.sender().short_probe_acked_ns();
}

void PeerTransport::repeat_all() {
  for (Peer* peer : peers_.all()) {
    if (peer->sender().idle()) continue;
    peer->sender().repeat_all();
    peers_.schedule(*peer);
  }
}

void PeerTransport::flush_acknowledgements() {
  peers_.for_each([this](Peer& peer) {
    if (peer.acks().next_ns() == kNever) return;
    peer.acks().send_now();
    peers_.schedule(peer);
  });
}

bool PeerTransport::advance(Peer& peer, std::uint64_t now_ns) {
  peer.acks().advance(now_ns);
  if (!peer.sender().advance(now_ns)) return false;
  ++tally_.protocol().timeouts;
  peer.set_echo_request(peer.incarnation() == 0 && peer.sender().path().tries() >= 3);
  return true;
}

std::vector<std::uint64_t> PeerTransport::drop_followups(Peer& peer) {
  std::vector<std::uint64_t> in_parts;
  peer.sender().remove_if([&](const Outgoing& message) {
    if (message.source != nullptr) return false;
    constexpr std::uint8_t kEnd = frame_flag::kReply | frame_flag::kLastPart;
    if ((message.flags & kEnd) == kEnd) tally_.lose(Counter::kDroppedReply);
    if (message.is_own_part()) in_parts.push_back(message.transfer);
    return true;
  });
  return in_parts;
}

void PeerTransport::note_timer(std::uint64_t due_ns, std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kSuspendedNs = 500 * kNsPerMs;
  if (now_ns - due_ns < kSuspendedNs || due_ns <= 1) return;  // A Sender uses 1 for "at once".
  interruptions_.suspended_for_ns = now_ns - due_ns;
  interruptions_.resumed_ns = now_ns;
}

// ---- Receiving.

Peer* PeerTransport::admit_sender(const Envelope& envelope, FrameView frame, FirstFrameRules rules,
                                  std::uint64_t now_ns) {
  Peer* peer = peers_.find(envelope.source);
  const std::uint64_t incarnation = frame.incarnation();
  const bool is_older = incarnation == 0 || (peer != nullptr && incarnation < peer->incarnation());
  const bool is_late = is_stale(envelope, now_ns);
  const bool is_answer =
      frame.kind() == FrameKind::kRefuse && frame.is_addressed_to(inputs_.options.incarnation);
  if (is_older || (is_late && !is_answer)) {
    ++tally_.protocol().stale;
    if (is_older && !is_late && incarnation != 0) refuse_older(*peer, frame, now_ns);
    if (!is_older && rules.reports_clock)
      refusals_.refuse(envelope.source, frame, RefuseReason::kClock);
    return nullptr;
  }
  if (peer != nullptr || !rules.adds_peer) return peer;
  return peers_.find_or_add(envelope.source, now_ns);
}

void PeerTransport::handle_acknowledgement(Peer& peer, const Envelope& envelope, FrameView frame,
                                           std::uint64_t now_ns, Sender::Arrived& arrived) {
  peer.note_recognition(frame.knows_receiver() ? envelope.timestamp_ns.get() : 0);
  peer.sender().path().set_credit(frame.credit_kib());
  Sender& sender = peer.sender();
  const std::uint64_t earlier_ns = sender.short_probe_acked_ns();
  sender.acknowledge(frame.next_expected_packet(), frame.arrived_packets(), now_ns, arrived);
  // An acknowledged short probe has shown a loss, whose repair must not add to the overload.
  if (sender.short_probe_acked_ns() != earlier_ns && sender.path().has_small_share())
    peer.keep_share(Path::kPiece, now_ns);
}

Outgoing* PeerTransport::handle_refusal(Peer& peer, RefusalView refusal, std::uint64_t now_ns) {
  const RefuseReason reason = refusal.reason();
  Sender& sender = peer.sender();
  if (reason == RefuseReason::kRestarted) {
    // The new process can read only the first frame of an encrypted datagram.
    for (const std::uint32_t packet : sender.followers_of(refusal.refused_packet()))
      (void)sender.deny(packet, false);
  }
  Outgoing* message = sender.deny(refusal.refused_packet(), false);
  if (message == nullptr || reason == RefuseReason::kRestarted) return nullptr;
  if (reason != RefuseReason::kBusy) return message;
  // The reader of one stream says nothing about the other streams on the path.
  if (!message->is_chunk()) sender.path().capacity().reset();
  if (message->source == nullptr) {
    sender.hold_part(*message, now_ns);
    return nullptr;
  }
  sender.hold(*message, limits::busy_wait_ns(sender.path().tries()), now_ns);
  return message;
}

void PeerTransport::handle_cancel(Peer& peer, CancelView cancel) {
  const std::uint64_t transfer = cancel.transfer();
  peer.acks().add_cancel(cancel);
  peer.incoming().drop_if(
      [&](const Incoming& one) { return !one.is_reply && one.transfer == transfer; });
  peer.incoming().finish(transfer);  // The cancelled message may still arrive.
}

Outgoing* PeerTransport::handle_notice(Peer& peer, std::uint32_t packet, const Envelope& about,
                                       NoticeReason reason, std::uint64_t now_ns) {
  const bool is_limited = reason == NoticeReason::kRateLimited;
  const bool congested = reason == NoticeReason::kCongested || is_limited;
  Outgoing* message = peer.sender().deny(packet, congested);
  if (message == nullptr) return nullptr;
  if (is_unroutable(reason)) {
    peer.sender().hold(*message, limits::kMissingNs / 2, now_ns);
  } else if (is_limited && (message->flags & frame_flag::kReply) == 0) {
    handle_rate_limit(about, now_ns);  // replies are not throttled: they end calls that have begun
  } else if ((reason != NoticeReason::kCongested || is_quiet(peer, now_ns)) &&
             (reason != NoticeReason::kTooBig || size_limit_.is_exhausted())) {
    peer.sender().hold_longer(*message, now_ns);
  }
  return message;
}

void PeerTransport::handle_rate_limit(const Envelope& about, std::uint64_t now_ns) {
  interruptions_.limited_ns = now_ns;
  throttle_.dropped(about.timestamp_ns.get() - inputs_.options.epoch_ns, now_ns);
}

// ---- Incarnations. Agents ignore a process once they have heard of a later one with its name. If
// the earlier process regains the registration, it learns of the later one from them, and takes a
// still later incarnation.

bool PeerTransport::is_stale(const Envelope& envelope, std::uint64_t now_ns) const noexcept {
  // Each agent's clock may differ from the router's by 30 s, and a datagram may travel for 15 s.
  // Peers are remembered for longer, so a replayed datagram is never handled again.
  constexpr std::uint64_t kOldestNs = 75 * kNsPerSecond;
  const std::uint64_t clock_ns = now_ns + inputs_.options.epoch_ns;
  const std::uint64_t sent_ns = envelope.timestamp_ns.get();
  return std::max(clock_ns, sent_ns) - std::min(clock_ns, sent_ns) > kOldestNs;
}

bool PeerTransport::refuse_earlier(const Id& from, FrameView frame) {
  if (!frame.knows_receiver() || frame.is_addressed_to(inputs_.options.incarnation)) return false;
  const bool wants_answer = frame.packet() != 0 || frame.kind() == FrameKind::kProbe ||
                            frame.kind() == FrameKind::kAtWork;
  if (wants_answer) refusals_.refuse(from, frame, RefuseReason::kRestarted);
  return wants_answer;
}

// Answers a frame of an earlier start of the peer's program. Routers deliver the answer to the
// program that has the registration, so only that one acts on it.
void PeerTransport::refuse_older(Peer& peer, FrameView frame, std::uint64_t now_ns) {
  if (frame.refuses(RefuseReason::kSuperseded)) return;
  const std::uint32_t refused =
      frame.kind() == FrameKind::kRefuse ? RefusalView(frame).refused_packet() : 0;
  if (refused != 0 && frame.is_addressed_to(inputs_.options.incarnation)) {
    // No program has this packet, so its message can go to the new incarnation.
    if (Outgoing* message = peer.sender().deny(refused, false)) {
      peer.sender().hold_longer(*message, now_ns);
      peers_.schedule(peer);
    }
  }
  refusals_.supersede(peer.id(), frame, peer.incarnation());
}

bool PeerTransport::believes_superseded(RefusalView refusal, std::uint64_t now_ns) const noexcept {
  // The other program's clock may have been wrong, but no agent may use up the numbers.
  constexpr std::uint64_t kDayNs = 86'400 * kNsPerSecond;
  const std::uint64_t latest = incarnation_at(inputs_.options.epoch_ns + now_ns + kDayNs);
  const std::uint64_t known = refusal.later_incarnation();
  return refusal.is_addressed_to(inputs_.options.incarnation) &&
         known > inputs_.options.incarnation && known <= latest;
}

bool PeerTransport::renew_incarnation(std::uint64_t known, bool has_calls,
                                      std::uint64_t now_ns) noexcept {
  // Any agent can claim to know a later process, and must not end the calls of others repeatedly.
  constexpr std::uint64_t kPauseNs = 30 * kNsPerSecond;
  if (renewed_ns_ != 0 && has_calls && now_ns < renewed_ns_ + kPauseNs) return false;
  renewed_ns_ = now_ns;
  inputs_.options.incarnation =
      std::max(known + 1, incarnation_at(inputs_.options.epoch_ns + now_ns));
  return true;
}

// ---- Encryption. The transport sees no keys, only who has sent a frame through a channel.

void PeerTransport::set_seal(Seal seal) {
  if (std::exchange(inputs_.sealing.mode, seal) == seal) return;
  inputs_.options.features &= ~agent_feature::kSeals;
  if (seal != Seal::kOff) inputs_.options.features |= agent_feature::kSeals;
  inputs_.options.sealed_bytes = seal == Seal::kOff ? 0 : sizeof(SealOption);
  for (Peer* peer : peers_.all()) {
    peer->sender().set_head_bytes(sizeof(Datagram::Head) + inputs_.options.sealed_bytes);
    if (peer->incarnation() == 0) continue;
    peer->acks().send_now();  // which has the new features
    peers_.schedule(*peer);
  }
}

std::optional<bool> PeerTransport::peer_seals(const Id& agent) const noexcept {
  const Peer* peer = peers_.find(agent);
  if (peer == nullptr || !(peer->identity() || peer->knows_features())) return std::nullopt;
  return peer->identity() || peer->supports(agent_feature::kSeals);
}

// Fragments must name the peer's process, or its next process would handle their retransmissions as
// new messages.
bool PeerTransport::is_established(const Peer& peer, std::uint64_t now_ns) const noexcept {
  if (inputs_.sealing.mode == Seal::kOff) return peer.incarnation() != 0;
  // The other agent must still have the channel when the fragment arrives.
  if (peer.identity()) {
    return now_ns < peer.heard_ns() + limits::kForgetNs - 40 * kNsPerSecond &&
           (inputs_.options.epoch_ns + now_ns) / kNsPerSecond + 1 < peer.identity()->until_s();
  }
  return inputs_.sealing.mode == Seal::kOffered && peer.knows_features() &&
         !peer.supports(agent_feature::kSeals);
}

}  // namespace sluice::agentlib
