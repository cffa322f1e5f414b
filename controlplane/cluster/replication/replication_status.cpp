// The state of the exchange, for operators and for the search for agents.
#include <algorithm>
#include <utility>

#include "controlplane/cluster/replication/replication.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::replication {
namespace {

constexpr std::size_t kMostTenantsShown = 10;  // of one router; there may be tens of thousands
// A router that is refused dials again within 5 s. Two routers with one address take turns as
// slowly as the neighbour caches between them.
constexpr std::uint64_t kRefusedNamesakeNs = 12 * kNsPerSecond;
constexpr std::uint64_t kAlternatingNamesakeNs = 120 * kNsPerSecond;

}  // namespace

void Replication::set_settings(Settings settings) {
  if (settings_ != nullptr && settings_->sum() == settings.sum()) return;
  settings_ = std::make_shared<const Settings>(std::move(settings));
  for (std::uint32_t number = 0; number < replica_.peers(); ++number)
    tell_settings(number);
}

void Replication::tell_settings(std::uint32_t number) {
  const Replica::Peer& peer = replica_.peer(number);
  if (settings_ == nullptr || !peer.greeted || peer.newest < kSettingsProtocol) return;
  Frame frame;
  *frame.mutable_settings() = *settings_;
  replica_.send(number, frame);
}

// Usually all routers have the same settings, which are then stored once.
void Replication::told(std::uint32_t number, const Settings& settings) {
  const bool is_same = settings_ != nullptr && settings_->sum() == settings.sum() &&
                       settings_->release() == settings.release();
  peers_.at(by_number_[number]).settings =
      is_same ? settings_ : std::make_shared<const Settings>(settings);
}

void Replication::set_troubles(std::vector<Namesake> namesakes, std::vector<std::string> lost) {
  namesakes_ = std::move(namesakes);
  lost_ = std::move(lost);
}

// A process that has been followed by another one never comes back, unless both run.
void Replication::note_process(Peer& peer, std::uint64_t epoch) {
  if (epoch == peer.epoch) return;
  if (epoch == peer.epoch_before) {
    peer.namesake = peer.router.streams.address;
    peer.namesake_until_ns = monotonic_ns() + kAlternatingNamesakeNs;
  }
  peer.epoch_before = std::exchange(peer.epoch, epoch);
}

void Replication::note_namesake(const Id& id, const IpAddress& address) {
  const auto peer = peers_.find(id);
  if (peer == peers_.end()) return;
  peer->second.namesake = address;
  peer->second.namesake_until_ns = monotonic_ns() + kRefusedNamesakeNs;
}

void Replication::add_troubles(FleetStatus& fleet) const {
  fleet.namesakes = namesakes_;
  fleet.lost = lost_;
  const std::uint64_t now_ns = monotonic_ns();
  for (const auto& [id, peer] : peers_) {
    const std::string& name = peer.router.name;
    std::erase(fleet.lost, name);  // it is among the routers
    if (now_ns < peer.namesake_until_ns &&
        std::ranges::find(namesakes_, name, &Namesake::name) == namesakes_.end()) {
      fleet.namesakes.push_back({name, peer.router.streams.address, peer.namesake});
    }
  }
}

FleetRouterStatus Replication::status_of(const Peer& peer) const {
  FleetRouterStatus status{
      .router = peer.router, .connected = peer.connected, .tenants = {}, .obstacle = {}};
  const std::uint64_t now_ns = monotonic_ns();
  if (peer.down_since_ns != 0) status.down_ns = now_ns - peer.down_since_ns;
  if (peer.repaired_at_ns != 0) status.repaired_age_ns = now_ns - peer.repaired_at_ns;
  if (peer.number != kNoIndex) {
    const Replica::Peer& known = replica_.peer(peer.number);
    status.agents = claims_.size_of(peer.number);
    status.complete = known.mirror.is_whole();
    status.missing = known.mirror.missing();
    status.unused = known.mirror.unused();
    status.repaired = known.mirror.repaired();
    status.behind = replica_.behind(peer.number, now_ns);
    status.behind_ns = known.lag.ns(now_ns);
    status.our_lag_ns = known.our_lag_ns;
    status.clock_ahead_ns = peer.connected ? known.clock.ns() : 0;
    const auto tenants = known.tenant_differences();
    const auto shown = tenants.first(std::min(tenants.size(), kMostTenantsShown));
    status.tenants.assign(shown.begin(), shown.end());
    status.more_tenants = tenants.size() - shown.size();
    status.silent = routes_->is_silent(peer.number);
    status.blocks_flow_ports = routes_->blocks_flow_ports(peer.number);
    status.ignores_revocations = known.greeted && !knows_revocations(peer.number);
    status.revocations_error = revocations_.error_of(peer.number);
    status.lacks_passes = known.tenants != nullptr && known.newest < kPassesProtocol;
    status.lacks_seal = known.tenants != nullptr && !known.seals;
    status.hides_settings = known.greeted && known.newest < kSettingsProtocol;
    if (peer.connected) status.settings = peer.settings;
  }
  const auto& revocations = registry_.revocations;
  status.has_revocations = revocations.records().empty() ||
                           revocations_.has_confirmed(peer.number, revocations.version());
  if (evacuation_.is_finished()) {
    status.obstacle =
        "not connected, because this router has left the cluster; to rejoin, restart the local "
        "sluice-controlplane";
  } else if (peer.router.streams.port == 0) {
    status.obstacle = "it does not exchange agents; set cluster.sync-port on that router";
  } else if (peer.router.up && !peer.connected) {
    status.obstacle = "no connection to " + to_string(peer.router.streams) +
                      (peer.error.empty() ? "" : ": " + peer.error);
  } else if (peer.number != kNoIndex) {
    status.obstacle = routes_->obstacle(peer.number);
  }
  return status;
}

