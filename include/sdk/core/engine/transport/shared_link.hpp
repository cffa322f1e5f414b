// Congestion control for one direction of the link that an agent's peers share. Each peer has its
// own congestion window, but that starts at eight datagrams and never falls below two, so many
// peers together can overload a link indefinitely. This class divides one window among them, and
// shrinks it when many of them lose datagrams at once. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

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
    bool is_active = false;
  };

  // An active user has data in transit, or is expected to.
  void set_active(User& user, bool is_active) noexcept {
    if (user.is_active == is_active) return;
    user.is_active = is_active;
    user.clean_bytes = 0;
    is_active ? ++active_ : --active_;
  }
  std::uint32_t active_users() const noexcept { return active_; }
  // Returns how many bytes the user may have in flight, or kUnlimited. On a congested link, this
  // can be less than a datagram.
  std::uint32_t share(const User& user) const noexcept {
    return users() < kMinUsers ? kUnlimited : share_in_crowd(user);
  }
  // Returns whether losses have made the window shrink, and it still limits the users.
  bool is_congested() const noexcept { return is_congested_; }
  // Returns when the window has last shrunk, or 0 if it never has.
  std::uint64_t shrunk_ns() const noexcept { return shrunk_ns_; }

  // Call this when datagrams of the user have arrived or proved to be lost. A mere timeout proves
  // nothing, because the peer may be dead.
  void note(User& user, std::uint32_t arrived_bytes, std::uint32_t lost_bytes,
            std::uint64_t now_ns) noexcept;

 private:
  static constexpr std::uint32_t kInitialBytes = 64 << 10;
  static constexpr double kUsualTolerance = 0.025;

  // The time in which each user sends about one share.
  struct Round {
    std::uint32_t number = 1;
    std::uint64_t start_ns = 0;
    std::uint32_t users = 0;
    std::uint32_t lossy_users = 0;
    std::uint64_t arrived_bytes = 0;
    std::uint64_t lost_bytes = 0;

    double loss() const noexcept {
      return static_cast<double>(lost_bytes) / static_cast<double>(arrived_bytes + lost_bytes);
    }
  };
  // The rate at which the users' data arrives, in bytes per second.
  struct Throughput {
    void add(std::uint32_t arrived_bytes, std::uint64_t now_ns) noexcept;

    double latest = 0;
    double peak = 0;
    std::uint64_t start_ns = 0;  // of the current interval
    std::uint64_t bytes = 0;     // in that interval
  };

  std::uint32_t users() const noexcept { return std::max(active_, recent_users_); }
  double fair_bytes() const noexcept { return window_bytes_ / std::max(users(), kMinUsers); }
  std::uint32_t share_in_crowd(const User& user) const noexcept;
  bool is_loss_shared() const noexcept;
  bool is_round_over() const noexcept;
  void begin_round(std::uint64_t now_ns) noexcept;
  void grow() noexcept;
  void shrink(std::uint64_t now_ns) noexcept;
  void end_congestion() noexcept;

  double window_bytes_ = kInitialBytes;
  double gain_ = 0;                     // by which the window grows in a round while congested
  double tolerance_ = kUsualTolerance;  // the loss that does not count as congestion
  Round round_;
  Throughput throughput_;
  double peak_window_bytes_ = 0;  // since the link became congested
  std::uint64_t shrunk_ns_ = 0;
  std::uint32_t active_ = 0;
  // While the link is congested, these are the users of the previous round. They include those that
  // send only single datagrams, and so are never expected.
  std::uint32_t recent_users_ = 0;
  std::uint16_t reduction_count_ = 0;
  bool is_congested_ = false;
};

}  // namespace sluice::agentlib
