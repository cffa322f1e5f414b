// Two programs with one identity. Other agents ignore a program once they have heard of a later
// start. If the earlier program gets its registration back, for example because the later one has
// crashed, it learns of that start from them, and takes a still later incarnation.
#include <algorithm>
#include <utility>
#include <vector>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {

bool is_superseded(const Frame& frame) noexcept {
  return frame.kind() == FrameKind::kRefuse &&
         frame.extra.get() == std::to_underlying(RefuseReason::kSuperseded);
}

}  // namespace

// Answers a frame of an earlier start of the peer's program. Routers deliver the answer to the
// program that has the registration, so only that one acts on it.
void Engine::refuse_older(Peer& peer, Frame frame, std::uint64_t now_ns) {
  if (is_superseded(frame)) return;
  if (frame.kind() == FrameKind::kRefuse && frame.offset.get() != 0 &&
      frame.heard.get() == static_cast<std::uint32_t>(options_.incarnation)) {
    // No program has this packet, so its message can go to the new incarnation.
    if (Outgoing* message = peer.sender.deny(frame.offset.get(), false)) {
      peer.sender.hold_longer(*message, now_ns);
      schedule(peer);
    }
  }
  frame.transfer.set(peer.incarnation);
  refuse(peer.id, frame, RefuseReason::kSuperseded);
}

// Returns false if the frame is no answer of refuse_older().
bool Engine::take_superseded(const Frame& frame, std::uint64_t now_ns) {
  if (!is_superseded(frame)) return false;
  // The other program's clock may have been wrong, but no agent may use up the numbers.
  constexpr std::uint64_t kDayNs = 86'400 * kNsPerSecond;
  const std::uint64_t latest = incarnation_at(options_.epoch_ns + now_ns + kDayNs);
  const std::uint64_t known = frame.transfer.get();
  if (frame.heard.get() == static_cast<std::uint32_t>(options_.incarnation) &&
      known > options_.incarnation && known <= latest) {
    if (take_new_incarnation(known, now_ns)) tally_.lose(Counter::kFileShared);
  }
  return true;
}

// Agents of release 0.2.0 only go on offering if they know a later start. Lost accepts look the
// same, so this agent acts on it only while a new incarnation ends nothing.
void Engine::watch_accepts(Peer& peer, std::uint64_t now_ns) {
  constexpr std::uint32_t kEnough = 8;
  constexpr std::uint64_t kLongNs = 2 * kNsPerSecond;
  if ((peer.features & agent_feature::kReturns) != 0 || peer.accepted.empty()) return;
  if (peer.ignored++ == 0) peer.ignored_ns = now_ns;
  if (peer.ignored < kEnough || now_ns < peer.ignored_ns + kLongNs) return;
  if (waiting() != 0 || calls_.size() != 0 || memory_ != 0) return;
  peer.ignored = 0;
  (void)take_new_incarnation(options_.incarnation, now_ns);
}

// To all other agents, this is a restart. So it ends what they would forget. Returns false if the
// last one was too recent, or if the later start is this agent's successor.
bool Engine::take_new_incarnation(std::uint64_t known, std::uint64_t now_ns) {
  if (is_drained() || (is_draining() && closing_.has_successor)) return false;
  // Any agent can claim to know a later start, and must not end the calls of others again and
  // again.
  constexpr std::uint64_t kBusyPauseNs = 30 * kNsPerSecond;
  const bool is_busy = std::ranges::any_of(peers_, [](const auto& one) {
    return !one.second->requests.empty() || !one.second->calls.empty();
  });
  if (renewed_ns_ != 0 && is_busy && now_ns < renewed_ns_ + kBusyPauseNs) return false;
  renewed_ns_ = now_ns;
  options_.incarnation = std::max(known + 1, incarnation_at(options_.epoch_ns + now_ns));
  constexpr const char* kWhy = "another program has used this agent's file";
  std::vector<Call*> to_all;  // members would handle them again
  for (const auto& [sequence, call] : offered_)
    if (call->is<FanOut>()) to_all.push_back(call);
  for (Call* call : to_all)
    fail(*call, restart_failure(kWhy), now_ns);
  std::vector<Peer*> peers;
  peers.reserve(peers_.size());
  for (const auto& [id, peer] : peers_)
    peers.push_back(peer.get());
  for (Peer* peer : peers) {
    // What was handled here stays known, because it may be sent again.
    for (const Incoming& incoming : peer->incoming)
      if (!incoming.is_reply) abandon(*peer, incoming.transfer);
    peer->knew_me_ns = 0;
    end_transfers(*peer, peer->sender.next_packet(), kWhy, now_ns);
    // The peer has not restarted, so no refusals of the earlier packets will arrive.
    std::vector<Call*> in_doubt;
    for (const auto& message : peer->sender.messages())
      if (message->doubt_ns != kNever) in_doubt.push_back(message->call);
    for (Call* call : in_doubt)
      fail_or_ask_next(*call, restart_failure(kWhy, was_delivered(*call)), now_ns);
    schedule(*peer);
  }
  return true;
}

}  // namespace sluice::agentlib
