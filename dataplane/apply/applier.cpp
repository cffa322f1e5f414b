#include "dataplane/apply/applier.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <utility>

#include "dataplane/apply/applier_state.hpp"
#include "dataplane/apply/command_check.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::dataplane {

namespace {

using link::CommandKind;
using link::RefusedReason;

constexpr std::uint32_t kCommandBurst = RouteTable::kMaxBurst;
// The amount of each task per turn: about a tenth of a millisecond, because the manager has other
// duties.
constexpr unsigned kSweepStep = 4096;
constexpr unsigned kReclaimStep = 4096;
constexpr unsigned kPruneStep = 16'384;
constexpr unsigned kFilterStep = 16'384;

std::uint32_t handle_of(const link::Command& command) noexcept {
  switch (command.header.kind) {
    case CommandKind::kRouteSet:
      return command.body.route_set.handle;
    case CommandKind::kAdjacencySet:
      return command.body.adjacency_set.handle;
    case CommandKind::kAdjacencyState:
      return command.body.adjacency_state.handle;
    case CommandKind::kAdjacencyDelete:
      return command.body.adjacency_delete.handle;
    case CommandKind::kAdjacencyProbe:
      return command.body.adjacency_probe.handle;
    case CommandKind::kAdjacencyPair:
      return command.body.adjacency_pair.handle;
    case CommandKind::kAdjacencyWays:
      return command.body.adjacency_ways.handle;
    case CommandKind::kGroupBegin:
      return command.body.group_begin.handle;
    case CommandKind::kGroupMember:
      return command.body.group_member.group;
    case CommandKind::kGroupCommit:
    case CommandKind::kGroupDelete:
      return command.body.group.handle;
    case CommandKind::kMemberSet:
      return command.body.member_set.member;
    case CommandKind::kMemberState:
      return command.body.member_state.member;
    case CommandKind::kMemberDelete:
      return command.body.member.member;
    case CommandKind::kGroupDefine:
      return command.body.group_define.group;
    case CommandKind::kGroupSlots:
      return command.body.group_slots.group;
    case CommandKind::kGroupCount:
      return command.body.group_count.group;
    default:
      return kNoIndex;
  }
}

link::ObjectKind object_of(const link::Command& command) noexcept {
  const CommandKind kind = command.header.kind;
  const bool named = kind == CommandKind::kObjectCommit || kind == CommandKind::kObjectDrop;
  return named ? command.body.image.kind : link::ObjectKind::kRoutes;
}

Id id_of(const link::Command& command) noexcept {
  switch (command.header.kind) {
    case CommandKind::kRouteSet:
      return command.body.route_set.id;
    case CommandKind::kRouteDelete:
      return command.body.route_delete.id;
    case CommandKind::kGroupBegin:
      return command.body.group_begin.capability;
    case CommandKind::kGroupMember:
      return command.body.group_member.id;
    case CommandKind::kMemberSet:
      return command.body.member_set.id;
    case CommandKind::kGroupDefine:
      return command.body.group_define.key;
    case CommandKind::kExplain:
      return command.body.explain.key;
    default:
      return {};
  }
}

}  // namespace

Applier::Applier(Tables& tables, const PortTable& ports, link::StatusRegion& status,
                 EventSender& events, ApplyObserver& observer)
    : state_(std::make_unique<State>(tables, ports, status, events, observer)) {
  state_->publish_small();
}
Applier::~Applier() = default;

void Applier::assume(std::uint16_t message_port, std::span<const std::vector<IpAddress>> local) {
  SmallState& small = state_->wanted;
  small.settings.message_port = message_port;
  for (std::size_t port = 0; port < std::min<std::size_t>(local.size(), kMaxPorts); ++port) {
    const auto& addresses = local[port];
    const auto n = std::min<std::size_t>(addresses.size(), kMaxLocalAddressesPerPort);
    small.local[port] = {addresses.begin(), addresses.begin() + static_cast<std::ptrdiff_t>(n)};
  }
  state_->publish_small();
}

void Applier::ports_changed(std::uint32_t gone) {
  const SmallState fresh = SmallState::initial();
  for (; gone != 0; gone &= gone - 1) {
    const auto port = static_cast<std::size_t>(std::countr_zero(gone));
    state_->wanted.source_guard[port] = fresh.source_guard[port];
    state_->wanted.routers[port] = fresh.routers[port];
    state_->wanted.local[port].clear();
  }
  state_->publish_small();
}

