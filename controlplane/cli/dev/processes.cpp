#include "controlplane/cli/dev/processes.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <set>
#include <sstream>

#include "config/os/dev_notice.hpp"
#include "config/os/machine.hpp"
#include "config/os/spawn.hpp"
#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::dev {
namespace {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

constexpr auto kLongestStart = 120s;
constexpr auto kLongestEnd = 3s;  // of each process; then it is killed
constexpr auto kLookAgain = 5ms;

Words environment_with(const Variables& variables) {
  Words lines;
  for (char** line = environ; *line != nullptr; ++line) {
    const std::string_view text = *line;
    const auto name = text.substr(0, text.find('='));
    if (std::ranges::count(variables, name, &Variables::value_type::first) == 0)
      lines.emplace_back(text);
  }
  for (const auto& [name, value] : variables)
    if (!value.empty()) lines.push_back(fmt::format("{}={}", name, value));
  return lines;
}

// What has left this session is meant to stay, such as a build server, or is one of the daemons.
std::vector<pid_t> children_in_session() {
  std::vector<pid_t> found;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end;
       at.increment(error)) {
    const auto pid = static_cast<pid_t>(setup::number_in(at->path().filename().string()));
    if (pid == 0 || ::getsid(pid) != ::getsid(0)) continue;
    std::string line;
    std::getline(std::ifstream(at->path() / "stat"), line);
    std::istringstream after_name(line.substr(line.rfind(')') + 1));
    char state = 0;
    pid_t parent = 0;
    if (after_name >> state >> parent && parent == ::getpid()) found.push_back(pid);
  }
  return found;
}

}  // namespace

std::string find_program(const std::string& name) {
  const auto is_file = [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::is_regular_file(path, ignored);
  };
  if (name.contains('/')) return is_file(name) ? name : "";
  const char* folders = std::getenv("PATH");
  for (const auto& folder : setup::split(folders != nullptr ? folders : "/usr/bin:/bin", ':')) {
    std::string path = fmt::format("{}/{}", folder.empty() ? "." : folder, name);
    if (is_file(path) && ::access(path.c_str(), X_OK) == 0) return path;
  }
  return {};
}

Processes::Processes(const Folder& folder) : folder_(folder), inherited_(children_in_session()) {
  ::sigemptyset(&signals_);
  for (const int signal : {SIGCHLD, SIGIO, SIGINT, SIGTERM, SIGQUIT, SIGUSR1, SIGUSR2})
    ::sigaddset(&signals_, signal);
  struct sigaction hangup{};
  ::sigaction(SIGHUP, nullptr, &hangup);
  if (hangup.sa_handler != SIG_IGN) ::sigaddset(&signals_, SIGHUP);  // nohup
  ::pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
  std::signal(SIGCHLD, SIG_DFL);
  std::signal(SIGPIPE, SIG_IGN);
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  // Each thread's stack would take 2 MB of memory. Children inherit the setting.
  lacked_huge_pages_ = ::prctl(PR_GET_THP_DISABLE, 0, 0, 0, 0) > 0;
  ::prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}

Processes::~Processes() {
  end(SIGTERM, [this] { return command_and_orphans(); });
  for (const Child& child : children_ | std::views::reverse)
    end(child.daemon.end_signal,
        [&] { return std::vector<pid_t>(child.pid != 0 ? 1 : 0, child.pid); });
}

std::string Processes::log_of(const std::string& name) const {
  return folder_.file(name + ".log");
}

Status Processes::start(Daemon daemon) {
  const std::string path = log_of(daemon.name);
  const UniqueFd log(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!log) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot write {}: {}; specify another directory with --dir", path,
                            std::strerror(errno)));
  }
  auto socket = NotifySocket::create();
  if (!socket) return std::unexpected(socket.error());
  // Under systemd they would speak for the unit. The others are those of another router.
  Variables variables = {
      {"NOTIFY_SOCKET", ""}, {"WATCHDOG_USEC", ""}, {"SLUICE_PASS", ""}, {"SLUICE_ROUTERS", ""}};
  variables.emplace_back(
      daemon.ready_variable.empty() ? config::kDevSocketVariable : "NOTIFY_SOCKET",
      socket->address());
  variables.insert(variables.end(), daemon.variables.begin(), daemon.variables.end());
  const auto pid = config::spawn(
      daemon.words[0], daemon.words,
      {.descriptors = {config::SpawnOptions::kDevNull, log.get(), log.get(), folder_.lock()},
       .closes_other_descriptors = true,
       .environment = environment_with(variables),
       .is_daemon = true,  // so that Ctrl-C reaches the command while the router still runs
       .signal_at_parents_end = SIGKILL,
       .resets_signals = true});
  if (!pid) return std::unexpected(pid.error());
  children_.push_back({std::move(daemon), *pid, std::move(*socket)});
  return {};
}

Status Processes::start_command(const std::string& path, const Words& words,
                                const Variables& variables) {
  ::prctl(PR_SET_THP_DISABLE, lacked_huge_pages_ ? 1 : 0, 0, 0, 0);
  const auto pid = config::spawn(path, words,
                                 {.environment = environment_with(variables),
                                  .signal_at_parents_end = SIGTERM,
                                  .resets_signals = true,
                                  .kept_signals = {SIGHUP}});
  if (!pid) return std::unexpected(pid.error());
  command_ = *pid;
  return {};
}

