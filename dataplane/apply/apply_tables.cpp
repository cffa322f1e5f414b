// Commands for routes and adjacencies: translates handles to slots, and checks contents against the
// tables.
#include <optional>

#include <spdlog/spdlog.h>

#include "dataplane/apply/applier_state.hpp"
#include "sluice/base/bit_set.hpp"
#include "sluice/route/adjacency.hpp"

namespace sluice::dataplane {

using link::RefusedReason;

namespace {

// `Line` is an adjacency or one of its ways.
template <class Line>
void write_l2(Line& line, const MacAddress& to, const MacAddress& from, std::uint16_t vlan_id,
              Family family) {
  EthernetHeader ethernet{};
  ethernet.destination = to;
  ethernet.source = from;
  const Big16 ip_type(family == Family::kIpv4 ? kEtherTypeIpv4 : kEtherTypeIpv6);
  ethernet.type = vlan_id == 0 ? ip_type : Big16(kEtherTypeVlan);
  store(line.l2.data(), ethernet);
  line.l2_bytes = sizeof ethernet;
  if (vlan_id == 0) return;
  const VlanHeader vlan{.control = Big16(vlan_id), .type = ip_type};
  store(line.l2.data() + sizeof ethernet, vlan);
  line.l2_bytes += sizeof vlan;
}

Ways ways_of(const link::AdjacencyWays& body, const PortTable& ports, Family family) {
  Ways ways{.ports = body.ports};
  for (const link::Way& told : body.way) {
    if (told.weight == 0) break;
    Ways::Way& way = ways.way[ways.count++];
    write_l2(way, told.mac, ports.port[told.port].mac, ports.port[told.port].vlan, family);
    way.port = told.port;
    way.weight = told.weight;
  }
  return ways;
}

}  // namespace

std::uint32_t Applier::State::adjacency_slot(std::uint32_t handle) const {
  if (handle >= adjacency_slots.size()) return kNoIndex;
  const std::uint32_t slot = adjacency_slots[handle];
  return slot != kNoIndex && tables.adjacencies.in_use(slot) ? slot : kNoIndex;
}

Applier::State::Refusal Applier::State::add_route(const link::RouteSet& body) {
  if (tables.route_table() == nullptr) return RefusedReason::kNoHashKey;
  std::uint32_t index = 0;
  if (body.kind == ActionKind::kAdjacency) index = adjacency_slot(body.handle);
  if (body.kind == ActionKind::kGroup) index = group_slot(body.handle);
  if (index == kNoIndex) return RefusedReason::kBadHandle;
  const unsigned at = pending.n++;
  pending.ids[at] = body.id;
  pending.actions[at] = Action(body.kind, index, body.udp_port, body.tenant, sync_id);
  pending.sequences[at] = sequence;
  if (pending.n == RouteTable::kMaxBurst) flush_routes();
  return {};
}

void Applier::State::flush_routes() {
  if (pending.n == 0) return;
  std::array<RouteChange, RouteTable::kMaxBurst> changes;
  tables.set_routes(pending.ids.data(), pending.actions.data(), pending.n, changes.data());
  for (unsigned i = 0; i < pending.n; ++i) {
    if (changes[i].outcome == RouteOutcome::kFull) {
      refuse(pending.sequences[i], link::CommandKind::kRouteSet, RefusedReason::kTableFull,
             kNoIndex, pending.ids[i]);
    } else {
      observer.route_appeared(pending.ids[i]);
    }
  }
  pending.n = 0;
}

Applier::State::Refusal Applier::State::delete_route(const link::RouteDelete& body) {
  if (tables.route_table() == nullptr) return RefusedReason::kNoHashKey;
  // kFull: there was no room for the deletion mark, so the image's route stays in use.
  if (tables.erase_route(body.id, sync_id) == RouteOutcome::kFull) return RefusedReason::kTableFull;
  return {};
}

Applier::State::Refusal Applier::State::set_adjacency(const link::AdjacencySet& body) {
  if (body.handle >= kMaxAdjacencies) return RefusedReason::kBadHandle;
  std::uint32_t backup = kNoIndex;
  if (body.backup != kNoIndex) {
    backup = adjacency_slot(body.backup);
    if (backup == kNoIndex || body.backup == body.handle) return RefusedReason::kBadHandle;
  }
  AdjacencyKey key{
      .port = body.port, .vlan = body.vlan, .family = body.family, .destination = body.destination};
  if (body.variant != 0) key.source = body.source;
  const auto slot = tables.adjacencies.find_or_allocate(key);
  if (!slot) return RefusedReason::kTableFull;
  const PortFacts& port = ports.port[body.port];
  Adjacency line{};
  write_l2(line, body.mac, port.mac, body.vlan, body.family);
  line.state = body.state;
  line.family = body.family;
  line.port = static_cast<std::uint8_t>(body.port);
  line.source = body.source;
  line.destination = body.destination;
  line.backup = backup == *slot ? kNoIndex : backup;
  std::optional<Ways> ways;
  if (next_ways_at == sequence && next_ways.handle == body.handle)
    ways = ways_of(next_ways, ports, body.family);
  const std::uint32_t leading = ways ? ways->ports : 1U << body.port;
  each_bit(leading, [&](std::size_t each) {
    tables.adjacencies.note_mtu(static_cast<std::uint16_t>(each), ports.port[each].mtu);
  });
  line.mtu = tables.adjacencies.smallest_mtu(leading);
  if (body.mtu != 0) line.mtu = std::min(body.mtu, line.mtu);
  line.address_sum = checksum_fold(checksum_add(body.source.data(), body.source.size()) +
                                   checksum_add(body.destination.data(), body.destination.size()));
  const AdjacencyState before = AdjacencyTable::state(tables.adjacencies.at(*slot));
  const bool whole = tables.adjacencies.set(*slot, line, sync_id, ways ? &*ways : nullptr);
  if (!whole && full_ways.allow(monotonic_ns())) {
    spdlog::warn(
        "event=too_many_next_hop_sets sets={} effect=\"further hosts are reached and accepted "
        "through one port only\"",
        tables.adjacencies.ways().size());
  }
  remember(adjacency_slots, body.handle, *slot);
  // Messages for a capability may wait for another member while this one is down.
  if (before != AdjacencyState::kFree && before != body.state &&
      body.state != AdjacencyState::kUnresolved) {
    adjacencies_dirty = true;
  }
  return {};
}

Applier::State::Refusal Applier::State::set_adjacency_state(const link::AdjacencyStateSet& body) {
  const std::uint32_t slot = adjacency_slot(body.handle);
  if (slot == kNoIndex) return RefusedReason::kBadHandle;
  tables.adjacencies.set_state(slot, body.state);
  if (body.state != AdjacencyState::kUnresolved) adjacencies_dirty = true;
  return {};
}

// A worker may still forward a burst with a route that has just been replaced. One wait suffices
// for consecutive deletions.
void Applier::State::await_workers() {
  if (std::exchange(last_deletion_at, sequence) + 1 != sequence) tables.readers.await_responsive();
}

Applier::State::Refusal Applier::State::delete_adjacency(std::uint32_t handle) {
  const std::uint32_t slot = adjacency_slot(handle);
  if (slot == kNoIndex) return RefusedReason::kBadHandle;
  await_workers();
  tables.adjacencies.erase(slot);
  links.erase(slot);
  adjacency_slots[handle] = kNoIndex;
  return {};
}

Applier::State::Refusal Applier::State::probe_adjacency(const link::AdjacencyProbe& body) {
  const std::uint32_t slot = adjacency_slot(body.handle);
  if (slot == kNoIndex) return RefusedReason::kBadHandle;
  const bool flows = body.flows == 1;
  const auto before = links.all().find(slot);
  if (flows) {
    tables.adjacencies.set_router_port(slot, body.udp_port);
  } else if (before == links.all().end() || before->second.flows) {
    // This is only the initial value. From now on, the prober's flow check maintains it.
    const bool is_open = body.flow_test == link::FlowTest::kOpen;
    tables.adjacencies.set_router_port(slot, is_open ? kRouterAtMessagePort : std::uint16_t{0});
  }
  links.set(slot, {.dead_after_ms = body.dead_after_ms,
                   .udp_port = body.udp_port,
                   .sync_id = sync_id,
                   .flows = flows,
                   .flow_test = body.flow_test});
  return {};
}

Applier::State::Refusal Applier::State::pair_adjacencies(const link::AdjacencyPair& body) {
  const std::uint32_t first = adjacency_slot(body.first);
  const std::uint32_t standby = adjacency_slot(body.standby);
  const std::uint32_t backup = adjacency_slot(body.backup);
  const bool all_known = first != kNoIndex && standby != kNoIndex && backup != kNoIndex;
  if (body.handle >= kMaxAdjacencies || !all_known || first == standby || first == backup)
    return RefusedReason::kBadHandle;
  const auto slot = tables.adjacencies.set_pair(first, standby, backup, sync_id);
  if (!slot) return RefusedReason::kTableFull;
  remember(adjacency_slots, body.handle, *slot);
  return {};
}

Applier::State::Refusal Applier::State::add_to_image(const link::ImageAdjacency& body) {
  return image.add(body, body.handle == kNoIndex ? kNoIndex : adjacency_slot(body.handle));
}

Applier::State::Refusal Applier::State::commit_object(const link::ObjectRef& body) {
  if (body.kind == link::ObjectKind::kRoutes) return commit_image(body);
  if (body.kind == link::ObjectKind::kRules) return rules.commit(body.segment);
  return RefusedReason::kNotLoaded;
}

Applier::State::Refusal Applier::State::drop_object(link::ObjectKind kind) {
  if (kind == link::ObjectKind::kRoutes) return image.drop(sync_id);
  if (kind != link::ObjectKind::kRules) return RefusedReason::kNotLoaded;
  rules.drop();
  return {};
}

Applier::State::Refusal Applier::State::commit_image(const link::ObjectRef& body) {
  // A dataplane that was never ready must not forward by an image alone, because routes may have
  // been deleted since the image was built.
  if (!ended && !tables.forwarding.load(std::memory_order_relaxed)->ready) tables.withhold_routes();
  const Refusal refusal = image.commit(body, sync_id);
  if (!refusal) observer.image_changed();
  return refusal;
}

}  // namespace sluice::dataplane
