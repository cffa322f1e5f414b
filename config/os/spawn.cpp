#include "config/os/spawn.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <system_error>

#include "sluice/base/unique_fd.hpp"

namespace sluice::config {
namespace {

// The settings of one posix_spawn(). Its functions return 0 or an error number.
class Spawner {
 public:
  Spawner() {
    ::posix_spawn_file_actions_init(&files_);
    ::posix_spawnattr_init(&attributes_);
  }
  ~Spawner() {
    ::posix_spawnattr_destroy(&attributes_);
    ::posix_spawn_file_actions_destroy(&files_);
  }
  Spawner(const Spawner&) = delete;
  Spawner& operator=(const Spawner&) = delete;

  int run(pid_t& pid, const std::string& path, const std::vector<std::string>& words,
          const SpawnOptions& options) {
    if (const int error = set_files(options); error != 0) return error;
    set_attributes(options);
    std::vector<char*> arguments;
    arguments.reserve(words.size() + 1);
    for (const std::string& word : words)
      arguments.push_back(const_cast<char*>(word.c_str()));
    arguments.push_back(nullptr);
    char* const no_variables[] = {nullptr};
    return ::posix_spawn(&pid, path.c_str(), &files_, &attributes_, arguments.data(),
                         options.has_empty_environment ? no_variables : environ);
  }

 private:
  static sigset_t set_of(const std::vector<int>& signals) {
    sigset_t set;
    ::sigemptyset(&set);
    for (const int signal : signals)
      ::sigaddset(&set, signal);
    return set;
  }

  int set_descriptor(int target, int source, int count) {
    if (source == SpawnOptions::kInherit) return 0;
    if (source == SpawnOptions::kDevNull) {
      return ::posix_spawn_file_actions_addopen(&files_, target, "/dev/null",
                                                target == STDIN_FILENO ? O_RDONLY : O_WRONLY, 0);
    }
    if (source < count) {  // another one may take this number before it is copied
      source = copies_.emplace_back(::fcntl(source, F_DUPFD_CLOEXEC, count)).get();
      if (source < 0) return errno;
    }
    return ::posix_spawn_file_actions_adddup2(&files_, source, target);
  }

  int set_files(const SpawnOptions& options) {
    const int count = static_cast<int>(options.descriptors.size());
    int error = 0;
    for (int target = 0; target < count && error == 0; ++target)
      error = set_descriptor(target, options.descriptors[target], count);
    if (error == 0 && options.closes_other_descriptors)
      error = ::posix_spawn_file_actions_addclosefrom_np(&files_, count);
    if (error == 0 && options.is_daemon)
      error = ::posix_spawn_file_actions_addchdir_np(&files_, "/");
    return error;
  }

  void set_attributes(const SpawnOptions& options) {
    sigset_t defaults = set_of(options.default_signals);
    if (options.resets_signals) ::sigfillset(&defaults);
    const sigset_t blocked = set_of(options.blocked_signals);
    ::posix_spawnattr_setsigdefault(&attributes_, &defaults);
    ::posix_spawnattr_setsigmask(&attributes_, &blocked);
    const int flags = POSIX_SPAWN_SETSIGDEF |
                      (options.resets_signals ? POSIX_SPAWN_SETSIGMASK : 0) |
                      (options.is_daemon ? POSIX_SPAWN_SETSID : 0);
    ::posix_spawnattr_setflags(&attributes_, static_cast<short>(flags));
  }

  posix_spawn_file_actions_t files_{};
  posix_spawnattr_t attributes_{};
  std::vector<UniqueFd> copies_;
};

}  // namespace

Result<pid_t> spawn(const std::string& path, const std::vector<std::string>& words,
                    const SpawnOptions& options) {
  pid_t pid = -1;
  const int error = Spawner().run(pid, path, words, options);
  if (error == 0) return pid;
  return fail(ErrorCode::kUnavailable,
              "cannot start " + path + ": " + std::generic_category().message(error));
}

}  // namespace sluice::config
