#include "controlplane/store/store_files.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <limits>
#include <optional>

namespace sluice::controlplane::store {
namespace {

// Returns the sequence of the oldest operation that is only in memory; nothing if there is none.
std::optional<std::uint64_t> oldest_unflushed(const Tree& tree) noexcept {
  std::uint64_t oldest = std::numeric_limits<std::uint64_t>::max();
  const auto look = [&](const Overlay& overlay) {
    if (const std::uint64_t sequence = overlay.sequences().oldest; sequence != 0)
      oldest = std::min(oldest, sequence);
  };
  for (const auto& overlay : tree.sealed)
    look(*overlay);
  if (tree.active != nullptr) look(*tree.active);
  if (oldest == std::numeric_limits<std::uint64_t>::max()) return std::nullopt;
  return oldest;
}

LayoutState state_of(const TreeSet& set) {
  LayoutState state{.id = set.layout->id,
                    .key = set.layout->key,
                    .shards = static_cast<std::uint16_t>(set.layout->shards.count()),
                    .segment_format = set.layout->format};
  for (const Tree& tree : set.trees) {
    TreeState& out = state.trees.emplace_back();
    out.form = tree.form;
    out.shard = static_cast<std::uint16_t>(tree.shard);
    out.flushed_sequence = tree.flushed_sequence;
    for (const SegmentPtr& segment : tree.segments)
      out.segments.push_back(segment->ref());
  }
  return state;
}

}  // namespace

StoreFiles::StoreFiles(Fs& fs, const IndexOptions& options, ManifestStore& manifest,
                       const Tables& tables, const SegmentFiles& segments,
                       Versions& versions) noexcept
    : fs_(fs),
      options_(options),
      manifest_(manifest),
      tables_(tables),
      segments_(segments),
      versions_(versions) {}

void StoreFiles::start_log(const LogEnd& end) {
  log_ = LogWriter::create(fs_,
                           {.directory = manifest_.directory(),
                            .store = manifest_.current().store,
                            .fsync = options_.fsync,
                            .fsync_interval = options_.fsync_interval,
                            .reserve_bytes = options_.log_reserve_bytes},
                           end);
}

void StoreFiles::close() {
  log_.reset();
  manifest_.tidy();
}

Status StoreFiles::check_writable() const {
  return writable() ? Status{} : log_->health();
}

Status StoreFiles::enable_writes() {
  const std::lock_guard lock(opening_mutex_);
  if (writable()) return {};
  const Status done = write_opening();
  log_->set_refusal(done);
  writable_.store(done.has_value(), std::memory_order_release);  // pairs with writable()
  return done;
}

void StoreFiles::watch_directory() {
  if (!writable()) return;
  const Status there = manifest_.in_place();
  if (there) return;
  (void)log_->sync();  // so that acknowledged writes are there when the directory is back
  const std::lock_guard lock(opening_mutex_);
  log_->set_refusal(there);
  writable_.store(false, std::memory_order_release);  // pairs with writable()
}

// Does the writes of opening. The second manifest is written as soon as there is a log. From then
// on, a missing log means that data is lost, and is reported as an error.
Status StoreFiles::write_opening() {
  if (const Status there = manifest_.in_place(); !there) return there;
  if (const Status settled = manifest_.settle(); !settled) return settled;
  if (const Status begun = log_->begin(); !begun) return begun;
  const Manifest present = manifest_.current();
  if (present.generation > 1 && present.tables == tables_.all()) {
    const std::lock_guard install(install_mutex_);
    remove_logs();  // each start begins a file, so that starts without writes would pile them up
    return {};
  }
  return install_now([](Version&) {});
}

Manifest StoreFiles::manifest_of(const Version& version, std::uint64_t upto) const {
  Manifest manifest = manifest_.current();
  manifest.next_file = segments_.next_file();
  manifest.tables = tables_.all();
  manifest.layouts.clear();
  if (version.old) manifest.layouts.push_back(state_of(*version.old));
  LayoutState& current = manifest.layouts.emplace_back(state_of(version.current));
  for (std::size_t i = 0; i < current.trees.size(); ++i) {
    const auto oldest = oldest_unflushed(version.current.trees[i]);
    const std::uint64_t flushed = oldest ? std::min(*oldest - 1, upto) : upto;
    TreeState& tree = current.trees[i];
    tree.flushed_sequence = std::max(tree.flushed_sequence, flushed);
    manifest.sequence_floor = std::max(manifest.sequence_floor, tree.flushed_sequence + 1);
  }
  return manifest;
}

// Makes the log durable as far as the segments reach. Otherwise a power loss could keep a newer
// operation, or half a batch, and lose an older one.
Status StoreFiles::make_durable(const Version& draft) {
  std::uint64_t flushed = 0;
  for (const Tree& tree : draft.current.trees)
    flushed = std::max(flushed, tree.flushed_sequence);
  return log_->durable_sequence() < flushed ? log_->sync() : Status{};
}

// Removes log files that are no longer needed. An error does not undo the change: log files that
// stay are read again by the next open and removed later.
void StoreFiles::remove_logs() {
  if (pins_.load() != 0) return;
  std::uint64_t flushed = std::numeric_limits<std::uint64_t>::max();
  const Manifest manifest = manifest_.current();
  for (const TreeState& tree : manifest.layouts.back().trees)
    flushed = std::min(flushed, tree.flushed_sequence);
  if (const Status removed = log_->remove_through(flushed); !removed)
    spdlog::warn("event=log_not_removed error=\"{}\"", removed.error().message());
}

Status StoreFiles::install(const std::function<void(Version&)>& edit) {
  if (const Status ready = check_writable(); !ready) return ready;
  return install_now(edit);
}

Status StoreFiles::install_now(const std::function<void(Version&)>& edit) {
  const std::lock_guard install(install_mutex_);
  // This sequence is read before the version, so the version has every operation up to it.
  const std::uint64_t applied = versions_.applied_sequence();
  Version draft = *versions_.share();
  edit(draft);
  if (const Status synced = make_durable(draft); !synced) return synced;
  const std::uint64_t upto = std::min(applied, log_->durable_sequence());
  if (const Status done = manifest_.commit(manifest_of(draft, upto)); !done) return done;
  const Status published = versions_.replace([&](Version& next, std::uint64_t) {
    edit(next);
    return Status{};
  });
  remove_logs();
  return published;
}

Status StoreFiles::install_exclusively(const std::function<Status(Version&)>& edit) {
  if (const Status ready = check_writable(); !ready) return ready;
  const std::lock_guard install(install_mutex_);
  const std::uint64_t durable = log_->durable_sequence();
  return versions_.replace([&](Version& next, std::uint64_t applied) -> Status {
    if (const Status edited = edit(next); !edited) return edited;
    return manifest_.commit(manifest_of(next, std::min(applied, durable)));
  });
}

// Waits for a running change of files, because that change may already have checked for pins and
// may be removing log files.
StoreFiles::Pin::Pin(StoreFiles& files) : files_(files) {
  const std::lock_guard install(files_.install_mutex_);
  version_ = files_.versions_.share();
  manifest_ = files_.manifest_.current();
  files_.pins_.fetch_add(1);
}

}  // namespace sluice::controlplane::store
