// Replication: periodic work, and the round-trip time from which timeouts are derived.
#include <algorithm>

#include "controlplane/cluster/replication/replication.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {

void Replication::tick(std::uint64_t now_ns) {
  rosters_.tick();
  drains_.tick(now_ns);
  measure_round_trip(now_ns);
}

// A router sends at most 100 pings per second, however large the cluster is.
void Replication::measure_round_trip(std::uint64_t now_ns) {
  const bool is_due = now_ns >= next_ping_ns_;
  if (is_due) next_ping_ns_ = now_ns + std::max(kNsPerSecond / 2, 10 * kNsPerMs * replica_.peers());
  round_trip_ns_ = 0;
  for (std::uint32_t number = 0; number < replica_.peers(); ++number) {
    const Replica::Peer& peer = replica_.peer(number);
    // The first transfer of agents would delay a ping.
    if (peer.mirror.is_whole() && (is_due || peer.round_trip.ns() == 0))
      replica_.ping(number, now_ns);
    if (peer.open) round_trip_ns_ = std::max(round_trip_ns_, peer.round_trip.ns());
  }
  finder_.set_round_trip(round_trip_ns_);
  handover_.set_round_trip(round_trip_ns_);
}

}  // namespace sluice::replication
