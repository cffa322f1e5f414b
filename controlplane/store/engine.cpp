// Opening: manifest, segments (their headers only), log. Everything is read before anything is
// written, so a full or read-only disk affects only the writing.
#include "controlplane/store/engine.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"

namespace sluice::controlplane::store {
namespace {

Status check(const IndexOptions& options) {
  const auto refuse = [](std::string what) {
    return fail(ErrorCode::kInvalidArgument, std::move(what), ErrorSource::kStore);
  };
  if (options.directory.empty()) return refuse("no directory given for the store");
  if (options.lanes == 0 || options.lanes > kMaxShards)
    return refuse(fmt::format("the number of lanes (store shards) must be 1 to {}, not {}",
                              kMaxShards, options.lanes));
  if (options.workers == 0 || options.workers > 64)
    return refuse(
        fmt::format("the number of compaction workers must be 1 to 64, not {}", options.workers));
  std::array<bool, 256> seen{};
  for (const TableSpec& table : options.tables) {
    if (std::exchange(seen[table.id], true))
      return refuse(fmt::format("table {} is declared twice", table.id));
  }
  return {};
}

// Returns whether the store can serve reads although enabling writes failed with this error. After
// other errors, such as missing permissions, an operator has to act before the router can start.
bool allows_reading(const Error& error) noexcept {
  return may_work_later(error) || error.code() == ErrorCode::kInternal;
}

Manifest fresh_manifest(const IndexOptions& options) {
  LayoutState layout{.id = 1,
                     .key = options.key.value_or(HashKey{random_bytes<16>()}),
                     .shards = static_cast<std::uint16_t>(options.lanes),
                     .segment_format = kNewestSegmentFormat};
  for (const Form form : {Form::kCompact, Form::kExact}) {
    for (unsigned shard = 0; shard < options.lanes; ++shard)
      layout.trees.push_back({.form = form, .shard = static_cast<std::uint16_t>(shard)});
  }
  Manifest manifest{.store = random_bytes<16>(), .tables = options.tables};
  std::ranges::sort(manifest.tables, {}, &TableSpec::id);
  manifest.layouts.push_back(std::move(layout));
  return manifest;
}

Result<TreeSet> load_layout(Engine& engine, const LayoutState& state, bool takes_writes) {
  TreeSet set{.layout = std::make_shared<const Layout>(state.id, state.key, state.shards,
                                                       state.segment_format)};
  set.trees.resize(set.layout->trees());
  for (const TreeState& from : state.trees) {
    Tree& tree = set.trees.at(set.layout->tree_of(from.form, from.shard));
    tree = {.form = from.form, .shard = from.shard, .flushed_sequence = from.flushed_sequence};
    if (takes_writes) tree.active = engine.overlays.new_overlay(*set.layout, from.form);
    for (const SegmentRef& ref : from.segments) {
      auto segment = engine.segments.open_or_quarantine(ref);
      if (!segment) return std::unexpected(std::move(segment).error());
      tree.segments.push_back(*std::move(segment));
    }
  }
  return set;
}

Result<Version> load_version(Engine& engine, const Manifest& manifest) {
  const LayoutState& current = manifest.layouts.back();
  if (engine.options.key && *engine.options.key != current.key) {
    return fail(
        ErrorCode::kInvalidArgument,
        "the given hash key is not the one that the store uses; use that key or migrate the store",
        ErrorSource::kStore);
  }
  Version version;
  auto set = load_layout(engine, current, true);
  if (!set) return std::unexpected(std::move(set).error());
  version.current = *std::move(set);
  if (manifest.layouts.size() == 2) {
    auto old = load_layout(engine, manifest.layouts.front(), false);
    if (!old) return std::unexpected(std::move(old).error());
    version.old = *std::move(old);
  }
  return version;
}

// Applies the operations in the log and returns where the log ends.
Result<LogEnd> replay_log(Engine& engine, const Manifest& manifest, std::uint64_t after_sequence,
                          std::uint64_t at_least_sequence) {
  const std::uint64_t start_ns = monotonic_ns();
  // While a store has only its first manifest, its log may not exist yet, because the process may
  // have been killed before it created one.
  auto reader = LogReader::open(engine.fs, {.directory = engine.manifest->directory(),
                                            .store = manifest.store,
                                            .after_sequence = after_sequence,
                                            .at_least_sequence = at_least_sequence,
                                            .must_exist = manifest.generation > 1});
  if (!reader) return std::unexpected(std::move(reader).error());
  std::uint64_t operations = 0;
  LogRecord record;
  for (;;) {
    const auto more = (*reader)->next(record);
    if (!more) return std::unexpected(more.error());
    if (!*more) break;
    if (const Status done = engine.versions.replay(record); !done)
      return std::unexpected(done.error());
    operations += record.operations;
  }
  const LogEnd& end = (*reader)->end();
  if (end.torn) {
    spdlog::info("event=log_tail_cut file={} offset={} bytes={}", end.torn->file, end.torn->offset,
                 end.torn->bytes);
  }
  if (operations != 0) {
    spdlog::info("event=log_replayed operations={} milliseconds={}", operations,
                 (monotonic_ns() - start_ns) / kNsPerMs);
  }
  return end;
}

Status load_state(Engine& engine, const Manifest& manifest) {
  auto version = load_version(engine, manifest);
  if (!version) return std::unexpected(std::move(version).error());
  std::uint64_t flushed = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t reached = 0;
  for (const TreeState& tree : manifest.layouts.back().trees) {
    flushed = std::min(flushed, tree.flushed_sequence);
    reached = std::max(reached, tree.flushed_sequence);
  }
  engine.versions.start(*std::move(version), reached);
  const auto end = replay_log(engine, manifest, flushed, reached);
  if (!end) return std::unexpected(end.error());
  engine.files.start_log(*end);
  return {};
}

}  // namespace

Engine::Engine(Fs& file_system, IndexOptions opened_with,
               std::unique_ptr<ManifestStore> of_directory, Tables known_tables)
    : fs(file_system),
      options(std::move(opened_with)),
      manifest(std::move(of_directory)),
      tables(std::move(known_tables)),
      overlays(options.overlay_bytes, tables),
      segments(fs, *manifest),
      versions(tables, overlays),
      files(fs, options, *manifest, tables, segments, versions) {}

Result<std::unique_ptr<Engine>> Engine::open(Fs& fs, IndexOptions options) {
  if (const Status good = check(options); !good) return std::unexpected(good.error());
  const std::string context = fmt::format("opening store {}", options.directory);
  auto manifest = ManifestStore::open(fs, options.directory, fresh_manifest(options));
  if (!manifest && manifest.error().code() == ErrorCode::kAlreadyExists) {
    return fail(ErrorCode::kUnavailable, context + ": " + manifest.error().message(),
                ErrorSource::kStore, true);
  }
  if (!manifest) return fail(std::move(manifest).error(), context);
  const Manifest present = (*manifest)->current();
  auto tables = Tables::merge(present.tables, options.tables);
  if (!tables) return fail(std::move(tables).error(), context);
  auto engine =
      std::make_unique<Engine>(fs, std::move(options), *std::move(manifest), *std::move(tables));
  if (const Status loaded = load_state(*engine, present); !loaded)
    return fail(loaded.error(), context);
  // If the disk does not allow writes now, the store is opened for reading. In generation 1, its
  // creation was never completed, so there is nothing to read.
  const Status done = engine->files.enable_writes();
  if (!done && (present.generation == 1 || !allows_reading(done.error())))
    return fail(done.error(), context);
  return engine;
}

}  // namespace sluice::controlplane::store
