// The rate of cycles(), which is not the rate of DPDK's timer on every architecture. Any thread, in
// a program that has started DPDK.
#pragma once

#include <rte_cycles.h>

#include <cstdint>

#include "sluice/cpu/cycles.hpp"

namespace sluice::cpu {

inline std::uint64_t cycles_per_second() noexcept {
  return ::rte_get_tsc_hz() * kCyclesPerTick;
}

}  // namespace sluice::cpu
