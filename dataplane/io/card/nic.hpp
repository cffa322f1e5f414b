// The control path of one started device: a port's NIC, a bond member or a software device. A
// driver can block for seconds, so each device has its own thread. The manager requests a reading,
// continues with the previous one, and is woken when the new one is ready.
//
// DPDK's control calls are not thread-safe. Hold reserve() around any other call to the driver, and
// destroy this object before the device is stopped or closed. The constructor, the destructor,
// apply() and reserve() can block, so the manager must not call them.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "config/config.hpp"
#include "dataplane/io/card/link_settings.hpp"
#include "dataplane/io/card/lost_frames.hpp"
#include "dataplane/io/card/transmit_tap.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/nics.hpp"

namespace sluice::dataplane {

// The eventfds through which all devices wake the manager.
struct NicEvents {
  int link_changed = -1;
  int reading_ready = -1;
};

struct NicLink {
  bool up = false;
  std::uint32_t speed_mbps = 0;  // 0: unknown

  friend bool operator==(const NicLink&, const NicLink&) = default;
};

struct NicReading {
  DriverCounters counters;
  link::NicInfo info{};  // without the port and the position
};

class Nic {
 public:
  struct Options {
    std::uint16_t dpdk_port = 0;
    std::string driver;
    bool is_physical = false;  // disabling the port also turns its link off
    bool is_member = false;    // the bonding driver polls its link
    std::string speed_refusal;
    NicEvents events;
    std::function<void(DriverCounters&)> amend = {};  // completes each reading of the counters
    TransmitTap::Slot* tap = nullptr;                 // null: a capture adds transmit callbacks
  };
  using Reservation = std::unique_lock<std::timed_mutex>;

  // Applies the port's settings and takes the first reading. A setting that the driver rejects is
  // reported in the readings.
  Nic(Options options, const config::Port& wanted);
  ~Nic();
  Nic(const Nic&) = delete;
  Nic& operator=(const Nic&) = delete;

  // Applies the settings that have changed. One thread at a time.
  Status apply(const config::Port& wanted);
  // Grants exclusive use of the driver. Fails if another call does not return in time.
  Result<Reservation> reserve();

  // Returns the last known link, and requests a new query.
  NicLink poll_link();
  void request_counters() { request(kCounters); }
  void request_details() { request(kDetails); }
  std::shared_ptr<const NicReading> reading() const;  // never null
  // Whether the link was turned off and on again. Drivers then lose settings (ice the FEC mode, and
  // i40e autonegotiation), so the device must be reopened. Relaxed, because no data depends on it.
  bool was_switched_on() const noexcept { return was_switched_on_.load(std::memory_order_relaxed); }
  bool is_physical() const noexcept { return options_.is_physical; }
  TransmitTap::Slot* tap() const noexcept { return options_.tap; }
  std::uint16_t dpdk_port() const noexcept { return options_.dpdk_port; }

  // Removes the callbacks of a running capture before the device is stopped. The manager sets it.
  std::shared_ptr<void> capture_guard;

 private:
  // The bits of `requests_`.
  static constexpr unsigned kStop = 1, kLink = 2, kCounters = 4, kDetails = 8;

  template <class Mode>
  struct Setting {
    Mode wanted;
    std::string refusal;
  };

  template <class Mode>
  Status change(Setting<Mode>& setting, Mode mode);
  void request(unsigned what);
  void run();
  void switch_link(bool on);
  void read_link();
  void read_counters();
  void read_modes();
  void read_burst_modes();
  void read_details();
  void publish();

  const Options options_;
  std::atomic<bool> was_switched_on_{false};

  std::timed_mutex driver_;  // held during every driver call; protects the members below
  LinkSettings settings_;
  Setting<config::Fec> fec_;
  Setting<config::Pause> pause_;
  NicReading next_;
  std::uint64_t next_details_ns_ = 0;
  bool link_is_off_ = false;

  mutable std::mutex mutex_;  // never held during a driver call; protects the members below
  std::condition_variable wake_;
  unsigned requests_ = kDetails;
  int waiters_ = 0;  // threads in reserve(), which have priority over requests
  bool enabled_;
  NicLink link_;
  std::shared_ptr<const NicReading> reading_;

  std::thread thread_;
};

}  // namespace sluice::dataplane