void Applier::attach(link::Region& region) {
  state_->region = &region;
  state_->commands.emplace(region.commands);
  state_->is_stalled = false;
  state_->sequence = state_->next_ways_at = state_->last_deletion_at = 0;
  state_->begun = state_->ended = state_->knows_all = state_->too_old = false;
  state_->publish_small();
}

void Applier::set_stalled(bool is_stalled) {
  state_->is_stalled = is_stalled;
  state_->publish_small();
}

void Applier::stand_by(bool on) noexcept {
  state_->rules.stand_by(on);
}

void Applier::detach() {
  state_->region = nullptr;
  state_->commands.reset();
  // Discards the entries that an unfinished sync has sent; the workers keep the published ones.
  if (!state_->ended) state_->wanted = state_->published;
  state_->image.forget();
  state_->rules.forget();
  state_->begun = state_->ended = false;
  state_->publish_small();
}

Applier::Progress Applier::run(std::uint32_t budget) {
  State& s = *state_;
  if (!s.ended && s.rules.has_lost_first_offer()) return Progress::kRulesLost;
  bool ok = true;
  bool more = false;
  if (s.commands) {
    std::uint32_t done = 0;
    while (done < budget) {
      const std::uint32_t n = s.commands->pop(s.burst.data(), kCommandBurst, ok);
      if (n == 0) break;
      for (std::uint32_t i = 0; i < n; ++i)
        s.apply(s.burst[i]);
      done += n;
    }
    s.flush_routes();
    if (s.small_dirty && s.ended) s.publish_small();
    if (done > 0) {
      link::add(s.status.tables.commands_applied, done);
      // Pairs with the control plane's acquire load: when it sees this number, the tables have
      // changed.
      std::atomic_ref(s.region->applied_sequence).store(s.sequence, std::memory_order_release);
    }
    if (!ok) return Progress::kCorrupt;
    more = s.commands->available(ok) > 0;
  }
  if (s.adjacencies_dirty) {
    s.adjacencies_dirty = false;
    s.observer.adjacencies_changed();
  }
  s.maintain();
  const bool pruning = s.image.turn(kPruneStep);
  s.rules.turn(monotonic_ns());
  const bool filtering = !s.tables.tend_filter(kFilterStep);
  const bool working = pruning || filtering || s.sweep_passes > 0 || s.reclaiming;
  return more || working ? Progress::kMore : Progress::kIdle;
}

void Applier::State::maintain() {
  reclaiming = tables.reclaim(kReclaimStep);
  if (sweep_passes == 0 || !tables.sweep(sync_id, kSweepStep, swept)) return;
  if (--sweep_passes > 0) return;
  count_event(link::EventKind::kSweepDone, swept);
  spdlog::info("event=sweep_done epoch={} removed={}", sync_id, swept);
}

void Applier::State::apply(const link::Command& command) {
  ++sequence;
  // Only routes are collected for a burst; before any other command, the collected routes are
  // written to the table.
  if (command.header.kind != CommandKind::kRouteSet) flush_routes();
  Refusal refusal;
  if (!known_kind(command.header.kind)) {
    refusal = RefusedReason::kBadKind;
  } else if (!well_formed(command, ports.count)) {
    refusal = RefusedReason::kBadField;
  } else if (command.header.kind != CommandKind::kBeginSync &&
             (!begun || command.header.sync_id != sync_id)) {
    refusal = RefusedReason::kWrongSyncId;
  } else {
    refusal = dispatch(command);
  }
  if (refusal) refuse(command, *refusal);
}

