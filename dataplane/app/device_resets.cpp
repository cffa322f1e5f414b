#include "dataplane/app/device_resets.hpp"

#include <net/if.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "config/load/device_names.hpp"
#include "config/load/memory_need.hpp"
#include "config/process/log.hpp"
#include "dataplane/app/hotplug.hpp"
#include "dataplane/app/preflight.hpp"
#include "dataplane/io/device_plan.hpp"
#include "dataplane/io/interface_request.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::dataplane {
namespace {

// The pause between two attempts doubles, because each one fills the log with the driver's words.
constexpr std::uint64_t kFirstResetPauseNs = kNsPerSecond;
constexpr std::uint64_t kLongestResetPauseNs = 8 * kNsPerSecond;

constexpr const char* kTransmitterHangs = "its transmitter hangs";

bool waits_for_device(const OpenPort& port) noexcept {
  const auto is_missing = [](const auto& member) { return !member; };
  return port.dark || (port.bond && std::ranges::any_of(port.bond->members(), is_missing));
}

// A name that this machine did not know at the start may mean a device by now.
config::Port with_present_names(const config::Port& port, const Machine& machine) {
  std::vector<config::Port> alone{port};
  config::resolve_devices(alone, machine);
  return alone.front();
}

}  // namespace

// Later, the manager would have to wait for the disk. set_aside() reports a failure.
DeviceResets::DeviceResets(const Parts& parts) : parts_(parts) {
  if (const auto device = parse_device(stand_in("any"))) std::ignore = load_driver(*device);
}

bool DeviceResets::begin(std::uint64_t now_ns) {
  const auto places = static_cast<std::uint16_t>(attempts_.size());
  for (std::uint16_t index = 0; index < places; ++index) {
    const OpenPort* port = index < parts_.ports.count() ? parts_.ports.at(index) : nullptr;
    const std::string_view name = port == nullptr ? std::string_view() : port->wanted.name;
    if (attempts_[index].port != name) {
      attempts_[index] = {.port = std::string(name), .error = {}};
      misfits_[index] = {};
    }
    if (port == nullptr) continue;
    if (port->was_switched_on()) {
      set_aside(index, now_ns);
    } else if (const char* why = why_dead(index)) {
      if (set_aside(index, now_ns)) report_reset(index, why);
    } else if (port->bond && misfits_[index].reopens_bond) {
      close_for_misfits(index, now_ns);
    } else if (port->bond) {
      take_out_dead_members(index);
    }
  }
  if (const auto due = most_due(now_ns)) attempt_ = Attempt{.index = *due};
  if (!attempt_ && closing_.empty() && leaving_.empty()) return false;
  task_.start([this] {
    for (auto& [bond, member] : std::exchange(leaving_, {}))
      unplug_member(*bond, std::move(member), parts_.tables.readers);
    for (auto& port : std::exchange(closing_, {}))
      unplug(std::move(port));
    if (attempt_)
      parts_.ports.at(attempt_->index)->dark ? open_port(*attempt_) : open_members(*attempt_);
  });
  return true;
}

bool DeviceResets::finish(std::uint64_t now_ns) {
  if (!task_.is_done()) return false;
  task_.finish();
  auto attempt = std::exchange(attempt_, std::nullopt);
  if (!attempt) return true;
  put_in_port(*attempt, now_ns);
  put_in_members(*attempt, now_ns);
  if (!attempt->errors.empty()) try_later(*attempt, now_ns);
  return true;
}

// ---- dead devices ------------------------------------------------------------------------------

const char* DeviceResets::why_dead(std::uint16_t index) {
  const OpenPort* port = parts_.ports.at(index);
  if (port->dark) return nullptr;
  if (const char* why = port->why_dead()) return why;
  // The members of a bond are reopened one by one, unless only one is there.
  const auto nics = port->nics();
  if (nics.size() == 1 && parts_.ports.must_reopen(index, nics.front().position))
    return kTransmitterHangs;
  return attempts_[index].doubts_mac && parts_.ports.is_up(index) ? "it may have been reset"
                                                                  : nullptr;
}

bool DeviceResets::set_aside(std::uint16_t index, std::uint64_t now_ns) {
  if (!parts_.exclusive.are_workers_current()) return false;
  auto stand_in = plug_stand_in(*parts_.ports.at(index), parts_.ports.options(), parts_.pools);
  if (!stand_in) {
    try_later({.index = index, .errors = stand_in.error().message()}, now_ns);
    return false;
  }
  const bool is_exchanged = exchange(index, *stand_in);
  closing_.push_back(std::move(*stand_in));
  return is_exchanged;
}

void DeviceResets::report_reset(std::uint16_t index, const char* why) {
  spdlog::warn(
      "event=device_reset port={} reason=\"{}\" effect=\"the port is down until it is open again\"",
      parts_.ports.at(index)->wanted.name, why);
  link::add(parts_.status.port_health[index].resets, 1);
}

