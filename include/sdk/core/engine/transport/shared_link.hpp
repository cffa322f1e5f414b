// Congestion control for one direction of the link that an agent's peers share. Each peer has its
// own congestion window, but that starts at eight datagrams and never falls below two, so many
// peers together can overload a link indefinitely. This class divides one window among them, and
// shrinks it when many of them lose datagrams at once. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sdk/core/engine/transport/recent_count.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class SharedLink {
 public:
  // The windows of fewer peers need no help.
  static constexpr std::uint32_t kMinUsers = 8;
  static constexpr std::uint32_t kUnlimited = UINT32_MAX;

  // The state of one peer. Only the SharedLink reads and writes it.
  struct User {
    std::uint32_t clean_bytes = 0;  // have arrived without a loss
    std::uint32_t round = 0;        // the latest round in which it has counted
    std::uint32_t lost_bytes = 0;   // in that round
    std::uint16_t reductions = 0;   // of the window, as far as it has adapted to them
    bool is_expected = false;
    RecentCount::Stamp active = 0;
    RecentCount::Stamp heard = 0;
  };

  // Lets idle users and old evidence expire. Call this before any other function.
  void advance(std::uint64_t now_ns) noexcept {
    if (now_ns >= interval_end_ns_) expire(now_ns);
  }
  // An expected user has data in transit, or owes some. It reduces the shares of the others only
  // while it is active, which ends a few seconds after its latest datagram or activate().
  void set_expected(User& user, bool is_expected) noexcept {
    if (user.is_expected == is_expected) return;
    user.is_expected = is_expected;
    // A user that is not behind the bottleneck need not prove that again with each message.
    if (!is_congested_) user.clean_bytes = 0;
    is_expected ? ++expected_ : --expected_;
    is_expected ? active_.add(user.active) : active_.remove(user.active);
  }
  void activate(User& user) noexcept {
    if (user.is_expected) active_.add(user.active);
  }
  std::uint32_t expected_users() const noexcept { return expected_; }
  // Returns how many bytes the user may have in flight, or kUnlimited. On a congested link, this
  // can be less than a datagram.
  std::uint32_t share(const User& user) const noexcept {
    const std::uint32_t bytes = users() < kMinUsers ? kUnlimited : limited_share(user);
    return expected_ >= kMinUsers && is_idle(user) ? std::min(bytes, idle_share()) : bytes;
  }
  // Returns whether losses have made the window shrink, and it still limits the users.
  bool is_congested() const noexcept { return is_congested_; }
  // Returns when the window has last shrunk, or 0 if it never has.
  std::uint64_t shrunk_ns() const noexcept { return shrunk_ns_; }

  // Call this when datagrams of the user have arrived or proved to be lost. A mere timeout proves
  // nothing, because the peer may be dead.
  void record(User& user, std::uint32_t arrived_bytes, std::uint32_t lost_bytes,
              std::uint64_t now_ns) noexcept;
  // Call this when datagrams that were recorded as lost have arrived after all.
  void record_late(User& user, std::uint32_t bytes, std::uint64_t now_ns) noexcept;

 private:
  static constexpr std::uint32_t kInitialBytes = 64 << 10;
  static constexpr double kUsualTolerance = 0.025;

  // The time in which each user sends about one share.
  struct Round {
    std::uint32_t number = 1;
    std::uint64_t start_ns = 0;
    std::uint64_t verdict_ns = 0;  // If set, it is over and waits until then for late datagrams.
    std::uint32_t users = 0;
    std::uint32_t lossy_users = 0;
    std::uint64_t arrived_bytes = 0;
    std::uint64_t lost_bytes = 0;

    double loss() const noexcept {
      return static_cast<double>(lost_bytes) / static_cast<double>(arrived_bytes + lost_bytes);
    }
  };
  // The rounds since the tolerance was last learned or reviewed.
  struct History {
    std::uint64_t start_ns = 0;
    std::uint64_t bytes = 0;
    std::uint64_t lost_bytes = 0;
  };
  // The rate at which the users' data arrives, in bytes per second.
  struct Throughput {
    void add(std::uint32_t arrived_bytes, std::uint64_t now_ns) noexcept;

    double latest = 0;
    double peak = 0;
    std::uint64_t start_ns = 0;  // of the current interval
    std::uint64_t bytes = 0;     // in that interval
  };

  std::uint32_t users() const noexcept {
    return std::max(active_.size(), std::min(recent_users_, heard_.size()));
  }
  double fair_bytes() const noexcept { return window_bytes_ / std::max(users(), kMinUsers); }
  std::uint32_t limited_share(const User& user) const noexcept;
  bool is_idle(const User& user) const noexcept {
    return user.is_expected && !active_.contains(user.active);
  }
  std::uint32_t idle_share() const noexcept;
  void expire(std::uint64_t now_ns) noexcept;
  void review_tolerance(std::uint64_t now_ns) noexcept;
  void add_to_round(User& user, std::uint32_t arrived_bytes, std::uint32_t lost_bytes) noexcept;
  std::uint64_t reordering_wait_ns(std::uint64_t now_ns) const noexcept;
  void end_round(std::uint64_t now_ns) noexcept;
  bool is_loss_shared() const noexcept;
  bool is_round_over(std::uint64_t now_ns) const noexcept;
  void begin_round(std::uint64_t now_ns) noexcept;
  void grow() noexcept;
  void shrink(std::uint64_t now_ns) noexcept;
  void end_congestion() noexcept;

  double window_bytes_ = kInitialBytes;
  double gain_ = 0;                     // by which the window grows in a round while congested
  double tolerance_ = kUsualTolerance;  // the loss that does not count as congestion
  Round round_;
  History history_;
  Throughput throughput_;
  double peak_window_bytes_ = 0;    // since the link became congested
  std::uint64_t congested_ns_ = 0;  // when that was
  std::uint64_t shrunk_ns_ = 0;
  std::uint64_t reordered_ns_ = 0;     // when a datagram was last late, or 0
  std::uint64_t interval_end_ns_ = 0;  // for active_ and heard_
  RecentCount active_;
  RecentCount heard_;  // the users with recent datagrams, whether they are expected or not
  std::uint32_t expected_ = 0;
  // While the link is congested, these are the users of the previous round. They include those that
  // send only single datagrams, and so are never expected.
  std::uint32_t recent_users_ = 0;
  std::uint16_t reduction_count_ = 0;
  bool is_congested_ = false;
};

}  // namespace sluice::agentlib
