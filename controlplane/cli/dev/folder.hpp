// The folder of `sluice dev`, in which one router runs at a time, and the place of its sockets.
// What is temporary is removed at the end, or after a SIGKILL by the next start. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli::dev {

// Of the environment; empty if it is not set.
std::string variable(const char* name);
// sluice/dev below XDG_STATE_HOME.
Result<std::string> usual_folder();

enum class State : std::uint8_t { kStopped, kStarting, kReady };
State state_of(const std::string& folder);

class Folder {
 public:
  // An empty `path` asks for a temporary folder. `share`, unless it is empty, gets the sockets of
  // the local ports. Both are made if they are missing.
  static Result<std::unique_ptr<Folder>> open(const std::string& path, const std::string& share);
  ~Folder();
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;

  const std::string& path() const noexcept { return path_; }
  std::string file(std::string_view name) const { return path_ + '/' + std::string(name); }
  const std::string& run_dir() const noexcept { return run_dir_; }
  const std::string& share() const noexcept { return share_; }
  std::string socket_of(const std::string& port) const;

  // The daemons inherit it, so the next start waits for those of a killed `sluice dev`.
  int lock() const noexcept { return lock_.get(); }
  void set_ready(bool is_ready);
  void remove_at_end(std::string path) { to_remove_.push_back(std::move(path)); }

 private:
  Folder() = default;
  Result<std::string> make_temporary();
  Status take(const std::string& path);
  Status make_run_dir();
  Status take_share(const std::string& share);

  std::string path_;
  std::string run_dir_;
  std::string share_;
  UniqueFd lock_;
  UniqueFd ready_;
  std::vector<UniqueFd> other_locks_;
  std::vector<std::string> to_remove_;
};

}  // namespace sluice::cli::dev
