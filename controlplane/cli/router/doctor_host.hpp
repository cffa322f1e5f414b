// Checks of this machine that the daemons' own --check does not make. Tests can simulate a machine
// with files below a root directory; only clock_is_synchronised() and write_time() query the real
// machine. Any thread.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "config/config.hpp"
#include "config/os/machine.hpp"
#include "controlplane/cli/router/doctor.hpp"
#include "sluice/base/result.hpp"

namespace sluice::cli {

class Host {
 public:
  explicit Host(std::string root = {}) : root_(std::move(root)) {}
  bool exists(std::string_view path) const;
  std::string read(std::string_view path) const;  // the first line; empty if it cannot be read
  // Returns the value of a line "NAME: value"; empty if the file has no such line.
  std::string field(std::string_view path, std::string_view name) const;

 private:
  std::string root_;
};

// Clock speed and isolation of the workers' cores.
Findings check_cores(const config::Config& config, const Host& host);
// PCIe links and NUMA nodes of the network cards.
Findings check_cards(const config::Config& config, const Host& host);
// Checks whether this machine's clock is synchronised. This matters only if the router reaches
// other machines, whose clocks must agree with this one; otherwise, returns no findings.
Findings check_clock(const config::Config& config, const Host& host, bool synchronised);
// Recommends a service that holds back time-sync.target, if systemd starts sluice-jobs at boot.
Findings check_clock_at_boot(const config::Config& config, const Host& host);
// `time`: see write_time().
Findings check_disk(const config::Config& config, std::optional<std::chrono::nanoseconds> time);
// Drop-ins that the dataplane's unit lacks or does not need; nothing if no unit runs this router.
Findings check_unit(const config::Config& config, const std::string& file,
                    const config::Machine& machine);
// Recommends api.secrets-need-root.
Findings check_access(const config::Config& config);

// Returns the finding for a control plane that is not responding. A router that was never started
// on this machine is not a fault. `state_dir`: router.state-dir of the configuration.
Finding no_answer(const Error& error, bool dataplane_runs, const std::string& state_dir,
                  const Host& host);

// Whether anything keeps this machine's clock synchronised.
bool clock_is_synchronised();
// The time of the fastest of several durable writes to a nameless file in this directory, or in its
// nearest existing parent. Gives up after `limit`, and then returns `limit`. nullopt: the directory
// cannot be written.
std::optional<std::chrono::nanoseconds> write_time(const std::string& directory,
                                                   std::chrono::nanoseconds limit);

}  // namespace sluice::cli
