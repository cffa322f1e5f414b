#include "sdk/core/engine/transport/peer.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace sluice::agentlib {

Peer::Peer(const Id& id, Sender&& sender, MemoryBudget& memory, std::uint64_t now_ns)
    : id_(id), heard_ns_(now_ns), incoming_(memory, identity_), sender_(std::move(sender)) {}

bool Peer::set_incarnation(std::uint64_t incarnation) {
  const bool has_restarted = incarnation_ != 0;
  incarnation_ = incarnation;
  if (!has_restarted) return false;
  acks_.forget_packets();
  incoming_.forget_transfers();
  features_ = 0;
  knows_features_ = false;
  sender_.path().set_allowance(0);
  sender_.path().set_peer_share(0);
  recognised_ns_ = 0;
  return true;
}

void Peer::handle_features(std::uint32_t word) noexcept {
  features_ = word & ((1U << agent_feature::kPatienceShift) - 1);
  knows_features_ = true;
  const std::uint64_t asked_ns = (word >> agent_feature::kPatienceShift) * kNsPerSecond;
  extend_idle_timeout(std::min(asked_ns, limits::kMaxSilenceNs + limits::kOutageNs));
}

// The peer must not give up sooner than this agent does. It probes only now and then, so it gets
// some seconds more.
void Peer::request_timeout(std::uint64_t silence_ns) noexcept {
  if (requested_timeout_s_ != 0 && !owes_replies_ && sender_.idle()) requested_timeout_s_ = 0;
  if (silence_ns <= limits::kSilenceNs) return;
  const auto seconds = static_cast<std::uint32_t>((silence_ns + limits::kSilenceNs) / kNsPerSecond);
  pending_.timeout = true;
  requested_timeout_s_ = std::max(requested_timeout_s_, seconds);
}

// The pause varies by a quarter either way, or senders that began together would stay in step.
void Peer::keep_share(std::size_t datagram_bytes, std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kSpread = 0x9e3779b97f4a7c15;
  const std::uint64_t random = (now_ns ^ load<std::uint64_t>(id_.bytes.data())) * kSpread >> 56;
  const std::uint64_t pause_ns = sender_.path().pause_ns(datagram_bytes) * (384 + random) / 512;
  pacing_.next_ns = std::max(pacing_.next_ns, now_ns + pause_ns);
}

void Peer::queue_cancel(std::uint64_t transfer) {
  auto message = std::make_unique<Outgoing>();
  message->kind = FrameKind::kCancel;
  message->transfer = transfer;
  sender_.add(std::move(message));
}

bool Peer::is_unresponsive() const noexcept {
  constexpr std::uint32_t kMaxTries = 20;  // These take 7 s, and each further one takes 0.5 s.
  const std::uint64_t timeout_ns =
      std::max({idle_timeout_ns_, requested_timeout_s_ * kNsPerSecond, limits::kSilenceNs});
  return sender_.path().tries() >= kMaxTries + 2 * (timeout_ns - limits::kSilenceNs) / kNsPerSecond;
}

void Peer::measure_with_echo(std::uint64_t now_ns) noexcept {
  if (echo_ns_ != 0 && now_ns < echo_ns_ + limits::kProbeAfterNs) return;
  echo_ns_ = now_ns;
  pending_.echo = true;
}

bool Peer::count_ignored_accept(std::uint64_t now_ns) noexcept {
  constexpr std::uint32_t kEnough = 8;
  constexpr std::uint64_t kLongNs = 2 * kNsPerSecond;
  if (supports(agent_feature::kReturns) || acks_.accept_count() == 0) return false;
  if (ignored_accepts_++ == 0) first_ignored_ns_ = now_ns;
  return ignored_accepts_ >= kEnough && now_ns >= first_ignored_ns_ + kLongNs;
}

// Finished transfers stay known, because the peer may send them again.
void Peer::note_own_restart() {
  for (const Incoming& one : incoming_.partial())
    if (!one.is_reply) incoming_.abandon(one.transfer);
  recognised_ns_ = 0;
}

}  // namespace sluice::agentlib
