// Reads a driver's counters, and derives from them how many frames its device has lost. Drivers
// count losses in different places. One thread at a time for each port.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "sluice/link/nics.hpp"

namespace sluice::dataplane {

struct Losses {
  std::uint64_t frames = 0;   // that found no room, or were damaged
  std::uint64_t damaged = 0;  // included in `frames`
  std::uint64_t unsent = 0;   // frames that the device failed to transmit
  // Buffers that the driver did not get. This is no number of frames: a driver counts a whole batch
  // at each attempt to refill a queue, also while nothing arrives.
  std::uint64_t buffers = 0;

  Losses& operator+=(const Losses& other) noexcept {
    frames += other.frames;
    damaged += other.damaged;
    unsent += other.unsent;
    buffers += other.buffers;
    return *this;
  }
};

// All counts start when the port is opened.
struct DriverCounters {
  std::uint64_t received = 0;
  std::uint64_t sent = 0;
  std::uint64_t pauses = 0;  // received pause frames; 0 if the driver does not report them
  Losses losses;
  std::vector<link::NicCounter> extended;
};

// Returns false if the driver fails. Counters that cannot be read keep their previous values.
bool update_counters(std::uint16_t dpdk_port, std::string_view driver, DriverCounters& counters);

}  // namespace sluice::dataplane