Variables Processes::take_notifications(std::string_view name) {
  for (Child& child : children_)
    if (child.daemon.name == name) return std::exchange(child.notifications, {});
  return {};
}

Error Processes::failure_of(const Child& child, const std::string& what) const {
  constexpr std::size_t kLines = 5;
  constexpr std::uintmax_t kLittleBytes = 1 << 20;
  const std::string name = child.daemon.name == "jobs" ? "jobs daemon" : child.daemon.name;
  std::error_code error;
  if (std::filesystem::space(folder_.path(), error).available < kLittleBytes) {
    return {ErrorCode::kExhausted, fmt::format("the {} {}, and the disk of {} is full; free some "
                                               "space, or specify another directory with --dir",
                                               name, what, folder_.path())};
  }
  const std::string log = config::Machine().read(log_of(child.daemon.name));
  return {ErrorCode::kUnavailable, fmt::format("the {} {}; its log ends with:\n{}", name, what,
                                               setup::last_lines(log, kLines))};
}

Status Processes::wait_until_all_ready() {
  for (const Child& child : children_) {
    if (child.daemon.ready_variable.empty()) continue;
    auto ok = wait_until(child.daemon.name, [&] { return child.is_ready || child.pid == 0; });
    if (!ok) return ok;
  }
  return {};
}

Status Processes::wait_until(std::string_view what, const std::function<bool()>& is_done) {
  const auto deadline = Clock::now() + kLongestStart;
  while (!failure_ && stop_signal_ == 0 && !is_done()) {
    if (Clock::now() >= deadline) {
      const auto late = std::ranges::find_if(
          children_, [&](const Child& child) { return child.daemon.name == what; });
      failure_ = failure_of(*late, "did not become ready");
    }
    wait(kLookAgain);
  }
  return failure_ ? std::unexpected(*failure_) : Status();
}

Result<int> Processes::wait_for_end(const std::function<void()>& meanwhile) {
  while (!failure_ && !command_status_ && (command_ != 0 || stop_signal_ == 0)) {
    if (meanwhile) meanwhile();
    wait(1h);
  }
  if (failure_) return std::unexpected(*failure_);
  return command_status_.value_or(0);
}

void Processes::wait(std::chrono::milliseconds longest) {
  const timespec time{.tv_sec = longest / 1s,
                      .tv_nsec = std::chrono::nanoseconds(longest % 1s).count()};
  siginfo_t info{};
  const int signal = ::sigtimedwait(&signals_, &info, &time);
  was_interrupted_ = was_interrupted_ || signal == SIGINT;
  // The keys of a terminal have reached the command, too, which may go on.
  const bool is_commands = command_ != 0 && info.si_code == SI_KERNEL && signal != SIGHUP;
  if (signal > 0 && signal != SIGCHLD && signal != SIGIO && !is_commands) {
    if (signal != SIGUSR1 && signal != SIGUSR2) stop_signal_ = signal;
    if (command_ != 0) ::kill(command_, signal);
  }
  for (Child& child : children_) {
    child.socket.receive(child.notifications);
    for (const auto& [name, value] : child.notifications)
      if (name == child.daemon.ready_variable && value == "1") child.is_ready = true;
  }
  reap();
}

void Processes::reap() {
  int status = 0;
  for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
    if (pid == command_) {
      command_ = 0;
      command_status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    }
    const auto child = std::ranges::find(children_, pid, &Child::pid);
    if (child == children_.end()) continue;
    child->pid = 0;
    // A service manager sends its signal to all processes.
    if (!child->daemon.is_needed || failure_ || stop_signal_ != 0) continue;
    failure_ = failure_of(*child, WIFEXITED(status)
                                      ? fmt::format("exited with status {}", WEXITSTATUS(status))
                                      : fmt::format("was killed by signal {}", WTERMSIG(status)));
  }
}

void Processes::end(int first_signal, const std::function<std::vector<pid_t>()>& remaining) {
  const auto deadline = Clock::now() + kLongestEnd;
  std::set<pid_t> asked;
  for (auto pids = remaining(); !pids.empty(); pids = remaining()) {
    const bool is_late = Clock::now() >= deadline;
    bool can_wait = false;  // not for a program of another user, such as sudo
    for (const pid_t pid : pids) {
      const int signal = is_late ? SIGKILL : asked.insert(pid).second ? first_signal : 0;
      can_wait = ::kill(pid, signal) == 0 || can_wait;
    }
    if (!can_wait) return;
    wait(20ms);
  }
}

std::vector<pid_t> Processes::command_and_orphans() const {
  if (command_ == 0 && !command_status_) return {};
  std::vector<pid_t> found = children_in_session();
  std::erase_if(found, [this](pid_t pid) { return std::ranges::count(inherited_, pid) != 0; });
  if (command_ != 0 && std::ranges::count(found, command_) == 0) found.push_back(command_);
  return found;
}

}  // namespace sluice::cli::dev
