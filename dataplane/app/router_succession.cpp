// How a router replaces another one, or is replaced: see succession.hpp.
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "dataplane/app/card_times.hpp"
#include "dataplane/app/eal_args.hpp"
#include "dataplane/app/hotplug.hpp"
#include "dataplane/app/leftovers.hpp"
#include "dataplane/app/router.hpp"
#include "dataplane/io/device.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::dataplane {
namespace {

// The workers need less than this to forward what they have received, even if they share their
// cores.
constexpr auto kLastFrames = std::chrono::milliseconds(20);
// Time limit for the control plane to connect and to send all routes.
constexpr std::uint64_t kProgrammingNs = 60 * kNsPerSecond;

// Nobody could open an AF_XDP port again, not even the old process: the driver of DPDK 22.11.11
// keeps the socket bound when it closes the port, and each attempt loses buffers.
Status check_replaceable(const config::Config& config, const Predecessor& predecessor) {
  for (const auto& port : config.ports) {
    if (!predecessor.has_open(port) || std::ranges::none_of(devices_of(port), is_af_xdp)) continue;
    return fail(ErrorCode::kUnsupported,
                "port " + port.name +
                    " is an AF_XDP port, which cannot be handed over; run: systemctl restart "
                    "sluice-dataplane");
  }
  return {};
}

}  // namespace

// ---- the new process ---------------------------------------------------------------------------

Status Router::inherit() {
  if (!predecessor_) return {};
  if (auto ok = check_replaceable(config_, *predecessor_); !ok) return ok;
  auto inheritance = predecessor_->inherit(config_.router, config_.ports);
  if (!inheritance) return std::unexpected(inheritance.error());
  inheritance_ = std::move(*inheritance);
  if (!inheritance_.huge_pages) return {};
  return check_memory_beside_another(config_, memory_);
}

void Router::start_beside_predecessor(const config::Config& present,
                                      std::vector<std::string>& arguments,
                                      std::vector<std::string>& drivers) {
  arguments.at(1) = "--file-prefix=" + file_prefix_;
  keep_mac_addresses(arguments, machine_);
  use_stand_ins(arguments, present, inheritance_.physical_addresses);
  drivers.emplace_back(kStandInLibrary);
}

// If this dataplane replaces another one, waits until the control plane has programmed it. The
// other one forwards in the meantime.
Status Router::await_programming() {
  if (!predecessor_) return {};
  for (std::uint16_t port = 0; port < ports_->count(); ++port)
    if (ports_->wire(port).kind == WireKind::kSockets) ports_->discard_received(port);
  predecessor_->tell(SuccessionStep::kProgram);
  if (auto ok = manager_->stand_by(kProgrammingNs); !ok) return ok;
  manager_->watch_links();  // the workers drop messages for a port without a link
  return {};
}

// Exchanges the stand-ins for the real devices, which the other process closes in between.
Status Router::take_devices() {
  if (!predecessor_ || !exclusive_->exist()) return {};
  if (auto ok = exclusive_->close(); !ok) return ok;
  predecessor_->tell(SuccessionStep::kRelease);
  if (auto ok = predecessor_->await_devices(handover_ns(exclusive_->cards())); !ok) return ok;
  if (auto ok = exclusive_->open(); !ok) {
    [[maybe_unused]] const auto closed = exclusive_->close();  // the other process opens them again
    return ok;
  }
  manager_->watch_links();
  return {};
}

Status Router::replace_predecessor() {
  if (!predecessor_) return {};
  for (std::uint16_t port = 0; port < ports_->count(); ++port)
    switch_over(ports_->wire(port).kind, wires_[port], inheritance_.wires[port]);
  predecessor_->tell(SuccessionStep::kReplace);
  predecessor_->await_introduction();
  predecessor_.reset();
  inheritance_ = {};
  return {};
}

// ---- the old process ---------------------------------------------------------------------------

// Forwards the frames that were already received, then ends this process without closing the
// devices, which the other process now uses.
void Router::leave_to_successor() {
  service_.replaced_by(successor_.pid());
  successor_.introduced();
  std::this_thread::sleep_for(kLastFrames);
  if (stop_workers()) apply_->stop();
  while (host_->to_kernel()) {
  }
  spdlog::info("event=replaced pid={}", successor_.pid());
  if (memory_.shared) remove_own_pages(file_prefix_, machine_);
  end_process();
}

}  // namespace sluice::dataplane
