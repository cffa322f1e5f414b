#include "dataplane/io/card/reset_watch.hpp"

#include <rte_ethdev.h>
#include <rte_timer.h>

#include <array>
#include <cerrno>
#include <thread>

namespace sluice::dataplane {
namespace {

// Some drivers recover by themselves (bnxt, hns3), and report only when that has failed.
constexpr std::array kResetEvents = {RTE_ETH_EVENT_INTR_RESET, RTE_ETH_EVENT_RECOVERY_FAILED};

int note_reset(std::uint16_t /*port*/, rte_eth_event_type /*event*/, void* flag, void* /*result*/) {
  static_cast<std::atomic<bool>*>(flag)->store(true, std::memory_order_relaxed);
  return 0;
}

}  // namespace

ResetWatch::ResetWatch(std::uint16_t dpdk_port, bool driver_misses_resets) noexcept
    : dpdk_port_(dpdk_port), driver_misses_resets_(driver_misses_resets) {
  for (const auto event : kResetEvents)
    ::rte_eth_dev_callback_register(dpdk_port_, event, note_reset, &happened_);
}

ResetWatch::~ResetWatch() {
  for (const auto event : kResetEvents) {
    // DPDK refuses while another thread is in the callback.
    while (::rte_eth_dev_callback_unregister(dpdk_port_, event, note_reset, &happened_) == -EAGAIN)
      std::this_thread::yield();
  }
}

void ResetWatch::note_link(bool up) noexcept {
  const bool returns = up && had_link_ && !has_link_;
  if (returns && driver_misses_resets_) happened_.store(true, std::memory_order_relaxed);
  has_link_ = up;
  had_link_ = had_link_ || up;
}

// Fails, without harm, as long as no driver has set DPDK's timers up.
void run_driver_timers() noexcept {
  ::rte_timer_manage();
}

}  // namespace sluice::dataplane
