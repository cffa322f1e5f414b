#include "dataplane/app/manager.hpp"

#include <fmt/format.h>
#include <rte_eal.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "config/process/log.hpp"
#include "dataplane/app/card_times.hpp"
#include "dataplane/app/eal_args.hpp"
#include "dataplane/io/bond_frames.hpp"
#include "dataplane/io/card/reset_watch.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::dataplane {
namespace {

// The links are polled this often after a start, because messages wait until they are up.
constexpr std::uint64_t kFirstLinkPollNs = 5 * kNsPerMs;
constexpr std::uint64_t kCountNs = kNsPerSecond;
constexpr int kPausedMs = 1;

// Tags of epoll events. The tag of a host interface is kFirstInterface + port.
constexpr std::uint64_t kSignal = 0;
constexpr std::uint64_t kWaker = 1;
constexpr std::uint64_t kApply = 2;
constexpr std::uint64_t kLink = 3;
constexpr std::uint64_t kSuccessor = 4;
constexpr std::uint64_t kReading = 5;
constexpr std::uint64_t kCapture = 6;
constexpr std::uint64_t kFirstInterface = 16;

// Longer than a new dataplane waits for its control plane, shorter than the command waits.
constexpr std::uint64_t kReplacementNs = 75 * kNsPerSecond;
constexpr std::uint64_t kReopenNs = kNsPerSecond;

}  // namespace

Manager::Manager(const Parts& parts)
    : parts_(parts),
      footprint_(parts.ports.options().config->router),
      captures_(parts.ports, parts.tables.readers, lcore_of_worker(0)),
      resets_({parts.machine, parts.mempools, parts.ports, parts.exclusive, parts.host,
               parts.tables, parts.status, parts.waker, kernel_}) {}

Result<std::unique_ptr<Manager>> Manager::create(const Parts& parts) {
  std::unique_ptr<Manager> manager(new Manager(parts));
  manager->epoll_fd_ = ::epoll_create1(EPOLL_CLOEXEC);
  if (manager->epoll_fd_ < 0)
    return fail(ErrorCode::kExhausted, fmt::format("epoll: {}", std::strerror(errno)));
  Status ok = manager->watch(parts.signal_fd, kSignal);
  if (ok) ok = manager->watch(parts.waker.event_fd(), kWaker);
  if (ok) ok = manager->watch(parts.apply.fd(), kApply);
  // An edge-triggered eventfd reports every write, so these two are never read.
  const NicEvents& nics = parts.ports.options().events;
  if (ok) ok = manager->watch(nics.link_changed, kLink, EPOLLIN | EPOLLET);
  if (ok) ok = manager->watch(nics.reading_ready, kReading, EPOLLIN | EPOLLET);
  for (std::uint16_t port = 0; ok && port < parts.ports.count(); ++port)
    ok = manager->watch_port(port);
  if (!ok) return std::unexpected(ok.error());
  return manager;
}

Manager::~Manager() {
  if (epoll_fd_ >= 0) ::close(epoll_fd_);
}

Status Manager::watch(int fd, std::uint64_t tag, std::uint32_t events) {
  epoll_event event{.events = events, .data = {.u64 = tag}};
  if (::epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, fd, &event) != 0)
    return fail(ErrorCode::kExhausted, fmt::format("epoll: {}", std::strerror(errno)));
  return {};
}

// The kernel stops watching descriptors when they are closed, which happens when a port is removed.
Status Manager::watch_port(std::uint16_t port) {
  if (auto ok = watch(parts_.host.interfaces()[port].fd(), kFirstInterface + port); !ok) return ok;
  // Watches for the port's link to come up, which makes the descriptor writable. Edge-triggered, so
  // that epoll reports this only once.
  const int fd = parts_.ports.at(port)->link_fd();
  return fd >= 0 ? watch(fd, kLink, EPOLLOUT | EPOLLET) : Status();
}

void Manager::change_ports() {
  const auto added = parts_.changer.turn();
  if (added.empty()) return;
  watch_links();
  footprint_.follow(parts_.ports, parts_.status);
  for (const auto port : added) {
    if (auto ok = watch_port(port); !ok)
      spdlog::error("event=port_not_watched error={}", quoted_value(ok.error().message()));
    if (!parts_.ports.is_up(port)) set_carrier(port, false);
  }
}

