// Facts about a machine that Linux reports differently on x86-64 and on arm64. They all come from
// the machine's files, so a test can simulate either architecture. Any thread; no state.
#pragma once

#include <string>
#include <string_view>

#include "config/os/machine.hpp"

namespace sluice::config {

// How an administrator enables the IOMMU.
struct IommuSetup {
  std::string_view firmware_name;    // its name in the firmware's settings
  std::string_view kernel_switch;    // the parameter that enables it; empty if none is needed
  std::string_view boot_parameters;  // these also exempt the kernel's own devices from its cost
};

IommuSetup iommu_setup(const Machine& machine);

bool is_virtual_machine(const Machine& machine);

// Returns a text such as "AMD EPYC 9354, 64 logical cores, virtual machine".
std::string describe_processor(const Machine& machine);

}  // namespace sluice::config
