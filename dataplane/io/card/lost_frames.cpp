#include "dataplane/io/card/lost_frames.hpp"

#include <rte_ethdev.h>

#include <cerrno>

namespace sluice::dataplane {
namespace {

void update_extended(std::uint16_t dpdk_port, std::vector<link::NicCounter>& counters) {
  const int count = ::rte_eth_xstats_get_names(dpdk_port, nullptr, 0);
  if (count <= 0) return;
  const auto size = static_cast<unsigned>(count);
  std::vector<rte_eth_xstat_name> names(size);
  std::vector<rte_eth_xstat> values(size);
  const int named = ::rte_eth_xstats_get_names(dpdk_port, names.data(), size);
  const int filled = ::rte_eth_xstats_get(dpdk_port, values.data(), size);
  if (named <= 0 || named > count || filled != named) return;
  values.resize(static_cast<unsigned>(filled));
  counters.clear();
  for (const auto& [id, value] : values) {
    if (id >= size) continue;
    counters.push_back({.name = {}, .value = value});
    counters.back().name.set(names[id].name);
  }
}

// Returns the losses that an extended counter reports and rte_eth_stats omits.
Losses extra_losses(const link::NicCounter& counter, std::string_view driver) {
  const std::string_view name = counter.name.bytes.data();
  const std::uint64_t n = counter.value;
  // ixgbe counts the frames that it drops for a full queue (rx_drop_en) only as errors of that
  // queue. Other drivers put there what ierrors has, too.
  if (driver == "net_ixgbe" && name.starts_with("rx_q") && name.ends_with("_errors"))
    return {.frames = n};
  // mlx5 omits everything that is lost at the physical port.
  if (name == "rx_phy_discard_packets") return {.frames = n};
  if (name == "rx_phy_crc_errors" || name == "rx_phy_in_range_len_errors")
    return {.frames = n, .damaged = n};
  if (name == "tx_phy_errors" || name == "tx_phy_discard_packets") return {.unsent = n};
  return {};
}

// Drivers have many names for it, such as rx_xoff_packets, rx_pause_ctrl_phy and mac_rx_pause.
bool counts_received_pauses(const link::NicCounter& counter) {
  const std::string_view name = counter.name.bytes.data();
  return name.contains("rx") && (name.contains("xoff") || name.contains("pause"));
}

}  // namespace

bool update_counters(std::uint16_t dpdk_port, std::string_view driver, DriverCounters& counters) {
  rte_eth_stats stats{};
  if (const int code = ::rte_eth_stats_get(dpdk_port, &stats); code != 0) return code == -ENOTSUP;
  // net_vhost keeps its extended counters in the connection, which its peer can end at any time.
  if (driver != "net_vhost") update_extended(dpdk_port, counters.extended);
  // These drivers count every attempt to send a frame, although the worker keeps that frame.
  if (driver == "net_tap" || driver == "net_vhost") stats.oerrors = 0;
  counters.received = stats.ipackets;
  counters.sent = stats.opackets;
  counters.losses = {.frames = stats.imissed + stats.ierrors,
                     .damaged = stats.ierrors,
                     .unsent = stats.oerrors,
                     .buffers = stats.rx_nombuf};
  counters.pauses = 0;
  for (const auto& counter : counters.extended) {
    counters.losses += extra_losses(counter, driver);
    if (counts_received_pauses(counter)) counters.pauses += counter.value;
  }
  return true;
}

}  // namespace sluice::dataplane
