// Replication: periodic work, and the round-trip time from which timeouts are derived.
#include <algorithm>

#include "controlplane/cluster/replication/replication.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {

// Runs with each tick, and before each frame, which may be handled first after a stall.
void Replication::note_running(std::uint64_t now_ns) {
  constexpr std::uint64_t kStallNs = 300 * kNsPerMs;
  if (now_ns >= running_ns_ + kStallNs) replica_.note_stall(running_ns_, now_ns);
  running_ns_ = std::max(running_ns_, now_ns);
}

void Replication::tick(std::uint64_t now_ns) {
  note_running(now_ns);
  if (!settled_ && is_settled(now_ns)) {  // Some rosters may have waited for this.
    for (std::uint32_t number = 0; number < replica_.peers(); ++number)
      has_frames(number);
  }
  for (auto& [id, peer] : peers_)
    if (peer.connected) peer.contact_ns = now_ns;
  rosters_.tick();
  drains_.tick(now_ns);
  measure_round_trip(now_ns);
  announce_round_trip(now_ns);
  finder_.set_announced_round_trip(announced_round_trip_ns_);
  report_unreachable();
  all_know_rosters_ = std::ranges::none_of(peers_, [this](const auto& entry) {
    return entry.second.connected && !replica_.peer(entry.second.number).knows_rosters_and_pings;
  });
}

// A caller waits 50 ms or two round trips for a replica. If a link has become much slower than the
// caller knows, it passes over the replicas behind that link.
void Replication::announce_round_trip(std::uint64_t now_ns) {
  announced_round_trip_ns_ = std::min(announced_round_trip_ns_, round_trip_ns_);
  if (now_ns < next_announcement_ns_ ||
      round_trip_ns_ < std::max(40 * kNsPerMs, announced_round_trip_ns_ * 3 / 2)) {
    return;
  }
  announced_round_trip_ns_ = round_trip_ns_;
  next_announcement_ns_ = now_ns + (30 * kNsPerSecond);
  reminders_.all();
}

// Pings the routers that have not confirmed the changes up to `since_ns`.
bool Replication::have_all_responded(std::uint64_t since_ns) {
  bool have_all = true;
  for (std::uint32_t number = 0; number < replica_.peers(); ++number) {
    const Replica::Peer& peer = replica_.peer(number);
    if (!peer.greeted || !peer.knows_rosters_and_pings || !router(number).up ||
        peer.level_ns >= since_ns)
      continue;
    replica_.ping(number, monotonic_ns());
    have_all = false;
  }
  return have_all;
}

// A router sends at most 100 periodic pings per second, however large the cluster is.
void Replication::measure_round_trip(std::uint64_t now_ns) {
  const bool is_due = now_ns >= next_ping_ns_;
  if (is_due) next_ping_ns_ = now_ns + std::max(kNsPerSecond / 2, 10 * kNsPerMs * replica_.peers());
  round_trip_ns_ = 0;
  for (std::uint32_t number = 0; number < replica_.peers(); ++number) {
    const Replica::Peer& peer = replica_.peer(number);
    // The first transfer of agents would delay the first measurements.
    if (is_due || (peer.mirror.is_whole() && peer.round_trip.ns() == 0))
      replica_.ping(number, now_ns);
    if (peer.open) round_trip_ns_ = std::max(round_trip_ns_, peer.distance_ns);
    finder_.set_round_trip(number, peer.distance_ns, peer.queueing_ns());
    handover_.set_round_trip(number, peer.distance_ns + peer.queueing_ns());
  }
  handover_.set_round_trip(round_trip_ns_);
}

}  // namespace sluice::replication
