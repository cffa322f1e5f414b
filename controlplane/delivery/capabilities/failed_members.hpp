// Excludes members that do not accept messages from their groups, and tries them again after one
// second. Each further failure doubles this time, up to 30 s. An agent that renews its registration
// is tried again at once. Also excludes a member whose renewal is overdue, as long as others can
// take its turns. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "controlplane/delivery/capabilities/member_groups.hpp"

namespace sluice::controlplane {

class FailedMembers {
 public:
  struct Renewals {
    // Returns the monotonic time at which the agent last registered or renewed, or 0 if never.
    std::function<std::uint64_t(std::uint32_t slot)> renewed_ns;
    // Returns whether the agent should have renewed its registration by now.
    std::function<bool(std::uint32_t slot, std::uint64_t now_ns)> is_overdue;
  };
  FailedMembers(const AgentTable& agents, MemberGroups& groups, const MemberTable& members,
                Renewals renewals)
      : agents_(agents), groups_(groups), members_(members), renewals_(std::move(renewals)) {}

  // Call this when a host has refused a message to `destination`, an agent or an address, because
  // no program receives at `endpoint`. Returns the slot of the agent that was meant, or kNoIndex.
  std::uint32_t refused(const Endpoint& endpoint, const Id& destination, std::uint64_t now_ns);
  void tick(std::uint64_t now_ns);

  bool is_left_out(std::uint32_t slot) const;
  bool is_overdue(std::uint32_t slot) const { return overdue_.contains(agents_.at(slot).id); }
  // Returns an agent that fits, and whose host has refused a message since its last renewal.
  std::optional<Id> find_gone(const std::function<bool(const Id&)>& fits) const;
  std::size_t count() const { return failures_.size(); }  // also those that are tried again

 private:
  struct Failure {
    std::uint64_t since_ns = 0;
    std::uint64_t wait_ns = 0;
    bool out = false;
  };

  void fail(std::uint32_t slot, std::uint64_t now_ns);
  bool is_over(const Id& agent, Failure& failure, std::uint64_t now_ns);
  bool is_due(const Failure& failure, std::uint32_t slot, std::uint64_t now_ns) const;
  bool is_gone(const Id& agent, std::uint64_t since_ns) const;
  bool can_leave_out(std::uint32_t slot, std::uint64_t now_ns) const;
  void follow_overdue(std::uint64_t now_ns);

  const AgentTable& agents_;
  MemberGroups& groups_;
  const MemberTable& members_;
  Renewals renewals_;
  std::unordered_map<Id, Failure, IdHash> failures_;  // by agent
  // When a host has last refused a message to an agent with a lease, which need not be a member.
  std::unordered_map<Id, std::uint64_t, IdHash> gone_;
  std::unordered_set<Id, IdHash> overdue_;  // that are left out for that
  std::uint32_t next_slot_ = 0;             // where the search for more goes on
};

}  // namespace sluice::controlplane