int Manager::run() {
  captures_.listen([this](int fd) { return watch(fd, kCapture, EPOLLIN | EPOLLET); });
  first_links_until_ns_ = monotonic_ns() + first_links_ns(parts_.exclusive.cards());
  resets_.follow_mac_addresses();  // the dataplane before may have had others
  next_link_poll_ns_ = 0;
  footprint_.follow(parts_.ports, parts_.status);
  parts_.changer.hold(false);
  while (signal_ == 0)
    turn();
  return signal_;
}

Status Manager::stand_by(std::uint64_t longest_ns) {
  const std::uint64_t end_ns = monotonic_ns() + longest_ns;
  first_links_until_ns_ = end_ns;
  stands_by_ = true;
  parts_.apply.stand_by(true);
  parts_.changer.hold(true);
  while (signal_ == 0 && !parts_.apply.is_programmed() && monotonic_ns() < end_ns)
    turn();
  parts_.apply.stand_by(false);
  stands_by_ = false;
  if (signal_ != 0) return fail(ErrorCode::kUnavailable, "the dataplane was told to stop");
  if (parts_.apply.is_programmed()) return {};
  return fail(ErrorCode::kTimeout,
              "no control plane has programmed the new dataplane, or the new one has rejected the "
              "content rules; run: journalctl -u sluice-controlplane -u sluice-dataplane");
}

void Manager::turn() {
  bool more = parts_.apply.turn();
  more = parts_.host.to_kernel() || more;
  change_ports();
  if (std::exchange(replace_again_, false)) start_successor();
  periodic(monotonic_ns());
  captures_.follow_ports();
  sleep_and_serve(more);
}

// If there is more work, polls for events without sleeping. Otherwise announces the sleep, checks
// all rings once more, and sleeps until an event or the next periodic duty.
void Manager::sleep_and_serve(bool more) {
  std::array<epoll_event, 32> events;
  int timeout = 0;
  if (!more) {
    parts_.waker.prepare();
    const bool nothing = parts_.apply.prepare_sleep();
    if (nothing && parts_.host.idle() && !parts_.exclusive.is_done())
      timeout = timeout_ms(monotonic_ns());
  }
  const int n = ::epoll_wait(epoll_fd_, events.data(), events.size(), timeout);
  if (!more) {
    parts_.apply.finish_sleep();
    parts_.waker.finish();
  }
  const auto paused = std::exchange(paused_, {});
  for (const auto port : paused)
    pause_interface(port, false);
  for (int i = 0; i < n; ++i)
    serve(events[static_cast<std::size_t>(i)]);
}

void Manager::serve(const epoll_event& event) {
  const std::uint64_t tag = event.data.u64;
  if (tag == kSignal) {
    serve_signals();
  } else if (tag == kLink) {
    next_link_poll_ns_ = 0;
  } else if (tag == kReading) {
    parts_.ports.publish_counters();
  } else if (tag == kCapture) {
    captures_.serve();
  } else if (tag == kSuccessor) {
    serve_successor();
  } else if (tag >= kFirstInterface) {
    const auto port = static_cast<std::uint16_t>(tag - kFirstInterface);
    if ((event.events & EPOLLERR) != 0) return give_up_interface(port);
    const bool waits = parts_.ports.at(port) == nullptr ||  // its device is closed
                       (first_links_until_ns_ != 0 && !parts_.ports.is_up(port));
    if (waits || stands_by_) return pause_interface(port, true);
    if (parts_.host.from_kernel(port) == HostTraffic::Taken::kNoRoom) pause_interface(port, true);
  }
  // kWaker and kApply only end the sleep; the next turn does the work that they announce.
}

// SIGHUP reopens the log file, SIGUSR2 starts another dataplane that replaces this one; the other
// signals stop the dataplane.
void Manager::serve_signals() {
  signalfd_siginfo info{};
  while (::read(parts_.signal_fd, &info, sizeof info) == sizeof info) {
    if (info.ssi_signo == SIGHUP) {
      parts_.log.reopen();
    } else if (info.ssi_signo == SIGUSR2) {
      start_successor();
    } else {
      signal_ = static_cast<int>(info.ssi_signo);
    }
  }
}

