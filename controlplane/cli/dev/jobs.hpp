// Runs sluice-jobs for `sluice dev`. A tenant's first call to the jobs service enables jobs for
// that tenant and starts the daemon, so a router that runs no jobs has no additional process, agent
// or setting. Main thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/cli/dev/processes.hpp"

namespace sluice::cli::dev {

class JobsLauncher {
 public:
  using Print = std::function<void(std::string_view)>;

  JobsLauncher(const Folder& folder, Processes& processes, Print print_error)
      : folder_(folder), processes_(processes), print_error_(std::move(print_error)) {}

  // Starts the daemon if a tenant has jobs already, because stored jobs may be waiting.
  void resume();
  void handle_notifications();

 private:
  Status enable(std::uint16_t tenant) const;
  Status start();
  void warn_of(const Status& outcome);

  const Folder& folder_;
  Processes& processes_;
  Print print_error_;
  std::string last_warning_;
  bool is_started_ = false;
};

}  // namespace sluice::cli::dev
