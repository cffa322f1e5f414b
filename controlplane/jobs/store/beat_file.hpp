// Remembers the latest beat of a database outside that database, so that lost transactions are
// noticed even after a restart. The file is not synced, and its errors are ignored, because an
// outdated beat can only hide a loss. Calls block, and only one thread may make them at a time.
#pragma once

#include <cstdint>
#include <string>
#include "sluice/base/unique_fd.hpp"

namespace sluice::jobs {

class BeatFile {
 public:
  // With an empty path, the beat is kept only in memory.
  explicit BeatFile(const std::string& path);

  // Returns how far a beat that was read from this database is behind the stored one. If a
  // restore lies between them, only the beats since the latest restore count.
  std::int64_t missing(const std::string& database, std::int64_t beat) const;
  // Returns the beat with which a restored database continues. It exceeds every beat that another
  // daemon remembers, even from an earlier restore of the same backup.
  std::int64_t after_restore() const;
  void store(const std::string& database, std::int64_t beat);
  // Stores a newer beat of the same database.
  void store(std::int64_t beat);

 private:
  UniqueFd file_;
  std::string database_;
  std::int64_t beat_ = 0;
  std::int64_t highest_ = 0;
};

}  // namespace sluice::jobs
