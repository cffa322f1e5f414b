// The model under FaultFs: what is safe on the disk, and what only the kernel knows. Not
// thread-safe; FaultFs locks.
//
// It behaves like ext4 or worse. The contents and size of a file are safe after a sync of the file.
// Names, even that of a new file, are safe after a sync of their directory. Unsynced writes survive
// in sectors of 512 bytes in any order, and the size may be the old or the new one. Of the unsynced
// changes to the names in a directory, a prefix survives, because journals do not reorder.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

namespace sluice::test {

using DiskBytes = std::vector<std::uint8_t>;

enum class Loss : std::uint8_t {
  kAll,     // nothing unsynced survives
  kNone,    // kill -9: the kernel still has everything, but it is no safer than before
  kRandom,  // any part survives: torn, reordered
};

class DiskFile {
 public:
  const DiskBytes& bytes() const noexcept { return *now_; }
  // Shared with mappings. Copied before it changes, if it is shared.
  std::shared_ptr<const DiskBytes> share() const noexcept { return now_; }

  void write(std::uint64_t offset, const std::uint8_t* bytes, std::size_t size);
  void resize(std::uint64_t size);
  // The power fails during this write. Afterwards the data may be there, but only with
  // Loss::kRandom.
  void write_while_crashing(std::uint64_t offset, const std::uint8_t* bytes, std::size_t size);
  void sync();
  // The kernel reports an error once and drops what it could not write, but reads still return it.
  void fail_sync();
  void lose(Loss loss, std::mt19937_64& random);
  // Flips a bit both in the kernel's view and on the disk.
  void flip_bit(std::uint64_t offset, unsigned bit);

 private:
  struct Change {
    std::uint64_t offset = 0;  // of a write; for a resize, the new size
    DiskBytes bytes;
    bool resize = false;
    bool dropped = false;  // by a failed sync: no later sync makes it safe
    bool crashing = false;
  };
  DiskBytes& mine();
  static void apply(const Change& change, DiskBytes& to);

  std::shared_ptr<DiskBytes> now_ = std::make_shared<DiskBytes>();
  DiskBytes safe_;
  std::vector<Change> unsynced_;
};

// The object that a name refers to: a file, or a directory (no file).
struct DiskName {
  std::shared_ptr<DiskFile> file;
  bool directory = false;
};

// All names, with their full paths.
class DiskNames {
 public:
  DiskNames();
  // Returns an independent disk with the same safe and unsynced contents, and the same hard links.
  DiskNames clone() const;

  const std::map<std::string, DiskName>& now() const noexcept { return now_; }
  const DiskName* find(const std::string& path) const;

  // One step in the history of a directory: names that are added and removed together.
  struct Step {
    std::vector<std::pair<std::string, DiskName>> set;
    std::vector<std::string> gone;
    bool crashing = false;
  };
  void change(const std::string& directory, Step step);
  void change_while_crashing(const std::string& directory, Step step);
  void sync(const std::string& directory);
  void lose(Loss loss, std::mt19937_64& random);

 private:
  static void apply(const Step& step, std::map<std::string, DiskName>& to);
  void lose_names(Loss loss, std::mt19937_64& random);

  std::map<std::string, DiskName> now_;
  std::map<std::string, DiskName> safe_;
  std::map<std::string, std::vector<Step>> unsynced_;  // by directory
};

}  // namespace sluice::test
