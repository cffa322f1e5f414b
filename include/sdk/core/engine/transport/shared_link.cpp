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
std::uint32_t SharedLink::share_in_crowd(const User& user) const noexcept {
  const double bytes = is_congested_
                           ? std::max<double>(fair_bytes(), kMinShareBytes) *
                                 (1U << (user.clean_bytes / kCleanStepBytes))
                           : std::max<double>(fair_bytes() + user.clean_bytes, kDatagramBytes);
  return bytes < kAmpleShareBytes ? static_cast<std::uint32_t>(bytes) : kUnlimited;
}

void SharedLink::note(User& user, std::uint32_t arrived_bytes, std::uint32_t lost_bytes,
                      std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kMaxRoundNs = 10 * kNsPerSecond;
  constexpr std::uint64_t kRememberNs = 30 * kNsPerSecond;
  const bool counts =
      is_congested_ ? share_in_crowd(user) != kUnlimited : user.clean_bytes < kCleanStepBytes;
  if (is_congested_ && counts) throughput_.add(arrived_bytes, now_ns);
  user.clean_bytes = lost_bytes != 0 ? user.clean_bytes / 2
                                     : std::min(user.clean_bytes + arrived_bytes,
                                                kMaxCleanSteps * kCleanStepBytes);
  if (now_ns > round_.start_ns + kMaxRoundNs) begin_round(now_ns);
  // The user learns of a reduction only now, so these datagrams were sent with an earlier share.
  if (std::exchange(user.reductions, reduction_count_) != reduction_count_ || !counts) return;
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
  // The first users that are heard after a reduction are those with the most data from before it.
  const bool is_representative =
      !is_congested_ || 2 * round_.users >= users() || now_ns > round_.start_ns + kNsPerSecond;
  if (!is_representative || !is_round_over()) return;
  if (now_ns > shrunk_ns_ + kRememberNs) {
    end_congestion();
    tolerance_ = kUsualTolerance;
  }
  is_loss_shared() ? shrink(now_ns) : grow();
  begin_round(now_ns);
}

bool SharedLink::is_loss_shared() const noexcept {
  return round_.lossy_users >= kMinUsers / 2 && std::max(round_.users, users()) >= kMinUsers &&
         round_.loss() > tolerance_;
}

bool SharedLink::is_round_over() const noexcept {
  constexpr std::uint32_t kMinDatagrams = 64;
  constexpr std::uint32_t kConclusiveUsers = 32;
  const std::uint64_t bytes = round_.arrived_bytes + round_.lost_bytes;
  if (bytes < std::uint64_t{kMinDatagrams} * kDatagramBytes) return false;
  if (round_.lossy_users >= kConclusiveUsers && round_.loss() > 4 * tolerance_) return true;
  const double per_user = std::clamp<double>(fair_bytes(), 1.5 * kDatagramBytes, kAmpleShareBytes);
  return static_cast<double>(bytes) >= round_.users * per_user;
}

void SharedLink::begin_round(std::uint64_t now_ns) noexcept {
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
  } else if (active_ >= kMinUsers && fair_bytes() < 2 * kAmpleShareBytes) {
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
    throughput_ = {.start_ns = now_ns};
  }
  peak_window_bytes_ = std::max(peak_window_bytes_, window_bytes_);
  // An overloaded link keeps its throughput when the load falls. If not, its losses are random.
  if (3 * window_bytes_ < peak_window_bytes_ && 2 * throughput_.latest < throughput_.peak &&
      loss < kMaxRandomLoss) {
    tolerance_ = 1.5 * loss;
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