void DeviceResets::close_for_misfits(std::uint16_t index, std::uint64_t now_ns) {
  if (!set_aside(index, now_ns)) return;
  attempts_[index].next_ns = now_ns;
  attempts_[index].pause_ns = 0;
  spdlog::warn(
      "event=bond_reopening port={} reason=\"a new member does not support the bond's current "
      "configuration\" effect=\"the port is down until it is open again\"",
      attempts_[index].port);
}

// One member always stays; if it has just died, too, the next call finds the whole bond dead.
void DeviceResets::take_out_dead_members(std::uint16_t index) {
  OpenPort& port = *parts_.ports.at(index);
  for (std::size_t position = 0; position < port.bond->members().size(); ++position) {
    const BondMember* member = port.bond->members()[position].get();
    if (member == nullptr) continue;
    const char* why =
        parts_.ports.must_reopen(index, position) ? kTransmitterHangs : member->why_dead();
    if (why == nullptr || port.bond->member_ids().size() == 1) continue;
    spdlog::warn(
        "event=device_reset port={} member={} reason=\"{}\" effect=\"the bond runs without this "
        "member until it is reopened\"",
        port.wanted.name, quoted_value(member->device()), why);
    link::add(parts_.status.port_health[index].resets, 1);
    leaving_.push_back({&port, port.take_out_member(position)});
  }
}

// ---- on the thread -----------------------------------------------------------------------------

void DeviceResets::Attempt::note(const std::string& error) {
  errors += errors.empty() ? error : "; " + error;
}

// Each failed attempt of the AF_XDP driver loses buffers. A device therefore gets only a few
// attempts until its interface or its port changes, and none at the expense of the other ports.
const char* DeviceResets::why_no_xdp_attempt(std::uint16_t index, const std::string& interface) {
  constexpr unsigned kMostAttempts = 4;
  OpenPort& port = *parts_.ports.at(index);
  const unsigned present = ::if_nametoindex(interface.c_str());
  if (std::exchange(attempts_[index].interfaces[interface], present) != present)
    port.renew_attempts();
  if (port.failed_attempts == 0) return nullptr;
  const config::Config& running = *parts_.ports.options().config;
  if (parts_.pools.total() - parts_.pools.free() + mbufs_in_use(running) > running.dataplane.mbufs)
    return "the AF_XDP driver has failed (see the log); another attempt needs a dataplane restart";
  if (port.failed_attempts < kMostAttempts) return nullptr;
  return "the AF_XDP driver has failed (see the log); for another attempt, disable and enable the "
         "port";
}

// Checks the device as a start would. An interface that was made anew is switched off at first.
bool DeviceResets::is_ready(const config::Port& wanted, const std::string& device,
                            Attempt& attempt) {
  if (const auto ok = check_device(wanted, device, parts_.machine); !ok) {
    attempt.note(ok.error().message());
    return false;
  }
  const auto parsed = parse_device(device);
  if (!parsed || parsed->is_pci() || parsed->driver->interface_argument.empty()) return true;
  const auto interface = parsed->argument(parsed->driver->interface_argument).value_or("");
  if (const char* why =
          is_af_xdp(device) ? why_no_xdp_attempt(attempt.index, interface) : nullptr) {
    attempt.note(why);
    return false;
  }
  switch_on(interface);
  return true;
}

void DeviceResets::open_port(Attempt& attempt) {
  const auto wanted = with_present_names(parts_.ports.at(attempt.index)->wanted, parts_.machine);
  std::vector<std::string> ready;
  for (const auto& device : devices_of(wanted))
    if (is_ready(wanted, device, attempt)) ready.push_back(device);
  if (ready.empty()) return;
  // If the members cannot work together, the bond keeps those with which it has worked.
  std::ranges::stable_partition(ready, [&](const std::string& device) {
    return !misfits_[attempt.index].devices.contains(device);
  });
  auto port = plug_port(wanted, ready, parts_.ports.options(), parts_.pools);
  attempt.has_tried = !port;
  if (!port) return attempt.note(port.error().message());
  attempt.port = std::move(*port);
}

// A bond's queues, rings and offloads are chosen for the members with which it opens. The bonding
// driver also rejects a later member whose maximum frame size is below theirs, whatever the MTU.
Result<std::unique_ptr<BondMember>> DeviceResets::open_member(std::uint16_t index,
                                                              const std::string& device) {
  const OpenPort& port = *parts_.ports.at(index);
  Misfits& misfits = misfits_[index];
  auto member = plug_member(port, device, parts_.tables.readers);
  const auto is_rejected = [&] {
    return !member && member.error().code() == ErrorCode::kUnsupported;
  };
  // Further attempts of the AF_XDP driver would lose buffers.
  if (!is_rejected() || misfits.devices.contains(device) || is_af_xdp(device) ||
      !opens_alone(port.wanted, device, parts_.ports.options(), parts_.pools)) {
    return member;
  }
  member = plug_member(port, device, parts_.tables.readers);  // The NIC may have just recovered.
  if (is_rejected()) {
    misfits.devices.insert(device);
    misfits.reopens_bond = true;
  }
  return member;
}