void Manager::start_successor() {
  if (parts_.successor.pid() != 0) return;
  if (!parts_.ports.options().config->router.kernel) {
    return parts_.successor.give_up(
        "a router without the kernel's network cannot replace its dataplane; restart 'sluice dev'");
  }
  const bool is_busy = stands_by_ || resets_.is_busy() || !parts_.changer.is_idle();
  // Neither the current change of the ports nor a handover of devices can end without all workers.
  if (auto ok = parts_.workers.require_progress(); !ok && (is_busy || parts_.exclusive.exist()))
    return parts_.successor.give_up(ok.error().message());
  if (is_busy) {
    replace_again_ = true;
    return;
  }
  if (parts_.exclusive.are_closed())
    return parts_.successor.give_up(
        "the dataplane is changing its ports; try again when that is done");
  std::vector<config::Port> ports;  // as they are now
  std::vector<Wire> wires;
  std::vector<std::string> unopened;
  for (std::uint16_t port = 0; port < parts_.ports.count(); ++port) {
    if (parts_.ports.at(port) == nullptr) continue;
    ports.push_back(parts_.ports.at(port)->wanted);
    wires.push_back(parts_.ports.wire(port));
    if (parts_.ports.at(port)->dark) unopened.push_back(ports.back().name);
  }
  auto ok = parts_.successor.start(ports, wires, std::move(unopened));
  if (ok) ok = watch(parts_.successor.fd(), kSuccessor);
  if (!ok) return parts_.successor.give_up(ok.error().message());
  parts_.changer.hold(true);
  successor_until_ns_ = monotonic_ns() + kReplacementNs;
  spdlog::info("event=replacement_started pid={}", parts_.successor.pid());
}

void Manager::serve_successor() {
  switch (parts_.successor.read()) {
    case SuccessionStep::kInherit: {
      Successor::Estate estate{.lock = parts_.apply.lock(),
                               .huge_pages = parts_.status.huge_pages != 0,
                               .physical_addresses = ::rte_eal_iova_mode() == RTE_IOVA_PA};
      for (std::uint16_t port = 0; port < parts_.ports.count(); ++port) {
        if (parts_.ports.at(port) != nullptr)
          estate.host_interfaces.push_back(parts_.host.interfaces()[port].fd());
      }
      if (auto ok = parts_.successor.bequeath(estate); !ok) give_up_successor(ok.error().message());
      return;
    }
    case SuccessionStep::kProgram:
      parts_.changer.hold(true);  // the control plane will ask the other process
      return parts_.apply.leave_control_plane();
    case SuccessionStep::kRelease:
      return hand_over_devices();
    case SuccessionStep::kReplace:
      if (signal_ == 0) signal_ = SIGUSR2;  // it may just have been told to stop
      return;
    case SuccessionStep::kNone:
    case SuccessionStep::kFailed:
      return give_up_successor({});
  }
}

void Manager::hand_over_devices() {
  if (auto ok = parts_.exclusive.begin_close(); !ok) return give_up_successor(ok.error().message());
  hands_over_ = true;
}

// Completes a handover, and opens the exclusive devices again if the new process has failed after
// they were closed for it. Until all are open, the ports cannot be changed.
void Manager::follow_exclusive_devices(std::uint64_t now_ns) {
  ExclusiveDevices& devices = parts_.exclusive;
  if (devices.is_done()) {
    const Status outcome = devices.finish();
    if (std::exchange(hands_over_, false)) {
      finish_handover(outcome, now_ns);
    } else {
      finish_reopening(outcome, now_ns);
    }
  }
  const bool are_unused = parts_.successor.pid() == 0 && devices.are_closed() && !devices.is_busy();
  if (are_unused && now_ns >= next_reopening_ns_) devices.begin_open();
}

void Manager::finish_handover(const Status& closed, std::uint64_t now_ns) {
  if (parts_.successor.pid() == 0) return;  // it has failed in the meantime
  if (!closed) return give_up_successor(closed.error().message());
  parts_.successor.released();
  successor_until_ns_ = now_ns + handover_ns(parts_.exclusive.cards());
}

