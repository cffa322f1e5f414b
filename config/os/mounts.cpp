#include "config/os/mounts.hpp"

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <limits>
#include <map>
#include <utility>

namespace sluice::config {
namespace mounts {
namespace {

// Both paths are as the kernel escapes them, and end with a slash.
struct Mount {
  std::string root;  // within its file system
  std::string point;
};
using Table = std::map<std::uint64_t, Mount>;

Table read_table() {
  Table table;
  std::ifstream lines("/proc/self/mountinfo");
  std::uint64_t id = 0;
  std::string parent;
  std::string device;
  for (Mount mount; lines >> id >> parent >> device >> mount.root >> mount.point;) {
    for (std::string* path : {&mount.root, &mount.point})
      if (!path->ends_with('/')) *path += '/';
    table[id] = mount;
    lines.ignore(std::numeric_limits<std::streamsize>::max(), '\n');
  }
  return table;
}

struct statx look_at(const std::filesystem::path& path) {
  struct statx about{};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_MNT_ID, &about) != 0) about = {};
  return about;
}

// Whether a directory is the one that its parent has under that name without any mount.
bool is_of_parent(const std::filesystem::path& directory, const Table& table) {
  const struct statx own = look_at(directory);
  const struct statx above = look_at(directory.parent_path());
  if (own.stx_dev_major != above.stx_dev_major || own.stx_dev_minor != above.stx_dev_minor)
    return false;
  const auto inner = table.find(own.stx_mnt_id);
  const auto outer = table.find(above.stx_mnt_id);
  if (inner == table.end() || outer == table.end() ||
      !inner->second.point.starts_with(outer->second.point)) {
    return true;
  }
  return inner->second.root ==
         outer->second.root + inner->second.point.substr(outer->second.point.size());
}

}  // namespace
}  // namespace mounts

std::string mount_point_of(const std::string& directory) {
  const mounts::Table table = mounts::read_table();
  std::error_code error;
  auto at = std::filesystem::canonical(directory, error);
  while (at.has_relative_path() && mounts::is_of_parent(at, table))
    at = at.parent_path();
  return at;
}

}  // namespace sluice::config
