// The NIC segment: what drivers report about their devices, and the counters of receive queues. The
// status segment has no room for these, so the dataplane passes this segment as a fifth descriptor
// (region.hpp). Releases up to 0.4.0 neither send nor use it. The control plane maps it read-only.
// Each worker writes the frame counters of its queues, and the manager writes everything else.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <vector>

#include "sluice/route/limits.hpp"

namespace sluice::link {

inline constexpr std::size_t kMaxNicCounters = 2048;
inline constexpr std::size_t kMaxReceiveQueues = 1024;

// A text field of fixed size.
template <std::size_t n>
struct NicText {
  std::array<char, n> bytes;

  void set(std::string_view text) noexcept {
    bytes = {};
    text.copy(bytes.data(), n - 1);
  }
  // The result is printable ASCII, whatever a driver or a transceiver has supplied.
  std::string get() const {
    std::string text(bytes.begin(), std::find(bytes.begin(), bytes.end(), '\0'));
    for (char& c : text)
      if (c < ' ' || c > '~') c = '?';
    return text;
  }
};

// One of a driver's extended statistics (xstats).
struct NicCounter {
  NicText<64> name;
  std::uint64_t value;
};

struct OpticalLane {
  std::uint32_t rx_power_nw;
  std::uint32_t tx_power_nw;
  std::uint32_t bias_ua;
};

struct Transceiver {
  NicText<8> type;  // empty if the driver reports no transceiver
  NicText<20> vendor;
  NicText<20> part;
  NicText<20> serial;
  std::uint32_t lanes;  // 0 if the transceiver reports no optical levels
  std::int32_t temperature_millicelsius;
  std::uint32_t voltage_uv;
  std::array<OpticalLane, 8> lane;

  bool has_levels() const noexcept { return lanes != 0 || voltage_uv != 0; }
};

// The properties that rarely change. A text is empty if the driver does not report the value.
struct NicDetails {
  NicText<64> firmware;
  NicText<8> fec;  // `fec` and `pause` use the words of the configuration
  NicText<8> pause;
  Transceiver transceiver;
};

enum class Transmitter : std::uint8_t {
  kUnknown = 0,  // in releases up to 0.6.0
  kWorking = 1,  // or idle; in the other states, the device has a link but sends nothing
  kHung = 2,     // the NIC will be reopened
  kPaused = 3,   // the NIC keeps receiving pause frames
  kBlocked = 4,  // a software device, which is not reopened
};

struct TransmitterInfo {
  Transmitter state;
  std::uint8_t stalled_queues;                // 0 if only the NIC's counters show the stall
  std::array<std::uint8_t, 5> dropped_bytes;  // little-endian

