// A short history in which every part of the store that writes files does so once or twice, on a
// disk that may fail at any moment. The steps are: log, seal, compaction, manifest, route image,
// backup, restore, migration, closing and opening. The seed determines the data, but the order and
// number of the operations can depend on the store's background threads. After a crash, check()
// tells what is wrong. One thread, except for progress().
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/store/index.hpp"
#include "tests/support/fault_fs.hpp"
#include "tests/support/store_model.hpp"

namespace sluice::test {

class StoreHistory {
 public:
  // How far the history has come, and what the store has promised until then.
  struct Progress {
    unsigned steps = 0;         // The number of steps that have begun.
    std::string_view step;      // The name of the last of them.
    std::uint64_t written = 0;  // The number of acknowledged batches.
    std::uint64_t safe = 0;     // This many of them must survive a crash.
    bool backed_up = false;     // A backup with at least `in_backup` batches was promised.
    std::uint64_t in_backup = 0;
    bool restored = false;
    bool image_built = false;
  };

  // `progress` is that of the history which has written the disk, and is empty for a new disk.
  StoreHistory(FaultFs& fs, store::Fsync fsync, std::uint64_t seed, const Progress& progress);

  // Returns false if the disk failed; progress() then has the step that was running.
  bool run();
  Progress progress() const {
    const std::lock_guard lock(mutex_);
    return progress_;
  }
  // Closes the store.
  void close() { index_.reset(); }

  // For use after a restart of the disk. The store must open by itself, have a prefix of the
  // history with everything that was promised to survive, accept new writes and keep no stray file.
  // The backup, the restored store and the route image must each be complete or missing. Before
  // that, the disk is read-only once; the store must then be served and must not change. Returns an
  // empty text, or what is wrong.
  std::string check();
  // Only opens the store, as check() does first. Returns false if the disk failed.
  bool reopen() { return open(); }
  // Also waits for the end of an interrupted migration, which the store resumes in the background.
  bool finish_migration();

 private:
  template <class T>
  void set(T Progress::* field, T value) {
    const std::lock_guard lock(mutex_);
    progress_.*field = value;
  }
  void begin_step(std::string_view name);

  bool open();
  bool log();
  bool seal();
  bool compact();
  bool build_image();
  bool back_up();
  bool migrate_keys();
  bool migrate_lanes();
  bool restore();
  bool close_and_reopen();
  bool settle();

  std::string strays() const;
  std::string check_read_only();
  std::string check_store();
  std::expected<std::uint64_t, std::string> check_served();
  std::map<std::string, std::vector<std::uint8_t>> all_contents() const;
  std::string check_copy(const std::string& directory, bool promised, std::uint64_t at_least);
  std::string check_image();

  FaultFs& fs_;
  const store::Fsync fsync_;
  const std::uint64_t seed_;
  const StoreModel model_;
  mutable std::mutex mutex_;  // Protects the changes of `progress_` against other threads' reads.
  Progress progress_;
  std::string error_;
  std::unique_ptr<store::Index> index_;  // Its threads must end before the rest is destroyed.
};

}  // namespace sluice::test
