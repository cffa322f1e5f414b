// The shared memory of a packet capture: one ring per worker, which that worker writes and the
// command reads. Unlike the elements in ring.hpp, records vary in length, so that small frames need
// little space. A record never wraps around, but extends into spare space after the ring. The
// writer never waits, and nothing that the reader stores can make it write outside the memory.
#pragma once

#include <sys/mman.h>

#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string_view>

#include "sluice/base/cacheline.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::link {

// The values are those of pcapng's direction flags.
enum class CaptureDirection : std::uint8_t { kReceived = 1, kSent = 2 };

// The captured bytes follow this header.
struct CaptureRecord {
  std::uint64_t time_ns;  // since the Unix epoch
  std::uint16_t captured_bytes;
  std::uint16_t frame_bytes;
  std::uint16_t queue;
  std::uint8_t device;  // the position in a bond, or 0
  CaptureDirection direction;

  std::size_t ring_bytes() const noexcept { return (sizeof *this + captured_bytes + 7) / 8 * 8; }
};
static_assert(sizeof(CaptureRecord) == 16);

struct CaptureRingHeader {
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> head;  // total bytes written
  // These counters are relaxed, because no other data depends on them.
  std::atomic<std::uint64_t> dropped;  // matching frames for which the ring had no space
  std::atomic<std::uint64_t> skipped;  // frames for which the worker had no time
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> tail;  // total bytes read
};

inline constexpr std::uint32_t kMaxSnapBytes = UINT16_MAX;
inline constexpr std::size_t kCaptureBufferBytes = std::size_t{32} << 20;  // of all rings
inline constexpr std::size_t kCaptureRingOverhead = std::size_t{68} << 10;
static_assert(sizeof(CaptureRingHeader) + sizeof(CaptureRecord) + kMaxSnapBytes <=
              kCaptureRingOverhead);
inline constexpr std::size_t kCaptureMemoryBytes =
    kCaptureBufferBytes + kMaxWorkers * kCaptureRingOverhead;

struct UnmapCapture {
  void operator()(char* memory) const noexcept { ::munmap(memory, kCaptureMemoryBytes); }
};
using CaptureMemory = std::unique_ptr<char, UnmapCapture>;

// Maps all pages in advance, so that workers take no page faults. Returns null and sets errno if it
// fails.
inline CaptureMemory map_capture(int file) noexcept {
  void* memory = ::mmap(nullptr, kCaptureMemoryBytes, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_POPULATE, file, 0);
  return CaptureMemory(memory == MAP_FAILED ? nullptr : static_cast<char*>(memory));
}

// One side's view of a ring. Each side uses only its own group of functions.
class CaptureRing {
 public:
  // `rings` must be between 1 and kMaxWorkers.
  CaptureRing(char* memory, unsigned index, unsigned rings) noexcept
      : capacity_(std::bit_floor(kCaptureBufferBytes / rings)),
        header_(reinterpret_cast<CaptureRingHeader*>(memory +
                                                     index * (capacity_ + kCaptureRingOverhead))) {}

  // The writer's functions. The reader sees their effects after publish().
  void push(const CaptureRecord& record, const void* bytes) noexcept {
    const std::size_t max_used = capacity_ - record.ring_bytes();
    // Pairs with the release store in pop().
    if (head_ - tail_ > max_used) tail_ = header_->tail.load(std::memory_order_acquire);
    if (head_ - tail_ > max_used) {
      ++dropped_;
      return;
    }
    std::memcpy(at(head_), &record, sizeof record);
    std::memcpy(at(head_) + sizeof record, bytes, record.captured_bytes);
    head_ += record.ring_bytes();
  }
  void skip() noexcept { ++skipped_; }
  void publish() noexcept {
    header_->dropped.store(dropped_, std::memory_order_relaxed);
    header_->skipped.store(skipped_, std::memory_order_relaxed);
    header_->head.store(head_, std::memory_order_release);
  }

  // The reader's functions, which show the ring as of the last refresh().
  void refresh() noexcept {
    // Pairs with the release store in publish().
    head_ = header_->head.load(std::memory_order_acquire);
    dropped_ = header_->dropped.load(std::memory_order_relaxed);
    skipped_ = header_->skipped.load(std::memory_order_relaxed);
  }
  bool empty() const noexcept { return tail_ >= head_; }
  const CaptureRecord& front() const noexcept {
    return *reinterpret_cast<const CaptureRecord*>(at(tail_));
  }
  std::string_view front_bytes() const noexcept {
    return {at(tail_) + sizeof(CaptureRecord), front().captured_bytes};
  }
  void pop() noexcept {
    tail_ += front().ring_bytes();
    header_->tail.store(tail_, std::memory_order_release);
  }
  std::uint64_t dropped() const noexcept { return dropped_; }
  std::uint64_t skipped() const noexcept { return skipped_; }

 private:
  char* at(std::uint64_t position) const noexcept {
    return reinterpret_cast<char*>(header_ + 1) + (position & (capacity_ - 1));
  }

  std::size_t capacity_;
  CaptureRingHeader* header_;
  std::uint64_t head_ = 0;
  std::uint64_t tail_ = 0;
  std::uint64_t dropped_ = 0;
  std::uint64_t skipped_ = 0;
};

}  // namespace sluice::link