Applier::State::Refusal Applier::State::dispatch(const link::Command& command) {
  const auto& body = command.body;
  switch (command.header.kind) {
    case CommandKind::kRouteSet:
      return add_route(body.route_set);
    case CommandKind::kRouteDelete:
      return delete_route(body.route_delete);
    case CommandKind::kBeginSync:
      return begin_sync(command.header.sync_id);
    case CommandKind::kEndSync:
      return end_sync();
    case CommandKind::kSweep:
      return start_sweep();
    case CommandKind::kNameMatch:
      return rules.set_match(body.name_match, sync_id);
    case CommandKind::kHashKey:
      return set_hash_key(body.hash_key);
    case CommandKind::kRouterId:
      wanted.router_id = body.router_id;
      break;
    case CommandKind::kAdjacencySet:
      return set_adjacency(body.adjacency_set);
    case CommandKind::kAdjacencyState:
      return set_adjacency_state(body.adjacency_state);
    case CommandKind::kAdjacencyDelete:
      return delete_adjacency(body.adjacency_delete.handle);
    case CommandKind::kAdjacencyProbe:
      return probe_adjacency(body.adjacency_probe);
    case CommandKind::kAdjacencyPair:
      return pair_adjacencies(body.adjacency_pair);
    case CommandKind::kAdjacencyWays:
      next_ways = body.adjacency_ways;
      next_ways_at = sequence + 1;
      return {};
    case CommandKind::kGroupBegin:
    case CommandKind::kGroupMember:
    case CommandKind::kGroupCommit:
      return refuse_old_group();
    case CommandKind::kGroupDelete:
      return delete_group(body.group.handle);
    case CommandKind::kLocalAddress:
      return set_local_address(body.local_address);
    case CommandKind::kPeerAddress:
      return set_peer(body.peer_address);
    case CommandKind::kTenantSet:
      return set_tenant(body.tenant_set);
    case CommandKind::kTenantAllow:
      return allow_tenant(body.tenant_allow);
    case CommandKind::kTenantDelete:
      wanted.tenants.erase(body.tenant.tenant);
      break;
    case CommandKind::kPortSettings:
      wanted.source_guard[body.port_settings.port] = body.port_settings.source_guard == 1;
      wanted.routers[body.port_settings.port] = body.port_settings.routers == 1;
      break;
    case CommandKind::kSettings:
      wanted.settings = body.settings;
      break;
    case CommandKind::kTraceStart:
      return start_trace(body.trace_start);
    case CommandKind::kTraceStop:
      tables.publish(std::unique_ptr<const TraceFilter>());
      observer.trace_changed(0, 0);
      return {};
    case CommandKind::kCountersClear:
      clear_counters();
      return {};
    case CommandKind::kImageBegin:
      return image.begin(body.image_begin);
    case CommandKind::kImageAdjacency:
      return add_to_image(body.image_adjacency);
    case CommandKind::kObjectCommit:
      return commit_object(body.image);
    case CommandKind::kObjectDrop:
      return drop_object(body.image.kind);
    case CommandKind::kMemberSet:
      return set_member(body.member_set);
    case CommandKind::kMemberState:
      return set_member_state(body.member_state);
    case CommandKind::kMemberDelete:
      return delete_member(body.member.member);
    case CommandKind::kGroupDefine:
      return define_group(body.group_define);
    case CommandKind::kGroupSlots:
      return write_slots(body.group_slots);
    case CommandKind::kGroupCount:
      return set_slot_count(body.group_count);
    case CommandKind::kExplain:
      return explain(body.explain);
    case CommandKind::kReadGauges:
      return read_gauges(body.read_gauges);
  }
  small_dirty = true;
  return {};
}

void Applier::State::refuse(const link::Command& command, RefusedReason reason) {
  refuse(sequence, command.header.kind, reason, handle_of(command), id_of(command),
         object_of(command));
}

// Counts every refusal, but limits the rate of the events that report one.
void Applier::State::refuse(std::uint64_t at, CommandKind kind, RefusedReason reason,
                            std::uint32_t handle, const Id& id, link::ObjectKind object) {
  link::add(status.tables.commands_refused, 1);
  if (reason == RefusedReason::kTableFull) table_full();
  // The control plane must learn that the image is not in use; otherwise it would never send the
  // routes that the image covers.
  const bool surely = kind == CommandKind::kImageBegin || kind == CommandKind::kObjectCommit;
  if (!surely && !refusal_events.allow(monotonic_ns())) return;
  link::Event event{};
  event.kind = link::EventKind::kCommandRefused;
  auto& body = event.body.refused;
  body.sequence = at;
  body.kind = kind;
  body.reason = reason;
  body.object = object;
  body.handle = handle;
  body.id = id;
  surely ? events.send_surely(event) : static_cast<void>(events.send(event));
}

