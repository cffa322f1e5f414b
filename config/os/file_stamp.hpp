// Detects changes to files without reading them, so that a periodic check can skip its work.
// Any thread that may wait for a disk can call this.
#pragma once

#include <fmt/format.h>
#include <sys/stat.h>

#include <string>
#include <vector>

namespace sluice::config {

// The result changes when a file is created, written, replaced or removed, or gets another mode.
inline std::string stamp_of_files(const std::vector<std::string>& files) {
  std::string stamp;
  for (const std::string& file : files) {
    struct stat about{};
    if (::stat(file.c_str(), &about) != 0) about = {};
    stamp += fmt::format(" {} {} {}.{};", about.st_ino, about.st_size, about.st_ctim.tv_sec,
                         about.st_ctim.tv_nsec);
  }
  return stamp;
}

}  // namespace sluice::config
