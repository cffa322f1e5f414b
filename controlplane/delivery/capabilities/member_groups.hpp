// Keeps the groups of any size up to date (GroupWriter), for dataplanes with link::kMemberGroups.
// Knows which agents have which address: a name that they offer, or an expression that holds for
// their set of capabilities, which is evaluated once for each set. An agent that joins or leaves
// changes only its own slots. An agent that leaves becomes unusable at once; its slots are removed
// later, in steps. A group counts against the share of a tenant that causes it, and waits while
// there is no room in that share. Control thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/delivery/capabilities/address_index.hpp"
#include "controlplane/delivery/capabilities/far_members.hpp"
#include "controlplane/delivery/capabilities/group_keeper.hpp"
#include "controlplane/delivery/capabilities/group_writer.hpp"
#include "controlplane/delivery/capabilities/senders.hpp"
#include "controlplane/delivery/capabilities/tenant_turns.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/shared_addresses.hpp"

namespace sluice::controlplane {

struct Address {
  Id id;
  std::string text;  // may be empty while only other routers have members
  std::vector<AddressGroup> groups;
  // Positions in `groups` of those whose senders may address agents of a tenant; sorted.
  std::vector<std::pair<std::uint16_t, std::uint32_t>> by_tenant;
  std::vector<std::uint16_t> tenants;  // of members, also of earlier ones; sorted
  std::uint32_t agents = 0;            // of this router
  std::uint32_t placed = 0;            // agents of this router to which there is a path
  // Agents of this router whose paths the kernel has not reported yet.
  std::uint32_t undecided = 0;
  PeerWeights behind;            // agents of configured peers
  std::vector<FarMember> far;    // sorted by tenant
  std::uint16_t queued_for = 0;  // the tenant in whose turn it is updated
  bool queued = false;
  bool held = false;
  bool reshape = false;       // tenants, settings or senders have changed
  bool removed = false;       // the expression is not used any more; kept while sets refer to it
  bool counted = false;       // is an expression: see MemberGroups::fits()
  bool needs_roster = false;  // a count did not describe its members at some time
};

// Visits the groups whose members may be agents of this tenant.
void for_each_group(Address& address, std::uint16_t tenant, const auto& visit) {
  const auto tenant_of = [](const auto& entry) { return entry.first; };
  for (const auto& entry : std::ranges::equal_range(address.by_tenant, tenant, {}, tenant_of))
    if (address.groups[entry.second].filled) visit(address.groups[entry.second]);
}

class MemberGroups final : public GroupKeeper {
 public:
  struct Parts {
    const Directory& directory;
    const Forwarding& forwarding;
    const Peers& peers;
    Programmer& programmer;
    const Tenants& tenants;
    const AddressBook& book;
    Shares& shares;
  };
  explicit MemberGroups(const Parts& parts);

  void set_router(const Id& router, const CapabilitySecrets& secrets) {
    writer_.set_router(router, secrets);
  }
  void set_routers(const RouterMembers& routers) { far_.set_routers(routers); }
  // Sets the function that is called when flush() should be called from the event loop.
  void on_dirty(std::function<void()> request_flush) { request_flush_ = std::move(request_flush); }

  // Call this every second or more often: agents that are being drained lose their routing keys
  // after a while.
  void tick(std::uint64_t now_ns);
  void tenants_changed();              // of the configuration
  void address_changed(const Id& id);  // in the address book
  // Brings this address up to date now. Returns false if the sender's share has no room for it.
  bool settle(const Id& id, std::uint16_t sender);
  // See CapabilityGroups::when_flushed().
  void when_flushed(std::optional<std::uint16_t> tenant, std::function<void()> callback);

  // These functions implement the interface GroupKeeper, which describes them.
  void start() override;
  void stop() override;
  void agent_changed(std::uint32_t slot) override;
  void refresh(const Id& capability) override;
  void refresh_peers() override;
  void hold(bool held) override;
  bool flush() override;
  std::size_t count() const override { return addresses_.size(); }
  std::vector<ShownMember> members(const Id& capability, std::size_t most) const override;

