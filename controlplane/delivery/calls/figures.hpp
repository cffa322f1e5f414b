// Defines the call counts and their sliding windows, which advance in steps of kStepS. Counts can
// be added, so those of several routers make those of a cluster. Times are whole seconds of a
// monotonic clock.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <numeric>

#include "sluice/agent/call_report.hpp"

namespace sluice::calls {

inline constexpr std::uint32_t kStepS = 10;
inline constexpr std::uint32_t kRecentSteps = 6;  // This includes the current, incomplete step.
inline constexpr std::uint32_t kWindowS = kRecentSteps * kStepS;
inline constexpr std::uint32_t kHistorySteps = 60;

// Sums all failures except cancellations.
template <class Count>
std::uint64_t faults_in(const std::array<Count, kCallFailures>& failed) {
  return std::accumulate(failed.begin(), failed.end(), std::uint64_t{0}) -
         failed[static_cast<std::size_t>(CallFailure::kCancelled)];
}

// Sorts the calls of a row by whose fault their failures are.
Outcomes<std::uint64_t> outcomes_of(const CallRow& row);

template <class Count>
struct BasicFigures {
  std::array<std::uint64_t, kCallKinds> calls{};
  std::array<std::uint64_t, kCallFailures> failed{};
  std::uint64_t caller_faults = 0;  // See Outcomes for these two.
  std::uint64_t handler_failures = 0;
  // These measure the time until a replica accepted a call, and the call's whole duration.
  Histogram<Count> waited;
  Histogram<Count> taken;

  std::uint64_t all_calls() const {
    return std::accumulate(calls.begin(), calls.end(), std::uint64_t{0});
  }
  std::uint64_t errors() const {
    return Outcomes<std::uint64_t>{.failed = faults_in(failed),
                                   .caller_faults = caller_faults,
                                   .handler_failures = handler_failures}
        .errors();
  }
  void add(const CallRow& row) {
    add_faults(outcomes_of(row));
    if (row.kind == CallKind::kHandled) return;
    calls[static_cast<std::size_t>(row.kind)] += row.calls;
    add_rest(row);
  }
  template <class Other>
  void add(const BasicFigures<Other>& other) {
    for (std::size_t kind = 0; kind < kCallKinds; ++kind)
      calls[kind] += other.calls[kind];
    add_faults(other);
    add_rest(other);
  }

 private:
  void add_faults(const auto& from) {
    caller_faults += from.caller_faults;
    handler_failures += from.handler_failures;
  }
  void add_rest(const auto& from) {
    for (std::size_t reason = 0; reason < kCallFailures; ++reason)
      failed[reason] += from.failed[reason];
    waited.add(from.waited);
    taken.add(from.taken);
  }
};
using Figures = BasicFigures<std::uint64_t>;

// Holds a value for each of the last steps. A slot is cleared when it is reused, so the passing of
// time costs nothing.
template <class Value, std::uint32_t Steps>
class StepRing {
 public:
  Value& at(std::uint32_t step) {
    Slot& slot = slots_[step % Steps];
    if (slot.step != step) slot.value = Value();
    slot.step = step;
    return slot.value;
  }
  const Value* find(std::uint32_t step) const {
    const Slot& slot = slots_[step % Steps];
    return slot.step == step ? &slot.value : nullptr;
  }
  void for_each_recent(std::uint32_t now_s, const auto& visit,
                       std::uint32_t steps = kRecentSteps) const {
    for (const Slot& slot : slots_)
      if (now_s / kStepS - slot.step < steps) visit(slot.value);
  }

 private:
  struct Slot {
    std::uint32_t step = 0;
    Value value{};
  };
  std::array<Slot, Steps> slots_{};
};

// Counts the calls to a service or a tool, in total and in the last minute.
struct WindowedCounts {
  Figures total;
  StepRing<BasicFigures<std::uint32_t>, kRecentSteps> steps;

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

// Holds the outcomes from which health is judged.
struct RecentOutcomes {
  Outcomes<std::uint64_t> minute;
  Outcomes<std::uint64_t> latest;  // This covers the last 10 to 20 s, and shows a change sooner.
  // Errors raise this count and answers lower it. It outlasts the minute, but is 0 unless
  // `is_fresh`.
  std::uint64_t streak = 0;
  // The last problem is so recent that the next one may simply not have been reported yet.
  bool is_fresh = false;

  bool is_active() const {
    return (minute.calls | minute.failed | minute.open | minute.overdue | minute.handled |
            streak) != 0;
  }
};

class OutcomeWindow {
 public:
  void add(const Outcomes<std::uint64_t>& outcomes, std::uint32_t now_s);
  // Returns whether add() was called within this time.
  bool was_used(std::uint32_t now_s, std::uint32_t within_s) const {
    return added_s_ != 0 && now_s - added_s_ <= within_s;
  }
  // Returns whether a call has failed, was abandoned or was overdue within this time. The time is
  // extended for a service whose errors are regular but far apart.
  bool has_failed(std::uint32_t now_s, std::uint32_t within_s) const {
    return failed_s_ != 0 && now_s - failed_s_ <= std::max(within_s, gap_s_ * 3 / 2);
  }
  RecentOutcomes recent(std::uint32_t now_s, std::uint32_t fresh_s) const;

 private:
  std::uint32_t added_s_ = 0;  // Both times are 0 until the first such event.
  std::uint32_t failed_s_ = 0;
  std::uint32_t gap_s_ = 0;  // This is about the longest time between the errors of the streak.
  std::uint32_t streak_ = 0;
  StepRing<Outcomes<std::uint32_t>, kRecentSteps> steps_;
};

}  // namespace sluice::calls
