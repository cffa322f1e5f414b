// Watches the transmitters of running ports, from the workers' reports and the drivers' counters.
#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <span>
#include <string>

#include "dataplane/io/ports.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {
namespace {

std::span<const QueueProgress> queues_of(const OpenPort& port, std::size_t position) {
  return std::span(port.paths->progress(position)).first(port.plan.queues.tx_owner.size());
}

std::uint64_t total_of(std::span<const QueueProgress> queues,
                       std::uint64_t QueueProgress::* field) {
  std::uint64_t sum = 0;
  for (const QueueProgress& queue : queues)
    sum += link::read(queue.*field);
  return sum;
}

// A report is outdated if its worker no longer offers frames.
unsigned stalled_among(std::span<const QueueProgress> queues) {
  const std::uint64_t second_tsc = cpu::cycles_per_second();
  const std::uint64_t now_tsc = cpu::cycles();
  return static_cast<unsigned>(std::ranges::count_if(queues, [&](const QueueProgress& queue) {
    return link::read(queue.stalled_tsc) >= TransmitWatch::kStallNs / kNsPerSecond * second_tsc &&
           link::read(queue.refused_tsc) + second_tsc >= now_tsc;
  }));
}

void log_transmitter(const OpenPort& port, std::size_t position, const TransmitWatch& watch,
                     std::uint64_t now_ns) {
  std::string who = "port=" + port.wanted.name;
  if (port.bond) who += fmt::format(" member={:?}", port.wanted.members[position]);
  if (!watch.is_stalled()) return spdlog::info("event=transmit_stall_ended {}", who);
  std::string why = "reason=\"the device or its peer accepts no frames\"";
  if (watch.state() == link::Transmitter::kPaused) {
    why = "reason=\"the link partner keeps sending pause frames\"";
  } else if (watch.state() == link::Transmitter::kHung) {
    const std::uint64_t left_ns = std::max(watch.due_ns(), now_ns) - now_ns;
    why = fmt::format(R"(reason="the NIC sends nothing" effect="it is reopened in {} s")",
                      left_ns / kNsPerSecond);
  }
  spdlog::warn("event=transmit_stalled {} {}", who, why);
}

}  // namespace

void Ports::watch_transmitters(std::uint16_t index, std::uint64_t now_ns) {
  const OpenPort& port = *ports_[index];
  std::array<TransmitWatch::Sight, kMaxTransmitters> sights{};
  for (const auto& [nic, position] : port.nics()) {
    sights[position] = {.has_link = port.bond ? port.bond->has_link(position) : is_up(index),
                        .is_nic = nic->is_physical(),
                        .carries = !port.bond || port.bond->is_active(position),
                        .stalled_queues = stalled_among(queues_of(port, position))};
  }
  for (std::size_t position = 0; position < sights.size(); ++position) {
    TransmitWatch& watch = transmitters_[index][position];
    const auto before = watch.state();
    watch.look(sights[position], now_ns);
    if (watch.state() != before && sights[position].has_link)
      log_transmitter(port, position, watch, now_ns);
    if (port.bond && position < port.bond->members().size())
      port.bond->set_stalled(position, watch.is_stalled());
  }
}

void Ports::count_transmitted(std::uint16_t index, std::size_t position,
                              const DriverCounters& counters) {
  const OpenPort& port = *ports_[index];
  std::uint64_t accepted = total_of(queues_of(port, position), &QueueProgress::accepted);
  for (std::size_t worker = 0; !port.bond && worker < options_.worker_nodes.size(); ++worker)
    accepted += link::read(status_.counters[worker].port[index].egress_frames);
  transmitters_[index][position].count({.accepted = accepted,
                                        .finished = counters.sent + counters.losses.unsent,
                                        .pauses = counters.pauses},
                                       monotonic_ns());
}

link::TransmitterInfo Ports::transmitter_info(std::uint16_t index, std::size_t position) const {
  const TransmitWatch& watch = transmitters_[index][position];
  const auto dropped = total_of(queues_of(*ports_[index], position), &QueueProgress::dropped);
  link::TransmitterInfo info{.state = watch.state(),
                             .stalled_queues = static_cast<std::uint8_t>(watch.stalled_queues()),
                             .dropped_bytes = {}};
  info.set_dropped(dropped);
  return info;
}

}  // namespace sluice::dataplane