// Only a control plane of release 0.1.0 sends these commands, and nothing else reveals its release.
// The connection stays: its other commands work, and it would connect again at once and repeat the
// whole sync. It logs kBadKind as an error and does not repeat the command.
RefusedReason Applier::State::refuse_old_group() {
  if (!std::exchange(too_old, true)) {
    spdlog::error(
        "event=controlplane_too_old reason=\"this dataplane rejects the capabilities of a control "
        "plane of release 0.1.0\" effect=\"messages to capabilities are not delivered\" "
        "remedy=\"upgrade sluice-controlplane and restart it\"");
  }
  return RefusedReason::kBadKind;
}

// Reports this at a limited rate, not for every command: a table may remain full while entries are
// added and deleted.
void Applier::State::table_full() {
  if (!full_reports.allow(monotonic_ns())) return;
  const RouteTable* routes = tables.route_table();
  count_event(link::EventKind::kTableFull, routes != nullptr ? routes->size() : 0);
  spdlog::error("event=table_full routes={} adjacencies={} groups={} suppressed={}",
                routes != nullptr ? routes->size() : 0, tables.adjacencies.size(),
                tables.group_slots.size(), full_reports.take_refused());
}

void Applier::State::count_event(link::EventKind kind, std::uint64_t count) {
  link::Event event{};
  event.kind = kind;
  event.body.counted.count = count;
  event.body.counted.sync_id_or_token = sync_id;
  events.send(event);
}

bool Applier::has_commands() {
  bool ok = true;
  return state_->commands && (state_->commands->available(ok) > 0 || !ok);
}

bool Applier::prepare_wait() {
  if (state_->sweep_passes > 0 || state_->image.working()) return false;
  return !state_->commands || state_->commands->prepare_wait();
}
void Applier::cancel_wait() {
  if (state_->commands) state_->commands->cancel_wait();
}

void Applier::offer(link::ObjectKind kind, const link::ObjectId& id, UniqueFd file) {
  if (kind == link::ObjectKind::kRules) return state_->rules.offer(id, std::move(file));
  if (kind == link::ObjectKind::kRoutes) return state_->image.objects().offer(id, std::move(file));
  refuse_unknown_kind(state_->events, kind, id);
}
int Applier::image_fd() const noexcept {
  return state_->image.objects().fd();
}

bool Applier::is_programmed() const {
  State& s = *state_;
  const bool complete = s.ended && (s.knows_all || monotonic_ns() >= s.ended_ns + kAllRoutesNs);
  return complete && s.rules.is_complete();
}

std::uint8_t Applier::sync_id() const {
  return state_->sync_id;
}
std::vector<IpAddress> Applier::addresses(std::uint16_t port) const {
  const auto& local = state_->published.local[port];
  return {local.begin(), local.end()};
}

const link::Settings& Applier::settings() const {
  return state_->published.settings;
}
const LinkMarks& Applier::links() const {
  return state_->links;
}

void Applier::publish_status() {
  auto& info = state_->status.tables;
  const auto put = [](std::uint64_t& field, std::uint64_t value) {
    std::atomic_ref(field).store(value, std::memory_order_relaxed);
  };
  const Tables& tables = state_->tables;
  if (const RouteTable* routes = state_->tables.route_table(); routes != nullptr) {
    put(info.routes, routes->size());
    put(info.route_table_bytes, routes->memory_bytes());
    const bool direct = routes->access() == HashAccess::kDirect;
    std::atomic_ref(state_->status.lookups)
        .store(direct ? link::Lookups::kDirect : link::Lookups::kLibrary,
               std::memory_order_relaxed);
  }
  const ImageTable* image = tables.image();
  put(info.image_entries, image != nullptr ? image->loaded()->view.entries() : 0);
  put(info.image_bytes, image != nullptr ? image->loaded()->memory.mapped_bytes() : 0);
  put(info.image_number, image != nullptr ? image->number() : 0);
  put(info.routes_deleted, tables.deletion_marks());
  put(info.routes_capacity, tables.limits().routes);
  put(info.adjacencies, tables.adjacencies.size());
  put(info.adjacencies_capacity, tables.adjacencies.capacity());
  put(info.groups, tables.group_slots.size());
  put(info.groups_capacity, tables.group_slots.capacity());
  put(info.grace_pending, tables.pending());
  auto& members = state_->status.members;
  put(members.members, tables.members.size());
  put(members.members_capacity, tables.members.capacity());
  put(members.slot_bytes, tables.group_slots.memory().used() * kGroupSlotBytes);
  put(members.slot_bytes_capacity, tables.group_slots.memory().capacity() * kGroupSlotBytes);
}

}  // namespace sluice::dataplane
