#include "controlplane/store/care/migrator.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>

#include "controlplane/store/overlay/overlay_source.hpp"
#include "controlplane/store/thread_name.hpp"
#include "sluice/base/random.hpp"

namespace sluice::controlplane::store {
namespace {

constexpr std::chrono::milliseconds kTell{50};
constexpr std::chrono::seconds kRetryStep{2};
// The switch to the new layout is postponed while the overlays have more entries than this. Writes
// wait while these entries are moved, which takes a few milliseconds.
constexpr std::uint64_t kFewEntries = 20'000;
constexpr int kAttempts = 5;
// Max number of segments in each old tree at the switch. A lookup probes at most kMaxSegments, so
// this leaves room for one segment in the new tree.
constexpr std::size_t kMaxOldSegments = kMaxSegments - 1;

Error migration_cancelled() {
  return Error(ErrorCode::kUnavailable, "cancelled", ErrorSource::kStore);
}

std::uint64_t overlay_entries(const Version& version) noexcept {
  std::uint64_t entries = 0;
  for (const Tree& tree : version.current.trees)
    entries += tree.overlay_entries();
  return entries;
}

// Returns the entries that are only in overlays, in the order in which they were written. Their
// spans point into the overlays.
Result<std::vector<Entry>> unflushed(const Version& version) {
  std::vector<Entry> entries;
  for (const Tree& tree : version.current.trees) {
    std::vector<std::shared_ptr<const Overlay>> overlays = tree.sealed;
    overlays.push_back(tree.active);
    for (const auto& overlay : overlays) {
      OverlaySource source(overlay);
      Entry entry;
      for (;;) {
        const auto more = source.next(entry);
        if (!more) return std::unexpected(more.error());
        if (!*more) break;
        entries.push_back(entry);
      }
    }
  }
  std::ranges::sort(entries, {}, &Entry::sequence);
  return entries;
}

// Creates the trees of the new layout, which are empty and take the writes from now on.
TreeSet new_trees(const Engine& engine, const std::shared_ptr<const Layout>& layout) {
  TreeSet set{.layout = layout};
  set.trees.resize(layout->trees());
  for (const Form form : {Form::kCompact, Form::kExact}) {
    for (unsigned shard = 0; shard < layout->shards.count(); ++shard) {
      Tree& tree = set.trees[layout->tree_of(form, shard)];
      tree.form = form;
      tree.shard = shard;
      tree.active = engine.overlays.new_overlay(*layout, form);
    }
  }
  return set;
}

void put(const Engine& engine, TreeSet& set, Entry entry) {
  const Layout& layout = *set.layout;
  entry.hash = layout.hasher(entry.table, entry.tenant, entry.key);
  Tree& tree = set.trees[layout.tree_of(form_of(*engine.tables.kind_of(entry.table)), entry.hash)];
  if (!tree.active->fits(1, entry.key.size() + entry.value.size())) {
    tree.sealed.insert(tree.sealed.begin(), std::move(tree.active));
    tree.active = engine.overlays.new_overlay(layout, tree.form);
  }
  tree.active->apply(entry, layout.hasher);
}

}  // namespace

Migrator::Migrator(Engine& engine, Compactor& compactor) : engine_(engine), compactor_(compactor) {
  thread_ = std::thread([this] { run(); });
}

Migrator::~Migrator() {
  stop();
}

void Migrator::stop() noexcept {
  request_stop();
  if (thread_.joinable()) thread_.join();
}

void Migrator::request_stop() noexcept {
  {
    const std::lock_guard lock(mutex_);
    stop_.store(true);
  }
  changed_.notify_all();
  compactor_.limiter().interrupt();
}

std::string Migrator::failure() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

Result<std::shared_ptr<const Layout>> Migrator::layout_for(const MigrateTarget& target) const {
  const auto version = engine_.versions.share();
  const Layout& present = *version->current.layout;
  const unsigned shards = target.lanes.value_or(present.shards.count());
  const std::uint32_t format = target.format.value_or(present.format);
  if (shards == 0 || shards > kMaxShards) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("the number of lanes (store shards) must be 1 to {}, not {}",
                            kMaxShards, shards),
                ErrorSource::kStore);
  }
  if (!known_format(format)) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("the store's segment format must be {} to {}, not {}",
                            kOldestSegmentFormat, kNewestSegmentFormat, format),
                ErrorSource::kStore);
  }
  HashKey key = target.key.value_or(present.key);
  // Either all hashes stay the same, or the new ones are independent of the old ones. rewrite.cpp
  // relies on this.
  if (id_passes(format) != id_passes(present.format) && key == present.key)
    key = HashKey{random_bytes<16>()};
  return std::make_shared<const Layout>(present.id + 1, key, shards, format);
}

// A migration writes the whole index once more.
Status Migrator::check_room(const TreeSet& from) const {
  std::uint64_t needed = 0;
  for (const Tree& tree : from.trees)
    needed += tree.segment_bytes();
  return store::check_room(engine_.fs, engine_.options.directory, needed, "the migration");
}

