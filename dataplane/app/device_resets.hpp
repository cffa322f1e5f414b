// Opens the devices that failed at startup, and reopens those that have asked for a reset, have a
// hung transmitter (both in io/card), have lost their interface, or were enabled. The port gets a
// stand-in without a link at once, so that it keeps its place and the control plane uses other
// ways. The device is closed and opened on a thread of its own, because that can take seconds, and
// again and again until it opens. Between two attempts, the ports can be changed as usual. A bond
// runs on while a dead member leaves and a missing one joins. It is reopened as a whole only if it
// has no member left, or if a working member does not fit the configuration chosen for the others.
//
// Manager thread only. Destroy this object before the workers and the ports.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/process/errands.hpp"
#include "dataplane/app/device_task.hpp"
#include "dataplane/app/exclusive_devices.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/io/host_traffic.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/ports.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/worker/waker.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class DeviceResets {
 public:
  struct Parts {
    const Machine& machine;
    const Mempools& pools;
    Ports& ports;
    ExclusiveDevices& exclusive;
    HostTraffic& host;
    Tables& tables;
    link::StatusRegion& status;
    Waker& manager;
    Errands& kernel;
  };
  explicit DeviceResets(const Parts& parts);
  DeviceResets(const DeviceResets&) = delete;
  DeviceResets& operator=(const DeviceResets&) = delete;

  // Begins an attempt, if one is due, and returns whether it did. Nobody else may change the ports
  // from this call until finish() has returned true.
  bool begin(std::uint64_t now_ns);
  bool is_busy() const noexcept { return task_.is_busy(); }
  // Takes over the result of the attempt. False: it has not ended yet.
  bool finish(std::uint64_t now_ns);

  // A device can have another MAC address each time that it is opened. Gives the ports' present
  // addresses to their host interfaces, next hops and neighbours.
  void follow_mac_addresses();

 private:
  struct Attempts {
    std::string port;  // its name, because another port can get its index
    std::uint64_t next_ns = 0;
    std::uint64_t pause_ns = 0;                    // after the last one
    std::string error;                             // of the last one; it is logged once
    bool doubts_mac = false;                       // so the device is opened once more
    std::map<std::string, unsigned> interfaces{};  // the last index of each AF_XDP interface
  };
  // Members that open alone, but cannot join their running bond. Each causes one reopening.
  struct Misfits {
    std::set<std::string> devices;
    bool reopens_bond = false;  // until the bond is open again
  };
  struct LeavingMember {
    const OpenPort* bond;
    std::unique_ptr<BondMember> member;
  };
  struct Attempt {
    std::uint16_t index = 0;
    std::unique_ptr<OpenPort> port;  // in the place of the stand-in
    Bond::Members members;           // or for the bond
    std::string errors;
    bool has_tried = false;  // a driver has failed, so the next attempt is later

    void note(const std::string& error);
  };

  const char* why_dead(std::uint16_t index);
  bool set_aside(std::uint16_t index, std::uint64_t now_ns);
  void report_reset(std::uint16_t index, const char* why);
  void close_for_misfits(std::uint16_t index, std::uint64_t now_ns);
  void take_out_dead_members(std::uint16_t index);
  const char* why_no_xdp_attempt(std::uint16_t index, const std::string& interface);
  bool is_ready(const config::Port& wanted, const std::string& device, Attempt& attempt);
  void open_port(Attempt& attempt);
  Result<std::unique_ptr<BondMember>> open_member(std::uint16_t index, const std::string& device);
  void open_members(Attempt& attempt);
  void put_in_port(Attempt& attempt, std::uint64_t now_ns);
  void put_in_members(Attempt& attempt, std::uint64_t now_ns);
  bool exchange(std::uint16_t index, std::unique_ptr<OpenPort>& port);
  void try_later(const Attempt& failed, std::uint64_t now_ns);
  std::optional<std::uint16_t> most_due(std::uint64_t now_ns) const;

  Parts parts_;
  // During an attempt, these belong to its thread.
  std::array<Attempts, kMaxPorts> attempts_;
  std::array<Misfits, kMaxPorts> misfits_;
  std::vector<std::unique_ptr<OpenPort>> closing_;
  std::vector<LeavingMember> leaving_;
  std::optional<Attempt> attempt_;
  DeviceTask task_{parts_.manager};
};

}  // namespace sluice::dataplane
