// Replica: pings, and what depends on them: the pace of claims and the measurement of lag.
#include <algorithm>
#include <utility>

#include "controlplane/cluster/replication/protocol/replica.hpp"

namespace sluice::replication {
namespace {

// A burst on a healthy link is sent as it is, because a copy is incomplete during a comparison.
constexpr std::uint64_t kBurstNs = 500 * kNsPerMs;
// Below this window, a full Part would block the link for most of a second.
constexpr std::uint64_t kNarrowWindowBytes = 16'384;
constexpr std::size_t kMaxPreparedBytes = std::size_t{32} << 20;  // for all peers together
constexpr int kPeersPreparedAtOnce = 4;

}  // namespace

void Replica::ping(std::uint32_t number, std::uint64_t now_ns) {
  Peer& peer = *peers_[number];
  if (!peer.greeted) return;
  if (peer.knows_rosters_and_pings) {
    if (!std::exchange(peer.awaits_ping, true)) send(number, mark(number, now_ns, true));
    return;
  }
  // This peer confirms nothing, so whatever has been sent counts as received.
  peer.lag.expect(now_ns);
  confirm(peer, {.sent_ns = now_ns, .version = peer.follower.sent(), .is_level = is_level(number)},
          now_ns);
}

void Replica::note_stall(std::uint64_t from_ns, std::uint64_t now_ns) {
  for (const auto& peer : peers_)
    peer->lag.excuse(from_ns, now_ns);
}

std::uint64_t Replica::behind(std::uint32_t number, std::uint64_t now_ns) const {
  const Peer& peer = *peers_[number];
  return peer.lag.ns(now_ns) == 0 ? 0 : log_.version() - peer.confirmed_version;
}

bool Replica::is_level(std::uint32_t number) const {
  const Peer& peer = *peers_[number];
  return peer.follower.is_level() && (peer.is_of_version_1() || !events_.has_alternate(number));
}

Frame Replica::mark(std::uint32_t number, std::uint64_t now_ns, bool is_periodic) {
  Peer& peer = *peers_[number];
  peer.window.add({.sent_ns = now_ns,
                   .version = peer.follower.sent(),
                   .is_level = is_level(number),
                   .is_periodic = is_periodic});
  peer.lag.expect(now_ns);
  Frame frame;
  frame.mutable_ping()->set_sent_ns(now_ns);
  frame.mutable_ping()->set_behind_ns(peer.lag.ns(now_ns));
  return frame;
}

// A peer that has been sent its backlog can confirm that at once, without the next periodic ping.
bool Replica::needs_mark(std::uint32_t number) const {
  const Peer& peer = *peers_[number];
  if (!peer.greeted || !peer.knows_rosters_and_pings) return false;
  return peer.window.needs_mark() ||
         (peer.lag.is_waiting() && peer.window.marks().empty() && is_level(number));
}

void Replica::take_ping(std::uint32_t number, Frame frame, controlplane::Time now) {
  Peer& peer = *peers_[number];
  Ping& ping = *frame.mutable_ping();
  if (!ping.is_reply()) {
    peer.our_lag_ns = ping.behind_ns();
    ping.set_is_reply(true);
    ping.set_reaches_you(peer.is_reached);
    ping.set_now_ns(now.realtime_ns);
    send(number, frame);
  } else if (const auto answered = peer.window.confirm(now.monotonic_ns)) {
    peer.reaches_us = ping.reaches_you();
    peer.sent_after_ns = answered->sent_ns;
    confirm(peer, *answered, now.monotonic_ns);
    wake(number);
  }
}

void Replica::confirm(Peer& peer, const SendWindow::Mark& mark, std::uint64_t now_ns) {
  const std::uint64_t took_ns = now_ns - std::min(now_ns, mark.sent_ns);
  peer.confirmed_version = mark.version;
  if (mark.is_level) peer.level_ns = mark.sent_ns;
  if (mark.is_level && took_ns < Lag::kLateNs) {
    peer.lag.catch_up(now_ns);
    if (!peer.window.marks().empty()) peer.lag.expect(peer.window.marks().front().sent_ns);
  }
  if (!mark.is_periodic) return;
  peer.awaits_ping = false;
  peer.round_trip.note(took_ns);
  if (!peer.is_congested(now_ns) || peer.round_trip.ns() < peer.distance_ns)
    peer.distance_ns = peer.round_trip.ns();
}

Follower::Pace Replica::pace_of(const Peer& peer, std::uint64_t now_ns) const {
  const std::uint64_t window_bytes = peer.window.limit_bytes();
  return {
      .may_finish = now_ns >= config_.keep_claims_until_ns,
      .is_lagging = peer.lag.waited_ns(now_ns) >= kBurstNs + peer.distance_ns,
      .most_claims = window_bytes < kNarrowWindowBytes ? window_bytes / kClaimBytes : kMostClaims};
}

FrameBytes Replica::next_paced(std::uint32_t number, controlplane::Time now) {
  Peer& peer = *peers_[number];
  if (needs_mark(number)) return encoded(mark(number, now.monotonic_ns, false));
  if (!peer.greeted || !peer.has_room(now.monotonic_ns)) return {};
  const auto leading = peer.is_of_version_1() ? std::nullopt : events_.take_leading(number);
  FrameBytes frame = leading ? encoded(*leading) : next_in_turn(number, now);
  if (frame == nullptr) frame = next_in_turn(number, now);
  if (frame != nullptr) peer.window.note_sent(frame->size());
  return frame;
}

FrameBytes Replica::next_in_turn(std::uint32_t number, controlplane::Time now) {
  Peer& peer = *peers_[number];
  if (std::exchange(peer.is_turn_of_claims, !peer.is_turn_of_claims))
    return peer.follower.next(now.realtime_ns, pace_of(peer, now.monotonic_ns));
  if (peer.is_of_version_1()) return {};
  const std::optional<Frame> frame = events_.take_alternate(number, peer.window.limit_bytes() / 2);
  return frame ? encoded(*frame) : nullptr;
}

void Replica::prepare_parts(std::uint64_t now_ns) {
  std::size_t bytes = 0;
  for (const auto& peer : peers_)
    bytes += peer->follower.prepared_bytes();
  int count = 0;
  for (const auto& peer : peers_) {
    if (bytes >= kMaxPreparedBytes || count == kPeersPreparedAtOnce) return;
    if (peer->follower.prepare_parts(pace_of(*peer, now_ns))) ++count;
  }
}

}  // namespace sluice::replication