void Manager::finish_reopening(const Status& opened, std::uint64_t now_ns) {
  next_reopening_ns_ = opened ? 0 : now_ns + kReopenNs;
  next_link_poll_ns_ = 0;
  first_links_until_ns_ = now_ns + first_links_ns(parts_.exclusive.cards());
  resets_.follow_mac_addresses();
  if (opened) {
    spdlog::info("event=devices_opened_again");
  } else {
    spdlog::error("event=device_not_opened error={} effect=\"the port is down; trying again\"",
                  quoted_value(opened.error().message()));
    take_down_closed_ports();
  }
  resume_after_successor(opened.has_value());
}

// During a replacement a closed port keeps its link, so that the kernel keeps its neighbours and
// routes. One that stays closed must not look as if it forwarded.
void Manager::take_down_closed_ports() {
  for (std::uint16_t port = 0; port < parts_.ports.count(); ++port) {
    auto& info = parts_.status.port[port];
    if (parts_.ports.at(port) != nullptr || info.link_up == 0) continue;
    publish_link(info, false, 0);
    tell_link({.port = port, .up = false, .speed_mbps = 0}, true);
  }
}

// The new process may have taken over the socket for the control plane, so this one listens again.
// It does so at once, because reopening the devices can take arbitrarily long.
void Manager::give_up_successor(std::string_view why) {
  parts_.successor.end();  // until then, it has the devices
  successor_failure_ = std::string(why);
  if (auto ok = parts_.apply.listen_again(); !ok)
    spdlog::error("event=link_not_served error={}", quoted_value(ok.error().message()));
  if (!parts_.exclusive.are_closed()) resume_after_successor(true);
}

void Manager::resume_after_successor(bool has_devices) {
  parts_.changer.hold(!has_devices);
  const auto why = std::exchange(successor_failure_, std::nullopt);
  if (!why) return;
  parts_.successor.give_up(
      *why, has_devices ? "" : "; it cannot open the device either, and tries again every second");
}

// An interface is not watched while its worker's ring is full; otherwise epoll would report it
// again at once, every time.
void Manager::pause_interface(std::uint16_t port, bool pause) {
  epoll_event event{.events = pause ? 0U : EPOLLIN, .data = {.u64 = kFirstInterface + port}};
  ::epoll_ctl(epoll_fd_, EPOLL_CTL_MOD, parts_.host.interfaces()[port].fd(), &event);
  if (pause) paused_.push_back(port);
}

// Stops watching an interface that was deleted, because epoll would report the error without end.
void Manager::give_up_interface(std::uint16_t port) {
  const int fd = parts_.host.interfaces()[port].fd();
  if (::epoll_ctl(epoll_fd_, EPOLL_CTL_DEL, fd, nullptr) != 0) return;
  spdlog::error(
      "event=host_interface_gone port={} interface={} effect=\"this port carries only "
      "messages until the dataplane is restarted\"",
      parts_.status.port[port].name.data(), parts_.status.port[port].host_interface.data());
}

// Only one at a time changes the ports: a replacement, the control plane, or this.
void Manager::reopen_reset_devices(std::uint64_t now_ns) {
  if (resets_.is_busy() && resets_.finish(now_ns)) {
    parts_.changer.hold(false);
    next_link_poll_ns_ = 0;
    if (std::exchange(replace_again_, false)) start_successor();
  }
  if (now_ns < next_link_poll_ns_) return;
  run_driver_timers();
  const bool are_free = !stands_by_ && parts_.successor.pid() == 0 && parts_.changer.is_idle() &&
                        !parts_.exclusive.are_closed() && !resets_.is_busy();
  if (are_free && resets_.begin(now_ns)) parts_.changer.hold(true);
}

// If a worker hangs, systemd's watchdog is not fed, and restarts the dataplane.
void Manager::watch_workers(std::uint64_t now_ns) {
  if (!parts_.workers.check(now_ns)) return;
  parts_.service.alive(now_ns);
  parts_.exclusive.update_late_workers();
}

