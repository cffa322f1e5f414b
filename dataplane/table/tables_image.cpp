// The part of Tables that handles the route image: deletion marks, replacing the image, pruning the
// delta. Manager thread.
#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "dataplane/table/tables.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::dataplane {

RouteOutcome Tables::erase_route(const Id& id, std::uint8_t sync_id) {
  assert(delta_);
  const Hash128 hash = delta_->hasher()(id);
  // True if a worker in the middle of a burst may still be using the previous image, which may have
  // the id.
  const bool settling = pruning_.active && !workers_see_image();
  const bool in_image =
      (image_ && image_->contains(hash)) || (expected_ && expected_->view.find(hash) != 0);
  if (in_image || settling) {
    const Action mark(ActionKind::kDeleted, 0, 0, 0, sync_id);
    add_to_filters(&id, 1);
    const RouteChange change = delta_->set(id, mark);
    if (change.outcome != RouteOutcome::kFull) {
      changes.note(id);
      reference(mark);
      unreference(change.previous);
      return change.outcome;
    }
    if (in_image) return change.outcome;
    readers.await_responsive();  // no room for the mark: let workers leave the previous image
  }
  const Action before = delta_->erase(id);
  changes.note(id);
  unreference(before);
  return RouteOutcome::kReplaced;
}

Status Tables::commit_image(std::shared_ptr<LoadedImage> loaded,
                            std::span<const std::uint32_t> slots, std::uint32_t number,
                            std::uint8_t sync_id) {
  assert(delta_ && loaded->matches_key(delta_->hasher()));
  auto next = ImageTable::create(std::move(loaded), slots, number, sync_id, limits_.numa_node);
  if (!next) return std::unexpected(std::move(next.error()));
  replace_image(std::move(*next));
  return {};
}

void Tables::drop_image() {
  if (image_) replace_image(nullptr);
}

// Publishes the new image before releasing the slots of the old one, so that slots that both use
// keep their content.
void Tables::replace_image(std::unique_ptr<const ImageTable> next) {
  if (next) {
    for (const std::uint32_t slot : next->slots())
      if (slot != kNoIndex) adjacencies.reference(slot);
  }
  auto old = std::exchange(image_, std::move(next));
  auto old_filter = take_filter();
  publish_routes();
  // The old filter is retired after the publication, because from then on no worker can start to
  // use it. The same applies to the image.
  if (old_filter) retire(std::unique_ptr<const DeltaFilter>(std::move(old_filter)));
  if (old) {
    for (const std::uint32_t slot : old->slots())
      if (slot != kNoIndex) adjacencies.unreference(slot);
    retire(std::move(old));
  }
  pruning_ = {.active = true, .token = readers.start(), .cursor = 0};
}

void Tables::discard(std::shared_ptr<LoadedImage> loaded) {
  if (loaded.use_count() == 1) leaving_.push_back(std::move(loaded->memory));
}

// Adds ids to the filters. Must be called before the ids are added to the delta, so that workers
// never miss them.
void Tables::add_to_filters(const Id* ids, unsigned n) {
  if (!filter_ && !making_.filter) return;
  std::array<Hash128, Routes::kMaxBurst> hashes;
  delta_->hasher().burst(ids, hashes.data(), n);
  for (DeltaFilter* filter : {filter_.get(), making_.filter.get()}) {
    for (unsigned i = 0; filter != nullptr && i < n; ++i)
      filter->add(hashes[i]);
  }
}

// Takes the filter out of use. The caller must publish the routes without the filter before
// retiring it.
std::unique_ptr<DeltaFilter> Tables::take_filter() {
  making_ = {};
  filter_impossible_ = false;
  return std::exchange(filter_, nullptr);
}

void Tables::withhold_routes() {
  withheld_ = true;
  routes.store(nullptr, std::memory_order_release);
}

void Tables::release_routes() {
  if (!std::exchange(withheld_, false)) return;
  routes.store(published_.get(), std::memory_order_release);
}

