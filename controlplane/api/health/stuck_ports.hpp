// Finds the ports, bond members and transmit queues that send nothing although frames wait. The
// dataplane judges each device. For a dataplane up to release 0.6.0, the counters must do: frames
// also wait at an overloaded port, but that keeps sending. Any thread; no state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "controlplane/api/health/facts.hpp"
#include "sluice/link/nics.hpp"

namespace sluice::health {

struct StuckPort {
  std::string port;
  std::string core{};    // of the worker whose transmit queue is stuck; only for an old dataplane
  std::string member{};  // its device
  link::Transmitter state = link::Transmitter::kUnknown;
  std::uint64_t stalled_queues = 0;  // 0: unknown
  std::uint64_t queues = 0;
};

// The trend of a value of the port's device, or of the bond member at this position.
inline Trend device_trend(const Facts& facts, std::string_view value, const api::Port& port,
                          int position) {
  return facts.recent[key_of(value, key_of(port.name(), std::to_string(position)))];
}

inline link::Transmitter transmitter_of(const Facts& facts, const api::Port& port, int position) {
  return static_cast<link::Transmitter>(device_trend(facts, "transmitter", port, position).value);
}

// Returns false if the dataplane does not judge the port's devices.
inline bool add_stalled_devices(const Facts& facts, const api::Port& port,
                                std::vector<StuckPort>& stuck) {
  bool is_judged = false;
  for (int position = 0; position < std::max(port.bond().members_size(), 1); ++position) {
    const link::Transmitter state = transmitter_of(facts, port, position);
    is_judged = is_judged || state != link::Transmitter::kUnknown;
    if (state <= link::Transmitter::kWorking) continue;
    const bool is_member = position < port.bond().members_size();
    stuck.push_back({.port = port.name(),
                     .member = is_member ? port.bond().members(position).device() : "",
                     .state = state,
                     .stalled_queues = device_trend(facts, "stalled_queues", port, position).value,
                     .queues = port.tx_queues()});
  }
  return is_judged;
}

inline std::vector<StuckPort> stuck_ports(const Facts& facts) {
  const auto is_stuck = [&](const std::string& owner) {
    const Trend sent = facts.recent[key_of("sent", owner)];
    const Trend queued = facts.recent[key_of("queued", owner)];
    return sent.still >= 3 && queued.seconds >= 2 && queued.still < sent.still;
  };
  std::vector<StuckPort> stuck;
  for (const auto& port : facts.status.dataplane().ports()) {
    if (add_stalled_devices(facts, port, stuck) || !port.link_up()) continue;
    if (is_stuck(port.name())) {
      stuck.push_back({port.name(), {}});
      continue;
    }
    for (const auto& worker : facts.status.dataplane().workers()) {
      const std::string core = std::to_string(worker.core());
      if (is_stuck(key_of(port.name(), core))) stuck.push_back({port.name(), core});
    }
  }
  return stuck;
}

}  // namespace sluice::health
