// Builds the arguments of DPDK's environment abstraction layer from the configuration and the
// memory plan. No DPDK; pure functions.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "config/config.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/app/memory_plan.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

// The lcore ids are our own choice: lcore 0 is the manager, which may run on several cores, and
// lcore 1 + i is worker i.
inline constexpr unsigned kManagerLcore = 0;
constexpr unsigned lcore_of_worker(unsigned index) noexcept {
  return 1 + index;
}

// Returns DPDK's file prefix, which is unique for each run directory, so that several dataplanes
// can run on one machine. While one dataplane replaces another, both run in the same directory, so
// the new one adds its process id.
std::string file_prefix(const std::string& run_dir, pid_t process = 0);

// Returns the arguments, of which the first is the program name. Fails if dataplane.eal-args
// contains an option that other configuration keys control.
Result<std::vector<std::string>> eal_arguments(const config::Config& config,
                                               const MemoryPlan& memory, const CoreSet& manager);

// Keeps DPDK's PCI bus on if the arguments lack all NICs of `config`, which may appear later.
// `physical`: whether they will need physical addresses.
void expect_nics(std::vector<std::string>& arguments, const config::Config& config, bool physical);

// These functions change the arguments for a dataplane that replaces another one.
//
// Lets the kernel's ends of TAP ports keep their MAC addresses, which DPDK would change.
void keep_mac_addresses(std::vector<std::string>& arguments, const Machine& machine);
// Makes DPDK leave the exclusive devices alone, which the other process still uses, and creates
// their stand-ins instead. `physical`: whether the other process gives the cards physical
// addresses. DPDK normally decides this when it finds the cards.
void use_stand_ins(std::vector<std::string>& arguments, const config::Config& config,
                   bool physical);

// Returns how the file names of the drivers begin that DPDK must load for the configured ports.
std::vector<std::string> drivers_to_load(const config::Config& config);

}  // namespace sluice::dataplane
