#include "dataplane/io/card/nic.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pthread.h>
#include <rte_ethdev.h>
#include <sys/eventfd.h>

#include <array>
#include <chrono>
#include <string_view>
#include <utility>
#include <vector>

#include "dataplane/io/card/transceiver.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::dataplane {
namespace {

// A change and its rollback must fit into the 45 s for which the control plane waits.
constexpr std::chrono::seconds kLongestDriverWait{10};
// Reading a transceiver delays the link detection of its NIC, and some drivers log each attempt to
// read a missing one.
constexpr std::uint64_t kDetailsNs = 30 * kNsPerSecond;
constexpr std::uint64_t kDetailsWithoutTransceiverNs = 300 * kNsPerSecond;

}  // namespace

Nic::Nic(Options options, const config::Port& wanted)
    : options_(std::move(options)),
      settings_(options_.dpdk_port, options_.driver),
      fec_{wanted.fec, {}},
      pause_{wanted.pause, {}},
      enabled_(wanted.enabled) {
  if (const auto ok = settings_.set(wanted.fec); !ok) fec_.refusal = ok.error().message();
  if (const auto ok = settings_.set(wanted.pause); !ok) pause_.refusal = ok.error().message();
  next_.info.used = 1;
  next_.info.counted_ns = monotonic_ns();
  next_.info.driver.set(options_.driver);
  read_burst_modes();
  if (!options_.is_member) read_link();
  read_counters();
  publish();
  thread_ = std::thread([this] { run(); });
}

Nic::~Nic() {
  request(kStop);
  thread_.join();
}

Result<Nic::Reservation> Nic::reserve() {
  // Without this, a slow driver with constant requests would never be free.
  const auto count_waiter = [this](int n) {
    const std::lock_guard lock(mutex_);
    waiters_ += n;
    wake_.notify_one();
  };
  count_waiter(1);
  Reservation reservation(driver_, kLongestDriverWait);
  count_waiter(-1);
  if (reservation) return reservation;
  return fail(ErrorCode::kTimeout, fmt::format("the driver {} is not responding", options_.driver),
              ErrorSource::kDataplane);
}

template <class Mode>
Status Nic::change(Setting<Mode>& setting, Mode mode) {
  if (setting.wanted == mode) return {};
  const auto reservation = reserve();
  if (!reservation) return std::unexpected(reservation.error());
  if (auto ok = settings_.set(mode); !ok) return ok;
  setting = {mode, {}};
  read_modes();
  publish();
  return {};
}

// The device's thread switches the link, so that a port can be disabled while its driver hangs.
Status Nic::apply(const config::Port& wanted) {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(enabled_, wanted.enabled) != wanted.enabled) requests_ |= kDetails;
  }
  wake_.notify_one();
  if (auto ok = change(fec_, wanted.fec); !ok) return ok;
  return change(pause_, wanted.pause);
}

NicLink Nic::poll_link() {
  request(kLink);
  const std::lock_guard lock(mutex_);
  return link_;
}

std::shared_ptr<const NicReading> Nic::reading() const {
  const std::lock_guard lock(mutex_);
  return reading_;
}

void Nic::request(unsigned what) {
  {
    const std::lock_guard lock(mutex_);
    requests_ |= what;
  }
  wake_.notify_one();
}

void Nic::run() {
  ::pthread_setname_np(::pthread_self(), fmt::format("nic-{}", options_.dpdk_port).c_str());
  for (;;) {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return requests_ != 0 && waiters_ == 0; });
    const unsigned requests = std::exchange(requests_, 0);
    const bool enabled = enabled_;
    lock.unlock();
    const std::lock_guard in_driver(driver_);
    if (enabled) switch_link(true);  // also for a bond member that is about to be closed
    if ((requests & kStop) != 0) return;
    if ((requests & kLink) != 0) read_link();
    if (requests == kLink) continue;
    if (!enabled) switch_link(false);
    if ((requests & kCounters) != 0) read_counters();
    if ((requests & kDetails) != 0 || monotonic_ns() >= next_details_ns_) read_details();
    publish();
  }
}

// Each direction is tried once. If turning the link on fails, reopening the device does it.
void Nic::switch_link(bool on) {
  if (on) {
    next_.info.link_stays_up = 0;
    if (!std::exchange(link_is_off_, false)) return;
    ::rte_eth_dev_set_link_up(options_.dpdk_port);
    was_switched_on_.store(true, std::memory_order_relaxed);
  } else if (!link_is_off_ && next_.info.link_stays_up == 0) {
    link_is_off_ = options_.is_physical && ::rte_eth_dev_set_link_down(options_.dpdk_port) == 0;
    next_.info.link_stays_up = link_is_off_ ? 0 : 1;
  }
}

void Nic::read_link() {
  NicLink now;
  if (rte_eth_link found{}; ::rte_eth_link_get_nowait(options_.dpdk_port, &found) == 0) {
    now.up = found.link_status == RTE_ETH_LINK_UP;
    now.speed_mbps = found.link_speed == RTE_ETH_SPEED_NUM_UNKNOWN ? 0 : found.link_speed;
  }
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(link_, now) == now) return;
  }
  next_details_ns_ = 0;
  ::eventfd_write(options_.events.link_changed, 1);
}

void Nic::read_counters() {
  if (!update_counters(options_.dpdk_port, options_.driver, next_.counters)) return;
  if (options_.amend) options_.amend(next_.counters);
  next_.info.counted_ns = monotonic_ns();
}

void Nic::read_modes() {
  next_.info.details.fec.set(settings_.fec());
  next_.info.details.pause.set(settings_.pause());
}

// DPDK marks both functions as experimental.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
void Nic::read_burst_modes() {
  rte_eth_burst_mode mode{};
  if (::rte_eth_rx_burst_mode_get(options_.dpdk_port, 0, &mode) == 0)
    next_.info.rx_burst_mode.set(mode.info);
  if (::rte_eth_tx_burst_mode_get(options_.dpdk_port, 0, &mode) == 0)
    next_.info.tx_burst_mode.set(mode.info);
}
#pragma GCC diagnostic pop

void Nic::read_details() {
  link::NicDetails& details = next_.info.details;
  std::array<char, 256> version{};
  if (::rte_eth_dev_fw_version_get(options_.dpdk_port, version.data(), version.size() - 1) == 0)
    details.firmware.set(version.data());
  read_modes();
  details.transceiver = read_transceiver(options_.dpdk_port);
  const bool has_transceiver = !details.transceiver.type.get().empty();
  next_details_ns_ = monotonic_ns() + (has_transceiver ? kDetailsNs : kDetailsWithoutTransceiverNs);
}

void Nic::publish() {
  std::vector<std::string_view> refusals{options_.speed_refusal, fec_.refusal, pause_.refusal};
  std::erase(refusals, std::string_view());
  next_.info.refused.set(fmt::format("{}", fmt::join(refusals, "; ")));
  auto fresh = std::make_shared<const NicReading>(next_);
  {
    const std::lock_guard lock(mutex_);
    reading_.swap(fresh);
  }
  ::eventfd_write(options_.events.reading_ready, 1);
}

}  // namespace sluice::dataplane