void DeviceResets::open_members(Attempt& attempt) {
  const OpenPort& port = *parts_.ports.at(attempt.index);
  const auto wanted = with_present_names(port.wanted, parts_.machine);
  attempt.members.resize(wanted.members.size());
  for (std::size_t position = 0; position < wanted.members.size(); ++position) {
    const std::string& device = wanted.members[position];
    if (port.bond->members()[position]) continue;
    if (!is_ready(wanted, device, attempt)) {
      misfits_[attempt.index].devices.erase(device);  // Another NIC may take its slot.
    } else if (auto member = open_member(attempt.index, device)) {
      attempt.members[position] = std::move(*member);
    } else {
      attempt.has_tried = true;
      attempt.note(device + ": " + member.error().message());
    }
  }
}

// ---- the results -------------------------------------------------------------------------------

void DeviceResets::put_in_port(Attempt& attempt, std::uint64_t now_ns) {
  if (!attempt.port) return;
  const std::uint16_t index = attempt.index;
  // The driver invents an address if the card's host does not answer in time, and the host may
  // then refuse it. So a new address is asked for once more, when the link shows the host is there.
  const bool is_in_doubt = misses_resets(attempt.port->driver) && !attempts_[index].doubts_mac &&
                           !parts_.ports.at(index)->driver.empty() &&
                           attempt.port->mac != parts_.ports.at(index)->mac;
  if (!exchange(index, attempt.port)) {
    closing_.push_back(std::move(attempt.port));
    return attempt.note("a worker does not respond");
  }
  unplug(std::move(attempt.port));
  // A bond that was reopened for another reason may have been configured for other members.
  if (!std::exchange(misfits_[index].reopens_bond, false)) misfits_[index].devices.clear();
  // A device that is reset again at once gets a pause, too.
  attempts_[index] = {.port = attempts_[index].port,
                      .next_ns = now_ns + kFirstResetPauseNs,
                      .error = {},
                      .doubts_mac = is_in_doubt};
  follow_mac_addresses();
  spdlog::info("event=device_opened_again port={}", parts_.ports.at(index)->wanted.name);
}

void DeviceResets::put_in_members(Attempt& attempt, std::uint64_t now_ns) {
  OpenPort& port = *parts_.ports.at(attempt.index);
  for (std::size_t position = 0; position < attempt.members.size(); ++position) {
    auto& member = attempt.members[position];
    if (!member) continue;
    spdlog::info("event=device_opened_again port={} member={}", port.wanted.name,
                 quoted_value(member->device()));
    port.wanted.members[position] = member->device();
    port.bond->exchange(position, std::move(member));
    parts_.ports.publish(attempt.index);
    port.renew_attempts();
    attempts_[attempt.index] = {
        .port = port.wanted.name, .next_ns = now_ns + kFirstResetPauseNs, .error = {}};
  }
}

// The port's counters go on, although those of the new device begin at 0.
bool DeviceResets::exchange(std::uint16_t index, std::unique_ptr<OpenPort>& port) {
  port->earlier_losses = parts_.ports.at(index)->losses();
  return parts_.exclusive.exchange(index, port);
}

void DeviceResets::try_later(const Attempt& failed, std::uint64_t now_ns) {
  Attempts& attempts = attempts_[failed.index];
  attempts.pause_ns = std::clamp(failed.has_tried ? 2 * attempts.pause_ns : 0, kFirstResetPauseNs,
                                 kLongestResetPauseNs);
  attempts.next_ns = now_ns + attempts.pause_ns;
  OpenPort& port = *parts_.ports.at(failed.index);
  if (failed.has_tried) ++port.failed_attempts;
  if (port.dark) port.open_error = failed.errors;
  if (std::exchange(attempts.error, failed.errors) == failed.errors) return;
  spdlog::error("event=device_not_opened port={} error={} effect=\"trying again\"", attempts.port,
                quoted_value(attempts.error));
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
    interface.note_mac(port->mac);
    parts_.ports.announce_soon(index);
    parts_.kernel.post("mac " + interface.name(), [interface, name = port->wanted.name] {
      const auto ok = interface.set_mac();
      spdlog::warn("event=mac_changed port={} mac={}{}", name, sluice::to_string(interface.mac()),
                   ok ? "" : " error=" + quoted_value(ok.error().message()));
    });
  }
}

}  // namespace sluice::dataplane
