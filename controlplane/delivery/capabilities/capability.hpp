// The public face of this folder: capabilities as addresses of messages. Follows the registry and
// the other routers, and keeps the groups in the form that the connected dataplane knows
// (GroupKeeper). Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/delivery/capabilities/circuit_breaker.hpp"
#include "controlplane/delivery/capabilities/failed_members.hpp"
#include "controlplane/delivery/capabilities/groups.hpp"
#include "controlplane/delivery/capabilities/member_groups.hpp"
#include "controlplane/delivery/capabilities/shared_expressions.hpp"
#include "controlplane/registry/address_leases.hpp"

namespace sluice::controlplane {

class CapabilityGroups final : public RegistryObserver, public AddressLeases {
 public:
  struct Callbacks {
    // Changes are collected, so the event loop must call flush(), which may request another call.
    std::function<void()> request_flush;
    FailedMembers::Renewals renewals;
    CircuitBreaker::ProgramOf program_of;
  };
  struct Router {
    Id id;
    CapabilitySecrets secrets;
  };
  CapabilityGroups(Directory& directory, const Forwarding& forwarding, const Peers& peers,
                   Programmer& programmer, const Tenants& tenants, const Router& router,
                   Callbacks callbacks);
  CapabilityGroups(const CapabilityGroups&) = delete;
  CapabilityGroups& operator=(const CapabilityGroups&) = delete;

  bool flush();
  // Calls back when the programmer's tables have the changes that this tenant's agents have caused
  // so far, or all changes so far if no tenant is given. The callback must not change any group.
  void when_flushed(std::optional<std::uint16_t> tenant, std::function<void()> callback);

  // Call this when a dataplane has connected, before anything is sent to it. `features`:
  // link::Region::features.
  void use(std::uint32_t features);
  // Call this every second or more often.
  void tick(std::uint64_t now_ns) {
    book_.expire(now_ns, shares_.time);
    release_abandoned();
    shared_.catch_up();
    any_size_.tick(now_ns);
    failed_.tick(now_ns);
    breaker_.tick(now_ns);
  }
  // Call this for every event of the dataplane.
  void on_event(const link::Event& event);
  // Whether the dataplane supports expressions, all policies and groups of any size.
  bool is_any_size() const { return active_ == &any_size_; }

  // Call this when the agent became reachable or unreachable, or when its path changed.
  void agent_changed(std::uint32_t slot) { active_->agent_changed(slot); }
  // Replaces the entries of the configuration in the address book. Call this also when the tenants
  // have changed.
  void configure(const std::vector<std::pair<Expression, AddressUse>>& uses);

  // An agent of another router has precedence over a capability with the same id. `is_claimed`
  // returns whether there is such an agent; refresh() must be called when it has been removed.
  // Matters only for dataplanes without link::kMemberGroups.
  void yield_to(std::function<bool(const Id&)> is_claimed) {
    small_.yield_to(std::move(is_claimed));
  }
  // Adds the routers of the cluster to the groups. They replace configured peers with the same
  // address. Call refresh() when a capability's members at other routers, or the paths to these
  // routers, have changed, and refresh_peers() when RouterMembers::has_told() has changed.
  void set_routers(const RouterMembers& routers);
  void refresh(const Id& capability);
  void refresh_peers() { active_->refresh_peers(); }
  // Holds the groups, or ends the hold. After a restart of the control plane, the dataplane still
  // has the earlier groups, with members at other routers that the control plane does not know yet.
  // From hold(true) until hold(false), the groups that existed at the first call remain unchanged
  // in the dataplane. The sweep, which would delete them, waits until flush() has rebuilt them all.
  void hold(bool held);

  // These functions implement the interface AddressLeases, which describes them.
  Result<std::uint32_t> lease(const Expression& expression, std::uint16_t tenant,
                              std::uint64_t now_ns, const Id& agent = {}) override;
  void for_each_agent(const Id& address, std::span<const std::uint16_t> tenants,
                      const std::function<bool(std::uint32_t slot)>& visit) const override {
    any_size_.for_each_agent(address, tenants, visit);
  }
  bool has_policy(const Id& address, std::uint16_t tenant) const override;

  AddressBook& book() { return book_; }
  const AddressBook& book() const { return book_; }
  const GroupKeeper& groups() const { return *active_; }
  const MemberGroups& any_size() const { return any_size_; }
  MemberGroups& any_size() { return any_size_; }
  FailedMembers& failed() { return failed_; }
  const FailedMembers& failed() const { return failed_; }
  CircuitBreaker& breaker() { return breaker_; }
  const CircuitBreaker& breaker() const { return breaker_; }
  SharedExpressions& shared() { return shared_; }

 private:
  // These functions implement the interface RegistryObserver, which describes them.
  void agent_removed(std::uint32_t slot) override {
    active_->agent_removed(slot);
    book_.agent_left(agents_.at(slot).id);
  }
  void member_added(std::uint32_t capability, std::uint32_t slot) override {
    active_->member_added(capability, slot);
  }
  void member_removed(std::uint32_t capability, std::uint32_t slot) override {
    active_->member_removed(capability, slot);
  }
  void set_changed(std::uint32_t slot, std::uint32_t before, std::uint32_t after) override {
    active_->set_changed(slot, before, after);
  }
  void release_abandoned();

  const AgentTable& agents_;
  Programmer& programmer_;
  Shares& shares_;
  AddressBook book_;
  Groups small_;
  MemberGroups any_size_;
  FailedMembers failed_;
  CircuitBreaker breaker_;
  SharedExpressions shared_;
  GroupKeeper* active_;
  const RouterMembers* routers_ = nullptr;
  std::unordered_set<Id, IdHash> elsewhere_;  // capabilities with members at other routers
  std::vector<Id> with_policy_;               // configured capabilities, for `small_`
  bool held_ = false;
};

}  // namespace sluice::controlplane
