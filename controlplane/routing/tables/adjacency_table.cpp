#include "controlplane/routing/tables/adjacency_table.hpp"

#include <algorithm>
#include <utility>

#include "sluice/route/capacity.hpp"

namespace sluice::controlplane {

namespace {

std::array<std::uint8_t, 16> wire_address(const IpAddress& ip) {
  std::array<std::uint8_t, 16> bytes{};
  if (ip.is_v4()) {
    store(bytes.data(), ip.v4_part());
  } else {
    bytes = ip.bytes;
  }
  return bytes;
}

}  // namespace

Result<std::uint32_t> AdjacencyTable::set(const AdjacencyKey& key, const AdjacencyValue& value) {
  if (key.port >= kMaxPorts || key.vlan > kMaxVlan || key.destination.is_unspecified())
    return fail(ErrorCode::kInvalidArgument,
                "the port, VLAN or address of a next hop is out of range");
  if (value.source.family() != key.destination.family())
    return fail(ErrorCode::kInvalidArgument,
                "the source and destination of a next hop are of different address families");
  if (value.state == AdjacencyState::kFree)
    return fail(ErrorCode::kInvalidArgument, "the state of a next hop is missing");
  if (value.ways.size() > link::kMaxWays)
    return fail(ErrorCode::kInvalidArgument, "a next hop has too many paths");
  std::uint32_t handle = find_any(key);
  if (value.backup != kNoIndex && (!is_valid(value.backup) || value.backup == handle))
    return fail(ErrorCode::kInvalidArgument,
                "the backup of a next hop must be another existing next hop");
  const bool fresh = handle == kNoIndex;
  if (fresh) handle = add(key, kMaxAdjacencies);
  if (handle == kNoIndex)
    return fail(ErrorCode::kExhausted, "the maximum number of adjacencies (next hops) is reached");
  Slot& slot = at(handle);
  if (!fresh && !slot.deleted && slot.value == value) return handle;
  AdjacencyValue state_only = slot.value;
  state_only.state = value.state;
  const bool content = fresh || slot.deleted || !(state_only == value);
  slot.deleted = false;
  const std::uint32_t old_backup = slot.value.backup;
  slot.value = value;
  if (value.backup != kNoIndex) refer(value.backup);
  if (old_backup != kNoIndex) release(old_backup);
  queue(handle, content);
  return handle;
}

std::uint32_t AdjacencyTable::pair(std::uint32_t first, std::uint32_t standby,
                                   std::uint32_t second) {
  if (!is_valid(first) || !is_valid(standby) || first == standby) return kNoIndex;
  std::uint32_t backup = standby;
  if (is_valid(second) && second != first && second != standby) backup = pair(second, standby);
  if (backup == kNoIndex) return kNoIndex;
  AdjacencyKey key = at(first).key;
  key.standby = standby;
  std::uint32_t handle = find_any(key);
  const bool is_new = handle == kNoIndex;
  if (is_new && pairs_ == kMaxPairs) return kNoIndex;
  if (is_new) handle = add(key, kMaxAdjacencies);
  if (handle == kNoIndex) return kNoIndex;
  Slot& slot = at(handle);
  if (!is_new && !slot.deleted && slot.value.backup == backup) return handle;
  const bool had_backup = !is_new && !slot.deleted;
  const std::uint32_t old_backup = slot.value.backup;
  refer(backup);
  slot.value.backup = backup;
  if (!had_backup) {
    ++pairs_;
    slot.value.first = first;
    slot.deleted = false;
    refer(first);
    refer(standby);
  }
  queue(handle, true);
  if (had_backup) release(old_backup);
  return handle;
}

void AdjacencyTable::release(std::uint32_t handle) {
  const Slot& slot = at(handle);
  const bool ends = is_pair(handle) && slot.references == 1 && !slot.deleted;
  if (ends) return dissolve(handle);
  HandleTable::release(handle);
}

// Deletes a pair. This must be done before the adjacencies that it refers to are deleted.
void AdjacencyTable::dissolve(std::uint32_t handle) {
  const AdjacencyValue value = at(handle).value;
  const std::uint32_t standby = at(handle).key.standby;
  at(handle).deleted = true;
  --pairs_;
  HandleTable::release(handle);
  for (const std::uint32_t named : {value.backup, standby, value.first})
    release(named);
}

void AdjacencyTable::remove(const AdjacencyKey& key) {
  const std::uint32_t handle = find_any(key);
  if (!is_valid(handle)) return;
  Slot& slot = at(handle);
  const std::uint32_t backup = slot.value.backup;
  slot.deleted = true;
  slot.value.backup = kNoIndex;  // otherwise two that back each other up would stay for ever
  if (slot.sent) {
    slot.content_changed = slot.content_changed || backup != kNoIndex;
    retiring_.push_back(handle);
    connection_.notify();
  } else {
    slot.value.state = AdjacencyState::kDown;
  }
  const bool unreferenced = slot.references == 0;
  if (backup != kNoIndex) release(backup);
  if (unreferenced) forget_if_deleted(handle);
}

std::uint32_t AdjacencyTable::find_sent(const AdjacencyKey& key) const {
  const std::uint32_t handle = find_any(key);
  return handle != kNoIndex && at(handle).sent ? handle : kNoIndex;
}

bool AdjacencyTable::is_hidden(std::uint32_t handle) const {
  return (at(handle).key.variant != 0 && !connection_.has_feature(link::kSourceVariants)) ||
         (is_pair(handle) && !sends_pairs());
}

std::uint32_t AdjacencyTable::sent_as(std::uint32_t handle) const {
  if (!is_hidden(handle)) return handle;
  if (is_pair(handle)) return sent_as(at(handle).value.first);
  AdjacencyKey first = at(handle).key;
  first.variant = 0;
  return find_any(first);
}

std::uint16_t AdjacencyTable::sent_port(std::uint32_t handle, std::uint16_t udp_port) const {
  return is_pair(handle) && !sends_pairs() ? at(first_of(handle)).value.probe_port : udp_port;
}

bool AdjacencyTable::stage_next(Stage& stage) {
  const std::uint32_t handle = next_change();
  if (handle == kNoIndex) return false;
  const Slot& slot = at(handle);
  if (!slot.used || is_hidden(handle)) return true;
  if (is_pair(handle)) {
    if (!slot.deleted) stage_pair(stage, handle);
    return true;
  }
  if (slot.sent && !slot.content_changed) {
    stage.add(link::CommandKind::kAdjacencyState).body.adjacency_state = {
        .handle = handle, .state = slot.value.state};
    return true;
  }
  const std::uint32_t backup = slot.value.backup;
  // The dataplane refuses an unknown backup, so the backup is sent first. It is sent without its
  // own backup, because two adjacencies may back each other up.
  if (backup != kNoIndex && !at(backup).sent) stage_set(stage, backup, false);
  stage_set(stage, handle, true);
  stage_probe(stage, handle);
  return true;
}

void AdjacencyTable::stage_probe(Stage& stage, std::uint32_t handle) const {
  const std::uint16_t port = at(handle).value.probe_port;
  if (port == 0 || dead_after_ms_ == 0 || !connection_.has_feature(link::kLinkProbes)) return;
  const std::uint8_t flows = at(handle).value.flows ? 1 : 0;
  const auto test = connection_.has_feature(link::kFlowTests) ? at(handle).value.flow_test
                                                              : link::FlowTest::kUnknown;
  stage.add(link::CommandKind::kAdjacencyProbe).body.adjacency_probe = {
      .handle = handle,
      .dead_after_ms = dead_after_ms_,
      .udp_port = port,
      .flows = flows,
      .flow_test = test};
}

// Adds a pair to the stage, after its adjacencies, because the dataplane refuses unknown handles.
void AdjacencyTable::stage_pair(Stage& stage, std::uint32_t handle) {
  Slot& slot = at(handle);
  if (slot.sent && !slot.content_changed) return;
  for (const std::uint32_t named : {slot.value.first, slot.key.standby, slot.value.backup}) {
    if (at(named).sent) continue;
    is_pair(named) ? stage_pair(stage, named) : stage_set(stage, named, false);
  }
  stage.add(link::CommandKind::kAdjacencyPair).body.adjacency_pair = {.handle = handle,
                                                                      .first = slot.value.first,
                                                                      .standby = slot.key.standby,
                                                                      .backup = slot.value.backup};
  slot.sent = true;
  slot.content_changed = false;
}

void AdjacencyTable::stage_set(Stage& stage, std::uint32_t handle, bool with_backup) {
  Slot& slot = at(handle);
  if (slot.value.ports != 0 && connection_.has_feature(link::kSeveralWays)) {
    auto& ways = stage.add(link::CommandKind::kAdjacencyWays).body.adjacency_ways;
    ways = {.handle = handle, .ports = slot.value.ports, .way = {}};
    std::ranges::copy(slot.value.ways, ways.way.begin());
  }
  auto& body = stage.add(link::CommandKind::kAdjacencySet).body.adjacency_set;
  body.handle = handle;
  body.port = slot.key.port;
  body.vlan = slot.key.vlan;
  body.state = slot.value.state;
  body.family = slot.key.destination.family();
  body.mac = slot.value.mac;
  body.mtu = slot.value.mtu;
  body.variant = slot.key.variant != 0 ? 1 : 0;
  body.backup = with_backup ? slot.value.backup : kNoIndex;
  body.source = wire_address(slot.value.source);
  body.destination = wire_address(slot.key.destination);
  slot.sent = true;
  if (with_backup) slot.content_changed = false;
}

bool AdjacencyTable::retire() {
  for (const std::uint32_t handle : std::exchange(retiring_, {})) {
    Slot& slot = at(handle);
    if (!slot.used || !slot.deleted) continue;
    slot.value.state = AdjacencyState::kDown;
    queue(handle, false);
  }
  return has_changes();
}

bool AdjacencyTable::stage_deletion(Stage& stage) {
  const std::uint32_t handle = next_deletion();
  if (handle == kNoIndex) return false;
  stage.add(link::CommandKind::kAdjacencyDelete).body.adjacency_delete.handle = handle;
  return true;
}

}  // namespace sluice::controlplane