  const Address* find(const Id& id) const;
  std::optional<ShownMember> shown(std::uint32_t member) const;  // nullopt: there is none
  // Visits this router's agents of these tenants that have the address, some of them twice, until
  // `visit` returns false. Visits none while the first tenant, which asks, is short of time.
  void for_each_agent(const Id& address, std::span<const std::uint16_t> tenants,
                      const std::function<bool(std::uint32_t slot)>& visit) const;
  // Returns the agent at this endpoint that has the address; kNoIndex: there is none, or the tenant
  // of that host is short of time.
  std::uint32_t find_agent(const Id& address, const Endpoint& endpoint) const;
  // Whether the members take turns in all groups of this one, and at least half of a sample of each
  // are usable and well. So no conversation moves, and few members never get the load of many.
  bool can_spare(std::uint32_t slot, const std::function<bool(std::uint32_t slot)>& is_well) const;
  // Returns how many agents of this router fit an expression and can be reached, by tenant.
  // `changed` is called when these numbers have changed.
  Fits fits(const Id& expression) const;
  void on_fits(std::function<void(const Id& expression)> changed) {
    fits_changed_ = std::move(changed);
  }
  // Returns what other routers must know about this router's members of an address. `changed` is
  // called for each roster that exists, and whenever one may have changed; it must not call
  // roster().
  OwnRoster roster(const RosterKey& key) const;
  void on_roster(std::function<void(const RosterKey&)> changed);
  // Returns the handles of up to `count` members of a roster that can take a turn.
  std::vector<std::uint32_t> sample(const RosterKey& key, std::size_t count) const;
  void set_load(const RosterKey& key, std::uint8_t load);
  // The loads of the rosters, unless they are 0.
  const std::map<RosterKey, std::uint8_t>& loads() const { return loads_; }
  // Takes a member out of the choice, or back into it. The member keeps its slots.
  void set_usable(std::uint32_t slot, bool usable);
  // Takes a member out of the rotation of one address, or puts it back; see AddressGroup::ejected.
  // The ejection also ends when the member leaves the address.
  void set_ejected(const Id& address, std::uint32_t slot, bool ejected);
  bool is_ejected(const Id& address, std::uint32_t slot) const;
  // Returns whether this agent is a member of the address.
  bool is_member(const Id& address, std::uint32_t slot) const;
  struct ReplicaCount {
    std::uint32_t registered = 0;
    std::uint32_t available = 0;  // These are usable and not drained, but may be ejected.
  };
  // Counts this router's replicas, up to Roster::kMaxReplicas.
  ReplicaCount count_replicas(const RosterKey& key) const;
  // Makes other routers stop choosing an agent that is about to be removed here. If the agent
  // stays, they resume a second after `remove_ns`.
  void note_departing(const Id& agent, std::uint64_t remove_ns);
  const GroupWriter& writer() const { return writer_; }
  // Returns the handle that this agent has as a member; kNoIndex if it is none.
  std::uint32_t member_of(std::uint32_t slot) const {
    const bool is_member = slot < seats_.size() && seats_[slot].place == Place::kMember;
    return is_member ? seats_[slot].member : kNoIndex;
  }

 private:
  // These functions implement the interface RegistryObserver, which describes them.
  void set_changed(std::uint32_t slot, std::uint32_t before, std::uint32_t after) override;

  // All agents of a tenant that have the same set of capabilities.
  struct Cohort {
    std::uint32_t agents = 0;
    MemberTraits traits;
    std::vector<std::uint32_t> addresses;  // sorted
  };
  enum class Place : std::uint8_t { kNone, kUndecided, kNoPath, kMember };
  struct Seat {  // of an agent of this router
    std::uint32_t set = Capabilities::kNoSet;
    std::uint32_t member = kNoIndex;
    Place place = Place::kNone;
    bool away = false;  // the host does not answer
  };
  struct Leaver {
    Seat seat;
    std::uint16_t tenant = 0;
    std::vector<std::uint32_t> addresses;  // whose groups still have the member
  };

  std::uint32_t number_of(const Id& id, const std::string& text);
  Cohort& open(std::uint32_t set);
  void close(std::uint32_t set);

  void for_each_address(std::span<const std::uint32_t> addresses, std::uint16_t tenant,
                        const auto& visit);
  void admit(std::uint32_t slot, std::uint32_t set);
  void move(std::uint32_t slot, std::uint32_t set);
  void dismiss(std::uint32_t slot);
  bool may_have_moved(const Leaver& leaver) const;
  void hand_over(const Id& id, Leaver leaver);
  void finish_leaving(const Id& id);
  void free_handle(const Id& id);
  void remove_member(std::uint32_t member);
  void set_traits(std::uint32_t member, const MemberTraits& traits);
  bool serves(const AddressGroup& group, std::uint32_t member) const;
  bool drain(std::uint32_t slot);
  std::size_t tidy(Leaver& leaver, std::size_t most);
  MemberSpec spec_of(std::uint32_t slot) const;
  void take_place(std::uint32_t slot, Seat& seat);

  static void count(Address& address, Place place, int sign);
  void join(std::uint32_t number, const Seat& seat, std::uint16_t tenant);
  void leave(std::uint32_t number, const Seat& seat, std::uint16_t tenant);
  void note_tenant(std::uint32_t number, std::uint16_t tenant);
  bool is_away(std::uint32_t slot) const;
  void note_fit(std::uint32_t number, const Seat& seat, std::uint16_t tenant, int sign);
  void change_behind(std::uint32_t slot, std::uint32_t set, int sign);
  void weigh_peer(std::uint32_t number, const Agent& agent, int change);

