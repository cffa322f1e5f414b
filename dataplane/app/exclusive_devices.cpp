#include "dataplane/app/exclusive_devices.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "dataplane/app/hotplug.hpp"
#include "dataplane/io/device.hpp"

namespace sluice::dataplane {
namespace {

constexpr auto kLook = std::chrono::microseconds(50);

bool has_exclusive_device(const OpenPort* port) {
  return port != nullptr && !port->dark && is_exclusive(port->wanted);
}

std::size_t cards_of(const config::Port& port) {
  const auto is_card = [](const std::string& text) {
    const auto device = parse_device(text);
    return device && device->is_pci();
  };
  return static_cast<std::size_t>(std::ranges::count_if(devices_of(port), is_card));
}

}  // namespace

bool ExclusiveDevices::exist() const {
  for (std::uint16_t port = 0; port < parts_.ports.count(); ++port)
    if (has_exclusive_device(parts_.ports.at(port))) return true;
  return false;
}

std::size_t ExclusiveDevices::cards() const {
  std::size_t count = 0;
  for (std::uint16_t port = 0; port < parts_.ports.count(); ++port)
    if (parts_.ports.at(port) != nullptr) count += cards_of(parts_.ports.at(port)->wanted);
  for (const auto& closed : closed_)
    count += cards_of(closed.wanted);
  return count;
}

Status ExclusiveDevices::close() {
  begin_close();
  return finish();
}

Status ExclusiveDevices::open() {
  begin_open();
  return finish();
}

void ExclusiveDevices::begin_close() {
  for (std::uint16_t port = 0; port < parts_.ports.count(); ++port) {
    if (!has_exclusive_device(parts_.ports.at(port))) continue;
    closed_.push_back({port, parts_.ports.at(port)->wanted});
    leaving_.push_back(parts_.ports.remove(port));
  }
  outcome_ = connect();
  task_.start([this] {
    for (auto& port : std::exchange(leaving_, {}))
      unplug(std::move(port));
  });
}

void ExclusiveDevices::begin_open() {
  outcome_ = {};
  task_.start([this] {
    for (const auto& [index, wanted] : closed_) {
      auto port = plug_port(wanted, devices_of(wanted), parts_.ports.options(), parts_.pools);
      if (!port && outcome_) {
        outcome_ =
            fail(port.error(), fmt::format("port {} ({})", wanted.name, devices_text(wanted)));
      }
      opened_.push_back(port ? std::move(*port) : nullptr);
    }
  });
}

Status ExclusiveDevices::finish() {
  task_.finish();
  if (opened_.empty()) return outcome_;
  for (auto closed = closed_.begin(); auto& port : std::exchange(opened_, {})) {
    if (port) {
      parts_.ports.add(closed->index, std::move(port));
      closed = closed_.erase(closed);
    } else {
      ++closed;
    }
  }
  auto connected = connect();
  return outcome_ ? connected : outcome_;
}

// Connecting fails only for lack of memory for a new ring, and the ports have had all of theirs.
std::unique_ptr<OpenPort> ExclusiveDevices::exchange(std::uint16_t index,
                                                     std::unique_ptr<OpenPort> port) {
  auto before = parts_.ports.remove(index);
  [[maybe_unused]] const auto without = connect();
  parts_.ports.add(index, std::move(port));
  [[maybe_unused]] const auto with = connect();
  return before;
}

// Lets the workers use the present ports, and returns when they do. Workers that do not run yet
// adopt the ports when they start.
Status ExclusiveDevices::connect() {
  if (auto ok = parts_.wiring.connect_ports(parts_.ports); !ok) return ok;
  const auto& contexts = parts_.wiring.workers();
  for (std::size_t i = 0; i < parts_.workers.size(); ++i)
    parts_.workers[i]->change_ports(*contexts[i], 0);
  for (const auto& worker : parts_.workers) {
    while (worker->running() && !worker->has_taken_ports())
      std::this_thread::sleep_for(kLook);
  }
  return {};
}

}  // namespace sluice::dataplane
