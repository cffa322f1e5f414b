// A file in router.state-dir lists the directories that this router's sluice-jobs has used, so that
// a backup notices the jobs that a change of jobs.directory has left behind. Any thread may use
// this file. Calls block.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <string_view>
#include <vector>

#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {

// Each path in the file ends with a zero byte.
inline std::string jobs_directories_file(const std::string& state_dir) {
  return state_dir + "/jobs.directories";
}

inline Result<std::vector<std::string>> read_jobs_directories(const std::string& state_dir) {
  const std::string file = jobs_directories_file(state_dir);
  std::vector<std::string> directories;
  if (::access(file.c_str(), F_OK) != 0 && errno == ENOENT) return directories;
  const auto bytes = read_bytes(file, 1 << 20);
  if (!bytes) return std::unexpected(bytes.error());
  for (std::string_view rest = *bytes; !rest.empty();)
    directories.emplace_back(cut(rest, '\0'));
  return directories;
}

// Only one thread may write at a time.
inline Status add_jobs_directory(const std::string& state_dir, const std::string& directory) {
  const auto known = read_jobs_directories(state_dir);
  if (!known) return std::unexpected(known.error());
  if (std::ranges::find(*known, directory) != known->end()) return {};
  std::string bytes;
  for (const std::string& path : *known)
    bytes += path + '\0';
  return replace_private_file(jobs_directories_file(state_dir), bytes + directory + '\0');
}

}  // namespace sluice::config
