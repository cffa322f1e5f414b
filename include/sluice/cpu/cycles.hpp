// The clock for short times, which the code calls the TSC. On x86-64, a cycle is one tick of the
// time stamp counter. arm64 has only a timer, which ticks at 24 MHz to 1 GHz, so each tick counts
// as several cycles of a clock with about 3 GHz. Limits, constants and reports in cycles therefore
// mean about the same time on every machine. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sluice::cpu {

// Returns the number of cycles for which one tick of a timer with this frequency counts.
constexpr std::uint64_t cycles_per_timer_tick(std::uint64_t timer_hz) noexcept {
  constexpr std::uint64_t kNominalHz = 3'000'000'000;
  return timer_hz == 0 ? 1 : std::max<std::uint64_t>((kNominalHz + timer_hz / 2) / timer_hz, 1);
}

#ifdef __x86_64__
inline constexpr std::uint64_t kCyclesPerTick = 1;

[[gnu::always_inline]] inline std::uint64_t cycles() noexcept {
  return __builtin_ia32_rdtsc();
}
// Waits until all earlier instructions have executed, for measurements.
[[gnu::always_inline]] inline void finish_instructions() noexcept {
  __builtin_ia32_lfence();
}
#else
inline const std::uint64_t kCyclesPerTick = [] {
  std::uint64_t hz = 0;
  asm("mrs %0, cntfrq_el0" : "=r"(hz));
  return cycles_per_timer_tick(hz);
}();

[[gnu::always_inline]] inline std::uint64_t cycles() noexcept {
  std::uint64_t ticks = 0;
  asm volatile("mrs %0, cntvct_el0" : "=r"(ticks));
  return ticks * kCyclesPerTick;
}
[[gnu::always_inline]] inline void finish_instructions() noexcept {
  asm volatile("isb" : : : "memory");
}
#endif

}  // namespace sluice::cpu
