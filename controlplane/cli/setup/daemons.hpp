// Starts and stops the two daemons of a router, and its optional ones: through systemd if it has
// units for this configuration, otherwise directly. One thread.
#pragma once

#include <map>
#include <string>

#include "config/config.hpp"
#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::setup {

struct Daemon {
  const char* program;
  const char* lock;  // in the run directory; has the process id
};
inline constexpr Daemon kGateway{"sluice-gateway", "gateway.pid"};
inline constexpr Daemon kJobs{"sluice-jobs", "jobs.pid"};

class Daemons {
 public:
  Daemons(System& system, std::string file, std::string run_dir);

  bool has_units() const noexcept { return has_units_; }
  bool is_enabled() const;
  int running() const;  // how many of the two

  Status enable(bool on);
  // Starts those that do not run, and waits until the router forwards. An error has the reason from
  // the dataplane's check, or the end of the log.
  Status start();
  Status stop();
  // What the dataplane's check has warned of at the last start.
  const Words& warnings() const noexcept { return warnings_; }

  // The same for the optional daemons, whose units are enabled while they run.
  bool runs(const Daemon& daemon) const;
  Status start_gateway();
  Status start_jobs();
  Status enable_at_boot(const Daemon& daemon);
  Status stop(const Daemon& daemon);
  // Their packages create users with the programs' names.
  bool has_user(const Daemon& daemon) const;
  std::string gateway_file() const;  // beside the router's configuration

  // The log of a daemon that was started directly.
  static std::string log_of(std::string_view program);

 private:
  pid_t holder_of(std::string_view lock) const;
  bool has_unit(const Daemon& daemon) const;
  Status launch(const Daemon& daemon, std::string_view title, Words words);
  Result<pid_t> spawn(const Daemon& daemon, const Words& words);
  // Ends the process that this object has spawned, and the one that holds the daemon's lock.
  Status end(const Daemon& daemon);
  Status check();
  Status wait_until_ready(const std::vector<pid_t>& spawned);
  std::string end_of_logs();

  System& system_;
  std::string file_;
  std::string run_dir_;
  bool has_units_;
  Words warnings_;
  // The key is the program. A daemon that is still starting cannot be found by its lock.
  std::map<std::string, pid_t> spawned_;
};

}  // namespace sluice::cli::setup
