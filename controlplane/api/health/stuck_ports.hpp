// Distinguishes a stuck port from an overloaded one. Frames wait at both, but an overloaded port
// keeps sending. Any thread; no state.
#pragma once

#include <string>
#include <vector>

#include "controlplane/api/health/facts.hpp"

namespace sluice::health {

struct StuckPort {
  std::string port;
  std::string core;  // of the worker whose transmit queue is stuck; empty for the whole port
};

inline std::vector<StuckPort> stuck_ports(const Facts& facts) {
  const auto is_stuck = [&](const std::string& owner) {
    const Trend sent = facts.recent[key_of("sent", owner)];
    const Trend queued = facts.recent[key_of("queued", owner)];
    return sent.still >= 3 && queued.seconds >= 2 && queued.still < sent.still;
  };
  std::vector<StuckPort> stuck;
  for (const auto& port : facts.status.dataplane().ports()) {
    if (!port.link_up()) continue;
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
