#include "sdk/core/engine/call_counts.hpp"

#include <algorithm>
#include <bit>
#include <functional>

#include "sdk/core/engine/failure.hpp"

namespace sluice::agentlib {
namespace {

std::string_view at_most(std::string_view text, std::size_t bytes) noexcept {
  return text.size() <= bytes ? text : text.substr(0, whole_characters(text, bytes));
}

}  // namespace

void TimeCounts::widen(std::size_t bucket) {
  if (counts.empty()) first = bucket;
  if (bucket < first) {
    counts.insert(counts.begin(), first - bucket, 0);
    first = bucket;
  } else {
    counts.resize(bucket - first + 1);
  }
}

void CallCounts::turn(bool is_on) {
  if (std::exchange(is_on_, is_on) && !is_on) take();
}

CountedCalls& CallCounts::another_row(const CallKey& key, std::uint64_t now_ns) {
  last_ = find_or_add({key.kind, key.target, at_most(key.name, kMaxRowNameBytes),
                       at_most(key.tool, kMaxToolBytes)});
  first_ns_ = std::min(first_ns_, now_ns);
  return rows_[last_];
}

std::size_t CallCounts::find_or_add(const CallKey& wanted) {
  constexpr std::hash<std::string_view> kHash;
  for (CallKey key = wanted;; key = {.kind = key.kind, .target = CallTarget::kOther}) {
    const auto hash = static_cast<std::uint32_t>(kHash(key.name) + 31 * kHash(key.tool));
    for (std::size_t i = 0; i < hashes_.size(); ++i)
      if (hashes_[i] == hash && rows_[i].has(key)) return i;
    if (rows_.size() >= kMostRows && key.target != CallTarget::kOther) continue;
    hashes_.reserve(std::bit_ceil(rows_.size() + 1));  // so that both grow, or neither
    rows_.push_back({.kind = key.kind,
                     .target = key.target,
                     .name = std::string(key.name),
                     .tool = std::string(key.tool)});
    hashes_.push_back(hash);
    return rows_.size() - 1;
  }
}

void CallCounts::fail(CountedCalls& row, CallFailure reason, std::uint16_t code, const Id* member,
                      std::string_view text, std::uint64_t now_ns) {
  ++row.failed[std::to_underlying(reason)];
  if (reason == CallFailure::kCancelled) return;
  failed_ns_ = std::min(failed_ns_, now_ns);
  if (MemberCalls* one = member == nullptr ? nullptr : row.member(*member)) ++one->failed;
  // The router judges all failures of the row by this one, so a client error must not hide a crash.
  if (row.last_error && is_client_error(reason, code) &&
      !is_client_error(row.last_error->reason, row.last_error->code))
    return;
  if (!row.last_error) row.last_error = CountedCalls::Error{};
  CountedCalls::Error& error = *row.last_error;
  error.reason = reason;
  error.code = code;
  error.member = member == nullptr ? Id{} : *member;
  // More than is reported, so that a secret at the end can still be recognised.
  error.text = at_most(text, 2 * kMaxErrorTextBytes);
}

std::vector<CountedCalls> CallCounts::take() {
  hashes_ = std::vector<std::uint32_t>();
  first_ns_ = failed_ns_ = kNever;
  return std::exchange(rows_, {});
}

}  // namespace sluice::agentlib
