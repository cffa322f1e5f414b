// Connects the exchange of revocations with the connections and the list of routers.
#include <spdlog/spdlog.h>
#include <asio/post.hpp>

#include <algorithm>
#include <utility>

#include "controlplane/cluster/replication/replication.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {

RevocationExchange::Parts Replication::revocation_parts() {
  return {.revocations = registry_.revocations,
          .send = [this](std::uint32_t number,
                         const Frame& frame) { return replica_.send(number, frame); },
          .wake = [this] { asio::post(io_, [this] { revocations_.work(); }); },
          .accepts = [this](std::uint32_t number,
                            std::uint16_t tenant) { return shares_tenant(number, tenant); },
          .learned =
              [this](std::uint32_t number, std::size_t count, const auto& example) {
                lines_.learned(router(number), count, example, monotonic_ns());
              }};
}

void Replication::revocations(std::uint32_t number, const Frame& frame) {
  revocations_.receive(number, frame, realtime_ns() / kNsPerSecond);
}

bool Replication::knows_revocations(std::uint32_t number) const {
  const Replica::Peer& peer = replica_.peer(number);
  return peer.greeted && peer.newest >= kRevocationsProtocol;
}

// False if the number belongs to another tenant at that router, and if neither router has the
// tenant: its records would return after `sluice store delete`.
bool Replication::shares_tenant(std::uint32_t number, std::uint16_t tenant) const {
  const TenantList& list = *replica_.peer(number).tenants;
  const auto difference =
      std::ranges::lower_bound(list.differences, tenant, {}, &TenantDifference::number);
  if (difference != list.differences.end() && difference->number == tenant)
    return difference->kind != TenantDifference::Kind::kOtherTenant;
  return std::ranges::any_of(list.tenants,
                             [tenant](const Tenant& one) { return one.number() == tenant; });
}

bool Replication::awaits_revocations(std::uint64_t now_ns) {
  revocations_.tick();
  if (revocations_.is_informed()) return false;
  RevocationExchange::Others others;
  for (const auto& [id, peer] : peers_) {
    if (!peer.router.up) continue;
    const bool is_old =
        peer.connected && replica_.peer(peer.number).greeted && !knows_revocations(peer.number);
    const bool is_done =
        peer.router.streams.port == 0 || is_old || revocations_.has_sent_all(peer.number);
    ++(is_done ? others.done : others.awaited);
  }
  const bool waits = revocations_.waits(others, now_ns);
  if (std::exchange(awaits_revocations_, waits) && !waits && !revocations_.is_informed()) {
    spdlog::warn(
        "event=revocations_unchecked effect=\"no other router has answered; until one does, a "
        "credential that was revoked while this router was down works here\" remedy=\"see `sluice "
        "cluster check`\"");
  }
  return waits;
}

Confirmation Replication::confirmation_of(const Peer& peer, std::uint64_t version) const {
  const std::string& name = peer.router.name;
  if (revocations_.has_confirmed(peer.number, version)) return {name, "", false};
  if (!peer.router.up) return {name, "its control plane is not responding", false};
  if (peer.router.streams.port == 0)
    return {name, "it does not exchange agents; set cluster.sync-port on that router", false};
  if (!peer.connected) return {name, "no connection to " + to_string(peer.router.streams), true};
  if (replica_.peer(peer.number).greeted && !knows_revocations(peer.number))
    return {name, "its release does not support revocations; upgrade it", false};
  const std::string error = revocations_.error_of(peer.number);
  return {name, error.empty() ? "it has not answered yet" : error, true};
}

std::vector<Confirmation> Replication::confirmations(std::uint64_t version) const {
  const std::uint64_t now_ns = monotonic_ns();
  std::vector<Confirmation> all;
  for (const auto& [id, peer] : peers_) {
    // A router also leaves when its control plane is stopped for a restart, and it forwards on.
    const bool has_left =
        peer.said_farewell || peer.removed || (peer.router.left && now_ns >= peer.forget_ns);
    if (!has_left) all.push_back(confirmation_of(peer, version));
  }
  return all;
}

}  // namespace sluice::replication
