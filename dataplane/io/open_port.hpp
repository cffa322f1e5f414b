// One DPDK port of the router: configured, started and closed. Independent of the other ports, so
// that a port can be opened on a separate thread while the router forwards through the others. One
// thread at a time.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.hpp"
#include "dataplane/io/bond.hpp"
#include "dataplane/io/card/lost_frames.hpp"
#include "dataplane/io/card/nic.hpp"
#include "dataplane/io/card/queue_interrupts.hpp"
#include "dataplane/io/card/receive_gate.hpp"
#include "dataplane/io/card/receive_hook.hpp"
#include "dataplane/io/card/reset_watch.hpp"
#include "dataplane/io/device_plan.hpp"
#include "dataplane/io/interface_watch.hpp"
#include "dataplane/io/local_port.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/packet/offload.hpp"
#include "dataplane/io/wires.hpp"
#include "dataplane/pipeline/transmit_paths.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

struct PortsOptions {
  const config::Config* config = nullptr;  // that the dataplane has started with
  std::vector<int> worker_nodes;           // by worker
  bool rx_interrupts = false;  // needed by adaptive workers, which sleep until frames arrive
  // Another process uses the devices, too. It would lose them if a failed start closed them. Ports
  // whose devices are exclusive begin with a stand-in (device.hpp).
  bool shares_devices = false;
  NicEvents events{};  // set by Ports
};

// Returns the path at which programs on this host find a local port.
std::string local_socket(const config::Router& router, const std::string& port);

// Returns the DPDK port of a device that DPDK has found.
Result<std::uint16_t> dpdk_port_of(const std::string& device);

struct OpenPort {
  // Configures the port, but does not start it. DPDK must have found its device, or one of
  // its members. `options` and `pools` must outlive the port.
  static Result<std::unique_ptr<OpenPort>> open(const config::Port& wanted,
                                                const PortsOptions& options, const Mempools& pools);
  ~OpenPort();  // stops and closes it, unless another process uses its device
  OpenPort(const OpenPort&) = delete;
  OpenPort& operator=(const OpenPort&) = delete;

  Status start();  // does nothing if the port runs
  void stop() noexcept;
  // May run beside the manager, which keeps `wanted`. kUnsupported: the driver can change the MTU
  // only while the port is stopped.
  Status set_mtu(std::uint32_t mtu);
  // Applies link settings and multicast groups to the devices. It can block, so it runs beside the
  // manager like set_mtu(). After a failure, call it with `wanted` to undo a partial change.
  Status change(const config::Port& next);
  // Fails if the devices could not be opened with the settings of `next`.
  Status check_restart(const config::Port& next) const;
  // Lets a stand-in answer check_restart() for the devices of `port`.
  void keep_limits_of(const OpenPort& port);
  // Call this when the cause of the failed attempts may be gone.
  void renew_attempts() noexcept { failed_attempts = std::min(failed_attempts, 1U); }
  // Fails if the port has started without one of its link settings.
  Status check_settings() const;
  struct PlacedNic {
    Nic* nic;
    std::size_t position;  // in ports[].members
  };
  std::vector<PlacedNic> nics() const;              // the started devices
  Nic* nic() const noexcept { return nic_.get(); }  // null for a bond
  // Like Nic::poll_link(), for a started port that is not a bond.
  NicLink poll_link();
  // Returns a descriptor that becomes writable when the link of the started port comes up, or -1 if
  // the driver has none.
  int link_fd() const noexcept { return tap_fd; }
  Wire wire() const;
  // Since the port was added, as of the latest readings.
  Losses losses() const;
  LocalPort* local() const noexcept { return local_.get(); }  // null for other kinds
  // Why the device, or each member, is of no use until it is closed and opened again; otherwise
  // null.
  const char* why_dead() const noexcept;
  // Whether the port was enabled and must be reopened: see Nic::was_switched_on().
  bool was_switched_on() const;
  // The number of queues beyond which the device has rejected its plan, or 0.
  std::uint16_t queue_limit() const noexcept {
    return wish_.max_queues == UINT16_MAX ? 0 : wish_.max_queues;
  }
  std::uint32_t ring_frames() const;  // the most frames that can wait in one receive queue
  // Like Bond::admit(), with the port's VLAN and multicast groups, and like BondMember::leave().
  // Both reserve the drivers of the other members, whose MAC addresses the bonding driver may set.
  Status admit(BondMember& member) const;
  void dismiss(BondMember& member) const;
  std::unique_ptr<BondMember> take_out_member(std::size_t position);

