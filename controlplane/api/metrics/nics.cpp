#include "controlplane/api/metrics/nics.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

namespace sluice::controlplane {
namespace nic_metrics {
namespace {

struct PortMetric {
  const char* name;
  const char* help;
  Kind kind;
  std::uint64_t link::NicPortInfo::* value;
};

constexpr PortMetric kPortMetrics[] = {
    {"sluice_port_disabled", "1 while the port is disabled", Kind::kGauge,
     &link::NicPortInfo::disabled},
    {"sluice_port_receive_overflows_total",
     "Frames that were missed because a receive queue or the NIC's buffer was full", Kind::kCounter,
     &link::NicPortInfo::rx_overflows},
    {"sluice_port_receive_errors_total", "Frames that were missed because they arrived damaged",
     Kind::kCounter, &link::NicPortInfo::rx_errors},
    {"sluice_port_transmit_errors_total", "Frames that the NIC or its driver failed to transmit",
     Kind::kCounter, &link::NicPortInfo::tx_errors},
};

struct Device {
  std::string port;
  link::NicReport report;

  Labels labels(const Labels& more = {}) const {
    Labels all{{"port", port}, {"member", std::to_string(report.info.position)}};
    all.insert(all.end(), more.begin(), more.end());
    return all;
  }
};

void add_ports(const link::NicRegion& region, const link::StatusRegion& status,
               std::span<const std::string> ports, Families& families) {
  for (const PortMetric& metric : kPortMetrics) {
    Family family(metric.name, metric.help, metric.kind);
    for (std::size_t i = 0; i < ports.size(); ++i) {
      if (ports[i].empty()) continue;
      family.add(static_cast<double>(link::read(region.port[i].*metric.value)),
                 {{"port", ports[i]}});
    }
    family.into(families);
  }
  Family frames("sluice_port_queue_received_frames_total",
                "Frames that workers took from a receive queue", Kind::kCounter);
  for (std::size_t i = 0; i < ports.size(); ++i) {
    const auto queues = std::min<std::size_t>(status.port[i].rx_queues, link::kMaxReceiveQueues);
    for (std::size_t queue = 0; !ports[i].empty() && queue < queues; ++queue) {
      frames.add(static_cast<double>(link::read(region.port[i].queue[queue].frames)),
                 {{"port", ports[i]}, {"queue", std::to_string(queue)}});
    }
  }
  frames.into(families);
}

void add_drivers(const std::vector<Device>& devices, Families& families) {
  Family info("sluice_nic_info",
              "Always 1; member is the position in ports[].members, or 0 without a bond",
              Kind::kGauge);
  Family counters(
      "sluice_nic_xstats_total",
      "The driver's extended statistics (xstats); their names and units depend on the driver",
      Kind::kCounter);
  for (const Device& device : devices) {
    const link::NicDetails& details = device.report.info.details;
    info.add(1, device.labels({{"driver", device.report.info.driver.get()},
                               {"firmware", details.firmware.get()},
                               {"fec", details.fec.get()},
                               {"pause", details.pause.get()}}));
    std::set<std::string> seen;  // some drivers repeat a name, which Prometheus does not allow
    for (const auto& [name, value] : device.report.counters) {
      if (const auto [text, is_new] = seen.insert(name.get()); is_new)
        counters.add(static_cast<double>(value), device.labels({{"counter", *text}}));
    }
  }
  info.into(families);
  counters.into(families);
}

void add_transmitters(const std::vector<Device>& devices, Families& families) {
  Family stalled("sluice_nic_transmit_stalled",
                 "1 while a device has a link but does not transmit, on one queue or on all",
                 Kind::kGauge);
  Family dropped("sluice_nic_congestion_dropped_frames_total",
                 "Frames that were dropped because the queue in front of a device was full",
                 Kind::kCounter);
  for (const Device& device : devices) {
    const link::TransmitterInfo& transmitter = device.report.info.transmitter;
    if (transmitter.state == link::Transmitter::kUnknown) continue;
    stalled.add(transmitter.is_stalled() ? 1 : 0, device.labels());
    dropped.add(static_cast<double>(transmitter.dropped()), device.labels());
  }
  stalled.into(families);
  dropped.into(families);
}

void add_transceivers(const std::vector<Device>& devices, Families& families) {
  Family temperature("sluice_nic_transceiver_temperature_celsius", "Temperature of the transceiver",
                     Kind::kGauge);
  Family received("sluice_nic_transceiver_receive_power_watts",
                  "Optical power that a lane receives", Kind::kGauge);
  Family sent("sluice_nic_transceiver_transmit_power_watts", "Optical power that a lane transmits",
              Kind::kGauge);
  for (const Device& device : devices) {
    const link::Transceiver& optics = device.report.info.details.transceiver;
    temperature.add(optics.temperature_millicelsius / 1e3, device.labels());
    for (std::size_t i = 0; i < std::min<std::size_t>(optics.lanes, optics.lane.size()); ++i) {
      const Labels labels = device.labels({{"lane", std::to_string(i + 1)}});
      received.add(optics.lane[i].rx_power_nw / 1e9, labels);
      sent.add(optics.lane[i].tx_power_nw / 1e9, labels);
    }
  }
  temperature.into(families);
  received.into(families);
  sent.into(families);
}

}  // namespace
}  // namespace nic_metrics

void collect_nics(const link::NicRegion& region, const link::StatusRegion& status,
                  std::span<const std::string> ports, bool runs, Families& families) {
  ports = ports.first(std::min<std::size_t>(ports.size(), kMaxPorts));
  nic_metrics::add_ports(region, status, ports, families);
  if (!runs) return;
  std::vector<nic_metrics::Device> devices;
  for (const link::NicSlot& slot : region.nic) {
    auto report = link::read_nic(slot, /*with_counters=*/true);
    if (!report || report->info.is_unopened != 0 || report->info.port >= ports.size()) continue;
    const std::string& port = ports[report->info.port];
    if (!port.empty()) devices.push_back({port, std::move(*report)});
  }
  nic_metrics::add_drivers(devices, families);
  nic_metrics::add_transmitters(devices, families);
  std::erase_if(devices,
                [](const auto& one) { return !one.report.info.details.transceiver.has_levels(); });
  if (!devices.empty()) nic_metrics::add_transceivers(devices, families);
}

}  // namespace sluice::controlplane
