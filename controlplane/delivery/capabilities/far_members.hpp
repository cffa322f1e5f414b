// The group members that are not agents of this router. Each of them is another router, which
// represents all its agents of one tenant. Routers of the cluster announce their agents themselves;
// the agents of other peers are listed in the configuration. Control thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/delivery/capabilities/choice.hpp"
#include "controlplane/delivery/capabilities/group_writer.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/router_members.hpp"

namespace sluice::controlplane {

// The sum of the weights of agents behind peers, by peer and tenant.
using PeerWeights = std::map<std::pair<std::uint32_t, std::uint16_t>, std::uint32_t>;

class FarMembers {
 public:
  FarMembers(const Peers& peers, MemberTable& members) : peers_(peers), members_(members) {}

  void set_routers(const RouterMembers& routers) { routers_ = &routers; }
  bool has(const Id& capability) const { return routers_ != nullptr && routers_->has(capability); }
  std::string name_of(const Id& capability) const { return routers_->name_of(capability); }

  struct Found {
    std::vector<FarMember> members;
    // No router can be used yet, because the kernel has not reported the paths to all of them.
    bool undecided = false;
  };
  // Returns the members of this capability that are other routers. `behind`: the weights of the
  // configured peers' agents. `has_local`: whether agents of this router offer the capability.
  // Includes routers that the cluster does not reach only if there is no other member. The caller
  // must pass the members to release() when it no longer uses them.
  Found acquire(const Id& capability, const PeerWeights& behind, bool has_local);
  void release(const std::vector<FarMember>& members);

  // Returns the router and tenant that a member represents, without its weight; nullopt for an
  // agent of this router.
  std::optional<GroupMember> origin(std::uint32_t member) const;

 private:
  using Key = std::pair<Id, std::uint16_t>;  // id and tenant, as the dataplane knows the member
  struct Entry {
    std::uint32_t member = kNoIndex;
    std::uint32_t users = 0;
    GroupMember origin;
  };
  // Returns the handle of the member that is reached through this hop, and creates the member if
  // necessary. kNoIndex: there is no path to the member.
  std::uint32_t acquire(const Hop* hop, const MemberSpec& spec, const GroupMember& origin,
                        bool& undecided);
  std::optional<FarMember> acquire_router(const RouterMember& there, const RouterPath& path,
                                          bool& undecided);
  void release_one(std::uint32_t member);

  const Peers& peers_;
  MemberTable& members_;
  const RouterMembers* routers_ = nullptr;
  std::map<Key, Entry> entries_;
  std::map<std::uint32_t, Key> by_member_;
};

}  // namespace sluice::controlplane
