// The contract between a router's port of the device "local" and the programs on its host that are
// attached to it. Each program has a socket connection and memory of its own, which the router
// makes. The router greets with a LocalGreeting and the descriptor of the memory. From then on,
// each byte on the connection wakes the program. When the connection is closed, the other side has
// gone.
//
// The memory has two rings of Ethernet frames, to the program first. Neither side trusts what the
// other one writes: each number is read once and then checked. One thread at each end of a ring,
// unless a function says otherwise.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>

#include "sluice/base/bytes.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/cpu/prefetch.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agent {

// The UDP ports of programs; those above are for messages between routers.
inline constexpr std::uint16_t kFirstProgramPort = 10'000;
inline constexpr std::uint16_t kLastProgramPort = 49'151;
// The program with the address router + 1 + n has this MAC address, with n as its last byte.
inline constexpr MacAddress kFirstProgramMac = {0x02, 'S', 'l', 'o', 'c', 0};
// The user who may attach to a port for gateways.
inline constexpr const char* kGatewayUser = "sluice-gateway";

struct LocalGreeting {
  static constexpr std::uint32_t kMagic = 0x534c4f31;  // the last byte is the version

  std::uint32_t magic = kMagic;
  std::uint32_t slots = 0;       // of each ring: a power of two
  std::uint32_t slot_bytes = 0;  // a multiple of the cache line
  std::uint32_t mtu = 0;         // of the port: IP packets are at most so long
  Big32 router;                  // IPv4 addresses
  Big32 program;
  Big16 message_port;  // UDP, of the router
  // UDP port of the program. Each attachment gets a different port, so that messages for a program
  // that has gone do not reach the next program with the same address.
  Big16 program_port;
  MacAddress program_mac;
  // Not 0: the port is for gateways, which may send and receive at all UDP ports of programs.
  Big16 for_gateway;
};
static_assert(sizeof(LocalGreeting) == 36);

// Whether this UDP port is one of the program to which the greeting was sent.
constexpr bool has_port(const LocalGreeting& program, Big16 port) noexcept {
  return port == program.program_port ||
         (program.for_gateway.get() != 0 && port.get() >= kFirstProgramPort &&
          port.get() <= kLastProgramPort);
}

// Begins a ring. Numbers count frames and wrap.
struct alignas(kCacheLineBytes) LocalRing {
  std::uint32_t written = 0;
  alignas(kCacheLineBytes) std::uint32_t read = 0;
  // Not 0: the reader is sleeping or about to sleep, and must be woken after a write. A router
  // never sets this, because it polls the ring.
  alignas(kCacheLineBytes) std::uint32_t wants_signal = 0;
  // Not 0: the router is out of service. A router of release 0.5.0 or later sets this in the ring
  // to a gateway, and wakes the gateway after a change.
  std::uint32_t out_of_service = 0;
};
static_assert(sizeof(LocalRing) == 3 * kCacheLineBytes);

// Of a longer frame, the processor itself fetches the rest.
inline constexpr std::size_t kMostPrefetchedBytes = 1536;

// Where a ring lies. A slot has the length of its frame (4 bytes) and the frame.
struct LocalRingPlace {
  std::byte* start = nullptr;
  std::uint32_t slots = 0;
  std::uint32_t slot_bytes = 0;

  static constexpr std::size_t kLengthBytes = sizeof(std::uint32_t);
  static constexpr std::uint32_t slot_bytes_for(std::uint32_t frame_bytes) noexcept {
    return static_cast<std::uint32_t>((kLengthBytes + frame_bytes + kCacheLineBytes - 1) /
                                      kCacheLineBytes * kCacheLineBytes);
  }
  static constexpr std::size_t bytes(std::uint32_t slots, std::uint32_t slot_bytes) noexcept {
    return sizeof(LocalRing) + std::size_t{slots} * slot_bytes;
  }

  LocalRing& ring() const noexcept { return *reinterpret_cast<LocalRing*>(start); }
  std::byte* slot(std::uint32_t number) const noexcept {
    return start + sizeof(LocalRing) + std::size_t{number & (slots - 1)} * slot_bytes;
  }
  std::size_t most_bytes() const noexcept { return slot_bytes - kLengthBytes; }
  std::size_t prefetched(std::size_t frame_bytes) const noexcept {
    return std::min({frame_bytes, most_bytes(), kMostPrefetchedBytes});
  }
};

// The writing end of a ring. One thread.
class LocalWriter {
 public:
  LocalWriter() = default;
  explicit LocalWriter(const LocalRingPlace& place) noexcept
      : place_(place), free_until_(place.slots) {}

