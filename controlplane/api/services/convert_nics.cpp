#include "controlplane/api/services/convert_nics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/link/status.hpp"

namespace sluice::controlplane {
namespace {

void fill_losses(const link::NicPortInfo& port, api::FrameLosses& to) {
  to.set_rx_overflows(link::read(port.rx_overflows));
  to.set_rx_errors(link::read(port.rx_errors));
  to.set_tx_errors(link::read(port.tx_errors));
}

void fill_transceiver(const link::Transceiver& from, api::Transceiver& to) {
  to.set_type(from.type.get());
  to.set_vendor(from.vendor.get());
  to.set_part(from.part.get());
  to.set_serial(from.serial.get());
  if (!from.has_levels()) return;
  to.set_temperature_celsius(from.temperature_millicelsius / 1e3);
  to.set_voltage_volts(from.voltage_uv / 1e6);
  for (std::size_t i = 0; i < std::min<std::size_t>(from.lanes, from.lane.size()); ++i) {
    api::OpticalLane& lane = *to.add_lanes();
    lane.set_rx_power_mw(from.lane[i].rx_power_nw / 1e6);
    lane.set_tx_power_mw(from.lane[i].tx_power_nw / 1e6);
    lane.set_bias_ma(from.lane[i].bias_ua / 1e3);
  }
}

void fill_nic(const link::NicReport& report, api::Nic& to) {
  const link::NicInfo& info = report.info;
  to.set_driver(info.driver.get());
  to.set_firmware(info.details.firmware.get());
  to.set_fec(info.details.fec.get());
  to.set_pause(info.details.pause.get());
  to.set_refused(info.refused.get());
  if (const auto mode = info.rx_burst_mode.get(); !mode.empty()) to.set_rx_burst_mode(mode);
  if (const auto mode = info.tx_burst_mode.get(); !mode.empty()) to.set_tx_burst_mode(mode);
  to.set_link_stays_up(info.link_stays_up != 0);
  if (!info.details.transceiver.type.get().empty())
    fill_transceiver(info.details.transceiver, *to.mutable_transceiver());
  to.set_counters_age_ns(std::max(monotonic_ns(), info.counted_ns) - info.counted_ns);
  for (const auto& [name, value] : report.counters) {
    api::DriverCounter& counter = *to.add_counters();
    counter.set_name(name.get());
    counter.set_value(value);
  }
}

// `owner` is the port or the bond member. A driver can accept a speed and then ignore it.
void fill_from_owner(const auto& owner, const config::Port& configured, api::Nic& to) {
  to.set_device(owner.device());
  const std::uint32_t actual = owner.link_up() ? owner.speed_mbps() : 0;
  const std::uint32_t wanted = configured.speed_mbps.value_or(actual);
  if (actual == 0 || actual == wanted || !to.refused().empty()) return;
  to.set_refused(fmt::format("the driver {} runs the link at {} Mbit/s despite 'speed-mbps: {}'",
                             to.driver(), actual, wanted));
}

}  // namespace

void fill_nics(const link::NicRegion& region, const config::Port& configured, bool with_counters,
               api::Port& to) {
  const link::NicPortInfo& port = region.port[to.index()];
  to.set_disabled(link::read(port.disabled) != 0);
  fill_losses(port, *to.mutable_losses());
  if (const auto limit = link::read(port.queue_limit); limit != 0)
    to.set_queue_limit(static_cast<std::uint32_t>(limit));
  std::map<int, link::NicReport> by_position;
  for (const link::NicSlot& slot : region.nic) {
    auto report = link::read_nic(slot, with_counters);
    if (!report || report->info.port != to.index()) continue;
    if (report->info.is_unopened != 0) {
      to.set_device_error(report->info.refused.get());
      continue;
    }
    const int position = report->info.position;
    by_position[position] = std::move(*report);
  }
  for (const auto& [position, report] : by_position) {
    api::Nic& nic = *to.add_nics();
    fill_nic(report, nic);
    if (position < to.bond().members_size()) {
      fill_from_owner(to.bond().members(position), configured, nic);
    } else {
      fill_from_owner(to, configured, nic);
    }
  }
}

void fill_nic_stats(const link::NicPortInfo& port, std::size_t queues, api::PortStats& to) {
  if (link::read(port.disabled) != 0) to.set_disabled(true);
  fill_losses(port, *to.mutable_losses());
  for (std::size_t i = 0; i < std::min(queues, port.queue.size()); ++i) {
    api::ReceiveQueue& queue = *to.add_queues();
    queue.set_queue(static_cast<std::uint32_t>(i));
    queue.set_worker(static_cast<std::uint32_t>(link::read(port.queue[i].worker)));
    queue.set_frames(link::read(port.queue[i].frames));
  }
}

}  // namespace sluice::controlplane
