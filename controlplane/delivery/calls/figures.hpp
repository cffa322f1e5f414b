// Counts of calls, and the ways in which they are kept over time. All can be added, so those of
// several routers make those of a cluster. Times are whole seconds of a monotonic clock. Plain
// values; nothing allocates once a histogram has seen its shortest and its longest time.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <numeric>
#include <span>
#include <vector>

#include "sluice/agent/call_report.hpp"

namespace sluice::calls {

inline constexpr std::uint32_t kStepS = 10;
inline constexpr std::uint32_t kRecentSteps = 6;  // with the one that has begun
inline constexpr std::uint32_t kWindowS = kRecentSteps * kStepS;
inline constexpr std::uint32_t kHistorySteps = 60;

// Has only the buckets from the first to the last that are in use. Counts saturate.
template <class Count>
class Histogram {
 public:
  void add(std::size_t bucket, std::uint64_t count) {
    if (bucket >= kTimeBuckets || count == 0) return;
    if (counts_.empty()) first_ = bucket;
    if (bucket < first_) {
      counts_.insert(counts_.begin(), first_ - bucket, 0);
      first_ = bucket;
    }
    if (bucket - first_ >= counts_.size()) counts_.resize(bucket - first_ + 1);
    Count& to = counts_[bucket - first_];
    to +=
        static_cast<Count>(std::min<std::uint64_t>(count, std::numeric_limits<Count>::max() - to));
  }
  void add(const CallTimes& times) {
    for (const auto& [bucket, count] : times.buckets)
      add(bucket, count);
  }
  template <class Other>
  void add(const Histogram<Other>& other) {
    for (std::size_t i = 0; i < other.counts().size(); ++i)
      add(other.first() + i, other.counts()[i]);
  }
  void clear() { counts_.clear(); }

  bool empty() const { return counts_.empty(); }
  std::size_t first() const { return first_; }
  std::span<const Count> counts() const { return counts_; }

  // The middle of the bucket in which this share of all times is reached; 0 if there are none.
  std::uint64_t quantile_ns(double share) const {
    double left = share * std::accumulate(counts_.begin(), counts_.end(), 0.0);
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      left -= static_cast<double>(counts_[i]);
      if (left <= 0 || i + 1 == counts_.size())
        return (bucket_begin_us(first_ + i) + bucket_begin_us(first_ + i + 1)) * 500;
    }
    return 0;
  }

 private:
  std::size_t first_ = 0;
  std::vector<Count> counts_;
};

// A call that its caller has cancelled is no failure.
template <class Count>
std::uint64_t faults_in(const std::array<Count, kCallFailures>& failed) {
  return std::accumulate(failed.begin(), failed.end(), std::uint64_t{0}) -
         failed[static_cast<std::size_t>(CallFailure::kCancelled)];
}

template <class Count>
struct BasicFigures {
  std::array<std::uint64_t, kCallKinds> calls{};
  std::array<std::uint64_t, kCallFailures> failed{};
  Histogram<Count> waited;
  Histogram<Count> taken;
  std::uint64_t waited_us = 0;  // sums
  std::uint64_t taken_us = 0;

  std::uint64_t all_calls() const {
    return std::accumulate(calls.begin(), calls.end(), std::uint64_t{0});
  }
  void add(const CallRow& row) {
    calls[static_cast<std::size_t>(row.kind)] += row.calls;
    add_rest(row);
    waited_us += row.waited.sum_us;
    taken_us += row.taken.sum_us;
  }
  template <class Other>
  void add(const BasicFigures<Other>& other) {
    for (std::size_t kind = 0; kind < kCallKinds; ++kind)
      calls[kind] += other.calls[kind];
    add_rest(other);
    waited_us += other.waited_us;
    taken_us += other.taken_us;
  }
  void clear() {
    calls = {};
    failed = {};
    waited.clear();
    taken.clear();
    waited_us = taken_us = 0;
  }

 private:
  void add_rest(const auto& from) {
    for (std::size_t reason = 0; reason < kCallFailures; ++reason)
      failed[reason] += from.failed[reason];
    waited.add(from.waited);
    taken.add(from.taken);
  }
};
using Figures = BasicFigures<std::uint64_t>;

// A value for each of the last steps. It is cleared when its place is used again, so time that
// passes costs nothing.
template <class Value, std::uint32_t Steps>
class Ring {
 public:
  Value& at(std::uint32_t step) {
    Slot& slot = slots_[step % Steps];
    if (slot.step != step) slot.value.clear();
    slot.step = step;
    return slot.value;
  }
  const Value* find(std::uint32_t step) const {
    const Slot& slot = slots_[step % Steps];
    return slot.step == step ? &slot.value : nullptr;
  }
  void for_each_recent(std::uint32_t now_s, const auto& visit) const {
    for (const Slot& slot : slots_)
      if (now_s / kStepS - slot.step < kRecentSteps) visit(slot.value);
  }

