// Detects that a file has changed, whether it was written in place, replaced by a rename, or
// replaced behind a symbolic link. One thread at a time.
#pragma once

#include <sys/stat.h>

#include <array>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

namespace sluice::agentlib {

class FollowedFile {
 public:
  // The first check reports a change, because the file may be newer than what the caller has read.
  explicit FollowedFile(const std::string& path) {
    std::error_code ignored;  // the program may change its directory later
    if (!path.empty()) path_ = std::filesystem::absolute(path, ignored);
    if (!state()) path_.clear();  // a pipe cannot be read again
  }

  // Returns false if the path was empty or did not name a regular file.
  bool is_followed() const noexcept { return !path_.empty(); }
  const std::string& path() const noexcept { return path_; }
  // Returns whether the file has changed since the last call. A removal is not a change, because
  // some programs remove the file once the agent is open.
  bool has_changed() {
    const auto before = std::exchange(seen_, state());
    if (seen_ != before) problem_.clear();
    is_settled_ = seen_ == before;
    return seen_ && !is_settled_;
  }
  // Returns whether the file existed at the last call of has_changed().
  bool was_there() const noexcept { return seen_.has_value(); }
  // Stores why the file cannot be used. The file may be half written, so pop_problem() returns the
  // reason only if the next check finds no change.
  void set_problem(std::string why) { problem_ = std::move(why); }
  std::optional<std::string> pop_problem() {
    if (!is_settled_ || problem_.empty()) return std::nullopt;
    return std::exchange(problem_, {});
  }

 private:
  // The inode, the size, and the time of the last change in seconds and nanoseconds.
  using State = std::array<std::int64_t, 4>;

  std::optional<State> state() const {
    struct stat status{};
    if (path_.empty() || ::stat(path_.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) {
      return std::nullopt;
    }
    return State{static_cast<std::int64_t>(status.st_ino), status.st_size, status.st_ctim.tv_sec,
                 status.st_ctim.tv_nsec};
  }

  std::string path_;
  std::optional<State> seen_;
  bool is_settled_ = false;  // The last check found no change.
  std::string problem_;
};

}  // namespace sluice::agentlib