void Manager::periodic(std::uint64_t now_ns) {
  if (!stands_by_) watch_workers(now_ns);  // Until then, systemd watches the other process.
  if (parts_.successor.pid() != 0 && now_ns >= successor_until_ns_)
    give_up_successor(
        "the new dataplane was not ready in time; run: journalctl -u sluice-dataplane");
  follow_exclusive_devices(now_ns);
  reopen_reset_devices(now_ns);
  parts_.ports.set_out_of_service(parts_.tables.forwarding.load()->settings.heartbeats.leaving !=
                                  0);
  if (now_ns >= next_link_poll_ns_) {
    watch_links();
    if (now_ns >= first_links_until_ns_ || parts_.ports.all_up()) end_first_links();
    next_link_poll_ns_ =
        now_ns + (first_links_until_ns_ != 0 ? kFirstLinkPollNs : parts_.ports.link_poll_ns());
  }
  if (now_ns >= next_count_ns_) {
    next_count_ns_ = now_ns + kCountNs;
    parts_.ports.poll_counters();
    // A dataplane that stands by must not end the filters of the other one if it gives up.
    if (!stands_by_)
      kernel_filters_.follow(*parts_.tables.forwarding.load(), parts_.ports, kernel_);
    if (!stands_by_ && parts_.successor.pid() == 0 && !parts_.exclusive.are_closed())
      footprint_.follow(parts_.ports, parts_.status);
    core_times_.publish(parts_.status);
    parts_.status.tables.mbufs = parts_.mempools.total();
    parts_.status.tables.mbufs_free = parts_.mempools.free();
    const rte_mempool& scarcest = parts_.mempools.scarcest();
    parts_.status.scarcest_pool = {scarcest.size, ::rte_mempool_avail_count(&scarcest)};
    parts_.status.log = {.lost = parts_.log.lost(), .waits_ns = parts_.log.waits_ns()};
  }
}

// During the first seconds after a start, a port without a link is presented to the kernel as
// having one, and the kernel's frames for it wait in the queue of the interface. The first of these
// frames request the addresses of neighbours; the kernel would repeat a lost request only after a
// second.
void Manager::end_first_links() {
  if (std::exchange(first_links_until_ns_, 0) == 0) return;
  for (std::uint16_t port = 0; port < parts_.ports.count(); ++port) {
    if (!parts_.ports.is_up(port)) set_carrier(port, false);
  }
}

void Manager::set_carrier(std::uint16_t port, bool up) {
  const HostInterface& interface = parts_.host.interfaces()[port];
  kernel_.post("carrier " + interface.name(), [interface, up] { interface.set_carrier(up); });
}

void Manager::tell_link(const LinkChange& change, bool also_kernel) {
  const auto& name = parts_.status.port[change.port].name;
  spdlog::log(change.up ? spdlog::level::info : spdlog::level::warn,
              "event=port_link port={} link={} speed_mbps={}", name.data(),
              change.up ? "up" : "down", change.speed_mbps);
  if (also_kernel) set_carrier(change.port, change.up);
  parts_.apply.port_carrier(change.port, change.up, change.speed_mbps);
}

// Neighbours may still map an address to the NIC of a router that this one has replaced.
void Manager::announce_new_addresses() {
  for (std::uint16_t port = 0; port < kMaxPorts; ++port) {
    std::vector<IpAddress> addresses = parts_.apply.addresses(port);
    if (!std::ranges::includes(known_addresses_[port], addresses)) parts_.ports.announce_soon(port);
    known_addresses_[port] = std::move(addresses);
  }
}

void Manager::watch_links() {
  announce_new_addresses();
  for (const auto& change : parts_.ports.poll_links())
    tell_link(change, change.up || first_links_until_ns_ == 0);
  for (const std::uint16_t port : parts_.ports.take_announcements(monotonic_ns())) {
    for (const auto& frame :
         announcements(parts_.ports.at(port)->mac, parts_.apply.addresses(port)))
      parts_.host.send(port, frame);
  }
}

int Manager::timeout_ms(std::uint64_t now_ns) const {
  if (!paused_.empty() || parts_.changer.is_handing_over()) return kPausedMs;
  auto next = std::min(next_link_poll_ns_, next_count_ns_);
  if (!stands_by_) next = std::min(next, parts_.workers.next_check_ns());
  const auto wait = next > now_ns ? next - now_ns : 0;
  // Rounded up: rounding down would end the sleep before anything is due.
  const auto own = static_cast<int>((wait + kNsPerMs - 1) / kNsPerMs);
  return std::clamp(parts_.apply.timeout_ms(), 0, own);
}

}  // namespace sluice::dataplane