  bool is_stalled() const noexcept { return state > Transmitter::kWorking; }
  // Frames that found no room in the workers' queues for the device, modulo 2^40.
  std::uint64_t dropped() const noexcept {
    std::uint64_t frames = 0;
    for (std::size_t i = 0; i < dropped_bytes.size(); ++i)
      frames |= std::uint64_t{dropped_bytes[i]} << 8 * i;
    return frames;
  }
  void set_dropped(std::uint64_t frames) noexcept {
    for (std::size_t i = 0; i < dropped_bytes.size(); ++i)
      dropped_bytes[i] = static_cast<std::uint8_t>(frames >> 8 * i);
  }
  friend bool operator==(const TransmitterInfo&, const TransmitterInfo&) = default;
};

struct NicInfo {
  std::uint8_t used;
  std::uint8_t port;           // index in StatusRegion::port
  std::uint8_t position;       // in ports[].members; 0 if the port is not a bond
  std::uint8_t link_stays_up;  // 1: the port is disabled, but the driver cannot turn the link off
  std::uint32_t counters;
  std::uint64_t counted_ns;  // when the driver last returned its counters (monotonic)
  NicText<32> driver;
  NicText<512> refused;  // explains the configured settings that are not in effect
  NicDetails details;
  NicText<96> rx_burst_mode;  // both are empty if the driver does not report them
  NicText<96> tx_burst_mode;
  // 1: the slot describes no device. The port could not be opened, and `refused` says why.
  std::uint8_t is_unopened;
  TransmitterInfo transmitter;
};

struct NicSlot {
  std::uint64_t sequence;  // a sequence lock, which is odd during a write
  NicInfo info;
  std::array<NicCounter, kMaxNicCounters> counter;
};

struct alignas(64) ReceiveQueueInfo {
  std::uint64_t frames;
  std::uint64_t worker;
  // Bursts that left more frames waiting. A queue without any cannot have overflowed, unless its
  // worker hangs. 0 in releases up to 0.6.0.
  std::uint64_t full_bursts;
};

// PortInfo::missed is the sum of `rx_overflows` and `rx_errors`.
struct NicPortInfo {
  std::uint64_t disabled;
  std::uint64_t rx_overflows;
  std::uint64_t rx_errors;
  std::uint64_t tx_errors;
  std::uint64_t queue_limit;  // the device has rejected more queues than this; otherwise 0
  std::array<std::uint64_t, 3> reserved;
  std::array<ReceiveQueueInfo, kMaxReceiveQueues> queue;
};

struct NicRegion {
  std::array<NicPortInfo, kMaxPorts> port;  // by port index
  std::array<NicSlot, kMaxPorts> nic;       // in no particular order, with gaps
};
static_assert(sizeof(NicRegion) == 6'850'560 && std::is_trivially_copyable_v<NicRegion>);

struct NicReport {
  NicInfo info{};
  std::vector<NicCounter> counters;
};

// A reader of a sequence lock copies while the writer writes, so both need atomic accesses.
template <class T>
void copy_relaxed(T* to, const T* from, std::size_t count) noexcept {
  using Word [[gnu::may_alias]] = std::uint64_t;
  static_assert(std::is_trivially_copyable_v<T> && alignof(T) == sizeof(Word));
  auto* target = reinterpret_cast<Word*>(to);
  const auto* source = reinterpret_cast<const Word*>(from);
  for (std::size_t i = 0; i < count * sizeof(T) / sizeof(Word); ++i)
    __atomic_store_n(target + i, __atomic_load_n(source + i, __ATOMIC_RELAXED), __ATOMIC_RELAXED);
}

inline void write_nic(NicSlot& slot, NicInfo info, std::span<const NicCounter> counters) noexcept {
  info.counters = static_cast<std::uint32_t>(std::min(counters.size(), kMaxNicCounters));
  const std::atomic_ref sequence(slot.sequence);
  // Both increments pair with the loads in read_nic().
  sequence.fetch_add(1, std::memory_order_relaxed);
  std::atomic_thread_fence(std::memory_order_release);
  copy_relaxed(&slot.info, &info, 1);
  copy_relaxed(slot.counter.data(), counters.data(), info.counters);
  sequence.fetch_add(1, std::memory_order_release);
}

// Returns nullopt if the slot is unused, or if its writer has stopped in the middle of a write.
inline std::optional<NicReport> read_nic(const NicSlot& slot, bool with_counters) {
  constexpr int kAttempts = 16;
  const std::atomic_ref sequence(const_cast<std::uint64_t&>(slot.sequence));
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const std::uint64_t before = sequence.load(std::memory_order_acquire);
    NicReport report;
    copy_relaxed(&report.info, &slot.info, 1);
    if (with_counters)
      report.counters.resize(std::min<std::size_t>(report.info.counters, kMaxNicCounters));
    copy_relaxed(report.counters.data(), slot.counter.data(), report.counters.size());
    std::atomic_thread_fence(std::memory_order_acquire);
    if (before % 2 == 0 && before == sequence.load(std::memory_order_relaxed)) {
      if (report.info.used == 0) break;
      return report;
    }
    std::this_thread::yield();
  }
  return std::nullopt;
}

}  // namespace sluice::link