  std::size_t most_bytes() const noexcept { return place_.most_bytes(); }
  // Where the next frame goes, or nullptr while the ring is full.
  std::byte* next() noexcept {
    if (written_ == free_until_) {
      // Pairs with the release store that the reader does after reading the slots. A wrong number
      // from the reader only harms frames for that reader.
      free_until_ =
          std::atomic_ref(place_.ring().read).load(std::memory_order_acquire) + place_.slots;
      if (written_ == free_until_ || free_until_ - written_ > place_.slots) {
        free_until_ = written_;
        return nullptr;
      }
    }
    return place_.slot(written_) + LocalRingPlace::kLengthBytes;
  }
  // Adds a frame of `bytes` bytes, which has been written to next().
  void add(std::size_t bytes) noexcept {
    store(place_.slot(written_++), static_cast<std::uint32_t>(bytes));
  }
  // Prefetches the slot after that of next(), for writing about `bytes`. The reader's processor has
  // it cached, so each write would otherwise wait.
  void prepare_following(std::size_t bytes) const noexcept {
    if (free_until_ - written_ < 2) return;
    const std::byte* slot = place_.slot(written_ + 1);
    for (std::size_t at = 0; at < place_.prefetched(bytes); at += kCacheLineBytes)
      prefetch_to_write(slot + at);
  }
  // Publishes the added frames. Returns whether the reader must be woken.
  bool hand_over() noexcept {
    LocalRing& ring = place_.ring();
    std::atomic_ref(ring.written).store(written_, std::memory_order_release);
    // Pairs with the fence in LocalReader::set_signals(): either the reader sees the frames, or
    // this thread sees that the reader wants a signal.
    std::atomic_thread_fence(std::memory_order_seq_cst);
    return std::atomic_ref(ring.wants_signal).load(std::memory_order_relaxed) != 0;
  }

  // Returns the number of the oldest frame that the reader has not taken yet.
  std::optional<std::uint32_t> oldest_unread() const noexcept {
    const std::uint32_t read = std::atomic_ref(place_.ring().read).load(std::memory_order_relaxed);
    return read != written_ ? std::optional(read) : std::nullopt;
  }
  // Any thread. Returns whether the state has changed.
  bool set_out_of_service(bool is_out) const noexcept {
    return (std::atomic_ref(place_.ring().out_of_service).exchange(is_out ? 1 : 0) != 0) != is_out;
  }

 private:
  LocalRingPlace place_;
  std::uint32_t written_ = 0;
  std::uint32_t free_until_ = 0;
};

// The reading end. One thread, unless a function says otherwise.
class LocalReader {
 public:
  LocalReader() = default;
  explicit LocalReader(const LocalRingPlace& place) noexcept : place_(place) {}
  // Begins to read a new ring at the same place. Other threads may call has_input() at the same
  // time.
  void restart(std::uint32_t slots, std::uint32_t slot_bytes) noexcept {
    place_.slots = slots;
    place_.slot_bytes = slot_bytes;
    std::atomic_ref(read_).store(0, std::memory_order_relaxed);
    written_ = 0;
    is_broken_ = false;
  }

  // The next frame, or nullopt. It stays valid until release().
  std::optional<std::span<const std::byte>> next() noexcept {
    if (read_ == written_) {
      const std::uint32_t written =
          std::atomic_ref(place_.ring().written).load(std::memory_order_acquire);
      is_broken_ = is_broken_ || written - read_ > place_.slots;
      if (is_broken_ || written == read_) return std::nullopt;
      written_ = written;
    }
    const std::byte* slot = place_.slot(read_);
    const auto bytes = load<std::uint32_t>(slot);
    if (bytes > place_.most_bytes()) {
      is_broken_ = true;
      return std::nullopt;
    }
    std::atomic_ref(read_).store(read_ + 1, std::memory_order_relaxed);
    return std::span(slot + LocalRingPlace::kLengthBytes, bytes);
  }
  // Begins to bring the next frame, of about this length, from the writer's processor.
  void prefetch_next(std::size_t bytes) const noexcept {
    if (read_ == written_) return;
    const std::byte* slot = place_.slot(read_);
    for (std::size_t at = 0; at < place_.prefetched(bytes); at += kCacheLineBytes)
      prefetch_near(slot + at);
  }
  void release() noexcept {
    std::atomic_ref(place_.ring().read).store(read_, std::memory_order_release);
  }
  // Whether the writer has written impossible values. next() then returns no more frames.
  bool is_broken() const noexcept { return is_broken_; }

  // Whether there are frames that next() has not returned yet. Any thread.
  bool has_input() const noexcept {
    return std::atomic_ref(place_.ring().written).load(std::memory_order_acquire) !=
           std::atomic_ref(read_).load(std::memory_order_relaxed);
  }
  bool is_out_of_service() const noexcept {
    return std::atomic_ref(place_.ring().out_of_service).load(std::memory_order_relaxed) != 0;
  }
  // Sets whether the writer must signal new frames. After set_signals(true), call has_input()
  // before sleeping. Any thread.
  void set_signals(bool on) noexcept {
    std::atomic_ref(place_.ring().wants_signal).store(on ? 1 : 0, std::memory_order_relaxed);
    std::atomic_thread_fence(std::memory_order_seq_cst);
  }

 private:
  LocalRingPlace place_;
  mutable std::uint32_t read_ = 0;
  std::uint32_t written_ = 0;  // value of LocalRing::written when it was last read
  bool is_broken_ = false;
};

}  // namespace sluice::agent
