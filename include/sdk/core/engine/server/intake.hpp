// The means by which an agent judges whether it can begin a message soon, and how busy it is. They
// have no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

// How long a further message would wait for its handler.
enum class Wait : std::uint8_t { kNone, kShort, kLong };

// Measures how fast a queue moves.
class Pace {
 public:
  static constexpr std::uint64_t kLongNs = kNsPerSecond;
  static constexpr std::uint64_t kUnnoticedNs = 50 * kNsPerMs;

  // `each_ns`: the time that a step is assumed to take until it is measured.
  explicit Pace(std::uint64_t each_ns) noexcept : each_ns_(each_ns) {}

  // Call this when the queue begins to form.
  void start(std::uint64_t now_ns) noexcept;
  void step(std::uint64_t now_ns) noexcept {
    ++steps_;
    stepped_ns_ = now_ns;
  }
  // For how long the queue has not moved.
  std::uint64_t still_ns(std::uint64_t now_ns) noexcept;
  // Estimates the wait for `steps` more steps. The first `hidden_ns` of it do not count.
  Wait wait(std::size_t steps, std::uint64_t now_ns, std::uint64_t hidden_ns = 0) noexcept;
  bool is_slow() const noexcept { return each_ns_ > kUnnoticedNs; }

 private:
  std::uint64_t each_ns_;
  // When the current measurement began.
  std::uint64_t since_ns_ = 0;
  std::uint64_t stepped_ns_ = 0;
  std::uint64_t steps_ = 0;
};

// The messages that the program has not fetched. A program that fetches none of them for a while
// is stalled until it asks for an event again.
class Backlog {
 public:
  void add(std::uint64_t now_ns) noexcept {
    if (size_++ != 0) return;
    pace_ = Pace(0);
    pace_.start(now_ns);
  }
  void fetch(std::uint64_t now_ns) noexcept {
    --size_;
    ++fetched_;
    fetched_ns_ = now_ns;
    pace_.step(now_ns);
    has_fetched_ = true;
  }
  // The program asks for a message, and must wait for one that is invited.
  void hold(std::uint64_t now_ns) noexcept { pace_.start(now_ns); }
  // The program asks for a message, and there is none. Returns whether it has just become idle.
  bool find_nothing(std::uint64_t now_ns) noexcept;
  void remove(std::size_t count) noexcept { size_ -= count; }
  // Returns whether the program was stalled.
  bool resume() noexcept { return std::exchange(is_stalled_, false); }
  bool empty() const noexcept { return size_ == 0; }
  bool is_idle() const noexcept { return fetched_ == 0; }
  bool is_stalled() const noexcept { return is_stalled_; }
  // Whether the program has needed long since its last message.
  bool is_slow(std::uint64_t now_ns) const noexcept {
    return now_ns > fetched_ns_ + Pace::kUnnoticedNs;
  }
  // Notices a stall. Returns is_stalled().
  bool watch(std::uint64_t now_ns) noexcept;
  Wait wait(std::uint64_t now_ns) noexcept;
  // Whether a further request may be invited. Nobody knows how many threads a program has, so it
  // gets one when it is idle, and more at a time only after it has fetched some quickly.
  bool takes_more(std::size_t invited, std::uint64_t now_ns) noexcept {
    return (is_idle() || window_ > 1) && size_ + invited < window_ && wait(now_ns) == Wait::kNone;
  }

 private:
  Pace pace_{0};
  std::size_t size_ = 0;
  // How many messages may be invited or unfetched at a time.
  std::size_t window_ = 1;
  // How many messages the program has fetched since it was last idle.
  std::size_t fetched_ = 0;
  std::uint64_t fetched_ns_ = 0;
  // The program counts as stalled if it fetches nothing for this long.
  std::uint64_t patience_ns_ = Pace::kLongNs;
  bool is_stalled_ = false;
  // The program has fetched a message since its last stall.
  bool has_fetched_ = true;
};

// The offers of another agent that were turned away. Only for agents of release 0.2.0, whose offers
// do not state their age.
class RefusedOffers {
 public:
  void note(std::uint64_t transfer, std::uint64_t now_ns);
  // For how long an offer has been made at least. An agent numbers its offers in order, so a few
  // marks tell the age of all.
  std::uint64_t age_ns(std::uint64_t transfer, std::uint64_t now_ns) const noexcept;

 private:
  std::vector<std::pair<std::uint64_t, std::uint64_t>> marks_;  // highest transfer, and time
};

// The offers of another agent that were accepted, and whose messages are still to come.
class AcceptedOffers {
 public:
  // `may_wait`: the message is taken even if no handler is free.
  void add(bool may_wait, std::uint64_t now_ns) noexcept {
    if (now_ns >= until_ns_) open_ = may_wait_ = 0;  // their senders have given up
    until_ns_ = now_ns + kNsPerSecond;
    ++open_;
    if (may_wait) ++may_wait_;
  }
  // Call this when a message arrives. Returns whether it may wait.
  bool keep(std::uint64_t now_ns) noexcept {
    if (!is_open(now_ns)) return false;
    --open_;
    if (may_wait_ == 0) return false;
    --may_wait_;
    return true;
  }
  bool is_open(std::uint64_t now_ns) const noexcept { return open_ != 0 && now_ns < until_ns_; }

 private:
  std::uint64_t until_ns_ = 0;
  std::uint32_t open_ = 0;
  std::uint32_t may_wait_ = 0;
};

// The share of recent messages whose handler has failed, as a load. A member that fails at once
// would otherwise look idle, and policy least would prefer it.
class FailureLoad {
 public:
  void note(bool has_failed) noexcept { (has_failed ? failed_ : succeeded_) += 1; }
  // 0 to 255. Call this regularly: it also lets the past fade.
  std::uint32_t load(std::uint64_t now_ns) noexcept;

 private:
  double failed_ = 0;
  double succeeded_ = 0;
  std::uint64_t faded_ns_ = 0;
};

}  // namespace sluice::agentlib