// Sets routes if the delta is nearly full: ids that are in neither the delta nor the image must not
// use the reserve.
void Tables::set_routes_tight(const Id* ids, const Action* actions, unsigned n,
                              RouteChange* changed) {
  for (unsigned i = 0; i < n; ++i) {
    const bool known = delta_->find(ids[i]).kind() != ActionKind::kNone ||
                       image_->contains(delta_->hasher()(ids[i]));
    const bool room = delta_->size() < room_for_new_routes(delta_->capacity());
    changed[i] = known || room ? delta_->set(ids[i], actions[i]) : RouteChange{};
  }
}

bool Tables::begin_filter() {
  const auto moves = delta_->moves();
  auto made = DeltaFilter::create(delta_->size() * 2, limits_.numa_node);
  if (!moves || !made) {
    filter_impossible_ = true;  // lookups in the delta then work without a filter, but more slowly
    return false;
  }
  making_ = {.filter = std::move(*made), .cursor = 0, .moves = *moves, .walks = making_.walks + 1};
  return true;
}

void Tables::finish_filter() {
  auto old = std::exchange(filter_, std::move(making_.filter));
  making_ = {};
  publish_routes();
  if (old) retire(std::unique_ptr<const DeltaFilter>(std::move(old)));
}

// Continues to make the filter. Each walk adds all entries that existed when it began, except those
// that moved; add_to_filters() adds later ones. If an entry has moved, another walk is needed.
bool Tables::tend_filter(unsigned max) {
  constexpr unsigned kMostWalks = 8;
  if (!image_ || pruning_.active || filter_impossible_) return true;
  if (!making_.filter) {
    if (filter_ && !filter_->worn()) return true;
    if (!begin_filter()) return true;
  }
  Id id;
  Action action;
  for (;;) {
    const auto walk = delta_->walk(making_.cursor, max, id, action);
    if (walk == RouteTable::Walk::kNothing) return false;
    if (walk == RouteTable::Walk::kRoute) {
      making_.filter->add(delta_->hasher()(id));
      continue;
    }
    if (delta_->moves() == making_.moves) {
      finish_filter();
      return true;
    }
    // If entries still move after this many passes, the delta is nearly full, and a filter would
    // hardly help.
    if (making_.walks >= kMostWalks) {
      auto old = take_filter();
      filter_impossible_ = true;
      publish_routes();
      if (old) retire(std::unique_ptr<const DeltaFilter>(std::move(old)));
      return true;
    }
    if (!begin_filter()) return true;
  }
}

bool Tables::says_the_same(Action recent, Action image) const {
  if (recent.kind() == ActionKind::kDeleted) return image.kind() == ActionKind::kNone;
  return is_same_route(recent, image);
}

bool Tables::prune(unsigned max, std::size_t& erased) {
  if (!pruning_.active) return true;
  // A worker that still uses the previous image needs the present entries of the delta.
  if (!workers_see_image()) return false;
  std::array<Id, Routes::kMaxBurst> ids;
  std::array<Action, Routes::kMaxBurst> recent;
  std::array<Action, Routes::kMaxBurst> said;  // by the image
  ImageTable::Hashes hashes;
  ImageTable::Located located;
  auto walk = RouteTable::Walk::kRoute;
  while (walk == RouteTable::Walk::kRoute) {
    unsigned n = 0;
    while (n < Routes::kMaxBurst && (walk = delta_->walk(pruning_.cursor, max, ids[n],
                                                         recent[n])) == RouteTable::Walk::kRoute)
      ++n;
    if (image_) {
      delta_->hasher().burst(ids.data(), hashes.at, n);
      ImageTable::locate(image_->function(), hashes, n, located);
      image_->fetch(hashes, n, located);
      image_->read(hashes, n, located, said.data());
    }
    for (unsigned i = 0; i < n; ++i) {
      if (!says_the_same(recent[i], said[i])) continue;
      unreference(delta_->erase(ids[i]));
      ++erased;
    }
  }
  // A route that has moved past the cursor stays in the delta. This is harmless, because delta and
  // image have the same action for it.
  pruning_.active = walk != RouteTable::Walk::kEnd;
  return !pruning_.active;
}

}  // namespace sluice::dataplane
