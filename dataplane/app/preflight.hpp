// Checks the configuration and the machine before anything is started, and reports each problem
// with its remedy. `--check` and every start run the same checks. DPDK would refuse most of these
// cases, too, but late, without a remedy, or by aborting. Calls no DPDK; one thread.
#pragma once

#include <rte_config.h>

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/app/memory_plan.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

enum class Level : std::uint8_t { kPass, kWarn, kFail };

struct Finding {
  Level level = Level::kPass;
  std::string check;    // name of the check: "cores", "port p0", ...
  std::string message;  // what was found
  std::string remedy;   // what to do; empty when passed
  // "configuration" or "environment", for a failure whose cause is unusual for its check.
  // "device", for a warning that the router starts without a device.
  std::string cause = {};
};

struct PreflightReport {
  std::vector<Finding> findings;

  bool ok() const noexcept;
};

PreflightReport preflight(const config::Config& config, const Machine& machine);

// The same checks for one device of a port. The error has the remedy.
Status check_device(const config::Port& port, const std::string& device, const Machine& machine);
// Returns the devices of the port that pass check_device(), or the first error if none does.
Result<std::vector<std::string>> usable_devices(const config::Port& port, const Machine& machine);
// Returns the configuration with only the usable devices, and the ports that have any.
config::Config with_usable_devices(config::Config config, const Machine& machine);
// Turns the failures of devices into warnings if the router can start without those devices.
void tolerate_unusable_devices(PreflightReport& report, const config::Config& config,
                               const Machine& machine);
// Does so for one port. Errors in its configuration remain failures.
void tolerate_port(PreflightReport& report, const config::Port& port);

// Returns one line: "FAIL  cores: this machine has no core 9; remedy: ..."
std::string to_string(const Finding& finding);

// Returns whether a dataplane is running in the run directory. Only tests the lock that a running
// dataplane's link server holds.
bool other_dataplane_runs(const config::Config& config, const Machine& machine);

// The directory in which DPDK looks for its drivers. It ends like "/pmds-23.0".
inline constexpr std::string_view kPluginFolder = RTE_EAL_PMD_PATH;
// Ends the names of the drivers' files and packages: "23" for DPDK 22.11, "25" for 24.11. The names
// without a version are only in DPDK's development package.
inline constexpr std::string_view kPluginVersion = [] {
  const auto version = kPluginFolder.substr(kPluginFolder.rfind('-') + 1);
  return version.substr(0, version.find('.'));
}();

namespace detail {

struct PreflightContext {
  const config::Config& config;
  const Machine& machine;
  std::vector<Finding>& findings;

  void pass(std::string check, std::string message) const;
  void warn(std::string check, std::string message, std::string remedy) const;
  void fail(std::string check, std::string message, std::string remedy,
            std::string cause = {}) const;
};

// Returns the name of the first port whose device can only use memory with known physical
// addresses, which only huge pages have. Empty: none. (preflight_ports.cpp)
std::string port_without_iommu(const PreflightContext& context);
void check_interfaces(const PreflightContext& context);  // preflight_interfaces.cpp
void check_ports(const PreflightContext& context);       // preflight_ports.cpp

}  // namespace detail
}  // namespace sluice::dataplane
