#include "controlplane/cluster/replication/remote_members.hpp"

#include <span>
#include <utility>

namespace sluice::replication {

RemoteMembers::RemoteMembers(Replica& replica, RemoteRoutes& routes, OwnOffers& own,
                             OfferTable& expressions, RosterExchange& rosters,
                             std::function<void()> wake)
    : replica_(replica),
      routes_(routes),
      own_(own),
      expressions_(expressions),
      rosters_(rosters),
      wake_(std::move(wake)),
      rank_key_(SipKey::of(replica.router().bytes)) {}

void RemoteMembers::on_change(std::function<void(const Id& capability)> callback) {
  routes_.on_path([this](std::uint32_t router) { tell_all(router); });
  expressions_.on_change(callback);
  rosters_.on_change(callback);
  replica_.offers().on_change(std::move(callback));
}

void RemoteMembers::tell_all(std::uint32_t router) const {
  replica_.offers().tell_all(router);
  expressions_.tell_all(router);
  rosters_.tell_all(router);
}

std::span<const OfferTable::Offered> RemoteMembers::find(const Id& capability) const {
  const auto offers = replica_.offers().find(capability);
  return offers.empty() ? expressions_.find(capability) : offers;
}

void RemoteMembers::check(std::uint32_t router) {
  const bool told = replica_.peer(router).mirror.knows_offers();
  if (told_.size() <= router) told_.resize(router + std::size_t{1});
  if (told_[router] == told) return;
  told_[router] = told;
  if (told_changed_) told_changed_();
}

void RemoteMembers::set_near(std::set<Id> routers) {
  if (near_ == routers) return;
  near_ = std::move(routers);
  for (std::uint32_t router = 0; router < told_.size(); ++router)
    tell_all(router);
}

void RemoteMembers::visit(
    const Id& capability,
    const std::function<void(const controlplane::RouterMember&)>& visit) const {
  for (const OfferTable::Offered& offer : find(capability)) {
    if (replica_.peer(offer.origin).mirror.uses_tenant(offer.tenant))
      visit({.router = offer.origin, .tenant = offer.tenant, .agents = offer.agents});
  }
}

void RemoteMembers::visit_with_rosters(
    const Id& capability,
    const std::function<void(const controlplane::RouterMember&)>& each) const {
  RosterExchange::Received rosters = rosters_.find(capability);
  visit(capability, [&](controlplane::RouterMember member) {
    if (auto known = rosters.extract({member.router, member.tenant}))
      member.roster = std::move(known.mapped());
    each(member);
  });
  for (const auto& [origin, roster] : rosters) {
    const auto [router, tenant] = origin;
    if (!roster->replicas.empty() && replica_.peer(router).mirror.uses_tenant(tenant))
      each({.router = router, .tenant = tenant, .agents = 0, .roster = roster});
  }
}

controlplane::RouterPath RemoteMembers::path_to(std::uint32_t router) const {
  const Id& id = replica_.peer(router).router;
  const RemoteRoutes::Path path = routes_.path_to(router);
  return {.router = id,
          .rank = siphash24(rank_key_, std::span(id.bytes)),
          .hop = path.hop,
          .udp_port = path.udp_port,
          .in_zone = near_.contains(id),
          .up = path.up};
}

bool RemoteMembers::has_told(const IpAddress& router) const {
  const std::uint32_t number = routes_.router_at(router);
  return number != kNoIndex && replica_.peer(number).mirror.knows_offers();
}

}  // namespace sluice::replication