FleetStatus Replication::status() const {
  FleetStatus fleet{.agents = log_.claims(),
                    .routers = {},
                    .invalid_frames = replica_.counters().bad_frames,
                    .handovers = handover_.counters(),
                    .contested = {},
                    .restless = {},
                    .revocations = registry_.revocations.in_force(),
                    .is_informed = revocations_.is_informed()};
  for (const auto& [id, peer] : peers_) {
    const bool has_left = peer.router.left || peer.removed || peer.said_farewell;
    const bool is_gone = !peer.router.up && !peer.connected && has_left;
    if (is_gone && (peer.number == kNoIndex || claims_.size_of(peer.number) == 0)) continue;
    fleet.routers.push_back(status_of(peer));
  }
  std::ranges::sort(fleet.routers, {}, [](const auto& status) { return status.router.name; });
  fleet.has_passes = !registry_.leases.credentials().passes().empty();
  fleet.settings = settings_;
  fleet.out_of_service = name_of(service_.reason());
  add_troubles(fleet);
  add_agents(fleet);
  return fleet;
}

void Replication::add_agents(FleetStatus& fleet) const {
  const std::uint64_t now_ns = monotonic_ns();
  const auto name_of = [this](const Id& id) {
    const std::uint32_t slot = registry_.agents().find(id);
    return std::string(slot == kNoIndex ? "" : registry_.agents().at(slot).name_view());
  };
  for (const auto& [id, since_ns] : handover_.contests()) {
    const std::uint32_t claim = claims_.find(id);
    if (claim == kNoIndex) continue;
    fleet.contested.push_back(
        {id, name_of(id), router(claims_.origin_of(claim)).name, now_ns - since_ns});
  }
  for (const RestlessAgent& agent : moves_.restless(now_ns))
    fleet.restless.push_back({agent, name_of(agent.last.id), router(agent.last.router).name});
}

std::vector<KnownRouter> Replication::known_routers(std::uint32_t number) const {
  const std::uint64_t now_ns = monotonic_ns();
  const auto known = [this, now_ns](const Id& id, const Peer& peer) -> KnownRouter {
    const bool has_failed =
        !peer.router.up && !peer.router.left && !peer.removed && !peer.said_farewell;
    const bool is_known = peer.number != kNoIndex;
    const bool is_cut_off = routes_->is_cut_off(peer.number);
    return {.id = id,
            .name = peer.router.name,
            .number = peer.number,
            .connected = peer.connected,
            .should_be = peer.router.up && peer.router.streams.port != 0,
            .is_old = peer.router.up && peer.router.streams.port == 0,
            .is_reached = !is_cut_off && routes_->reaches(peer.number),
            .is_cut_off = is_cut_off,
            .agents = is_known ? claims_.size_of(peer.number) : 0,
            .has_failed = has_failed,
            .has_departed = !peer.connected && now_ns >= peer.forget_ns,
            .may_have_more = peer.router.streams.port != 0 && (has_failed || !peer.was_complete),
            .contact_ns = peer.contact_ns};
  };
  if (number != kNoIndex) return {known(by_number_[number], peers_.at(by_number_[number]))};
  std::vector<KnownRouter> all;
  for (const auto& [id, peer] : peers_)
    all.push_back(known(id, peer));
  for (const auto& [name, expiry_ns] : remembered_) {
    if (now_ns < expiry_ns)
      all.push_back(
          {.id = id_of_name(name), .name = name, .may_have_more = true, .contact_ns = start_ns_});
  }
  return all;
}

RouterExpiries Replication::routers_to_remember() const {
  RouterExpiries routers;
  for (const KnownRouter& router : known_routers(kNoIndex)) {
    if (!router.may_have_subscribers(true)) continue;
    const auto remembered = remembered_.find(router.name);
    routers[router.name] =
        remembered != remembered_.end() ? remembered->second : peers_.at(router.id).forget_ns;
  }
  return routers;
}

}  // namespace sluice::replication
