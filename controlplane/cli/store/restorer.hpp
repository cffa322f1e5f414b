// Puts the files of a backup on this machine. All of them are first written beside their places and
// checked; only then are they renamed, the configuration last. A failure undoes all, and after a
// kill or a power loss in between, no router starts, because it has no configuration. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/cli/store/backups.hpp"

namespace sluice::cli {

struct RestoreWishes {
  std::string file;               // where the configuration goes; empty: where it was
  std::vector<std::string> keys;  // of the cluster, instead of those in the backup
  bool replace = false;
  bool only_plan = false;
};

// A file, or the directory of the history, the store or the jobs.
struct RestoredPlace {
  enum class State : std::uint8_t { kMissing, kEmpty, kSame, kOther };  // before the restore

  SavedFile::Role role = SavedFile::Role::kConfiguration;
  std::string path;
  std::vector<SavedFile> files;
  State state = State::kMissing;
  std::string aside = {};  // where what was there is kept
};

struct Restored {
  std::string file;  // the configuration
  config::Config config;
  std::vector<RestoredPlace> places;
  bool has_later_revocations = false;  // those of the store that was there
  std::vector<std::string> notes;
  std::vector<std::string> warnings;
};

Result<Restored> restore_files(const BackupFile& backup, const RestoreWishes& wishes);

// A backup must not bring back a credential that was revoked after it. Copies the revocations from
// one closed store to another, and returns how many were new.
Result<std::uint64_t> keep_revocations(const std::string& from, const std::string& to);

}  // namespace sluice::cli
