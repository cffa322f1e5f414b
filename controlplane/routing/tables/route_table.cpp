#include "controlplane/routing/tables/route_table.hpp"

namespace sluice::controlplane {

Status RouteTable::set(const Id& id, const RouteSpec& spec) {
  const bool adjacency = spec.kind == ActionKind::kAdjacency;
  const bool group = spec.kind == ActionKind::kGroup;
  if (id.is_nil())
    return fail(ErrorCode::kInvalidArgument, "the id of a route must not be all zero");
  if (spec.kind == ActionKind::kNone || static_cast<std::uint8_t>(spec.kind) > kMaxActionKind)
    return fail(ErrorCode::kInvalidArgument, "a route has an unknown type");
  if (adjacency && (!adjacencies_.is_valid(spec.handle) || spec.udp_port == 0))
    return fail(ErrorCode::kInvalidArgument, "a route needs a known next hop and a UDP port");
  if (group && !groups_.is_valid(spec.handle))
    return fail(ErrorCode::kInvalidArgument, "a route refers to an unknown load-balancing group");
  std::uint32_t slot = routes_.find(id);
  const bool fresh = slot == RouteStore::kNone;
  if (fresh) {
    slot = routes_.insert(id);
    images_.added(slot);
  }
  RouteEntry& entry = routes_.at(slot);
  const bool live = !fresh && !entry.has(route_flag::kDeleted);
  const std::uint32_t handle = adjacency || group ? spec.handle : kNoIndex;
  if (live && entry.kind == spec.kind && entry.handle == handle &&
      entry.udp_port == spec.udp_port && entry.tenant == spec.tenant)
    return {};
  refer(spec.kind, handle);
  images_.changing(slot);
  if (live) {
    if (fits_image(entry.kind, entry.handle, adjacencies_)) --count_for_image_;
    release(entry.kind, entry.handle);
  } else {
    ++count_;
  }
  if (fits_image(spec.kind, handle, adjacencies_)) ++count_for_image_;
  entry.kind = spec.kind;
  entry.handle = handle;
  entry.udp_port = spec.udp_port;
  entry.tenant = spec.tenant;
  entry.clear(route_flag::kDeleted);
  routes_.queue(slot);
  return {};
}

void RouteTable::remove(const Id& id) {
  const std::uint32_t slot = routes_.find(id);
  if (slot == RouteStore::kNone) return images_.remove_without_route(id);
  RouteEntry& entry = routes_.at(slot);
  if (entry.has(route_flag::kDeleted)) return;
  images_.changing(slot);
  if (fits_image(entry.kind, entry.handle, adjacencies_)) --count_for_image_;
  release(entry.kind, entry.handle);
  --count_;
  entry.kind = ActionKind::kNone;
  entry.handle = kNoIndex;
  entry.set(route_flag::kDeleted);
  if (images_.is_retained(slot)) {
    images_.add_tombstone(slot);
  } else if (!connection_.is_up()) {
    return routes_.erase(slot);
  }
  routes_.queue(slot);
}

std::optional<RouteSpec> RouteTable::find(const Id& id) const {
  const std::uint32_t slot = routes_.find(id);
  if (slot == RouteStore::kNone) return std::nullopt;
  const RouteEntry& entry = routes_.at(slot);
  if (entry.has(route_flag::kDeleted)) return std::nullopt;
  return RouteSpec{entry.kind, entry.handle, entry.udp_port, entry.tenant};
}

void RouteTable::refer(ActionKind kind, std::uint32_t handle) {
  if (kind == ActionKind::kAdjacency) adjacencies_.refer(handle);
  if (kind == ActionKind::kGroup) groups_.refer(handle);
}

void RouteTable::release(ActionKind kind, std::uint32_t handle) {
  if (kind == ActionKind::kAdjacency) adjacencies_.release(handle);
  if (kind == ActionKind::kGroup) groups_.release(handle);
}

// ---- for the feed ------------------------------------------------------------------------------

// Whether the route in this slot must be sent to a dataplane that has just connected and has only
// the routes of the image in use. That is the case if the image does not have the same route. A
// deleted route must be sent only if an image contains its id.
bool RouteTable::is_news(std::uint32_t slot) const {
  const RouteEntry& entry = routes_.at(slot);
  if (!entry.has(route_flag::kUsed) || images_.current().says_the_same(slot)) return false;
  return !entry.has(route_flag::kDeleted) || images_.is_retained(slot);
}

bool RouteTable::replay(Stage& stage, std::uint32_t& slots) {
  if (to_replay() == 0) return false;
  for (; slots > 0 && to_replay() > 0 && !stage.is_full(); --slots) {
    const std::uint32_t slot = replayed_++;
    if (!is_news(slot)) continue;
    stage_one(stage, routes_.at(slot));
    routes_.at(slot).clear(route_flag::kDirty);
  }
  return true;
}

bool RouteTable::stage_changes(Stage& stage) {
  if (routes_.is_queue_empty()) return false;
  while (!routes_.is_queue_empty() && !stage.is_full()) {
    const std::uint32_t slot = routes_.pop();
    const RouteEntry& entry = routes_.at(slot);
    if (entry.has(route_flag::kDirty)) stage_one(stage, entry);
    forget_if_told(slot);
  }
  return true;
}

void RouteTable::forget_if_told(std::uint32_t slot) {
  RouteEntry& entry = routes_.at(slot);
  entry.clear(route_flag::kDirty);
  if (entry.has(route_flag::kDeleted) && !images_.is_retained(slot)) routes_.erase(slot);
}

void RouteTable::resend(std::uint32_t& slots) {
  for (; resent_ < routes_.slots(); ++resent_, --slots) {
    if (slots == 0) return;
    if (is_news(resent_)) routes_.queue(resent_);
  }
  resent_ = kNoIndex;
}

void RouteTable::drop_queue() {
  resent_ = kNoIndex;
  while (!routes_.is_queue_empty())
    forget_if_told(routes_.pop());
}

void RouteTable::stage_one(Stage& stage, const RouteEntry& entry) const {
  if (entry.has(route_flag::kDeleted)) {
    stage.add(link::CommandKind::kRouteDelete).body.route_delete.id = entry.id;
    return;
  }
  const bool adjacency = entry.kind == ActionKind::kAdjacency;
  const std::uint32_t handle = adjacency ? adjacencies_.sent_as(entry.handle) : entry.handle;
  const std::uint16_t udp_port =
      adjacency ? adjacencies_.sent_port(entry.handle, entry.udp_port) : entry.udp_port;
  stage.add(link::CommandKind::kRouteSet).body.route_set = {.id = entry.id,
                                                            .kind = entry.kind,
                                                            .reserved = 0,
                                                            .tenant = entry.tenant,
                                                            .handle = handle,
                                                            .udp_port = udp_port};
}

}  // namespace sluice::controlplane