  // An entry of `dirty_`: the number of an address, or of a waiter for the entries before it.
  struct Task {
    std::uint32_t number = 0;
    bool is_waiter = false;
  };
  struct Waiter {
    std::size_t tasks_left = 0;
    std::function<void()> callback;
  };
  void pass_waiter(std::uint32_t number);
  void request_flush();
  void touch(std::uint32_t number, std::uint16_t tenant = 0);

  // Implemented in member_rosters.cpp:
  std::optional<std::uint32_t> listed_drain_s(const Id& address) const;
  bool keeps_keys(std::uint32_t member, std::uint32_t drain_s) const;
  bool is_usable(std::uint32_t slot) const;
  std::set<std::uint32_t> replicas_of(const RosterKey& key) const;
  void note_roster(std::uint32_t number, std::uint16_t tenant) const;
  void note_rosters(std::uint32_t number) const;
  void announce_usability(std::uint32_t slot);
  void expire_departures();
  void usability_changed(std::uint32_t slot);

  // Implemented in member_addresses.cpp:
  bool has_members(const Address& address) const;
  std::size_t update(std::uint32_t number);
  std::size_t build(std::uint32_t number, AddressGroup& group);
  std::vector<AddressGroup> reshape(std::uint32_t number);
  void make_groups(std::uint32_t number);
  void fill(std::uint32_t number, AddressGroup& group) const;
  bool holds(std::uint32_t number, std::uint32_t slot) const;
  void visit_holders(std::uint32_t number, std::span<const std::uint16_t> tenants,
                     const std::function<bool(std::uint32_t slot)>& visit) const;
  void drop_groups(std::uint32_t number);
  void forget(std::uint32_t number);

  void add_payers(std::uint32_t number, std::uint16_t sender, AddressGroup& group) const;
  std::optional<std::uint16_t> find_payer(const AddressGroup& group) const;
  bool charge(AddressGroup& group);
  void refund(AddressGroup& group);
  void crowd_out(std::uint32_t number, AddressGroup& group);
  void retry_crowded();

  AddressIndex::Scope scope_of(const BookedAddress& booked) const;
  std::vector<std::uint32_t> candidates(std::uint32_t number, const AddressIndex::Scope& scope,
                                        const AddressIndex::Scope* except) const;
  void enlist(std::uint32_t number, std::span<const std::uint32_t> slots);
  void delist(std::uint32_t number, std::vector<std::uint32_t> slots);
  void rescope(std::uint32_t number, const BookedAddress& booked);
  void remove_expression(std::uint32_t number);

  const AgentTable& agents_;
  const Forwarding& forwarding_;
  Programmer& programmer_;
  const AddressBook& book_;
  Shares& shares_;
  AddressIndex index_;
  GroupWriter writer_;
  FarMembers far_;
  Senders senders_;
  SlotArray<Address> addresses_;
  std::unordered_map<Id, std::uint32_t, IdHash> by_id_;
  std::vector<Cohort> cohorts_;  // by set
  ChunkedArray<Seat> seats_;     // by slot of the agent
  std::unordered_map<Id, Leaver, IdHash> leavers_;
  std::deque<Id> leaving_;       // keys of leavers_, some of which are gone
  std::vector<Id> handed_over_;  // further keys of leavers_; see hand_over()
  struct Retired {
    std::uint32_t member = 0;
    std::uint32_t serial = 0;  // The agent may return and leave again.
  };
  std::unordered_map<Id, Retired, IdHash> retired_;
  std::uint32_t retirements_ = 0;
  TenantTurns<Task> dirty_;
  SlotArray<Waiter> waiters_;
  std::set<std::uint32_t> crowded_;  // addresses with a group that waits for room
  std::uint32_t retry_from_ = 0;     // in crowded_
  struct Drain {
    std::uint64_t since_ns = 0;
    bool done = false;  // the member has no routing keys any more
  };
  std::unordered_map<std::uint32_t, Drain> drains_;                      // by member
  std::unordered_map<std::uint32_t, std::uint64_t> departing_until_ns_;  // by member
  std::unordered_map<std::uint32_t, Fits> fits_;                         // by expression
  std::map<RosterKey, std::uint8_t> loads_;
  std::set<std::pair<std::uint32_t, std::uint32_t>> ejected_;  // address and member
  std::function<void(const Id&)> fits_changed_;
  std::function<void(const RosterKey&)> roster_changed_;
  std::uint64_t now_ns_ = 0;
  bool active_ = false;
  bool flush_requested_ = false;
  std::function<void()> request_flush_;
};

}  // namespace sluice::controlplane
