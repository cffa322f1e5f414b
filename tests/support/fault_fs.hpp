// A file system in memory that fails on request. The tests of the store use it to lose power, fill
// the disk, lose fsyncs and flip bits. fault_disk.hpp defines what survives a crash.
//
// Any thread. An operation is a call that changes the disk: create, write, sync, truncate, reserve,
// rename, remove, link, make_dir, remove_dir, sync_dir, lock. Operations are numbered from 1 in the
// order of the calls.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/store/file/fs.hpp"
#include "tests/support/fault_disk.hpp"

namespace sluice::test {

namespace store = controlplane::store;

class FaultFs final : public store::Fs {
 public:
  // Called before each operation with its number, name ("write") and path. No lock is held.
  using Hook = std::function<void(std::uint64_t number, std::string_view name, const std::string&)>;

  FaultFs() = default;
  // Starts with a copy of this disk.
  explicit FaultFs(const DiskNames& disk) : names_(disk.clone()) {}

  // --- faults -----------------------------------------------------------------------------------
  // The n-th operation from now (1: the next) fails with kUnavailable "power lost", and so does
  // everything after it, reads too, until restart(). Of that operation itself a part may survive.
  void crash_at(std::uint64_t n);
  void crash_now() { crash_at(0); }
  // Loses power at the first operation for which `chosen` is true. It gets the name of the
  // operation ("writing", "syncing", "renaming" and so on), the path, and the disk as it is before
  // the operation. It is called under the lock, so it must not call this object.
  using Chooser =
      std::function<bool(std::string_view name, const std::string& path, const DiskNames& disk)>;
  void crash_when(Chooser chosen);
  bool crashed() const;
  std::uint64_t operations() const;
  // Restarts the machine: applies the loss and forgets locks and faults. Files that were open
  // before fail.
  void restart(Loss loss, std::uint64_t seed);

  // Leaves room for this many bytes; then writes fail with ENOSPC. The last write is done as far as
  // it fits. nullopt: no limit.
  void set_free_bytes(std::optional<std::uint64_t> bytes);
  // All operations fail with EROFS, except locks, which then create no file.
  void set_read_only(bool on);
  // All operations fail with EACCES.
  void deny_changes(bool on);
  // The n-th sync from now fails once with EIO. As on Linux, a later sync succeeds but does not
  // help.
  void fail_sync_at(std::uint64_t n);
  // Writes, or reads and maps, of paths that contain `part` fail with EIO. "" ends this.
  void fail_writes_of(std::string part);
  void fail_reads_of(std::string part);
  // Reads that include this byte of the file fail, as on a disk with a bad sector.
  void break_sector(const std::string& path, std::uint64_t offset);
  void flip_bit(const std::string& path, std::uint64_t offset, unsigned bit);
  void on_operation(Hook hook);
  // Called before a file is opened for reading, with no lock held. For changes that happen while a
  // file is read.
  using ReadHook = std::function<void(const std::string& path)>;
  void on_read(ReadHook hook);

  // --- looking ----------------------------------------------------------------------------------
  std::vector<std::uint8_t> contents(const std::string& path) const;
  std::vector<std::string> all_files() const;  // full paths, sorted
  std::uint64_t syncs() const;                 // of files

  // --- Fs ---------------------------------------------------------------------------------------
  Result<std::unique_ptr<store::File>> open(const std::string& path, store::OpenMode mode) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status remove(const std::string& path) override;
  Status link(const std::string& from, const std::string& to) override;
  Result<bool> exists(const std::string& path) override;
  Result<std::uint64_t> file_size(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Status make_dir(const std::string& directory) override;
  Status remove_dir(const std::string& directory) override;
  Status sync_dir(const std::string& directory) override;
  Result<std::unique_ptr<store::FileLock>> lock(const std::string& path) override;
  Result<std::unique_ptr<store::FileLock>> lock_for_reading(const std::string& directory) override;
  Result<store::SpaceInfo> space(const std::string& directory) override;

 private:
  class OpenFile;
  class Lock;

  enum class Gate : std::uint8_t { kPass, kCrashing };
  // Counts the operation and returns an error if it fails. kCrashing: the power fails during this
  // operation.
  Result<Gate> enter(std::string_view name, const std::string& path, bool changes = true);
  // The same for a call that is not an operation. Call it with mutex_ held.
  Status readable(std::string_view name, const std::string& path) const;
  Status change(std::string_view name, const std::string& directory, DiskNames::Step step,
                Gate gate);
  std::uint64_t used() const;
  std::uint64_t room() const;
  void call_hook(std::string_view name, const std::string& path);
  void call_read_hook(const std::string& path);

  mutable std::mutex mutex_;
  DiskNames names_;
  std::uint64_t life_ = 0;  // grows with restart()
  std::uint64_t operations_ = 0;
  std::uint64_t crash_at_ = std::numeric_limits<std::uint64_t>::max();
  Chooser crash_when_;
  bool crashed_ = false;
  bool read_only_ = false;
  bool denied_ = false;
  std::optional<std::uint64_t> capacity_;
  std::uint64_t syncs_ = 0;
  std::uint64_t fail_sync_at_ = 0;  // 0: none
  std::string fail_writes_;
  std::string fail_reads_;
  std::pair<std::string, std::uint64_t> broken_sector_;
  std::set<std::string> locks_;
  Hook hook_;
  ReadHook read_hook_;
};

}  // namespace sluice::test
