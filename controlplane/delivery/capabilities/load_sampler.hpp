// Reads the loads that replicas report to the dataplane, and puts their mean into the rosters of
// addresses with the policy least. Other routers compare it with the loads of their own replicas.
// Control thread only.
#pragma once

#include <cstdint>
#include <set>

#include "controlplane/delivery/capabilities/member_groups.hpp"
#include "controlplane/routing/link/link.hpp"

namespace sluice::controlplane {

class LoadSampler {
 public:
  LoadSampler(MemberGroups& groups, const AddressBook& book, Link& link)
      : groups_(groups), book_(book), link_(link) {}

  // Each change goes to all other routers, so a larger cluster measures less often.
  void tick(std::uint64_t now_ns, std::size_t routers);

 private:
  void begin_round();
  void measure(const RosterKey& key);

  MemberGroups& groups_;
  const AddressBook& book_;
  Link& link_;
  std::uint64_t book_version_ = UINT64_MAX;
  std::set<Id> addresses_;
  std::set<RosterKey> due_;
  std::uint64_t next_round_ns_ = 0;
  unsigned open_queries_ = 0;
};

}  // namespace sluice::controlplane
