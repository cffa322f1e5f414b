// Makes DPDK find a device that was missing when DPDK started, or release a device. Both can take a
// second, so a running dataplane calls them on a thread of their own; one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "dataplane/app/machine.hpp"
#include "dataplane/io/device.hpp"
#include "dataplane/io/open_port.hpp"
#include "dataplane/table/readers.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

inline bool is_af_xdp(const std::string& device) noexcept {
  return device.starts_with("net_af_xdp");
}

// Loads the driver of a software device, unless it is loaded. It remains until the process ends.
Status load_driver(const Device& device);
// Makes DPDK find the device, and first loads its driver if no port has needed it yet.
// kUnsupported: only a restarted dataplane can use the device.
Status plug(const Device& device);
// Frees a device that has no open port, so that it can be plugged again.
void unplug(const Device& device);
// Closes the port and frees its device.
void unplug(std::unique_ptr<OpenPort> port);
// Whether DPDK has already looked for the devices, as it does when it starts.
enum class Probed : std::uint8_t { kNo, kYes };
// Plugs the device of the wanted port, and opens and starts the port with all of its settings. A
// bond uses those of `devices` that open together, and prefers the earlier ones.
Result<std::unique_ptr<OpenPort>> plug_port(const config::Port& wanted,
                                            std::span<const std::string> devices,
                                            const PortsOptions& options, const Mempools& pools,
                                            Probed probed = Probed::kNo);
// Calls plug_port() for a dataplane that starts. A network port that fails gets a stand-in, which
// DeviceResets replaces as soon as the device opens.
Result<std::unique_ptr<OpenPort>> plug_at_start(const config::Port& wanted, const Machine& machine,
                                                const PortsOptions& options, const Mempools& pools);
// Like OpenPort::check_restart(), for a NIC that no port uses. It does not start the NIC.
Status check_unused_nic(const config::Port& next, const std::string& device,
                        const PortsOptions& options, const Mempools& pools);
// Tries a member that is not plugged, and frees it again.
bool opens_alone(const config::Port& bond, const std::string& member, const PortsOptions& options,
                 const Mempools& pools);
// Plugs a member, and starts it in the running bond (Bond::admit()). `workers`: to wait for them.
// kUnsupported: the bonding driver has rejected the member, or plug() has returned this code.
Result<std::unique_ptr<BondMember>> plug_member(const OpenPort& bond, const std::string& device,
                                                Readers& workers);
// Takes a member out of its running bond, closes it and frees its device.
void unplug_member(const OpenPort& bond, std::unique_ptr<BondMember> member, Readers& workers);
// Returns a started stand-in for a port whose device this process has never opened.
Result<std::unique_ptr<OpenPort>> plug_null_device(const config::Port& wanted,
                                                   const PortsOptions& options,
                                                   const Mempools& pools);
// Returns a started port that looks like `port`, but has no link and does not use its device.
Result<std::unique_ptr<OpenPort>> plug_stand_in(const OpenPort& port, const PortsOptions& options,
                                                const Mempools& pools);

}  // namespace sluice::dataplane
