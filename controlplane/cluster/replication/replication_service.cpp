// Replication: finds out when this router cannot serve its agents, and has them told.
#include <spdlog/spdlog.h>

#include "controlplane/cluster/replication/replication.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {

bool Replication::is_out_of_service() const {
  return is_leaving() || service_.reason() != ServiceState::Reason::kInService;
}

void Replication::watch_service(ServiceState::Facts facts, std::uint64_t now_ns) {
  using enum ServiceState::Reason;
  facts.is_draining = is_leaving();
  for (auto& [id, peer] : peers_) {
    const bool is_reached = routes_->reaches(peer.number);
    facts.reaches_a_router = facts.reaches_a_router || is_reached;
    if (peer.connected) {
      replica_.set_reached(peer.number, is_reached && peer.router.up);
      const Replica::Peer& known = replica_.peer(peer.number);
      const bool is_pinged = known.knows_rosters_and_pings && known.mirror.is_whole();
      facts.awaits_links = facts.awaits_links || (is_pinged && !(is_reached && known.reaches_us));
    }
    if (!awaits_agents_of(peer, now_ns)) continue;
    facts.awaits_agents = true;
    facts.receives_agents = facts.receives_agents || (peer.connected && peer.claims != 0);
  }
  is_alone_ = !facts.reaches_a_router;
  ask_witnesses(now_ns);
  const ServiceState::Reason before = service_.reason();
  service_.update(facts, now_ns);
  const ServiceState::Reason reason = service_.reason();
  if (reason == before) return;
  if (reason == kInService) return spdlog::info("event=in_service");
  spdlog::log(reason == kIsolated ? spdlog::level::warn : spdlog::level::info,
              "event=out_of_service reason={}", name_of(reason));
  if (reason != kSynchronising) reminders_.all();
}

// A router with a new store does not declare its list complete until its agents had time to
// register, so a list that has stopped growing also counts.
bool Replication::awaits_agents_of(Peer& peer, std::uint64_t now_ns) {
  if (peer.was_complete || !peer.router.up || peer.router.streams.port == 0) return false;
  const bool is_greeted = peer.connected && replica_.peer(peer.number).greeted;
  if (!is_greeted || peer.grew_ns == 0 || claims_.size_of(peer.number) > peer.claims) {
    peer.claims = is_greeted ? claims_.size_of(peer.number) : 0;
    peer.grew_ns = now_ns;
  }
  return now_ns < peer.grew_ns + kNsPerSecond;
}

void Replication::ask_witnesses(std::uint64_t now_ns) {
  if (!service_.needs_witness()) return witnesses_.stop();
  if (!witnesses_.is_running()) witnesses_.start(choose_witnesses());
  witnesses_.tick(now_ns, [&](const Id& id, bool is_in_service) {
    if (peers_.contains(id)) service_.witnessed(id, is_in_service, now_ns);
  });
}

// Gossip notices a failure later than the dataplane, so it still shows which routers were up.
std::vector<Endpoint> Replication::choose_witnesses() const {
  constexpr std::size_t kEnoughEndpoints = 16;
  std::vector<Endpoint> endpoints;
  for (const bool is_up : {true, false}) {
    for (const auto& [id, peer] : peers_) {
      if (peer.number == kNoIndex || peer.removed || peer.said_farewell || peer.router.up != is_up)
        continue;
      const auto& more = replica_.peer(peer.number).agent_endpoints;
      endpoints.insert(endpoints.end(), more.begin(), more.end());
      if (endpoints.size() >= kEnoughEndpoints) return endpoints;
    }
  }
  return endpoints;
}

void Replication::agent_unreachable(std::uint32_t slot) {
  const controlplane::Agent& agent = registry_.agents().at(slot);
  const std::uint32_t claim = agent.standby ? kNoIndex : claims_.find(agent.id);
  if (claim != kNoIndex && claims_.at(claim).kind == ClaimKind::kStandby)
    unreachable_[claims_.origin_of(claim)].insert(agent.id);
}

void Replication::report_unreachable() {
  for (auto& [number, agents] : unreachable_) {
    Frame frame;
    for (std::size_t n = 0; n < kMostClaims && !agents.empty(); ++n) {
      frame.mutable_unreachable()->mutable_ids()->append(as_text(*agents.begin()));
      agents.erase(agents.begin());
    }
    replica_.send(number, frame);
  }
  std::erase_if(unreachable_, [](const auto& entry) { return entry.second.empty(); });
}

void Replication::unreachable(const Unreachable& agents) {
  for (std::size_t at = 0; at + sizeof(Id) <= agents.ids().size(); at += sizeof(Id))
    reminders_.one(load<Id>(agents.ids().data() + at));
}

}  // namespace sluice::replication
