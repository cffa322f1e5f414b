#include "sdk/core/engine/transport/shared_link.hpp"

#include <algorithm>
#include <utility>

namespace sluice::agentlib {
namespace {

constexpr std::uint32_t kDatagramBytes = 1400;
// With a share of this size, a user's own window works, so the share is no longer applied.
constexpr std::uint32_t kAmpleShareBytes = 32 << 10;
constexpr std::uint32_t kMinShareBytes = 1;
// A user that loses nothing is probably not behind the bottleneck. On a congested link, its share
// doubles with each such amount.
constexpr std::uint32_t kCleanStepBytes = 64 * kDatagramBytes;
constexpr std::uint32_t kMaxCleanSteps = 16;
constexpr double kUsualGain = 1.0 / 32;
constexpr std::uint64_t kEvidenceLifetimeNs = 30 * kNsPerSecond;

}  // namespace

// The intervals are long, because a busy program reads datagrams in bursts.
void SharedLink::Throughput::add(std::uint32_t arrived_bytes, std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kIntervalNs = 250 * kNsPerMs;
  bytes += arrived_bytes;
  if (now_ns < start_ns + kIntervalNs) return;
  latest = static_cast<double>(bytes) * kNsPerSecond / static_cast<double>(now_ns - start_ns);
  peak = std::max(peak, latest);
  start_ns = now_ns;
  bytes = 0;
}

// Until the link proves to be congested, the window only limits how the users' slow starts begin.
std::uint32_t SharedLink::limited_share(const User& user) const noexcept {
  const double bytes = is_congested_
                           ? std::max<double>(fair_bytes(), kMinShareBytes) *
                                 (1U << (user.clean_bytes / kCleanStepBytes))
                           : std::max<double>(fair_bytes() + user.clean_bytes, kDatagramBytes);
  return bytes < kAmpleShareBytes ? static_cast<std::uint32_t>(bytes) : kUnlimited;
}

// All idle users may resume at the same moment. This limits only their first round trip.
std::uint32_t SharedLink::idle_share() const noexcept {
  return static_cast<std::uint32_t>(
      std::clamp<double>(window_bytes_ / expected_, kDatagramBytes, kAmpleShareBytes));
}

void SharedLink::expire(std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kIntervalNs = kNsPerSecond;
  constexpr std::uint64_t kMaxRoundNs = 10 * kNsPerSecond;
  // A new call can activate a user before the time is updated, so these never expire at once.
  active_.begin_interval();
  heard_.begin_interval();
  if (now_ns >= interval_end_ns_ + kIntervalNs) heard_.begin_interval();
  interval_end_ns_ = now_ns + kIntervalNs;
  if (is_congested_ && now_ns > shrunk_ns_ + kEvidenceLifetimeNs) end_congestion();
  if (heard_.size() == 0 || now_ns > round_.start_ns + kMaxRoundNs) begin_round(now_ns);
  if (now_ns > history_.start_ns + kEvidenceLifetimeNs) review_tolerance(now_ns);
}

// A learned tolerance lasts as long as the loss that it was learned from. A very high one could
// hide an overload that sustains itself, so it must be learned again.
void SharedLink::review_tolerance(std::uint64_t now_ns) noexcept {
  constexpr double kMaxLastingTolerance = 0.15;
  const double loss =
      static_cast<double>(history_.lost_bytes) / std::max(static_cast<double>(history_.bytes), 1.0);
  tolerance_ = std::max(std::min({tolerance_, 2 * loss, kMaxLastingTolerance}), kUsualTolerance);
  history_ = {.start_ns = now_ns};
}

void SharedLink::record(User& user, std::uint32_t arrived_bytes, std::uint32_t lost_bytes,
                        std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kOnsetNs = 2 * kNsPerSecond;
  // The first reduction has not counted the idle users whose first datagrams the overload dropped.
  if (is_congested_ && now_ns < congested_ns_ + kOnsetNs && is_idle(user))
    window_bytes_ += fair_bytes();
  activate(user);
  heard_.add(user.heard);
  const bool counts =
      is_congested_ ? limited_share(user) != kUnlimited : user.clean_bytes < kCleanStepBytes;
  if (is_congested_ && counts) throughput_.add(arrived_bytes, now_ns);
  user.clean_bytes = lost_bytes != 0 ? user.clean_bytes / 2
                                     : std::min(user.clean_bytes + arrived_bytes,
                                                kMaxCleanSteps * kCleanStepBytes);
  // The user learns of a reduction only now, so these datagrams were sent with an earlier share.
  if (std::exchange(user.reductions, reduction_count_) != reduction_count_ || !counts) return;
  if (round_.verdict_ns == 0) {
    add_to_round(user, arrived_bytes, lost_bytes);
    if (!is_round_over(now_ns)) return;
    round_.verdict_ns = now_ns + (is_loss_shared() ? reordering_wait_ns(now_ns) : 0);
  }
  if (now_ns >= round_.verdict_ns || !is_loss_shared()) end_round(now_ns);
}

void SharedLink::record_late(User& user, std::uint32_t bytes, std::uint64_t now_ns) noexcept {
  reordered_ns_ = now_ns;
  if (user.round != round_.number || user.lost_bytes == 0) return;
  bytes = std::min(bytes, user.lost_bytes);
  user.lost_bytes -= bytes;
  round_.lost_bytes -= bytes;
  round_.arrived_bytes += bytes;
  if (user.lost_bytes == 0) --round_.lossy_users;
}

// Returns how long missing datagrams may still arrive before they shrink the window.
std::uint64_t SharedLink::reordering_wait_ns(std::uint64_t now_ns) const noexcept {
  constexpr std::uint64_t kFirstWaitNs = 5 * kNsPerMs;
  constexpr std::uint64_t kMaxWaitNs = 25 * kNsPerMs;
  if (reordered_ns_ != 0 && now_ns < reordered_ns_ + kEvidenceLifetimeNs) return kMaxWaitNs;
  return is_congested_ ? 0 : kFirstWaitNs;
}

void SharedLink::add_to_round(User& user, std::uint32_t arrived_bytes,
                              std::uint32_t lost_bytes) noexcept {
  if (user.round != round_.number) {
    user.round = round_.number;
    user.lost_bytes = 0;
    ++round_.users;
  }
  if (lost_bytes != 0) {
    // One lossy path must not outweigh the others.
    const auto max_bytes = static_cast<std::uint32_t>(
        std::clamp<double>(fair_bytes(), 3 * kDatagramBytes, kAmpleShareBytes));
    lost_bytes = std::min(lost_bytes, max_bytes - std::min(max_bytes, user.lost_bytes));
    if (user.lost_bytes == 0) ++round_.lossy_users;
    user.lost_bytes += lost_bytes;
    round_.lost_bytes += lost_bytes;
  }
  round_.arrived_bytes += arrived_bytes;
}

void SharedLink::end_round(std::uint64_t now_ns) noexcept {
  is_loss_shared() ? shrink(now_ns) : grow();
  begin_round(now_ns);
}

// The users' own windows cope with a moderate loss, which may also be random. The first reduction
// is severe, so it needs a loss that shows that they do not.
bool SharedLink::is_loss_shared() const noexcept {
  constexpr double kOnsetLoss = 0.1;
  if (std::max(round_.users, users()) < kMinUsers) return false;
  // A short queue may drop all first datagrams of most users, who then report nothing for a while.
  // The few that have got through are the only witnesses.
  if (4 * round_.users < users() && round_.lossy_users >= 2 &&
      2 * round_.lossy_users > round_.users)
    return round_.loss() > 2 * tolerance_;
  return round_.lossy_users >= kMinUsers / 2 &&
         round_.loss() > (is_congested_ ? tolerance_ : std::max(tolerance_, kOnsetLoss));
}

bool SharedLink::is_round_over(std::uint64_t now_ns) const noexcept {
  constexpr std::uint32_t kMinDatagrams = 64;
  constexpr std::uint32_t kConclusiveUsers = 32;
  // The first users that are heard after a reduction are those with the most data from before it.
  if (is_congested_ && 2 * round_.users < users() && now_ns <= round_.start_ns + kNsPerSecond)
    return false;
  const std::uint64_t bytes = round_.arrived_bytes + round_.lost_bytes;
  if (bytes < std::uint64_t{kMinDatagrams} * kDatagramBytes) return false;
  if (round_.lossy_users >= kConclusiveUsers && round_.loss() > 4 * tolerance_) return true;
  const double per_user = std::clamp<double>(fair_bytes(), 1.5 * kDatagramBytes, kAmpleShareBytes);
  return static_cast<double>(bytes) >= round_.users * per_user;
}

void SharedLink::begin_round(std::uint64_t now_ns) noexcept {
  history_.bytes += round_.arrived_bytes + round_.lost_bytes;
  history_.lost_bytes += round_.lost_bytes;
  recent_users_ = is_congested_ ? round_.users : 0;
  round_ = {.number = round_.number + 1, .start_ns = now_ns};
}

void SharedLink::grow() noexcept {
  if (is_congested_) {
    gain_ = round_.lost_bytes == 0 ? std::min(1.25 * gain_, 0.5) : kUsualGain;
    // A reduction has gone too far if the link has carried twice as much.
    const bool is_underused = round_.lost_bytes == 0 && 2 * throughput_.latest < throughput_.peak;
    window_bytes_ *= is_underused ? 1.6 : 1 + gain_;
    if (fair_bytes() >= kAmpleShareBytes) end_congestion();
  } else if (active_.size() >= kMinUsers && fair_bytes() < 2 * kAmpleShareBytes) {
    window_bytes_ += std::min(static_cast<double>(round_.arrived_bytes), window_bytes_);
  }
}

void SharedLink::shrink(std::uint64_t now_ns) noexcept {
  constexpr double kMaxRandomLoss = 0.4;
  constexpr double kMinFactor = 0.25;
  const double loss = round_.loss();
  shrunk_ns_ = now_ns;
  const bool is_first = !is_congested_;
  if (is_first) {
    // Each user has had at least a datagram in flight, and its losses leave it little more.
    window_bytes_ = std::clamp<double>(fair_bytes(), kDatagramBytes, 2 * kDatagramBytes) *
                    std::max(users(), round_.users);
    is_congested_ = true;
    congested_ns_ = now_ns;
    throughput_ = {.start_ns = now_ns};
  }
  peak_window_bytes_ = std::max(peak_window_bytes_, window_bytes_);
  // An overloaded link keeps its throughput when the load falls. If not, its losses are random.
  // The first reduction alone does not show that, because many users still await their timeouts.
  if (5 * window_bytes_ < peak_window_bytes_ && 2 * throughput_.latest < throughput_.peak &&
      loss < kMaxRandomLoss) {
    tolerance_ = 1.5 * loss;
    history_ = {.start_ns = now_ns};
    window_bytes_ = peak_window_bytes_;
    return end_congestion();
  }
  // The users that lose most are heard last, so a round understates an overload, and
  // especially the first one.
  const double factor = is_first ? kMinFactor : std::max(0.87 - (1.35 * loss), kMinFactor);
  window_bytes_ = std::max<double>(window_bytes_ * factor, kMinShareBytes * users());
  gain_ = std::max((1 - factor) / 6, kUsualGain);
  ++reduction_count_;
}

void SharedLink::end_congestion() noexcept {
  is_congested_ = false;
  peak_window_bytes_ = 0;
  window_bytes_ = std::max<double>(window_bytes_, kInitialBytes);
}

}  // namespace sluice::agentlib
