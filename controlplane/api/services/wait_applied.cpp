#include <chrono>
#include <future>
#include <thread>

#include "controlplane/api/services/services.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/next_hop_table.hpp"

namespace sluice::controlplane {

namespace {
using namespace std::chrono_literals;
constexpr auto kLongestWait = 2s;
constexpr auto kLongestDisk = 20s;
constexpr int kLooks = 30;  // checks for the kernel's answers, one every 10 ms
}  // namespace

void wait_applied(ControlThread& control, const Subsystems& subsystems) {
  // Before a new address can be used, the control plane has to ask the kernel for its next hop.
  for (int look = 0; look < kLooks; ++look) {
    const bool decided = control.run([&] {
      return subsystems.link.info().state != LinkState::kReady ||
             subsystems.next_hops.counts().undecided == 0;
    });
    if (decided) break;
    std::this_thread::sleep_for(10ms);
  }
  const auto done = std::make_shared<std::promise<void>>();
  auto applied = done->get_future();
  const bool connected = control.run([&] {
    if (subsystems.link.info().state != LinkState::kReady) return false;
    subsystems.capabilities.when_flushed(std::nullopt, [&link = subsystems.link, done] {
      link.when_applied([done](const sluice::Status&) { done->set_value(); });
    });
    return true;
  });
  if (connected) applied.wait_for(kLongestWait);
}

Status wait_durable(ControlThread& control, const Subsystems& subsystems) {
  const auto done = std::make_shared<std::promise<Status>>();
  auto durable = done->get_future();
  control.run([&] {
    subsystems.runtime.when_durable([done](const Status& status) { done->set_value(status); });
  });
  if (durable.wait_for(kLongestDisk) == std::future_status::ready) return durable.get();
  return fail(ErrorCode::kTimeout, "the store's disk is not responding", ErrorSource::kStore, true);
}

}  // namespace sluice::controlplane
