// The members of capabilities at the other routers of the cluster. Implemented by
// controlplane/cluster/replication, for controlplane/delivery/capabilities. Control thread only.
#pragma once

#include <bit>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "controlplane/routing/tables/next_hop_table.hpp"
#include "controlplane/routing/tables/roster.hpp"

namespace sluice::controlplane {

// The number of agents as announced to other routers: exact up to 127, and otherwise rounded down
// by less than 2 %. An agent that joins or leaves a large group therefore rarely changes the
// announced number, which would make all other routers rebuild the group.
constexpr std::uint32_t rounded(std::uint32_t agents) noexcept {
  constexpr int kDigits = 7;
  const int dropped = std::bit_width(agents) - kDigits;
  return dropped <= 0 ? agents : agents >> dropped << dropped;
}

// All members of one tenant at one router.
struct RouterMember {
  std::uint32_t router = kNoIndex;  // number of the router
  std::uint16_t tenant = 0;
  std::uint32_t agents = 0;
  std::shared_ptr<const Roster> roster = nullptr;  // null: all have the weight 1 and are usable
};

struct RouterPath {
  Id router;
  std::uint64_t rank = 0;    // if a group has no room for all routers, it has those with the lowest
  const Hop* hop = nullptr;  // null: messages cannot reach the router
  std::uint16_t udp_port = 0;
  bool in_zone = false;  // the router is in the same zone as this one
  bool up = true;  // false: the cluster does not reach it, though its dataplane may still forward
};

class RouterMembers {
 public:
  virtual ~RouterMembers() = default;
  virtual void visit(const Id& capability,
                     const std::function<void(const RouterMember&)>& visit) const = 0;
  // Like visit(), but with the rosters, and also for routers that list only replicas which they do
  // not count.
  virtual void visit_with_rosters(const Id& capability,
                                  const std::function<void(const RouterMember&)>& each) const {
    visit(capability, each);
  }
  virtual bool has(const Id& capability) const = 0;
  // Returns the name of a capability that has members there; empty for an expression.
  virtual std::string name_of(const Id& /*capability*/) const { return {}; }
  virtual RouterPath path_to(std::uint32_t router) const = 0;
  // Whether the router at this address announces all its members, so that none need to be
  // configured.
  virtual bool has_told(const IpAddress& router) const = 0;
};

}  // namespace sluice::controlplane
