// Connects controlplane/delivery/capabilities with the exchange. Reports to it which other routers
// have members of a capability and how messages reach them. In return, it reports which agents of
// this router are reachable, because only those are announced to the others. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/replica.hpp"
#include "controlplane/cluster/replication/protocol/roster_exchange.hpp"
#include "controlplane/cluster/replication/remote_routes.hpp"
#include "controlplane/routing/tables/router_members.hpp"

namespace sluice::replication {

class RemoteMembers final : public controlplane::RouterMembers {
 public:
  // `wake` is called when there may be changes to send.
  RemoteMembers(Replica& replica, RemoteRoutes& routes, OwnOffers& own, OfferTable& expressions,
                RosterExchange& rosters, std::function<void()> wake);

  // See OwnOffers::set_reachability(). Call agent_changed() when an agent of this router became
  // reachable or unreachable.
  void set_reachability(std::function<bool(std::uint32_t slot)> is_reachable) {
    own_.set_reachability(std::move(is_reachable));
  }
  void agent_changed(std::uint32_t slot) {
    own_.agent_changed(slot);
    wake_();
  }

  // Sets the callback that is called when the members of a capability at other routers, or the
  // paths to these routers, have changed.
  void on_change(std::function<void(const Id& capability)> callback);
  // Sets the callback that is called when has_told() has changed for a router.
  void on_told(std::function<void()> callback) { told_changed_ = std::move(callback); }
  // Sets the routers that are in the same zone as this one.
  void set_near(std::set<Id> routers);
  // Call this after each frame of a router.
  void check(std::uint32_t router);

  // These functions implement the interface RouterMembers, which describes them.
  void visit(const Id& capability,
             const std::function<void(const controlplane::RouterMember&)>& visit) const override;
  void visit_with_rosters(
      const Id& capability,
      const std::function<void(const controlplane::RouterMember&)>& each) const override;
  bool has(const Id& capability) const override { return !find(capability).empty(); }
  std::string name_of(const Id& capability) const override {
    return replica_.offers().name_of(capability);
  }
  controlplane::RouterPath path_to(std::uint32_t router) const override;
  bool has_told(const IpAddress& router) const override;

 private:
  // Returns the offers for a capability or an expression with this id.
  std::span<const OfferTable::Offered> find(const Id& capability) const;
  void tell_all(std::uint32_t router) const;

  Replica& replica_;
  RemoteRoutes& routes_;
  OwnOffers& own_;
  OfferTable& expressions_;  // those that this router's agents use
  RosterExchange& rosters_;
  std::function<void()> wake_;
  SipKey rank_key_;  // this router's id: each router prefers other ones, so all of them are used
  std::vector<bool> told_;  // has_told() of each router at the last check()
  std::function<void()> told_changed_;
  std::set<Id> near_;
};

}  // namespace sluice::replication
