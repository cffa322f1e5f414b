#include "config/os/processor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <sstream>

#include "sluice/base/text.hpp"

namespace sluice::config {
namespace {

// Returns this field of the first processor in /proc/cpuinfo; empty if it has none.
std::string cpuinfo_field(const Machine& machine, std::string_view name) {
  std::istringstream lines(machine.read("/proc/cpuinfo"));
  for (std::string line; std::getline(lines, line) && !line.empty();) {
    const std::string_view text = line;
    const auto colon = text.find(':');
    if (colon != std::string_view::npos && trimmed(text.substr(0, colon)) == name)
      return std::string(trimmed(text.substr(colon + 1)));
  }
  return {};
}

bool is_arm64(const Machine& machine) {
  return !cpuinfo_field(machine, "CPU architecture").empty();
}

// An arm64 processor has no flag for a hypervisor, so only the firmware shows one.
bool firmware_names_hypervisor(const Machine& machine) {
  constexpr std::array<std::string_view, 10> kNames = {"Alibaba Cloud",
                                                       "Amazon EC2",
                                                       "Google Compute Engine",
                                                       "KVM",
                                                       "OpenStack",
                                                       "Parallels",
                                                       "QEMU",
                                                       "Virtual",
                                                       "VMware",
                                                       "linux,dummy-virt"};
  const std::string firmware = machine.read("/sys/class/dmi/id/sys_vendor") +
                               machine.read("/sys/class/dmi/id/product_name") +
                               machine.read("/proc/device-tree/compatible");
  if (firmware.contains(".metal")) return false;  // an instance type of EC2, such as c7g.metal
  return machine.exists("/proc/device-tree/hypervisor") ||
         std::ranges::any_of(kNames, [&](auto name) { return firmware.contains(name); });
}

std::string processor_model(const Machine& machine) {
  if (is_arm64(machine)) {
    return fmt::format("arm64 (implementer {}, part {})", cpuinfo_field(machine, "CPU implementer"),
                       cpuinfo_field(machine, "CPU part"));
  }
  const auto model = cpuinfo_field(machine, "model name");
  return model.empty() ? "an unknown processor" : model;
}

}  // namespace

IommuSetup iommu_setup(const Machine& machine) {
  // The kernel enables an SMMU and AMD's IOMMU whenever the firmware offers them.
  if (is_arm64(machine)) return {"the SMMU", "", "iommu.passthrough=1"};
  return {"VT-d or AMD-Vi", "intel_iommu=on", "intel_iommu=on iommu=pt"};
}

bool is_virtual_machine(const Machine& machine) {
  if (is_arm64(machine)) return firmware_names_hypervisor(machine);
  return cpuinfo_field(machine, "flags").contains(" hypervisor");
}

std::string describe_processor(const Machine& machine) {
  return fmt::format("{}, {} logical cores{}", processor_model(machine),
                     machine.online_cores().size(),
                     is_virtual_machine(machine) ? ", virtual machine" : "");
}

}  // namespace sluice::config
