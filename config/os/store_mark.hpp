// A file in router.state-dir says that the router has had a store. It tells a first start from one
// without the store's disk, after which revoked credentials would work again. Any thread; no state.
#pragma once

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <cerrno>
#include <string>
#include <string_view>

#include "config/os/mounts.hpp"
#include "config/os/read_file.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::config {

inline constexpr std::string_view kFileOfEveryStore = "MANIFEST";

// The file has a line with the directory of the store. If that is not on the mount of the state
// directory, a second one has its mount point.
inline std::string store_mark(const std::string& state_dir) {
  return state_dir + "/store.expected";
}

inline std::string text_of_mark(const std::string& state_dir) {
  constexpr std::size_t kLongest = 8192;
  return read_bytes(store_mark(state_dir), kLongest).value_or("");
}

inline std::string marked_store(const std::string& state_dir) {
  const std::string text = text_of_mark(state_dir);
  return text.substr(0, text.find('\n'));
}

inline std::string mark_for(const std::string& state_dir, const std::string& directory) {
  const std::string mounted = mount_point_of(directory);
  return directory + "\n" + (mounted != mount_point_of(state_dir) ? mounted + "\n" : "");
}

// Refuses a store that lies under the mount point of the real one: what was left when it moved.
inline Status check_store_not_covered(const std::string& state_dir, const std::string& directory) {
  const std::string text = text_of_mark(state_dir);
  std::string_view lines = text;
  if (cut(lines, '\n') != directory) return {};
  const std::string mounted(cut(lines, '\n'));
  const std::string top = mount_point_of(directory);
  if (top.empty() || mounted == top || !mounted.starts_with(top == "/" ? top : top + "/"))
    return {};
  return fail(ErrorCode::kNotFound,
              directory + " may have an old store, because no disk is mounted at " +
                  without_controls(mounted) + " any more; mount it. To use this store, run: rm " +
                  store_mark(state_dir),
              ErrorSource::kStore);
}

// Whether a boot takes the store away and leaves the mark. Both directories must exist.
inline bool would_mark_outlast_store(const std::string& state_dir, const std::string& directory) {
  const auto is_in_memory = [](const std::string& path) {
    struct statfs about{};
    return ::statfs(path.c_str(), &about) == 0 &&
           (about.f_type == TMPFS_MAGIC || about.f_type == RAMFS_MAGIC);
  };
  return is_in_memory(directory) && !is_in_memory(state_dir);
}

// kNotFound, with the remedies: the router has had a store, and `directory` has none.
inline Status check_store_not_lost(const std::string& state_dir, const std::string& directory) {
  const auto is_missing = [](const std::string& path) {
    struct stat about{};
    return ::stat(path.c_str(), &about) != 0 && errno == ENOENT;
  };
  struct stat mark{};
  if (::stat(store_mark(state_dir).c_str(), &mark) != 0) return {};
  if (!is_missing(directory + "/" + std::string(kFileOfEveryStore)))
    return check_store_not_covered(state_dir, directory);
  const std::string before = marked_store(state_dir);
  return fail(ErrorCode::kNotFound,
              directory + " has no store, but this router had one before" +
                  (before.empty() || before == directory ? "" : " in " + without_controls(before)) +
                  "; mount its disk, move it there, or restore a backup. To start afresh, without "
                  "the stored agents and revocations, run: rm " +
                  store_mark(state_dir),
              ErrorSource::kStore);
}

}  // namespace sluice::config
