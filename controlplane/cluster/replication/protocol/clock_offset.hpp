// How far a peer's clock is ahead of this router's, estimated from the times in its frames. A
// delayed frame makes the peer's clock seem late, so a frame only proves a range of offsets. The
// estimate moves no further than into that range. Plain value; any thread.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sluice::replication {

class ClockOffset {
 public:
  // Records the times of both realtime clocks, in ns, for a frame that has travelled for at most
  // `max_delay_ns`. The peer's time is 0 if the peer does not send it.
  void note(std::uint64_t theirs, std::uint64_t ours, std::uint64_t max_delay_ns) noexcept {
    constexpr std::int64_t kLimitNs = INT64_MAX / 2;
    if (theirs == 0) return;
    const auto least = std::clamp(static_cast<std::int64_t>(theirs - ours), -kLimitNs, kLimitNs);
    const auto delay = static_cast<std::int64_t>(std::min<std::uint64_t>(max_delay_ns, kLimitNs));
    ns_ = std::clamp(ns_, least, least + delay);
  }
  // Returns how far the peer's clock is ahead, in ns; negative: it is behind.
  std::int64_t ns() const noexcept { return ns_; }

 private:
  std::int64_t ns_ = 0;
};

}  // namespace sluice::replication
