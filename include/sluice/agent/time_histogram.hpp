// Counts the durations of calls in histograms, which agents fill and routers add up. The bucket
// numbers are part of the wire protocol. Any thread may use this file.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <numeric>
#include <vector>

namespace sluice {

// Times are counted in microseconds, in four buckets for each power of two, so the middle of a
// bucket is within 12.5 % of all times in it. The last bucket also has all times above 71 minutes.
inline constexpr std::size_t kTimeBuckets = 124;

constexpr std::uint8_t time_bucket(std::uint64_t time_us) noexcept {
  const auto us = static_cast<std::uint32_t>(std::min<std::uint64_t>(time_us, UINT32_MAX));
  const auto shift = static_cast<std::uint32_t>(29 - std::countl_zero(us | 4U));
  return static_cast<std::uint8_t>(4 * shift + (us >> shift));
}
// Returns the shortest time in a bucket, which is also where the previous one ends. `bucket` may be
// kTimeBuckets. For every fourth bucket from 4 on, the result is a power of two.
constexpr std::uint64_t bucket_begin_us(std::size_t bucket) noexcept {
  return bucket < 4 ? bucket : std::uint64_t{4 + bucket % 4} << (bucket / 4 - 1);
}
static_assert(time_bucket(UINT64_MAX) == kTimeBuckets - 1 && time_bucket(3) == 3 &&
              time_bucket(bucket_begin_us(50)) == 50 && time_bucket(bucket_begin_us(50) - 1) == 49);

constexpr std::uint64_t bucket_middle_ns(std::size_t bucket) noexcept {
  return (bucket_begin_us(bucket) + bucket_begin_us(bucket + 1)) * 500;
}

template <class Count>
constexpr void add_saturating(Count& to, std::uint64_t count) noexcept {
  to += static_cast<Count>(std::min<std::uint64_t>(count, std::numeric_limits<Count>::max() - to));
}

// Stores only the buckets from the shortest time to the longest, because there are thousands of
// histograms in a gateway or router.
template <class Count>
struct Histogram {
  std::vector<Count> counts;
  std::size_t first = 0;  // This is the bucket of counts[0].
  std::uint64_t sum_us = 0;

  void add(std::uint64_t time_us) { add_repeated(time_us, 1); }
  void add_repeated(std::uint64_t time_us, Count times) {
    at(time_bucket(time_us)) += times;
    sum_us += time_us * times;
  }
  void add(std::size_t bucket, std::uint64_t count) {
    if (bucket < kTimeBuckets && count != 0) add_saturating(at(bucket), count);
  }
  template <class Other>
  void add(const Histogram<Other>& other) {
    for (std::size_t i = 0; i < other.counts.size(); ++i)
      add(other.first + i, other.counts[i]);
    sum_us += other.sum_us;
  }

  bool empty() const noexcept { return counts.empty(); }
  std::uint64_t total() const noexcept {
    return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
  }
  // Returns the middle of the bucket in which this share of all times is reached, or 0 if empty.
  std::uint64_t quantile_ns(double share) const noexcept {
    double left = share * static_cast<double>(total());
    for (std::size_t i = 0; i < counts.size(); ++i) {
      left -= static_cast<double>(counts[i]);
      if (left <= 0 || i + 1 == counts.size()) return bucket_middle_ns(first + i);
    }
    return 0;
  }

 private:
  Count& at(std::size_t bucket) {
    if (bucket - first >= counts.size()) [[unlikely]]
      widen(bucket);
    return counts[bucket - first];
  }
  void widen(std::size_t bucket) {
    if (counts.empty()) first = bucket;
    if (bucket >= first) return counts.resize(bucket - first + 1);
    counts.insert(counts.begin(), first - bucket, 0);
    first = bucket;
  }
};

}  // namespace sluice
