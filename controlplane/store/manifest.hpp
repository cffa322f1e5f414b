// The manifest lists the files that make up the store. It is replaced with one atomic rename
// (replace_file), so the store always has one generation or the next. Files that only an older
// generation names are removed when nobody uses them any more.
//
// File MANIFEST, little-endian: "SLMANIF\n" | version u32 | body bytes u32 | generation u64 | body
// | CRC-32C of everything before it u32. encode() writes the body, in the order of the members of
// Manifest. Reading checks everything: checksum, counts, ranges, and that no file or tree is listed
// twice.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/store/entry.hpp"
#include "controlplane/store/file/checksum.hpp"
#include "controlplane/store/file/fs.hpp"
#include "controlplane/store/log/log.hpp"
#include "controlplane/store/table_spec.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/cpu/aes_key.hpp"

namespace sluice::controlplane::store {

inline constexpr std::uint32_t kManifestVersion = 1;
inline constexpr std::string_view kManifestName = "MANIFEST";
inline constexpr std::string_view kLockName = "LOCK";

std::string segment_file_name(std::uint64_t file);
// Returns nothing if `name` is not the name of a segment.
std::optional<std::uint64_t> segment_file_number(std::string_view name);

struct SegmentRef {
  std::uint64_t file = 0;  // number in the file name; never reused
  std::uint64_t bytes = 0;
  std::uint64_t entries = 0;
  std::uint64_t min_sequence = 0;
  std::uint64_t max_sequence = 0;
  std::uint32_t checksum = 0;  // of the segment's header, which covers the whole file

  friend bool operator==(const SegmentRef&, const SegmentRef&) = default;
};

struct TreeState {
  Form form = Form::kCompact;
  std::uint16_t shard = 0;
  std::uint64_t flushed_sequence = 0;  // the segments have all entries up to this sequence
  std::vector<SegmentRef> segments;    // newest first

  friend bool operator==(const TreeState&, const TreeState&) = default;
};

// How keys are stored. A migration changes it.
struct LayoutState {
  std::uint32_t id = 0;
  HashKey key{};  // secret, so the manifest has mode 0600
  std::uint16_t shards = 1;
  std::uint32_t segment_format = 0;  // of new segments; also determines how ids are hashed
  std::vector<TreeState> trees;      // one for each form and shard

  friend bool operator==(const LayoutState&, const LayoutState&) = default;
};

struct Manifest {
  std::uint64_t generation = 0;
  StoreId store{};
  std::uint64_t next_file = 1;       // file numbers from this one on were never used
  std::uint64_t sequence_floor = 1;  // later operations have at least this sequence
  std::vector<TableSpec> tables;     // each id occurs once
  std::vector<LayoutState> layouts;  // one, or two during a migration

  friend bool operator==(const Manifest&, const Manifest&) = default;
};

Buffer encode(const Manifest& manifest);
// Reads a manifest. A kCorrupt error names the invalid field; kUnsupported means a newer version.
// `name` is the file name for error messages.
Result<Manifest> decode_manifest(ByteView bytes, std::string_view name);

// The manifest of one open directory. Any thread.
class ManifestStore {
 public:
  // Locks the directory, which is created if it is missing, and reads the manifest. If there is
  // none, `fresh` is written as the first one. But a directory that has segments or logs without a
  // manifest is kCorrupt, not a new store. An existing store is not changed; call settle() next.
  static Result<std::unique_ptr<ManifestStore>> open(Fs& fs, const std::string& directory,
                                                     const Manifest& fresh);

  const std::string& directory() const noexcept { return directory_; }
  // Returns an error if the directory was moved or replaced (FileLock::in_place). Nothing is
  // committed then.
  Status in_place() const { return lock_->in_place(); }
  std::weak_ptr<const FileLock> lock() const noexcept { return lock_; }
  Manifest current() const;

  // Makes the names of the files durable, then removes stray files: temporary ones (*.new) and
  // segments that the manifest does not name. Other files are left alone. Nothing can be committed
  // before this has succeeded. After an error, call it again; later calls do nothing.
  Status settle();

  // Makes `next` the current manifest, durably, and gives it the next generation number. After an
  // error, the old one stays current. If the sync after the rename fails, either of them may
  // survive a power loss. Then all later commits are refused until the store is reopened.
  Status commit(Manifest next);

  // Call this when the store is closed and no more files are written. Removes the files that
  // cancelled work left behind, which otherwise the next open would remove. Removes nothing if it
  // is uncertain which manifest is on the disk.
  void tidy();

 private:
  ManifestStore(Fs& fs, std::string directory, std::unique_ptr<FileLock> lock);
  Status create(const Manifest& fresh);
  Status settle_locked();
  std::unexpected<Error> give_up(const Error& error);
  Status remove_strays();

  Fs& fs_;
  const std::string directory_;
  const std::shared_ptr<const FileLock> lock_;
  mutable std::mutex mutex_;  // guards the members below
  Manifest current_;
  bool settled_ = false;
  std::optional<Error> refused_;
};

// Reads and checks the manifest of `directory` without locking it, for backups and for inspection.
Result<Manifest> read_manifest(Fs& fs, const std::string& directory);
// Writes a manifest into a directory that is not open: the last step of a backup or a restore.
Status write_manifest(Fs& fs, const std::string& directory, const Manifest& manifest);

}  // namespace sluice::controlplane::store
