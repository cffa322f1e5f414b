#include "controlplane/jobs/store/beat_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <sstream>
#include <tuple>
#include "sluice/base/clock.hpp"

namespace sluice::jobs {
namespace {

// A restore moves the beat to the start of a new era, whose number is the time in seconds.
constexpr std::int64_t kBeatsPerEra = std::int64_t{1} << 30;

}  // namespace

BeatFile::BeatFile(const std::string& path)
    : file_(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600)) {
  std::string text(128, ' ');
  if (file_ && ::pread(file_.get(), text.data(), text.size(), 0) > 0)
    std::istringstream(text) >> database_ >> beat_;
}

std::int64_t BeatFile::missing(const std::string& database, std::int64_t beat) const {
  if (database != database_ || beat >= beat_) return 0;
  return std::min(beat_ - beat, beat_ % kBeatsPerEra + 1);
}

std::int64_t BeatFile::after_restore() const {
  const auto now_s = static_cast<std::int64_t>(realtime_ns() / kNsPerSecond);
  return std::max(now_s, highest_ / kBeatsPerEra + 1) * kBeatsPerEra;
}

void BeatFile::store(const std::string& database, std::int64_t beat) {
  database_ = database;
  store(beat);
}

void BeatFile::store(std::int64_t beat) {
  highest_ = std::max({highest_, beat_, beat});
  beat_ = beat;
  const std::string line = fmt::format("{} {:020}\n", database_, beat);
  if (file_) std::ignore = ::pwrite(file_.get(), line.data(), line.size(), 0);
}

}  // namespace sluice::jobs
