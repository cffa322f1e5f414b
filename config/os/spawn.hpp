// Starts another program, without a shell and without a search in PATH. It does not copy this
// process, so it is safe beside other threads and huge pages. The caller waits for the child. Any
// thread.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "sluice/base/result.hpp"

namespace sluice::config {

// What is not set here, the program inherits.
struct SpawnOptions {
  static constexpr int kInherit = -1;
  static constexpr int kDevNull = -2;

  // Descriptors of this process that become the program's 0, 1, 2 and so on.
  std::vector<int> descriptors;
  bool closes_other_descriptors = false;                // even those without close-on-exec
  std::optional<std::vector<std::string>> environment;  // NAME=VALUE
  bool is_daemon = false;         // gets a session of its own, and / as its directory
  int signal_at_parents_end = 0;  // it gets this one when the calling thread ends, in any way

  bool resets_signals = false;       // none is ignored, and only `blocked_signals` are blocked
  std::vector<int> blocked_signals;  // with `resets_signals`
  std::vector<int> kept_signals;     // likewise: these stay ignored if they are
  std::vector<int> default_signals;  // have their default action, even if this process ignores them
};

// `words` begin with the name that the program sees as its own. Errors: kUnavailable.
Result<pid_t> spawn(const std::string& path, const std::vector<std::string>& words,
                    const SpawnOptions& options = {});

}  // namespace sluice::config
