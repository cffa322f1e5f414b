#include "dataplane/table/tables.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "dataplane/table/router_limits.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::dataplane {

static_assert(kMaxRoutes <= RouteTable::kMaxCapacity);

Result<std::unique_ptr<Tables>> Tables::create(const TableLimits& limits) {
  const auto check = [](std::string_view what, std::size_t value, std::size_t most) -> Status {
    if (value >= 1 && value <= most) return {};
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("a table cannot have {} {}; 1 to {} are allowed", value, what, most));
  };
  if (auto s = check("routes", limits.routes, RouteTable::kMaxCapacity); !s)
    return std::unexpected(s.error());
  if (auto s = check("adjacencies", limits.adjacencies, kMaxAdjacencies); !s)
    return std::unexpected(s.error());
  if (auto s = check("groups", limits.groups, kMaxGroups); !s) return std::unexpected(s.error());
  if (auto s = check("members", limits.members, kMaxMembers - 1); !s)
    return std::unexpected(s.error());
  if (auto s = check("slots", limits.group_slots, kMaxGroupSlots); !s)
    return std::unexpected(s.error());
  auto memory = allocate(limits);
  if (!memory) return std::unexpected(std::move(memory.error()));
  return std::unique_ptr<Tables>(new Tables(limits, std::move(*memory)));
}

Result<Tables::Memory> Tables::allocate(const TableLimits& limits) {
  auto lines = AdjacencyTable::allocate(limits.numa_node);
  if (!lines) return fail(std::move(lines.error()), "adjacency table");
  auto members = MemberTable::allocate(limits.members, limits.numa_node);
  if (!members) return fail(std::move(members.error()), "members of groups");
  auto slots = GroupSlots::allocate(limits.group_slots, limits.numa_node);
  if (!slots) return fail(std::move(slots.error()), "slots of groups");
  return Memory{std::move(*lines), std::move(*members), std::move(*slots)};
}

Tables::Tables(const TableLimits& limits, Memory memory)
    : adjacencies(std::move(memory.adjacencies), limits.adjacencies, readers),
      members(std::move(memory.members), limits.members, readers),
      group_slots(std::move(memory.group_slots), group_capacity(limits.groups), members, readers),
      limits_(limits),
      rate_limits_(std::make_unique<RouterLimits>()),
      forwarding_(std::make_unique<const ForwardingState>()) {
  forwarding.store(forwarding_.get(), std::memory_order_release);
}

Tables::~Tables() = default;

void Tables::retire(Object object) {
  retired_.push_back({readers.start(), std::move(object)});
}

Status Tables::set_hash_key(const HashKey& key) {
  if (delta_ && delta_->key() == key) return {};
  auto next = delta_ ? delta_->rehashed(key)
                     : RouteTable::create(limits_.routes, key, readers, limits_.numa_node);
  if (!next) return std::unexpected(std::move(next.error()));
  std::unique_ptr<RouteTable> old = std::exchange(delta_, std::move(*next));
  replace_image(nullptr);
  if (old) retire(std::unique_ptr<const RouteTable>(std::move(old)));
  return {};
}

void Tables::publish_routes() {
  auto next = std::make_unique<const Routes>(*delta_, image_.get(), filter_.get());
  // Release, here and in publish(): pairs with the workers' acquire load of the pointer.
  if (!withheld_) routes.store(next.get(), std::memory_order_release);
  changes.note_all();
  if (auto old = std::exchange(published_, std::move(next))) retire(std::move(old));
}

void Tables::reference(Action action) {
  if (action.kind() == ActionKind::kAdjacency) adjacencies.reference(action.index());
  if (action.kind() == ActionKind::kGroup) group_slots.reference(action.index());
  if (action.kind() == ActionKind::kDeleted) ++marks_;
}

void Tables::unreference(Action action) {
  if (action.kind() == ActionKind::kAdjacency) adjacencies.unreference(action.index());
  if (action.kind() == ActionKind::kGroup) group_slots.unreference(action.index());
  if (action.kind() == ActionKind::kDeleted) --marks_;
}

