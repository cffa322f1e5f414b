#include "controlplane/jobs/store/beat_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <sstream>
#include <tuple>

namespace sluice::jobs {

BeatFile::BeatFile(const std::string& path)
    : file_(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600)) {
  std::string text(128, ' ');
  if (file_ && ::pread(file_.get(), text.data(), text.size(), 0) > 0)
    std::istringstream(text) >> database_ >> beat_;
}

std::int64_t BeatFile::missing(const std::string& database, std::int64_t beat) const {
  return database == database_ ? std::max(beat_, beat) - beat : 0;
}

void BeatFile::store(const std::string& database, std::int64_t beat) {
  database_ = database;
  store(beat);
}

void BeatFile::store(std::int64_t beat) {
  beat_ = beat;
  const std::string line = fmt::format("{} {:020}\n", database_, beat);
  if (file_) std::ignore = ::pwrite(file_.get(), line.data(), line.size(), 0);
}

}  // namespace sluice::jobs