Status Migrator::migrate(const MigrateTarget& target, const Progress& progress) {
  const std::lock_guard one(one_at_a_time_);
  if (const Status ready = engine_.files.check_writable(); !ready) return ready;
  if (engine_.versions.share()->old) {
    if (const Status done = wait_until_moved(progress); !done) return done;
  }
  const auto layout = layout_for(target);
  if (!layout) return std::unexpected(layout.error());
  if (const Status done = switch_to(*layout, progress); !done) return done;
  return wait_until_moved(progress);
}

// Compacts every tree, because fewer old segments mean fewer probes while there are two layouts.
Status Migrator::prepare(const Progress& progress) {
  const std::size_t trees = engine_.versions.share()->current.trees.size();
  for (std::size_t tree = 0; tree < trees; ++tree) {
    if (progress && !progress(0, 0)) return std::unexpected(migration_cancelled());
    if (const Status done = compactor_.compact_tree(tree, Pace(&compactor_.limiter(), &stop_));
        !done)
      return done;
  }
  return {};
}

Status Migrator::switch_to(const std::shared_ptr<const Layout>& layout, const Progress& progress) {
  for (int attempt = 1;; ++attempt) {
    if (const Status prepared = prepare(progress); !prepared) return prepared;
    if (const Status drained = compactor_.drain(); !drained) return drained;
    if (const Status room = check_room(engine_.versions.share()->current); !room) return room;
    const Compactor::Pause pause(compactor_);
    bool later = false;
    const Status done = engine_.files.install_exclusively([&](Version& next) -> Status {
      const bool crowded = std::ranges::any_of(next.current.trees, [](const Tree& tree) {
        return tree.segments.size() > kMaxOldSegments;
      });
      later = attempt < kAttempts && (crowded || overlay_entries(next) > kFewEntries);
      if (later)
        return fail(ErrorCode::kUnavailable,
                    "the store has too many writes at the moment to switch to its new layout");
      const auto entries = unflushed(next);
      if (!entries) return std::unexpected(entries.error());
      TreeSet trees = new_trees(engine_, layout);
      for (const Entry& entry : *entries)
        put(engine_, trees, entry);
      next.old = std::move(next.current);
      next.current = std::move(trees);
      for (Tree& tree : next.old->trees) {
        tree.active.reset();
        tree.sealed.clear();
      }
      return {};
    });
    if (later) continue;
    if (!done) return done;
    break;
  }
  changed_.notify_all();
  return {};
}

Status Migrator::wait_until_moved(const Progress& progress) {
  std::unique_lock lock(mutex_);
  while (engine_.versions.share()->old) {
    changed_.wait_for(lock, kTell);
    if (stop_.load()) return fail(ErrorCode::kUnavailable, "the store is closing");
    if (!failure_.empty()) {
      return fail(ErrorCode::kUnavailable, failure_ + "; retrying in the background",
                  ErrorSource::kStore, true);
    }
    if (!progress) continue;
    lock.unlock();
    const bool go_on = progress(work_.done.load(), work_.total.load());
    lock.lock();
    if (!go_on) {
      return fail(ErrorCode::kUnavailable,
                  "stopped waiting; the migration continues in the background",
                  ErrorSource::kStore);
    }
  }
  return {};
}

void Migrator::run() {
  name_thread("store-migrate");
  std::unique_lock lock(mutex_);
  while (!stop_.load()) {
    lock.unlock();
    const bool wanted = engine_.files.writable() && engine_.versions.share()->old.has_value();
    const Status done = wanted ? move() : Status{};
    lock.lock();
    failure_ = done || stop_.load() ? "" : "migration failed: " + done.error().message();
    if (!failure_.empty()) spdlog::error("event=migration_failed error=\"{}\"", failure_);
    changed_.notify_all();
    if (stop_.load()) return;
    if (wanted && done) continue;
    changed_.wait_for(
        lock, done ? std::chrono::milliseconds(200) : std::chrono::milliseconds(kRetryStep));
  }
}

Status Migrator::move() {
  const auto version = engine_.versions.share();
  if (const Status room = check_room(*version->old); !room) return room;
  const auto made = rewrite_layout(engine_, *version, Pace(&compactor_.limiter(), &stop_), work_);
  if (!made) return std::unexpected(made.error());
  const Status done = engine_.files.install([&](Version& next) {
    for (std::size_t i = 0; i < made->size(); ++i) {
      if ((*made)[i] != nullptr) next.current.trees[i].segments.push_back((*made)[i]);
    }
    next.old.reset();
  });
  if (!done) {
    for (const SegmentPtr& segment : *made)
      engine_.segments.discard(segment);
    return done;
  }
  for (const Tree& tree : version->old->trees) {
    for (const SegmentPtr& segment : tree.segments)
      segment->set_obsolete();
  }
  compactor_.notify();
  spdlog::info("event=migration_done layout={} lanes={} format={}", version->current.layout->id,
               version->current.layout->shards.count(), version->current.layout->format);
  return {};
}

}  // namespace sluice::controlplane::store
