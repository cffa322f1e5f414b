// Notices that a device needs to be opened anew: a virtual function whose host has reset it, or a
// card whose firmware has failed. Such a device stays dead otherwise, often while its driver still
// reports a link. DPDK reports the event on one of its own threads; any thread may ask.
#pragma once

#include <atomic>
#include <cstdint>

namespace sluice::dataplane {

class ResetWatch {
 public:
  // Destroy this object before the DPDK port is closed.
  ResetWatch(std::uint16_t dpdk_port, bool driver_misses_resets) noexcept;
  ~ResetWatch();
  ResetWatch(const ResetWatch&) = delete;
  ResetWatch& operator=(const ResetWatch&) = delete;

  // If the driver misses resets, a link that returns counts as one. Pass the link of the device,
  // which can stay up while its port is disabled. One thread at a time.
  void note_link(bool up) noexcept;
  // Relaxed: no other data depends on the flag.
  bool happened() const noexcept { return happened_.load(std::memory_order_relaxed); }

 private:
  std::uint16_t dpdk_port_;
  bool driver_misses_resets_;
  bool had_link_ = false;
  bool has_link_ = false;
  std::atomic<bool> happened_{false};
};

// Runs the timers that drivers have set. ENA's watchdog, which asks for the resets of that card, is
// one. Call this several times a second on the main thread, for which DPDK keeps them.
void run_driver_timers() noexcept;

}  // namespace sluice::dataplane
