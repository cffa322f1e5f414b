#include "dataplane/app/device_resets.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "config/process/log.hpp"
#include "dataplane/app/hotplug.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::dataplane {
namespace {

// The pause between two attempts doubles, because each one fills the log with the driver's words.
constexpr std::uint64_t kFirstResetPauseNs = kNsPerSecond;
constexpr std::uint64_t kLongestResetPauseNs = 8 * kNsPerSecond;

constexpr std::string_view kIgbFunction = "net_e1000_igb_vf";

bool waits_for_device(const OpenPort& port) noexcept {
  return port.dark || !port.missing.empty();
}

}  // namespace

DeviceResets::~DeviceResets() {
  if (thread_.joinable()) thread_.join();
}

bool DeviceResets::begin(std::uint64_t now_ns) {
  const auto places = static_cast<std::uint16_t>(attempts_.size());
  for (std::uint16_t index = 0; index < places; ++index) {
    const OpenPort* port = index < parts_.ports.count() ? parts_.ports.at(index) : nullptr;
    const std::string_view name = port == nullptr ? std::string_view() : port->wanted.name;
    if (attempts_[index].port != name) attempts_[index] = {.port = std::string(name), .error = {}};
    if (port != nullptr && is_dead(index)) set_aside(index, now_ns);
  }
  opening_ = most_due(now_ns);
  if (!opening_ && closing_.empty()) return false;
  thread_ = std::jthread([this] {
    for (auto& port : std::exchange(closing_, {}))
      unplug(std::move(port));
    if (opening_) attempt(*parts_.ports.at(*opening_));
    // Pairs with the acquire exchange in finish().
    done_.store(true, std::memory_order_release);
    parts_.manager.wake();
  });
  return true;
}

void DeviceResets::attempt(const OpenPort& port) {
  const auto opens = [&](const std::string& member) {
    return member_opens(port.wanted, member, parts_.ports.options(), parts_.pools);
  };
  found_member_ = std::ranges::any_of(port.missing, opens);
  opened_ = port.dark ? plug_what_opens(port.wanted, parts_.ports.options(), parts_.pools)
                      : fail(ErrorCode::kUnavailable, "a member of the bond does not open");
}

bool DeviceResets::finish(std::uint64_t now_ns) {
  if (!done_.exchange(false, std::memory_order_acquire)) return false;
  thread_.join();
  if (!opening_) return true;
  const std::uint16_t index = *opening_;
  attempts_[index].member_is_back = found_member_;
  if (found_member_) return true;
  if (!opened_) {
    try_later(index, opened_.error(), now_ns);
    return true;
  }
  // The driver invents an address if the card's host does not answer in time, and the host may
  // then refuse it. So a new address is asked for once more, when the link shows the host is there.
  const bool is_in_doubt = (*opened_)->driver == kIgbFunction && !attempts_[index].doubts_mac &&
                           (*opened_)->mac != parts_.ports.at(index)->mac;
  unplug(exchange(index, std::move(*opened_)));
  // A device that is reset again at once gets a pause, too.
  attempts_[index] = {.port = attempts_[index].port,
                      .next_ns = now_ns + kFirstResetPauseNs,
                      .error = {},
                      .doubts_mac = is_in_doubt};
  follow_mac_addresses();
  spdlog::info("event=device_opened_again port={}", parts_.ports.at(index)->wanted.name);
  return true;
}

const OpenPort* DeviceResets::waiting_port() const noexcept {
  for (std::uint16_t index = 0; index < parts_.ports.count(); ++index) {
    const OpenPort* port = parts_.ports.at(index);
    if (port != nullptr && waits_for_device(*port)) return port;
  }
  return nullptr;
}

// The driver of igb's virtual functions can miss the reset of their card, and then reports a link
// for a function that receives nothing. The link's return is the only sign.
bool DeviceResets::is_dead(std::uint16_t index) {
  const OpenPort* port = parts_.ports.at(index);
  if (port->dark) return false;
  if (port->was_reset() || (!port->missing.empty() && attempts_[index].member_is_back)) return true;
  if (port->driver != kIgbFunction) return false;
  Attempts& seen = attempts_[index];
  const bool up = parts_.ports.is_up(index);
  seen.had_link = seen.had_link || up;
  seen.lost_link = seen.lost_link || (seen.had_link && !up);
  return up && (seen.lost_link || seen.doubts_mac);
}

void DeviceResets::set_aside(std::uint16_t index, std::uint64_t now_ns) {
  const OpenPort& port = *parts_.ports.at(index);
  auto stand_in = plug_stand_in(port, parts_.ports.options(), parts_.pools);
  if (!stand_in) return try_later(index, stand_in.error(), now_ns);
  spdlog::warn("event=device_reset port={} effect=\"the port is down until it is open again\"",
               port.wanted.name);
  if (port.was_reset() || port.missing.empty())
    link::add(parts_.status.port_health[index].resets, 1);
  closing_.push_back(exchange(index, std::move(*stand_in)));
}

// The port's counters go on, although those of the new device begin at 0.
std::unique_ptr<OpenPort> DeviceResets::exchange(std::uint16_t index,
                                                 std::unique_ptr<OpenPort> port) {
  port->earlier_losses = {.frames = parts_.status.port[index].missed,
                          .buffers = parts_.status.port_health[index].rx_nombuf};
  return parts_.exclusive.exchange(index, std::move(port));
}

void DeviceResets::try_later(std::uint16_t index, const Error& error, std::uint64_t now_ns) {
  Attempts& attempts = attempts_[index];
  attempts.pause_ns = std::clamp(2 * attempts.pause_ns, kFirstResetPauseNs, kLongestResetPauseNs);
  attempts.next_ns = now_ns + attempts.pause_ns;
  if (std::exchange(attempts.error, error.message()) == attempts.error) return;
  spdlog::error("event=device_not_opened port={} error={} effect=\"trying again\"",
                parts_.ports.at(index)->wanted.name, quoted_value(attempts.error));
}

std::optional<std::uint16_t> DeviceResets::most_due(std::uint64_t now_ns) const {
  std::optional<std::uint16_t> due;
  for (std::uint16_t index = 0; index < parts_.ports.count(); ++index) {
    const OpenPort* port = parts_.ports.at(index);
    if (port == nullptr || !waits_for_device(*port) || attempts_[index].next_ns > now_ns) continue;
    if (!due || attempts_[index].next_ns < attempts_[*due].next_ns) due = index;
  }
  return due;
}

void DeviceResets::follow_mac_addresses() {
  for (std::uint16_t index = 0; index < parts_.ports.count(); ++index) {
    const OpenPort* port = parts_.ports.at(index);
    if (port == nullptr) continue;
    parts_.tables.adjacencies.set_source_mac(index, port->mac);
    HostInterface& interface = parts_.host.interfaces()[index];
    if (!parts_.ports.options().config->router.kernel || interface.mac() == port->mac) continue;
    // The kernel now asks for its neighbours again, from which they learn the new address.
    const auto ok = interface.set_mac(port->mac);
    spdlog::warn("event=mac_changed port={} mac={}{}", port->wanted.name,
                 sluice::to_string(port->mac),
                 ok ? "" : " error=" + quoted_value(ok.error().message()));
  }
}

}  // namespace sluice::dataplane
