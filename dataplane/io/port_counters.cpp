// Requests the counters of all devices, and copies their readings into shared memory.
#include <spdlog/spdlog.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "dataplane/io/ports.hpp"

namespace sluice::dataplane {

void Ports::poll_counters() {
  for (const auto& port : ports_) {
    if (!port) continue;
    for (const auto& [nic, position] : port->nics())
      nic->request_counters();
  }
  publish_counters();
}

void Ports::publish_counters() {
  std::array<bool, kMaxPorts> present{};
  for (std::uint16_t index = 0; index < table_.count; ++index) {
    const OpenPort* port = ports_[index].get();
    if (port == nullptr) continue;
    if (port->bond) port->bond->count(monotonic_ns());
    const Losses losses = port->losses();
    status_.port[index].missed = losses.frames;
    status_.port_health[index].rx_nombuf = losses.buffers;
    nics_.port[index].rx_overflows = losses.frames - losses.damaged;
    nics_.port[index].rx_errors = losses.damaged;
    nics_.port[index].tx_errors = losses.unsent;
    if (!port->open_error.empty()) {
      present[port->id] = true;
      publish_open_error(index);
    }
    for (const auto& [nic, position] : port->nics()) {
      present[nic->dpdk_port()] = true;
      publish_reading(*nic, index, position);
    }
  }
  for (std::size_t slot = 0; slot < kMaxPorts; ++slot) {
    if (present[slot] || nics_.nic[slot].info.used == 0) continue;
    published_[slot] = nullptr;
    link::write_nic(nics_.nic[slot], {}, {});
  }
}

// A stand-in has no readings, so its slot carries the error.
void Ports::publish_open_error(std::uint16_t index) {
  link::NicInfo info{};
  info.used = info.is_unopened = 1;
  info.port = static_cast<std::uint8_t>(index);
  info.counted_ns = monotonic_ns();
  info.refused.set(ports_[index]->open_error);
  link::write_nic(nics_.nic[ports_[index]->id], info, {});
}

void Ports::publish_reading(const Nic& nic, std::uint16_t index, std::size_t position) {
  const auto reading = nic.reading();
  link::NicSlot& slot = nics_.nic[nic.dpdk_port()];
  const link::TransmitterInfo transmitter = transmitter_info(index, position);
  const bool is_new = std::exchange(published_[nic.dpdk_port()], reading) != reading;
  if (!is_new && transmitter.state == slot.info.transmitter.state) return;
  if (nic.is_physical() && reading->info.counted_ns != slot.info.counted_ns)
    count_transmitted(index, position, reading->counters);
  link::NicInfo info = reading->info;
  info.transmitter = transmitter;
  info.port = static_cast<std::uint8_t>(index);
  info.position = static_cast<std::uint8_t>(position);
  const std::string refusal = info.refused.get();
  if (!refusal.empty() && refusal != slot.info.refused.get()) {
    spdlog::error(
        "event=link_setting_refused port={} error={:?} effect=\"the port runs without this "
        "setting\"",
        ports_[index]->wanted.name, refusal);
  }
  link::write_nic(slot, info, reading->counters.extended);
}

}  // namespace sluice::dataplane
