// Accounts for the payload bytes that an agent holds, and decides whether more fit within
// EngineOptions::max_memory. It must outlive the Counted objects that it returns. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "sdk/core/engine/common/message.hpp"
#include "sdk/core/engine/common/options.hpp"

namespace sluice::agentlib {

// How many eighths of the budget may be in use after a message of this kind was accepted. What the
// program is waiting for has the highest limit, because the program can free memory only after it
// has arrived.
enum class MemoryShare : std::uint8_t {
  kUnread = 4,   // chunks of a stream that the program has not begun to read
  kReading = 6,  // chunks after the one that the program reads next
  kWhole = 7,    // whole messages, and everything that this agent sends
  kAwaited = 8,  // the reply or chunk for which the program is waiting
};

class MemoryBudget {
 public:
  explicit MemoryBudget(const EngineOptions& options) noexcept : limit_(options.max_memory) {}

  std::uint64_t used() const noexcept { return used_; }
  std::uint64_t limit() const noexcept { return limit_; }
  // Returns the size of the largest message or chunk that the agent can receive.
  std::uint64_t max_payload_bytes() const noexcept {
    return std::min<std::uint64_t>(SLUICE_MAX_MESSAGE_BYTES, limit_);
  }
  // Counts the bytes without checking the limit; see fits().
  void add(std::uint64_t bytes) noexcept { used_ += bytes; }
  void release(std::uint64_t bytes) noexcept { used_ -= bytes; }
  // Counts the bytes for as long as the result exists.
  Counted hold(std::uint64_t bytes) noexcept { return {used_, bytes}; }
  // Marks bytes that are already counted as a complete message that waits for room to expand.
  Counted mark_unexpanded(std::uint64_t bytes) noexcept { return {unexpanded_, bytes}; }

  // Returns whether a compressed message, which is counted but not marked, may grow to `size`.
  // Marked messages are ignored, because they would otherwise wait for each other forever.
  bool may_expand(std::uint64_t compressed_bytes, std::uint64_t size) const noexcept {
    return used_ - unexpanded_ - compressed_bytes + size <= limit_;
  }
  // Returns whether `size` more bytes stay within the share, if `extra` bytes also count as used. A
  // message that exceeds its share fits into an empty budget. One that exceeds the whole budget
  // also passes, so that it is rejected as too large rather than retried.
  bool fits(std::uint64_t size, MemoryShare share, std::uint64_t extra = 0) const noexcept {
    return used_ + extra + size <= std::max(limit_ / 8 * std::to_underlying(share), size) ||
           size > limit_;
  }
  // Returns how many bytes a stream may hold, which holds `own_bytes` now. Any stream may pause and
  // keep them. The limit halves with each twelfth of the budget that is in other use, so hundreds
  // of paused streams leave room for the next one.
  std::uint64_t stream_limit(std::uint64_t own_bytes) const noexcept {
    const std::uint64_t others = used_ - std::min(used_, own_bytes);
    if (others <= limit_ / 16) return limit_ / 4;
    return limit_ / 4 >> std::min<std::uint64_t>(others / ((limit_ / 12) + 1), 63);
  }

 private:
  const std::uint64_t& limit_;  // refers to EngineOptions::max_memory, which can change
  std::uint64_t used_ = 0;
  std::uint64_t unexpanded_ = 0;
};

}  // namespace sluice::agentlib
