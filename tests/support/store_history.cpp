#include "tests/support/store_history.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <set>
#include <thread>
#include <utility>

#include "controlplane/routing/image/image_builder.hpp"
#include "controlplane/routing/image/mapped_image.hpp"
#include "controlplane/store/manifest.hpp"

namespace sluice::test {
namespace {

constexpr const char* kStore = "/data/store";
constexpr const char* kBackup = "/data/backup";
constexpr const char* kRestored = "/data/restored";
constexpr const char* kBaseDirectory = "/data/base";
constexpr const char* kImage = "/data/base/one.base";
constexpr unsigned kBatchesPerStep = 4;

store::IndexOptions options(const std::string& directory, store::Fsync fsync) {
  return {.directory = directory,
          .tables = model_tables(),
          .lanes = 2,
          .fsync = fsync,
          .overlay_bytes = 1 << 19,
          .log_reserve_bytes = 1 << 14,  // The simulated disk copies the reserve many times.
          .verify_after_open = false};
}

}  // namespace

StoreHistory::StoreHistory(FaultFs& fs, store::Fsync fsync, std::uint64_t seed,
                           const Progress& progress)
    : fs_(fs),
      fsync_(fsync),
      seed_(seed),
      model_({.seed = seed, .keys = 40, .largest_batch = 12, .largest_record = 60}),
      progress_(progress) {}

void StoreHistory::begin_step(std::string_view name) {
  const std::lock_guard lock(mutex_);
  ++progress_.steps;
  progress_.step = name;
}

bool StoreHistory::run() {
  using Step = bool (StoreHistory::*)();
  const std::pair<std::string_view, Step> steps[] = {
      {"open", &StoreHistory::open},
      {"log", &StoreHistory::log},
      {"seal", &StoreHistory::seal},
      {"log", &StoreHistory::log},
      {"seal", &StoreHistory::seal},
      {"compact", &StoreHistory::compact},
      {"log", &StoreHistory::log},
      {"base", &StoreHistory::build_image},
      {"log", &StoreHistory::log},
      {"backup", &StoreHistory::back_up},
      {"log", &StoreHistory::log},
      {"migrate keys", &StoreHistory::migrate_keys},
      {"log", &StoreHistory::log},
      {"migrate lanes", &StoreHistory::migrate_lanes},
      {"restore", &StoreHistory::restore},
      {"log", &StoreHistory::log},
      {"close and open", &StoreHistory::close_and_reopen},
      {"log", &StoreHistory::log},
  };
  for (const auto& [name, step] : steps) {
    begin_step(name);
    if (!(this->*step)()) return false;
  }
  begin_step("close");
  close();
  return !fs_.crashed();
}

bool StoreHistory::open() {
  store::IndexOptions wanted = options(kStore, fsync_);
  // A new store would draw a random key, which decides how the data is spread over the files.
  if (progress_.steps == 1) std::memcpy(wanted.key.emplace().bytes.data(), &seed_, sizeof seed_);
  auto opened = store::Index::open(fs_, std::move(wanted));
  if (!opened) {
    error_ = opened.error().message();
    return false;
  }
  index_ = *std::move(opened);
  return true;
}

bool StoreHistory::log() {
  for (unsigned i = 0; i < kBatchesPerStep; ++i) {
    if (!index_->write(model_.batch(progress_.written + 1))) return false;
    set(&Progress::written, progress_.written + 1);
    if (fsync_ == store::Fsync::kEach) set(&Progress::safe, progress_.written);
  }
  if (!index_->sync()) return false;
  set(&Progress::safe, progress_.written);
  return true;
}

// Waits until the background work is done and has removed the files that it no longer needs.
bool StoreHistory::settle() {
  for (;;) {
    if (fs_.crashed()) return false;
    const store::IndexMetrics metrics = index_->metrics();
    const bool flushed = std::ranges::all_of(
        metrics.trees, [](const store::TreeMetrics& tree) { return tree.overlay_entries == 0; });
    if (flushed && !metrics.migrating && metrics.debt_bytes == 0 && strays().empty()) return true;
    std::this_thread::sleep_for(std::chrono::microseconds(20));
  }
}

bool StoreHistory::seal() {
  (void)index_->snapshot();
  return settle();
}

bool StoreHistory::compact() {
  return index_->maintenance().compact({}).has_value() && settle();
}

bool StoreHistory::build_image() {
  if (!seal()) return false;
  store::ImageBuilder builder({.key = index_->hash_key(), .id = {1}});
  const auto position = builder.position({.port = 1, .family = 4});
  if (!position) return false;
  const store::Snapshot snapshot = index_->snapshot();
  auto cursor = snapshot.cursor(kNumbers, std::uint16_t{0});
  if (!cursor) return false;
  store::Item item;
  for (;;) {
    const auto more = cursor->next(item);
    if (!more) return false;
    if (!*more) break;
    Id id;
    if (item.key.size() != id.bytes.size()) continue;
    std::memcpy(id.bytes.data(), item.key.data(), id.bytes.size());
    if (!builder.add(id, {ActionKind::kAdjacency, *position, 7600, 0, 0})) return false;
  }
  if (!fs_.make_dir(kBaseDirectory) || !fs_.sync_dir("/data")) return false;
  store::Pace pace;
  set(&Progress::image_built, builder.finish(fs_, kImage, pace).has_value());
  return progress_.image_built;
}

bool StoreHistory::back_up() {
  set(&Progress::in_backup, progress_.written);
  set(&Progress::backed_up, index_->maintenance().backup(kBackup, {}).has_value());
  return progress_.backed_up;
}

bool StoreHistory::migrate_keys() {
  HashKey key;
  key.bytes.fill(7);
  return index_->maintenance().migrate({.lanes = 3, .key = key}, {}).has_value() && settle();
}

bool StoreHistory::migrate_lanes() {
  return index_->maintenance().migrate({.lanes = 2}, {}).has_value() && settle();
}

bool StoreHistory::finish_migration() {
  if (!open()) return false;
  while (!fs_.crashed() && index_->metrics().migrating)
    std::this_thread::sleep_for(std::chrono::microseconds(200));
  return !fs_.crashed();
}

bool StoreHistory::restore() {
  set(&Progress::restored, store::restore_backup(fs_, kBackup, kRestored, {}).has_value());
  return progress_.restored;
}

bool StoreHistory::close_and_reopen() {
  close();
  return open();
}

// --- what is left -------------------------------------------------------------------------------

// Lists the files in the directory that no manifest names. Says nothing about files that cannot be
// read at the moment.
std::string StoreHistory::strays() const {
  const auto manifest = store::read_manifest(fs_, kStore);
  const auto names = fs_.list(kStore);
  if (!manifest || !names) return {};
  std::set<std::string> named = {std::string(store::kManifestName), std::string(store::kLockName)};
  for (const auto& layout : manifest->layouts) {
    for (const auto& tree : layout.trees) {
      for (const auto& segment : tree.segments)
        named.insert(store::segment_file_name(segment.file));
    }
  }
  std::string strays;
  for (const std::string& name : *names) {
    if (!named.contains(name) && !store::log_file_base(name)) strays += " " + name;
  }
  return strays;
}

std::string StoreHistory::check() {
  index_.reset();
  if (std::string wrong = check_read_only(); !wrong.empty()) return "read-only: " + wrong;
  if (std::string wrong = check_store(); !wrong.empty()) return wrong;
  if (std::string wrong = check_copy(kBackup, progress_.backed_up, progress_.in_backup);
      !wrong.empty())
    return wrong;
  if (std::string wrong = check_copy(kRestored, progress_.restored, progress_.in_backup);
      !wrong.empty())
    return wrong;
  return check_image();
}

// On a read-only disk the store is served as it is and does not change. A store whose first opening
// was not completed has nothing to serve.
std::string StoreHistory::check_read_only() {
  const auto manifest = store::read_manifest(fs_, kStore);
  if (!manifest || manifest->generation == 1) return "";
  const auto before = all_contents();
  fs_.set_read_only(true);
  std::string wrong;
  if (!open()) {
    wrong = "it does not open: " + error_;
  } else if (const auto served = check_served(); !served) {
    wrong = served.error();
  }
  index_.reset();
  fs_.set_read_only(false);
  if (wrong.empty() && all_contents() != before) wrong = "the disk has changed";
  return wrong;
}

std::map<std::string, std::vector<std::uint8_t>> StoreHistory::all_contents() const {
  std::map<std::string, std::vector<std::uint8_t>> all;
  for (const std::string& file : fs_.all_files())
    all[file] = fs_.contents(file);
  return all;
}

// Checks that the store has a prefix of the history with everything that was promised. Returns the
// length of the prefix, or what is wrong.
std::expected<std::uint64_t, std::string> StoreHistory::check_served() {
  const auto progress = StoreModel::progress_of(*index_);
  if (!progress) return std::unexpected(progress.error().message());
  if (*progress < progress_.safe)
    return std::unexpected(fmt::format("acknowledged batch {} is lost; the last one found is {}",
                                       progress_.safe, *progress));
  if (*progress > progress_.written + 1)
    return std::unexpected(fmt::format("batch {} was never written", *progress));
  StoreModel then = model_;
  then.apply_history(*progress);
  if (std::string wrong = then.compare(*index_, *progress); !wrong.empty())
    return std::unexpected(std::move(wrong));
  return *progress;
}

std::string StoreHistory::check_store() {
  if (!open()) return "it does not open: " + error_;
  const auto progress = check_served();
  if (!progress) return progress.error();
  StoreModel then = model_;
  then.apply_history(*progress);
  for (std::uint64_t next = *progress + 1; next <= *progress + 2; ++next) {
    if (const Status done = index_->write(model_.batch(next)); !done)
      return "it accepts no more writes: " + done.error().message();
  }
  then.apply_history(*progress + 2);
  if (std::string wrong = then.compare(*index_, *progress); !wrong.empty())
    return "written after the crash: " + wrong;
  index_.reset();
  const std::string left = strays();
  return left.empty() ? "" : "stray files:" + left;
}

std::string StoreHistory::check_copy(const std::string& directory, bool promised,
                                     std::uint64_t at_least) {
  const auto whole = fs_.exists(fmt::format("{}/{}", directory, store::kManifestName));
  if (!whole) return whole.error().message();
  if (!*whole) return promised ? directory + " is gone" : "";
  const auto copy = store::Index::open(fs_, options(directory, fsync_));
  if (!copy) return copy.error().message();
  const auto progress = StoreModel::progress_of(**copy);
  if (!progress) return directory + ": " + progress.error().message();
  if (*progress < at_least)
    return fmt::format("{} has batch {} of {}", directory, *progress, at_least);
  StoreModel then = model_;
  then.apply_history(*progress);
  const std::string wrong = then.compare(**copy, *progress);
  return wrong.empty() ? "" : fmt::format("{}: {}", directory, wrong);
}

std::string StoreHistory::check_image() {
  const auto there = fs_.exists(kImage);
  if (!there) return there.error().message();
  if (!*there) return progress_.image_built ? "the base segment is gone" : "";
  const auto image = store::MappedImage::open(fs_, kImage);
  if (!image) return image.error().message();
  const Status good = image->verify([](std::uint64_t, std::uint64_t) { return true; });
  return good ? "" : good.error().message();
}

}  // namespace sluice::test
