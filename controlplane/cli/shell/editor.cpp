// Runs the user's editor.
#include <sys/wait.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "config/os/spawn.hpp"
#include "controlplane/cli/shell/cli.hpp"

namespace sluice::cli {
namespace {

// Ignores Ctrl-C and Ctrl-\, which the terminal also sends to this process while it waits.
class IgnoredKeys {
 public:
  IgnoredKeys() {
    struct sigaction ignore{};
    ignore.sa_handler = SIG_IGN;
    ::sigaction(SIGINT, &ignore, &interrupt_);
    ::sigaction(SIGQUIT, &ignore, &quit_);
  }
  ~IgnoredKeys() {
    ::sigaction(SIGINT, &interrupt_, nullptr);
    ::sigaction(SIGQUIT, &quit_, nullptr);
  }
  IgnoredKeys(const IgnoredKeys&) = delete;
  IgnoredKeys& operator=(const IgnoredKeys&) = delete;
  // The signals that were not ignored before.
  std::vector<int> newly_ignored() const {
    std::vector<int> signals;
    if (interrupt_.sa_handler != SIG_IGN) signals.push_back(SIGINT);
    if (quit_.sa_handler != SIG_IGN) signals.push_back(SIGQUIT);
    return signals;
  }

 private:
  struct sigaction interrupt_{};
  struct sigaction quit_{};
};

std::string editor() {
  for (const char* const name : {"VISUAL", "EDITOR"}) {
    const char* const value = std::getenv(name);
    if (value != nullptr && *value != 0) return value;
  }
  return "vi";
}

}  // namespace

int edit_file(const std::string& file) {
  const std::string command = editor() + " \"$0\"";  // a shell runs it, because it may have options
  const IgnoredKeys ignored;
  const auto child = config::spawn("/bin/sh", {"sh", "-c", command, file},
                                   {.default_signals = ignored.newly_ignored()});
  if (!child) return 127;
  int status = 0;
  while (::waitpid(*child, &status, 0) < 0) {
    if (errno != EINTR) return 127;
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace sluice::cli
