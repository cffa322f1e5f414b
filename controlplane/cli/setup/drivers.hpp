// What setup knows about particular NIC drivers, including those of the large clouds. All facts
// come from local files; no metadata service is contacted. Only reads. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "controlplane/cli/setup/system.hpp"

namespace sluice::cli::setup {

inline constexpr const char* kNoIommuSwitch =
    "/sys/module/vfio/parameters/enable_unsafe_noiommu_mode";

// Whether DPDK can drive the NIC on this kernel only behind an IOMMU: vfio has no mode without one,
// and the NIC does not work with uio_pci_generic.
bool requires_iommu(const System& system, const config::PciDevice& device);

// Whether the NIC can work with uio_pci_generic by polling its admin queue, as ENA can in recent
// DPDK releases, and the device argument that turns this on.
bool can_poll_admin_queue(const System& system, const config::PciDevice& device);
inline constexpr std::string_view kPollAdminQueue = "control_path_poll_interval=500";

// Whether the arguments of the device string `text` turn this on. Fails if the driver would reject
// them.
Result<bool> polls_admin_queue(const System& system, const config::PciDevice& device,
                               const std::string& text);

// Whether the interface is a synthetic NIC of Hyper-V or Azure.
bool is_netvsc(const System& system, const std::string& interface);

// The speed to plan for if the NIC reports none because it depends on the instance; otherwise 0.
std::uint32_t instance_speed_mbit(const System& system, const config::PciDevice& device);

}  // namespace sluice::cli::setup
