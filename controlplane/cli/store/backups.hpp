// The file of `sluice backup`: a tar archive, so that it can be looked into without Sluice. Its
// first member lists the others with their places and owners, and its last one has the SHA-256 of
// all before it. Only that list is believed, never the headers of the archive. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/cli/store/streams.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli {

struct SavedFile {
  enum class Role : std::uint8_t {
    kConfiguration,
    kHistory,  // `path` is a name in that directory
    kNamed,    // `path` may be relative to the configuration
    kKeys,     // of the cluster
    kMembers,  // of the cluster, as last known
    kDropIn,   // of a systemd unit
    kStore,    // `path` is a name in that directory
    kJobs,     // `path` is a name in the directory of sluice-jobs
  };
  Role role = Role::kConfiguration;
  std::string path;
  std::uint32_t mode = 0600;
  std::string user = "root";
  std::string group = "root";
  std::uint64_t bytes = 0;
  // For writing: the content, or else the file that has it.
  std::optional<std::string> content = std::nullopt;
  std::string source = {};
  std::uint64_t offset = 0;  // for reading: of the content in the backup

  friend bool operator==(const SavedFile&, const SavedFile&) = default;
};

struct BackupList {
  std::string router;
  std::string release;
  std::uint64_t time_ns = 0;     // since the Unix epoch
  std::vector<SavedFile> files;  // the configuration first
};

inline constexpr std::size_t kMaxSavedFiles = 200'000;

using BytesDone = std::function<void(std::uint64_t done, std::uint64_t total)>;

// The file appears when it is complete and durable, and only its owner can read it. Returns its
// size.
Result<std::uint64_t> write_backup(const std::string& path, const BackupList& list,
                                   const BytesDone& progress);
// The same for a pipe. BackupFile::open() refuses what a failure has left incomplete.
Result<std::uint64_t> write_backup(const OutputStream& out, const BackupList& list,
                                   const BytesDone& progress);

// Whether these first bytes of a file are those of a backup.
bool begins_like_backup(std::string_view bytes);

class BackupFile {
 public:
  // Reads the whole file or pipe. An error says whether it is no backup, cut off, damaged or too
  // new.
  static Result<BackupFile> open(const std::string& given, const BytesDone& progress);

  const BackupList& list() const noexcept { return list_; }
  // Passes the content to `take` in pieces.
  Status read(const SavedFile& file, const std::function<Status(std::string_view)>& take) const;

 private:
  BackupFile(std::string path, UniqueFd file, BackupList list)
      : path_(std::move(path)), file_(std::move(file)), list_(std::move(list)) {}

  std::string path_;
  UniqueFd file_;
  BackupList list_;
};

// Says what would keep a router from starting with the configuration of a backup and the files that
// it names. `backup` has their content; null: the list has it, for writing.
std::vector<std::string> start_problems(const BackupList& list, const BackupFile* backup);

}  // namespace sluice::cli