// Notifies the workers of the routes whose meaning has changed. The image may have had a route for
// an id that was not in the delta.
void Tables::note_changes(const Id* ids, const Action* actions, unsigned n,
                          const RouteChange* changed) {
  for (unsigned i = 0; i < n; ++i) {
    const Action before = changed[i].previous;
    const bool is_new = before.kind() == ActionKind::kNone && !image_;
    if (is_new || is_same_route(before, actions[i])) continue;
    changes.note(ids[i]);
  }
}

void Tables::set_routes(const Id* ids, const Action* actions, unsigned n, RouteChange* changed) {
  assert(delta_);
  add_to_filters(ids, n);
  if (image_ && delta_->size() + n > room_for_new_routes(delta_->capacity())) {
    set_routes_tight(ids, actions, n, changed);
  } else {
    delta_->set_burst(ids, actions, n, changed);
  }
  note_changes(ids, actions, n, changed);
  for (unsigned i = 0; i < n; ++i) {
    if (changed[i].outcome == RouteOutcome::kFull) continue;
    reference(actions[i]);
    unreference(changed[i].previous);
  }
}

void Tables::set_member(std::uint32_t member, Action action, bool usable, std::uint8_t sync_id) {
  reference(action);
  unreference(members.set(member, action, usable, sync_id));
}

void Tables::erase_member(std::uint32_t member) {
  if (members.in_use(member)) unreference(members.erase(member));
}

bool Tables::sweep(std::uint8_t sync_id, unsigned max, std::size_t& erased) {
  switch (sweep_phase_) {
    case SweepPhase::kImage:
      // The image is dropped before the routes are swept: an old route in the delta may hide an
      // even older one in the image.
      if (image_ && image_->sync_id() != sync_id) drop_image();
      sweep_phase_ = SweepPhase::kRoutes;
      return false;
    case SweepPhase::kRoutes:
      if (delta_ && !delta_->sweep(sync_id, max, [&](const Id& id, Action action) {
            changes.note(id);
            unreference(action);
            ++erased;
          }))
        return false;
      sweep_phase_ = SweepPhase::kGroups;
      return false;
    case SweepPhase::kGroups:
      if (group_slots.sweep(sync_id, max, erased)) sweep_phase_ = SweepPhase::kMembers;
      return false;
    case SweepPhase::kMembers: {
      const auto erase = [&](std::uint32_t member) {
        erase_member(member);
        ++erased;
      };
      if (members.visit_stale(sync_id, max, erase)) sweep_phase_ = SweepPhase::kAdjacencies;
      return false;
    }
    case SweepPhase::kAdjacencies:
      if (!adjacencies.sweep(sync_id, max, erased)) return false;
      sweep_phase_ = SweepPhase::kImage;
      return true;
  }
  return true;
}

void Tables::publish(std::unique_ptr<const ForwardingState> next) {
  assert(next);
  forwarding.store(next.get(), std::memory_order_release);
  retire(std::exchange(forwarding_, std::move(next)));
}

void Tables::publish(std::unique_ptr<const TraceFilter> next) {
  trace.store(next.get(), std::memory_order_release);
  if (auto old = std::exchange(trace_, std::move(next))) retire(std::move(old));
}

bool Tables::reclaim(unsigned max) {
  for (unsigned i = 0; i < max && !retired_.empty() && readers.passed(retired_.front().token);
       ++i) {
    Object done = std::move(retired_.front().object);
    retired_.pop_front();
    if (auto* image = std::get_if<std::unique_ptr<const ImageTable>>(&done)) {
      std::shared_ptr<LoadedImage> loaded = (*image)->loaded();
      image->reset();
      discard(std::move(loaded));
    }
  }
  if (!leaving_.empty() && leaving_.front().release_some()) leaving_.pop_front();
  if (delta_) delta_->reclaim(max);
  const bool more = group_slots.reclaim(max);
  members.reclaim(max);
  adjacencies.reclaim(max);
  return more;
}

std::size_t Tables::pending() const {
  return retired_.size() + leaving_.size() + (delta_ ? delta_->pending() : 0) +
         group_slots.pending() + members.pending() + adjacencies.pending();
}

}  // namespace sluice::dataplane
