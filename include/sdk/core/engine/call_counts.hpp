// What has become of an agent's calls since its last report, in one row for each destination
// (sluice/agent/call_report.hpp). A call costs some comparisons and increments; memory is taken
// only for a new row, member or range of times. Has no clock; one thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sdk/core/engine/timers.hpp"
#include "sluice/agent.h"
#include "sluice/agent/call_report.hpp"

namespace sluice::agentlib {

// `is_missing`: the call was to a capability, and has found no member.
CallFailure counted_as(sluice_reason reason, bool is_missing) noexcept;

struct CallKey {
  CallKind kind = CallKind::kRequest;
  CallTarget target = CallTarget::kId;
  std::string_view name = {};
  std::string_view tool = {};
};

// Keeps only the buckets from the shortest time to the longest, because a gateway has thousands of
// agents.
struct TimeCounts {
  std::vector<std::uint32_t> counts;
  std::size_t first = 0;  // the bucket of counts[0]
  std::uint64_t sum_us = 0;

  void add(std::uint64_t time_us) {
    const std::size_t bucket = time_bucket(time_us);
    if (bucket - first >= counts.size()) widen(bucket);
    ++counts[bucket - first];
    sum_us += time_us;
  }

 private:
  void widen(std::size_t bucket);
};

struct CountedCalls {
  static constexpr std::size_t kMostMembers = 32;

  struct Error {
    CallFailure reason = CallFailure::kOther;
    std::uint16_t code = 0;
    Id member;
    std::string text;
  };

  CallKind kind = CallKind::kRequest;
  CallTarget target = CallTarget::kId;
  std::string name;
  std::string tool;
  std::uint32_t calls = 0;
  std::array<std::uint32_t, kCallFailures> failed{};
  TimeCounts waited;
  TimeCounts taken;
  std::vector<MemberCalls> members;
  std::uint32_t calls_at_other_members = 0;
  std::optional<Error> last_error;

  bool has(const CallKey& key) const noexcept {
    return kind == key.kind && target == key.target && name == key.name && tool == key.tool;
  }
  // Returns nullptr if there is no room for this one.
  MemberCalls* member(const Id& id) {
    for (MemberCalls& known : members)
      if (known.id == id) return &known;
    return members.size() < kMostMembers ? &members.emplace_back(MemberCalls{.id = id}) : nullptr;
  }
};

class CallCounts {
 public:
  static constexpr std::size_t kMostRows = 256;  // and one of target kOther for each kind

  // Nothing is counted, or kept, while the router takes no reports.
  void turn(bool is_on);
  bool is_on() const noexcept { return is_on_; }
  // Whether the error messages of encrypted calls are reported.
  void set_reveals_errors(bool reveals) noexcept { reveals_errors_ = reveals; }
  bool reveals_errors() const noexcept { return reveals_errors_; }

  // The row is valid until the next call of this function or of take().
  CountedCalls& row(const CallKey& key, std::uint64_t now_ns) {
    return last_ < rows_.size() && rows_[last_].has(key) ? rows_[last_] : another_row(key, now_ns);
  }
  // Counts a failure, but not its call. `member` may be nullptr.
  void fail(CountedCalls& row, CallFailure reason, std::uint16_t code, const Id* member,
            std::string_view text, std::uint64_t now_ns);

  // When the first call, and the first failure, were counted; kNever: none was.
  std::uint64_t first_ns() const noexcept { return first_ns_; }
  std::uint64_t failed_ns() const noexcept { return failed_ns_; }
  // About what rows with long texts take.
  std::size_t memory() const noexcept { return rows_.size() * 1024; }
  // Returns all rows, and begins anew.
  std::vector<CountedCalls> take();

 private:
  CountedCalls& another_row(const CallKey& key, std::uint64_t now_ns);
  std::size_t find_or_add(const CallKey& key);

  std::vector<CountedCalls> rows_;
  std::vector<std::uint32_t> hashes_;  // of their keys
  std::size_t last_ = 0;               // the last row in use
  std::uint64_t first_ns_ = kNever;
  std::uint64_t failed_ns_ = kNever;
  bool is_on_ = false;
  bool reveals_errors_ = false;
};

}  // namespace sluice::agentlib