  config::Port wanted;
  std::string driver;
  std::uint16_t id = RTE_MAX_ETHPORTS;  // DPDK's
  MacAddress mac{};
  DevicePlan plan;
  std::vector<std::uint16_t> serving;  // workers that receive from the port
  int node = -1;
  // The kernel interface that the driver uses, if the driver does not report its link.
  std::string interface;
  unsigned interface_index = 0;
  std::optional<InterfaceWatch> shared;  // follows that interface
  std::uint32_t xdp_program = 0;  // at that interface, if it serves nobody else; set by start()
  // For net_tap: the kernel's end of the device, which may move to another namespace.
  std::string tap_interface;
  unsigned tap_index = 0;
  int tap_fd = -1;  // owned by the driver; set by start()
  bool gone = false;
  const std::unique_ptr<TransmitPaths> paths =
      std::make_unique<TransmitPaths>(wanted.members.size());
  std::unique_ptr<Bond> bond;    // if the port has members; `id` is then the bond's
  QueueInterrupts interrupts;    // set by start()
  bool dark = false;             // a stand-in, without a link, for a device that is not open
  std::string open_error;        // why the last attempt to replace the stand-in failed
  unsigned failed_attempts = 0;  // of a driver, to open the device or a member
  Losses earlier_losses;         // of the devices that the port had before
  std::atomic<bool> discards_early{false};  // see ServedPort

 private:
  OpenPort(const config::Port& port, const PortsOptions& options, const Mempools& pools)
      : wanted(port), options_(options), pools_(pools) {}
  Status configure();
  Status apply_plan();
  Status configure_device();
  int start_device();
  bool is_beyond_driver(std::uint32_t mtu) const;
  int tell_mtu(std::uint32_t mtu) const;
  bool reduce_plan(int code);
  Status set_up_queues();
  Status open_local();
  // The DPDK ports of the device, or of the members.
  std::vector<std::uint16_t> device_ids() const {
    return bond ? bond->member_ids() : std::vector<std::uint16_t>{id};
  }
  Status find_devices();
  void find_mac();
  void ask_for_vlan(std::uint16_t device) const;
  Status accept_vlan();
  void accept_multicast();
  bool accept_groups(const std::vector<std::uint16_t>& devices) const;
  void choose_speed(const rte_eth_dev_info& info);
  bool give_up_speed(int code);
  std::unique_ptr<Nic> make_nic(std::uint16_t dpdk_port, const std::string& device,
                                const std::string& driver_name, PacketOffload* offload) const;
  std::unique_ptr<PacketOffload> make_offload(std::uint16_t dpdk_port,
                                              const std::string& device) const;
  Status equip(BondMember& member) const;
  Status start_nics();
  Result<std::vector<Nic::Reservation>> reserve_drivers() const;

  const PortsOptions& options_;
  const Mempools& pools_;
  rte_eth_dev_info device_info_{};
  DeviceWish wish_;            // from which `plan` was made
  std::string known_devices_;  // those whose limits a stand-in has kept
  std::string_view start_hint_;
  bool own_mac_ = false;            // not the driver's, but made from the names of router and port
  bool partial_checksums_ = false;  // see SoftwareDriver
  bool started_ = false;
  bool driver_pauses_ = false;  // see wants_early_discard()
  bool has_repeated_plan_ = false;
  std::unique_ptr<LocalPort> local_;
  bool has_groups_ = false;  // the device may accept no other multicast frames
  bool had_xdp_program_ = false;
  std::string first_device_;          // of a bond: the first member that was there
  std::string device_driver_;         // of a bond: that of its members
  std::optional<ResetWatch> resets_;  // members have their own
  std::deque<ReceiveHook> tag_hooks_;
  std::shared_ptr<OffloadPeers> peers_;                             // null for a NIC
  std::unique_ptr<PacketOffload> offload_;                          // members have their own
  std::vector<config::Prefix> group_addresses_ = wanted.addresses;  // as the devices know them
  std::uint32_t settable_speeds_ = 0;
  std::uint32_t link_speeds_ = RTE_ETH_LINK_SPEED_AUTONEG;
  std::string speed_refusal_;
  std::optional<ReceiveGate> gate_;
  std::unique_ptr<Nic> nic_;
};

}  // namespace sluice::dataplane
