#include "sdk/core/engine/server/intake.hpp"

#include <algorithm>
#include <cmath>

namespace sluice::agentlib {

// Long jobs can end together by chance, so the estimate falls only slowly.
void Pace::start(std::uint64_t now_ns) noexcept {
  if (steps_ != 0) {
    const std::uint64_t ns = stepped_ns_ - std::min(stepped_ns_, since_ns_);
    each_ns_ = std::max(ns / steps_, (3 * each_ns_ + ns) / (3 + steps_));
  }
  since_ns_ = stepped_ns_ = now_ns;
  steps_ = 0;
}

std::uint64_t Pace::still_ns(std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kMeasuredNs = 10 * kNsPerMs;
  if (stepped_ns_ >= since_ns_ + kMeasuredNs) start(stepped_ns_);
  return now_ns - std::min(now_ns, stepped_ns_);
}

Wait Pace::wait(std::size_t steps, std::uint64_t now_ns, std::uint64_t hidden_ns) noexcept {
  const std::uint64_t still = still_ns(now_ns);
  if (std::max(each_ns_ * steps, still) <= kUnnoticedNs + std::min(hidden_ns, kLongNs / 4))
    return Wait::kNone;
  return std::max(each_ns_, still) * steps <= kLongNs ? Wait::kShort : Wait::kLong;
}

bool Backlog::watch(std::uint64_t now_ns) noexcept {
  if (is_stalled_ || empty() || pace_.still_ns(now_ns) < patience_ns_) return is_stalled_;
  // A program that looks for events only now and then would never find a message.
  patience_ns_ = std::exchange(has_fetched_, false) ? Pace::kLongNs : 2 * patience_ns_;
  is_stalled_ = true;
  window_ = 1;
  return true;
}

bool Backlog::find_nothing(std::uint64_t now_ns) noexcept {
  constexpr std::size_t kMaxWindow = 1000;
  if (fetched_ == 0) return false;
  window_ = is_slow(now_ns) ? 1 : std::min(window_ + fetched_, kMaxWindow);
  fetched_ = 0;
  return true;
}

Wait Backlog::wait(std::uint64_t now_ns) noexcept {
  if (is_stalled_) return Wait::kLong;
  return empty() ? Wait::kNone : pace_.wait(size_, now_ns);
}

void RefusedOffers::note(std::uint64_t transfer, std::uint64_t now_ns) {
  constexpr std::uint64_t kApartNs = 10 * kNsPerMs;
  constexpr std::size_t kMaxMarks = 1024;
  if (!marks_.empty() && transfer <= marks_.back().first) return;
  if (!marks_.empty() && now_ns < marks_.back().second + kApartNs) {
    marks_.back().first = transfer;
    return;
  }
  if (marks_.size() == kMaxMarks) marks_.erase(marks_.begin());
  marks_.emplace_back(transfer, now_ns);
}

std::uint64_t RefusedOffers::age_ns(std::uint64_t transfer, std::uint64_t now_ns) const noexcept {
  const auto mark =
      std::ranges::lower_bound(marks_, transfer, {}, [](const auto& one) { return one.first; });
  return mark == marks_.end() ? 0 : now_ns - std::min(now_ns, mark->second);
}

std::uint32_t FailureLoad::load(std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kStepNs = 100 * kNsPerMs;
  constexpr double kHalfLifeNs = 1e9;
  if (now_ns >= faded_ns_ + kStepNs) {
    const double left = std::exp2(-static_cast<double>(now_ns - faded_ns_) / kHalfLifeNs);
    failed_ *= left;
    succeeded_ *= left;
    faded_ns_ = now_ns;
  }
  if (failed_ == 0) return 0;
  // The square, so that the few errors of a healthy service do not hide its real load.
  const double share = failed_ / (failed_ + succeeded_ + 1);
  return static_cast<std::uint32_t>(UINT8_MAX * share * share);
}

}  // namespace sluice::agentlib
