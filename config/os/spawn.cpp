// Uses vfork(), because posix_spawn() cannot tie a program to its parent.
#include "config/os/spawn.hpp"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <system_error>

#include "sluice/base/unique_fd.hpp"

namespace sluice::config {
namespace {

// All that the child needs. It shares this process's memory, so it may only make system calls.
struct Start {
  const char* path = nullptr;
  const SpawnOptions* options = nullptr;
  std::vector<char*> words;
  std::vector<char*> variables;
  std::vector<UniqueFd> sources;  // by the program's descriptor, and beyond all of those
  UniqueFd errors;                // a pipe; likewise
  sigset_t blocked{};
  pid_t parent = ::getpid();
};

std::vector<char*> pointers_to(const std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (const std::string& text : texts)
    pointers.push_back(const_cast<char*>(text.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

// Copies a descriptor to a number that the program's own cannot overwrite.
UniqueFd copy_beyond(const SpawnOptions& options, int fd) {
  return UniqueFd(::fcntl(fd, F_DUPFD_CLOEXEC, static_cast<int>(options.descriptors.size()) + 1));
}

bool copy_descriptors(Start& start) {
  for (const int source : start.options->descriptors) {
    const int mode = start.sources.empty() ? O_RDONLY : O_WRONLY;
    UniqueFd& copy = start.sources.emplace_back();
    if (source == SpawnOptions::kInherit) continue;
    const bool is_null = source == SpawnOptions::kDevNull;
    const UniqueFd null(is_null ? ::open("/dev/null", mode | O_CLOEXEC) : -1);
    copy = copy_beyond(*start.options, is_null ? null.get() : source);
    if (!copy) return false;
  }
  return true;
}

// No handler of the parent may run in the child.
void set_signals(const Start& start) {
  const SpawnOptions& options = *start.options;
  for (int signal = 1; signal < NSIG; ++signal) {
    struct sigaction action{};
    if (::sigaction(signal, nullptr, &action) != 0 || action.sa_handler == SIG_DFL) continue;
    const bool is_kept = options.resets_signals
                             ? std::ranges::count(options.kept_signals, signal) != 0
                             : std::ranges::count(options.default_signals, signal) == 0;
    if (action.sa_handler == SIG_IGN && is_kept) continue;
    action = {};
    ::sigaction(signal, &action, nullptr);
  }
  ::sigprocmask(SIG_SETMASK, &start.blocked, nullptr);
}

[[noreturn, gnu::noinline, gnu::no_sanitize_address]] void become_program(const Start& start) {
  const SpawnOptions& options = *start.options;
  const int count = static_cast<int>(start.sources.size());
  int errors = start.errors.get();
  bool ok = true;
  for (int target = 0; ok && target < count; ++target)
    ok = !start.sources[target] || ::dup2(start.sources[target].get(), target) >= 0;
  if (ok && options.closes_other_descriptors) {
    errors = ::dup3(errors, count, O_CLOEXEC);
    ::closefrom(count + 1);
  }
  if (ok && options.is_daemon) ok = ::setsid() >= 0 && ::chdir("/") == 0;
  if (ok && options.signal_at_parents_end != 0) {
    ok = ::prctl(PR_SET_PDEATHSIG, options.signal_at_parents_end) == 0 &&
         ::getppid() == start.parent;
  }
  if (ok) {
    set_signals(start);
    ::execve(start.path, start.words.data(),
             options.environment ? start.variables.data() : environ);
  }
  const int error = errno;
  (void)!::write(errors, &error, sizeof error);
  ::_exit(127);
}

// Returns the child, or -1 and sets errno.
[[gnu::noinline]] pid_t fork_program(Start& start) {
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  start.blocked = before;
  if (start.options->resets_signals) {
    ::sigemptyset(&start.blocked);
    for (const int signal : start.options->blocked_signals)
      ::sigaddset(&start.blocked, signal);
  }
  // NOLINTBEGIN(clang-analyzer-*, bugprone-unsafe-functions): the child only makes system calls
  const pid_t child = ::vfork();
  if (child == 0) become_program(start);
  // NOLINTEND(clang-analyzer-*, bugprone-unsafe-functions)
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return child;
}

}  // namespace

Result<pid_t> spawn(const std::string& path, const std::vector<std::string>& words,
                    const SpawnOptions& options) {
  const auto failed = [&](int error) {
    return fail(ErrorCode::kUnavailable,
                "cannot start " + path + ": " + std::generic_category().message(error));
  };
  Start start{.path = path.c_str(), .options = &options, .words = pointers_to(words)};
  if (options.environment) start.variables = pointers_to(*options.environment);
  std::array<int, 2> pipe{};
  if (!copy_descriptors(start) || ::pipe2(pipe.data(), O_CLOEXEC) != 0) return failed(errno);
  const UniqueFd errors(pipe[0]);
  start.errors = copy_beyond(options, UniqueFd(pipe[1]).get());
  if (!start.errors) return failed(errno);
  const pid_t child = fork_program(start);
  if (child < 0) return failed(errno);
  start.errors = {};
  int error = 0;
  while (::read(errors.get(), &error, sizeof error) < 0 && errno == EINTR) {
  }
  if (error == 0) return child;
  ::waitpid(child, nullptr, 0);
  return failed(error);
}

}  // namespace sluice::config
