// Follows the links of running ports. The devices' threads make the driver calls (card/nic.hpp).
#include <poll.h>
#include <rte_ethdev.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "dataplane/io/interface_request.hpp"
#include "dataplane/io/local_port.hpp"
#include "dataplane/io/ports.hpp"
#include "sluice/link/bond_state.hpp"

namespace sluice::dataplane {
namespace {

// Announcements are repeated, because a switch may not forward from a new link at once.
constexpr unsigned kAnnouncementRounds = 3;
constexpr std::uint64_t kAnnounceAgainNs = 500 * kNsPerMs;

constexpr std::uint32_t kTapSpeedMbps = RTE_ETH_SPEED_NUM_10G;  // as the driver says

// Returns the state of the kernel's end of a TAP device, in any namespace. The kernel accepts our
// frames while this end is up. kGone: it was deleted.
enum class TapState : std::uint8_t { kUp, kDown, kGone };

TapState tap_state(int fd) noexcept {
  pollfd tap{.fd = fd, .events = POLLOUT, .revents = 0};
  if (::poll(&tap, 1, 0) < 0) return TapState::kDown;
  if ((tap.revents & (POLLERR | POLLHUP | POLLNVAL)) != 0) return TapState::kGone;
  return (tap.revents & POLLOUT) != 0 ? TapState::kUp : TapState::kDown;
}

}  // namespace

void publish_link(link::PortInfo& info, bool up, std::uint32_t speed_mbps) noexcept {
  std::atomic_ref(info.link_up).store(up ? 1 : 0, std::memory_order_relaxed);
  std::atomic_ref(info.speed_mbps).store(speed_mbps, std::memory_order_relaxed);
}

LinkChange Ports::ask_link(std::uint16_t index) {
  OpenPort& port = *ports_[index];
  if (port.bond) {
    if (port.bond->turn(control_.get(), port.wanted.enabled, monotonic_ns())) announce_soon(index);
    port.bond->publish(index, status_);
    return {index, port.bond->is_up(), port.bond->speed_mbps()};
  }
  for (std::size_t position = 0; port.dark && position < port.wanted.members.size(); ++position) {
    publish_member({.state = link::BondState::kDown,
                    .port = static_cast<std::uint8_t>(index),
                    .position = static_cast<std::uint8_t>(position),
                    .flags = link::kMemberMissing},
                   status_);
  }
  if (port.dark) return {index, false, 0};
  if (port.tap_fd >= 0) return ask_tap(index);
  // Drivers ask for their interface by name, which takes long if it is gone.
  const bool runs = !port.shared || port.shared->runs(control_.get());
  return runs ? ask_driver(index) : LinkChange{index, false, 0};
}

LinkChange Ports::ask_driver(std::uint16_t index) const {
  const NicLink known = ports_[index]->poll_link();
  return {index, known.up, known.speed_mbps};
}

// The driver looks up the kernel's end by name, so it is asked only while that end is in our
// namespace.
LinkChange Ports::ask_tap(std::uint16_t index) {
  OpenPort& port = *ports_[index];
  const auto state = tap_state(port.tap_fd);
  const bool here = interface_name(control_.get(), port.tap_index).value_or(port.tap_interface) ==
                    port.tap_interface;
  LinkChange now = here ? ask_driver(index) : LinkChange{index, true, kTapSpeedMbps};
  now.up = now.up && state == TapState::kUp;
  if (state == TapState::kGone && !std::exchange(port.gone, true)) {
    spdlog::error(
        "event=port_gone port={} interface={} reason=\"the interface or its network namespace was "
        "deleted\" remedy=\"restart the dataplane\"",
        port.wanted.name, port.tap_interface);
  }
  return now;
}

std::vector<LinkChange> Ports::poll_links() {
  std::vector<LinkChange> changes;
  const auto before = table_.up.load(std::memory_order_relaxed);
  std::uint32_t up = 0;
  for (std::uint16_t index = 0; index < table_.count; ++index) {
    if (!ports_[index]) continue;
    watch_transmitters(index, monotonic_ns());
    auto now = ask_link(index);
    if (!ports_[index]->wanted.enabled) now = {index, false, 0};
    const std::uint32_t bit = std::uint32_t{1} << index;
    if (now.up) up |= bit;
    const LocalPort* local = ports_[index]->local();
    status_.local_programs[index] = local != nullptr ? local->programs() : link::LocalPrograms{};
    auto& info = status_.port[index];
    // A port that was removed and added again has lost its bit, which nobody was told.
    const bool same = now.up == ((before & bit) != 0) && now.up == (info.link_up != 0);
    if (same && now.speed_mbps == info.speed_mbps) continue;
    if (now.up && !same) announce_soon(index);
    publish_link(info, now.up, now.speed_mbps);
    changes.push_back(now);
  }
  // Relaxed: workers use the bits only as a hint, and no other data depends on them.
  if (up != before) table_.up.store(up, std::memory_order_relaxed);
  return changes;
}

void Ports::set_out_of_service(bool is_out) noexcept {
  for (const auto& port : ports_)
    if (port && port->local() != nullptr) port->local()->set_out_of_service(is_out);
}

std::uint64_t Ports::link_poll_ns() const noexcept {
  const auto has_bond = [](const auto& port) { return port && port->bond; };
  return std::ranges::any_of(ports_, has_bond) ? Bond::kTurnNs : 250 * kNsPerMs;
}

void Ports::announce_soon(std::uint16_t port) noexcept {
  announcing_[port] = {.left = kAnnouncementRounds};
}

std::vector<std::uint16_t> Ports::take_announcements(std::uint64_t now_ns) {
  std::vector<std::uint16_t> due;
  for (std::uint16_t index = 0; index < table_.count; ++index) {
    auto& [left, next_ns] = announcing_[index];
    if (left == 0 || now_ns < next_ns || !is_up(index)) continue;
    --left;
    if (ports_[index]->local() != nullptr) continue;  // Its programs have no neighbour cache.
    next_ns = now_ns + kAnnounceAgainNs;
    due.push_back(index);
  }
  return due;
}

}  // namespace sluice::dataplane
