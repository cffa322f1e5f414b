// The manager thread's loop: one epoll over the link to the control plane, the host interfaces, the
// wake-ups of workers and the signals. Each turn does a bounded amount of work for every duty. If
// nothing is left to do, the thread sleeps until an event or the next periodic duty. It never
// forwards messages. Bonds fail over in this loop, so whatever can hang is an errand (errands.hpp),
// and drivers are called on other threads (io/card/nic.hpp).
#pragma once

#include <sys/epoll.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/process/errands.hpp"
#include "config/process/log.hpp"
#include "dataplane/app/core_times.hpp"
#include "dataplane/app/device_resets.hpp"
#include "dataplane/app/exclusive_devices.hpp"
#include "dataplane/app/footprint.hpp"
#include "dataplane/app/kernel_filters.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/app/notify.hpp"
#include "dataplane/app/port_changer.hpp"
#include "dataplane/app/succession.hpp"
#include "dataplane/app/worker_watch.hpp"
#include "dataplane/apply/apply.hpp"
#include "dataplane/capture/server.hpp"
#include "dataplane/io/host_traffic.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/ports.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/worker/waker.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class Manager {
 public:
  struct Parts {
    const Machine& machine;
    Apply& apply;
    HostTraffic& host;
    Ports& ports;
    Tables& tables;
    const Mempools& mempools;
    PortChanger& changer;
    ExclusiveDevices& exclusive;
    WorkerWatch& workers;
    Waker& waker;
    link::StatusRegion& status;
    ServiceManager& service;
    ProcessLog& log;
    Successor& successor;
    int signal_fd;  // SIGTERM, SIGINT, SIGHUP, SIGUSR2; blocked in all threads
  };
  static Result<std::unique_ptr<Manager>> create(const Parts& parts);
  ~Manager();
  Manager(const Manager&) = delete;
  Manager& operator=(const Manager&) = delete;

  // Runs until a signal stops it or another process has taken over the ports. Returns the signal's
  // number, in the second case SIGUSR2.
  int run();
  // Waits until a control plane has programmed this dataplane, while another one still forwards.
  // Call this before run(); until then, the ports do not change. Fails after `longest_ns`, or on a
  // signal.
  Status stand_by(std::uint64_t longest_ns);
  // Reads the state of all links, and reports changes to the kernel and the control plane.
  void watch_links();
  void tell_link(const LinkChange& change, bool also_kernel);

 private:
  explicit Manager(const Parts& parts);
  Status watch(int fd, std::uint64_t tag, std::uint32_t events = EPOLLIN);
  Status watch_port(std::uint16_t port);
  void change_ports();
  void turn();
  void sleep_and_serve(bool more);
  void serve(const epoll_event& event);
  void serve_signals();
  void start_successor();
  void serve_successor();
  void hand_over_devices();
  void give_up_successor(std::string_view why);
  void follow_exclusive_devices(std::uint64_t now_ns);
  void finish_handover(const Status& closed, std::uint64_t now_ns);
  void finish_reopening(const Status& opened, std::uint64_t now_ns);
  void resume_after_successor(bool has_devices);
  void take_down_closed_ports();
  void reopen_reset_devices(std::uint64_t now_ns);
  void watch_workers(std::uint64_t now_ns);
  void periodic(std::uint64_t now_ns);
  void end_first_links();
  void announce_new_addresses();
  void set_carrier(std::uint16_t port, bool up);
  void pause_interface(std::uint16_t port, bool pause);
  void give_up_interface(std::uint16_t port);
  int timeout_ms(std::uint64_t now_ns) const;

  Parts parts_;
  CoreTimes core_times_;
  Footprint footprint_;
  CaptureServer captures_;
  KernelFilters kernel_filters_;
  Errands kernel_{"kernel-errands"};  // after the filters, which its errands use
  DeviceResets resets_;
  int epoll_fd_ = -1;
  int signal_ = 0;
  bool stands_by_ = false;
  std::uint64_t successor_until_ns_ = 0;
  std::uint64_t next_reopening_ns_ = 0;
  bool hands_over_ = false;  // the exclusive devices are being closed
  // Why the replacement has failed. It is reported after the first attempt to reopen the devices.
  std::optional<std::string> successor_failure_;
  bool replace_again_ = false;         // requested during stand_by() or work on the ports
  std::vector<std::uint16_t> paused_;  // host interfaces whose worker's ring is full
  std::array<std::vector<IpAddress>, kMaxPorts> known_addresses_;  // at the last poll, sorted
  std::uint64_t next_link_poll_ns_ = 0;
  std::uint64_t first_links_until_ns_ = 0;  // 0: over
  std::uint64_t next_count_ns_ = 0;
};

}  // namespace sluice::dataplane
