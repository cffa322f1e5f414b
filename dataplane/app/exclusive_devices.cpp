#include "dataplane/app/exclusive_devices.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "dataplane/app/hotplug.hpp"
#include "dataplane/io/device.hpp"
#include "dataplane/table/bounded_wait.hpp"

namespace sluice::dataplane {
namespace {

// A failed handover is not retried, and its ports are down anyway, so it gets more time.
constexpr std::chrono::seconds kHandoverWaitLimit{2};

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
  const Status begun = begin_close();
  return begun ? finish() : begun;
}

Status ExclusiveDevices::open() {
  begin_open();
  return finish();
}

Status ExclusiveDevices::begin_close() {
  const std::size_t closed_before = closed_.size();
  for (std::uint16_t port = 0; port < parts_.ports.count(); ++port) {
    if (!has_exclusive_device(parts_.ports.at(port))) continue;
    closed_.push_back({port, parts_.ports.at(port)->wanted});
    leaving_.push_back(parts_.ports.remove(port));
  }
  outcome_ = connect();
  if (!await_workers(kHandoverWaitLimit)) {
    for (std::size_t at = closed_before; auto& port : std::exchange(leaving_, {}))
      parts_.ports.add(closed_[at++].index, std::move(port));
    closed_.resize(closed_before);
    std::ignore = connect();
    return fail(ErrorCode::kTimeout,
                "a worker has not released its ports; run: systemctl restart sluice-dataplane");
  }
  task_.start([this] {
    for (auto& port : std::exchange(leaving_, {}))
      unplug(std::move(port));
  });
  return {};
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
  const bool are_current = are_workers_current();
  for (auto closed = closed_.begin(); auto& port : std::exchange(opened_, {})) {
    if (port) {
      parts_.ports.add(closed->index, std::move(port));
      closed = closed_.erase(closed);
    } else {
      ++closed;
    }
  }
  auto connected = connect();
  if (are_current) await_workers(kWorkerWaitLimit);
  return outcome_ ? connected : outcome_;
}

// Connecting fails only for lack of memory for a new ring, and the ports have had all of theirs.
bool ExclusiveDevices::exchange(std::uint16_t index, std::unique_ptr<OpenPort>& port) {
  if (!are_workers_current()) return false;
  auto present = parts_.ports.remove(index);
  std::ignore = connect();
  const bool is_released = await_workers(kWorkerWaitLimit);
  if (is_released) std::swap(present, port);
  parts_.ports.add(index, std::move(present));
  std::ignore = connect();
  if (is_released) await_workers(kWorkerWaitLimit);  // so that another exchange can follow
  return is_released;
}

// Offers the present ports to the workers. Those that do not run yet adopt them when they start.
Status ExclusiveDevices::connect() {
  if (auto ok = parts_.wiring.connect_ports(parts_.ports); !ok) return ok;
  const auto& contexts = parts_.wiring.workers();
  for (std::size_t i = 0; i < parts_.workers.size(); ++i)
    parts_.workers[i]->change_ports(*contexts[i], 0);
  return {};
}

bool ExclusiveDevices::are_workers_current() {
  const auto is_late = [](const auto& worker) {
    return worker->running() && !worker->has_taken_ports();
  };
  return std::ranges::count_if(parts_.workers, is_late) == 0;  // Every worker must be asked.
}

void ExclusiveDevices::update_late_workers() {
  std::ignore = are_workers_current();  // Asking a worker also passes it the newest ports.
}

bool ExclusiveDevices::await_workers(std::chrono::milliseconds limit) {
  return wait_bounded([this] { return are_workers_current(); }, limit);
}

}  // namespace sluice::dataplane
