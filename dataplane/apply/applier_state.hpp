// Internals of the applier, shared by its files: applier.cpp (turn, bookkeeping, dispatch),
// apply_tables.cpp (routes, adjacencies), apply_groups.cpp (groups and their members),
// apply_small.cpp (everything else). Manager thread only.
#pragma once

#include <array>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "dataplane/apply/applier.hpp"
#include "dataplane/apply/image_intake.hpp"
#include "dataplane/apply/rule_intake.hpp"
#include "dataplane/apply/small_state.hpp"
#include "dataplane/table/tables.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::dataplane {

// Records the slot that a handle refers to, or kNoIndex.
inline void remember(std::vector<std::uint32_t>& slots, std::uint32_t handle, std::uint32_t slot) {
  if (handle >= slots.size()) slots.resize(handle + std::size_t{1}, kNoIndex);
  slots[handle] = slot;
}

struct Applier::State {
  using Refusal = std::optional<link::RefusedReason>;

  Tables& tables;
  const PortTable& ports;
  link::StatusRegion& status;
  EventSender& events;
  ApplyObserver& observer;

  // State of the current connection.
  link::Region* region = nullptr;
  std::optional<link::RingConsumer<link::Command, link::CommandRing::capacity>> commands;
  std::array<link::Command, RouteTable::kMaxBurst> burst{};  // private copies
  std::uint64_t sequence = 0;                                // of the current command; starts at 1
  bool begun = false;                                        // this connection has sent kBeginSync
  bool ended = false;                                        // this connection has sent kEndSync
  std::uint64_t ended_ns = 0;                                // when it did
  bool knows_all = false;                                    // it has started the sweep
  bool too_old = false;                                      // it has sent a group of release 0.1.0
  link::AdjacencyWays next_ways{};
  std::uint64_t next_ways_at = 0;              // sequence of the command to which they apply
  std::vector<std::uint32_t> adjacency_slots;  // slot by handle of this sync; kNoIndex: not set
  std::vector<std::uint32_t> group_slots;
  std::vector<std::uint32_t> member_slots;
  std::vector<std::uint32_t> group_handles;   // by slot; for kExplained
  std::vector<std::uint32_t> member_handles;  // by slot; for kExplained

  // State of the tables, which outlives connections.
  std::uint8_t sync_id = 0;
  SmallState published = SmallState::initial();  // the workers' snapshot was made from this
  SmallState wanted = SmallState::initial();
  std::set<IpAddress> old_peers;  // peers in `wanted` that the current sync has not sent yet
  LinkMarks links;
  bool small_dirty = false;
  bool is_stalled = false;  // the control plane
  bool adjacencies_dirty = false;
  std::uint64_t last_deletion_at = 0;  // `sequence` at the last await_workers()
  bool reclaiming = false;             // slots of groups could be freed now
  unsigned sweep_passes = 0;           // passes that are left to do
  bool sweep_broken_off = false;
  std::size_t swept = 0;
  RateLimit full_reports{1, 10 * kNsPerSecond};
  RateLimit full_ways{1, 10 * kNsPerSecond};
  RateLimit refusal_events{32, kNsPerSecond / 32};
  ImageIntake image;
  RuleIntake rules;

  // The routes of this burst that were checked, but are not in the table yet.
  struct RouteBurst {
    unsigned n = 0;
    std::array<Id, RouteTable::kMaxBurst> ids;
    std::array<Action, RouteTable::kMaxBurst> actions;
    std::array<std::uint64_t, RouteTable::kMaxBurst> sequences;
  } pending;

  State(Tables& t, const PortTable& p, link::StatusRegion& s, EventSender& e, ApplyObserver& o)
      : tables(t), ports(p), status(s), events(e), observer(o), image(t, s, e), rules(t, s, e) {}

  void apply(const link::Command& command);
  Refusal dispatch(const link::Command& command);
  void refuse(const link::Command& command, link::RefusedReason reason);
  void refuse(std::uint64_t at, link::CommandKind kind, link::RefusedReason reason,
              std::uint32_t handle, const Id& id,
              link::ObjectKind object = link::ObjectKind::kRoutes);
  link::RefusedReason refuse_old_group();
  void table_full();
  void count_event(link::EventKind kind, std::uint64_t count);
  void maintain();
  void publish_small();

  // Implemented in apply_tables.cpp:
  Refusal add_route(const link::RouteSet& body);
  void flush_routes();
  Refusal delete_route(const link::RouteDelete& body);
  Refusal set_adjacency(const link::AdjacencySet& body);
  Refusal set_adjacency_state(const link::AdjacencyStateSet& body);
  void await_workers();
  Refusal delete_adjacency(std::uint32_t handle);
  Refusal probe_adjacency(const link::AdjacencyProbe& body);
  Refusal pair_adjacencies(const link::AdjacencyPair& body);
  Refusal add_to_image(const link::ImageAdjacency& body);
  Refusal commit_object(const link::ObjectRef& body);
  Refusal commit_image(const link::ObjectRef& body);
  Refusal drop_object(link::ObjectKind kind);
  std::uint32_t adjacency_slot(std::uint32_t handle) const;  // kNoIndex if the handle is invalid

  // Implemented in apply_groups.cpp:
  Refusal set_member(const link::MemberSet& body);
  Refusal set_member_state(const link::MemberStateSet& body);
  Refusal delete_member(std::uint32_t handle);
  Refusal define_group(const link::GroupDefine& body);
  Refusal delete_group(std::uint32_t handle);
  Refusal write_slots(const link::GroupSlots& body);
  Refusal set_slot_count(const link::GroupCount& body);
  Refusal explain(const link::Explain& body);
  Refusal read_gauges(const link::ReadGauges& body);
  std::uint64_t gauge(link::Gauge which, std::uint32_t of) const;
  std::uint32_t member_slot(std::uint32_t handle) const;
  void explain_choice(const link::Explain& asked, std::uint32_t group,
                      link::Explained& answer) const;
  std::uint32_t group_slot(std::uint32_t handle) const;

  // Implemented in apply_small.cpp:
  Refusal begin_sync(std::uint8_t new_sync_id);
  Refusal end_sync();
  Refusal start_sweep();
  Refusal set_hash_key(const std::array<std::uint8_t, 16>& bytes);
  Refusal set_local_address(const link::LocalAddress& body);
  void drop_old_peers();
  Refusal set_peer(const link::PeerAddress& body);
  Refusal set_tenant(const link::TenantSet& body);
  Refusal allow_tenant(const link::TenantAllow& body);
  void clear_counters();
  Refusal start_trace(const link::TraceStart& body);
};

}  // namespace sluice::dataplane