 private:
  struct Slot {
    std::uint32_t step = 0;
    Value value{};
  };
  std::array<Slot, Steps> slots_{};
};

// The calls to a service or a tool.
struct WindowedCounts {
  Figures total;
  Ring<BasicFigures<std::uint32_t>, kRecentSteps> steps;

  void add(const CallRow& row, std::uint32_t now_s) {
    total.add(row);
    steps.at(now_s / kStepS).add(row);
  }
  Figures recent(std::uint32_t now_s) const {
    Figures sum;
    steps.for_each_recent(now_s, [&](const auto& step) { sum.add(step); });
    return sum;
  }
  std::uint64_t recent_calls(std::uint32_t now_s) const {
    std::uint64_t sum = 0;
    steps.for_each_recent(now_s, [&](const auto& step) { sum += step.all_calls(); });
    return sum;
  }
};

// How some calls have fared.
struct Standing {
  std::uint64_t calls = 0;  // recent
  std::uint64_t failed = 0;
  // Each report weighs half as much after three seconds. So the ratio follows a change within two
  // reports, however many calls there were before, and stays while no report comes.
  double latest_calls = 0;
  double latest_failed = 0;
  bool is_fresh = false;  // the last failure is so young that the next may not be reported yet

  bool mostly_fails() const { return failed != 0 && 2 * latest_failed > latest_calls; }
};

class Tally {
 public:
  // `excused` of the failures are counted, but do not contribute to Standing::mostly_fails().
  void add(std::uint64_t calls, std::uint64_t failed, std::uint32_t now_s,
           std::uint64_t excused = 0) {
    if (calls == 0 && failed == 0) return;
    Counts& step = steps_.at(now_s / kStepS);
    step.calls += calls;
    step.failed += failed;
    const double weight = weight_at(now_s);
    latest_calls_ = latest_calls_ * weight + static_cast<double>(calls);
    latest_failed_ =
        latest_failed_ * weight + static_cast<double>(failed - std::min(failed, excused));
    added_s_ = now_s;
    if (failed != 0 && failed_s_ != now_s) {
      gap_s_ = has_failed(now_s, kWindowS) ? now_s - failed_s_ : 0;
      if (gap_s_ == 0) in_a_row_ = 0;
      failed_s_ = now_s;
    }
    in_a_row_ = calls > failed ? 0 : in_a_row_ + failed;
  }
  // Whether a call was counted, or has failed, within this time.
  bool was_used(std::uint32_t now_s, std::uint32_t within_s) const {
    return added_s_ != 0 && now_s - added_s_ <= within_s;
  }
  bool has_failed(std::uint32_t now_s, std::uint32_t within_s) const {
    return failed_s_ != 0 && now_s - failed_s_ <= within_s;
  }
  Standing standing(std::uint32_t now_s, std::uint32_t fresh_s) const {
    const double weight = weight_at(now_s);
    Standing sum{.latest_calls = latest_calls_ * weight,
                 .latest_failed = latest_failed_ * weight,
                 .is_fresh = has_failed(now_s, fresh_s)};
    steps_.for_each_recent(now_s, [&](const Counts& step) {
      sum.calls += step.calls;
      sum.failed += step.failed;
    });
    return sum;
  }
  // For a verdict, which must also hold between rare calls: failures in a row count beyond the
  // window, and the last one is fresh until the next is overdue.
  Standing lasting(std::uint32_t now_s, std::uint32_t fresh_s) const {
    Standing sum = standing(now_s, std::max(fresh_s, gap_s_ * 3 / 2));
    if (sum.failed != 0) sum.failed = std::max(sum.failed, in_a_row_);
    return sum;
  }

 private:
  struct Counts {
    std::uint64_t calls = 0;
    std::uint64_t failed = 0;
    void clear() { *this = {}; }
  };
  double weight_at(std::uint32_t now_s) const {
    constexpr double kHalfLifeS = 3;
    if (added_s_ == 0 || now_s == added_s_) return 1;
    return std::exp2(-static_cast<double>(now_s - added_s_) / kHalfLifeS);
  }

  std::uint32_t added_s_ = 0;  // 0: never
  std::uint32_t failed_s_ = 0;
  std::uint32_t gap_s_ = 0;  // between the last two failures
  std::uint64_t in_a_row_ = 0;
  double latest_calls_ = 0;
  double latest_failed_ = 0;
  Ring<Counts, kRecentSteps> steps_;
};

}  // namespace sluice::calls
