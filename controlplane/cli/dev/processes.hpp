// The processes of `sluice dev`: the router's programs, the user's command, and what that leaves
// behind. They end with this process, however it ends. It can be process 1 of a container. Main
// thread only; create it before any other thread, because it blocks the signals that it waits for.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <csignal>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cli/dev/folder.hpp"
#include "controlplane/cli/dev/notify_socket.hpp"
#include "sluice/base/result.hpp"

namespace sluice::cli::dev {

using Words = std::vector<std::string>;
using Variables = std::vector<std::pair<std::string, std::string>>;  // an empty value unsets one

struct Daemon {
  std::string name;       // its output goes to NAME.log in the folder
  Words words;            // the first one is a path
  bool is_needed = true;  // its end is a failure of the router
  int end_signal = SIGTERM;
  Variables variables = {};
  // The daemon is ready when it sets this sd_notify variable to 1. If the name is empty, the daemon
  // gets the socket in SLUICE_DEV_SOCKET instead of NOTIFY_SOCKET.
  std::string ready_variable = "READY";
};

// Searches PATH, as a shell does; empty if there is no such program.
std::string find_program(const std::string& name);

class Processes {
 public:
  explicit Processes(const Folder& folder);
  ~Processes();  // ends them all, the latest first
  Processes(const Processes&) = delete;
  Processes& operator=(const Processes&) = delete;

  Status start(Daemon daemon);
  Status start_command(const std::string& path, const Words& words, const Variables& variables);
  // Returns what this daemon has sent with sd_notify since the last call, in order.
  Variables take_notifications(std::string_view name);
  std::string log_of(const std::string& name) const;  // its path

  // These three fail if a needed daemon ends. The first two return early after a signal to stop.
  Status wait_until_all_ready();
  Status wait_until(std::string_view what, const std::function<bool()>& is_done);
  // Returns the command's exit status, as a shell would; without a command 0, after a signal.
  // `meanwhile`, if there is one, is called after each notification.
  Result<int> wait_for_end(const std::function<void()>& meanwhile);
  int stop_signal() const noexcept { return stop_signal_; }  // 0: none has come
  bool was_interrupted() const noexcept { return was_interrupted_; }

 private:
  struct Child {
    Daemon daemon;
    pid_t pid = 0;  // 0: it has ended
    NotifySocket socket;
    Variables notifications = {};
    bool is_ready = false;
  };

  Error failure_of(const Child& child, const std::string& what) const;
  void wait(std::chrono::milliseconds longest);
  void reap();
  void end(int first_signal, const std::function<std::vector<pid_t>()>& remaining);
  std::vector<pid_t> command_and_orphans() const;

  const Folder& folder_;
  const std::vector<pid_t> inherited_;  // children from before exec(), such as a shell's tee
  sigset_t signals_{};
  std::vector<Child> children_;
  pid_t command_ = 0;  // while it runs
  std::optional<int> command_status_;
  std::optional<Error> failure_;
  int stop_signal_ = 0;
  bool was_interrupted_ = false;
  bool lacked_huge_pages_ = false;  // transparent ones, when this process began
};

}  // namespace sluice::cli::dev
