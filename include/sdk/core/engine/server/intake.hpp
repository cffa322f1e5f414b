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

// How long a further message would wait for its handler. kNone is up to about 50 ms, and kShort is
// up to a second.
enum class Wait : std::uint8_t { kNone, kShort, kLong };

// Measures how fast a queue moves.
class Pace {
 public:
  // A longer wait is Wait::kLong, and a queue that stands still for this long is stalled.
  static constexpr std::uint64_t kLongNs = kNsPerSecond;
  static constexpr std::uint64_t kUnnoticedNs = 50 * kNsPerMs;  // A wait up to this is Wait::kNone.

  // `each_ns`: the time that a step is assumed to take until it is measured.
  explicit Pace(std::uint64_t each_ns) noexcept : each_ns_(each_ns) {}

  // Adds the steps so far to the estimate, and begins a new measurement. Call this when the queue
  // begins to form.
  void start(std::uint64_t now_ns) noexcept;
  // Call this when the queue moves by one entry.
  void step(std::uint64_t now_ns) noexcept {
    ++steps_;
    stepped_ns_ = now_ns;
  }
  // Returns for how long the queue has not moved. It also updates the estimate, once the current
  // measurement covers 10 ms.
  std::uint64_t still_ns(std::uint64_t now_ns) noexcept;
  // Estimates the wait for `steps` more steps. The first `hidden_ns` of it do not count.
  Wait wait(std::size_t steps, std::uint64_t now_ns, std::uint64_t hidden_ns = 0) noexcept;
  bool is_slow() const noexcept { return each_ns_ > kUnnoticedNs; }

 private:
  std::uint64_t each_ns_;  // the estimated time of one step
  // When the current measurement began.
  std::uint64_t since_ns_ = 0;
  std::uint64_t stepped_ns_ = 0;  // the time of the latest step or start()
  std::uint64_t steps_ = 0;       // the steps in the current measurement
};

// The messages that the program has not fetched. A program that fetches none of them for a while
// is stalled until it asks for an event again.
class Backlog {
 public:
  // Counts a message that has become ready. The first one starts a new measurement of the pace.
  void add(std::uint64_t now_ns) noexcept {
    if (size_++ != 0) return;
    pace_ = Pace(0);
    pace_.start(now_ns);
  }
  // Counts a message that the program has fetched.
  void fetch(std::uint64_t now_ns) noexcept {
    --size_;
    ++fetched_;
    fetched_ns_ = now_ns;
    pace_.step(now_ns);
    has_fetched_ = true;
  }
  // The program asks for a message, and must wait for one that is invited. This restarts the
  // measurement, so that the wait does not look like a stall.
  void hold(std::uint64_t now_ns) noexcept { pace_.start(now_ns); }
  // The program asks for a message, and there is none. Returns whether it has just become idle. In
  // that case, `window_` grows by the messages fetched, or falls to 1 if the program was slow.
  bool find_nothing(std::uint64_t now_ns) noexcept;
  // Subtracts messages that have left the queue without being fetched.
  void remove(std::size_t count) noexcept { size_ -= count; }
  // Ends a stall, and returns whether there was one.
  bool resume() noexcept { return std::exchange(is_stalled_, false); }
  bool empty() const noexcept { return size_ == 0; }
  // Returns whether the program has fetched nothing since it last asked in vain.
  bool is_idle() const noexcept { return fetched_ == 0; }
  bool is_stalled() const noexcept { return is_stalled_; }
  // Whether the program has needed long since its last message.
  bool is_slow(std::uint64_t now_ns) const noexcept {
    return now_ns > fetched_ns_ + Pace::kUnnoticedNs;
  }
  // Declares a stall if messages have not been fetched for `patience_ns_`, which resets `window_`
  // to 1. The patience doubles if nothing was fetched since the previous stall. Returns
  // is_stalled().
  bool watch(std::uint64_t now_ns) noexcept;
  // Estimates how long a new message would wait to be fetched. It is kLong during a stall.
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
  std::uint64_t fetched_ns_ = 0;  // when the program last fetched a message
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
  // Records when an offer was first refused. Refusals within 10 ms share one mark.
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
  // Expects one more message, and keeps all expectations for another second. With `may_wait`, the
  // message is taken even if no handler is free.
  void add(bool may_wait, std::uint64_t now_ns) noexcept {
    if (now_ns >= until_ns_) open_ = may_wait_ = 0;  // their senders have given up
    until_ns_ = now_ns + kNsPerSecond;
    ++open_;
    if (may_wait) ++may_wait_;
  }
  // Call this when a message arrives. Uses up one expectation, and returns whether it may wait.
  bool keep(std::uint64_t now_ns) noexcept {
    if (!is_open(now_ns)) return false;
    --open_;
    if (may_wait_ == 0) return false;
    --may_wait_;
    return true;
  }
  // Returns whether any message is still expected.
  bool is_open(std::uint64_t now_ns) const noexcept { return open_ != 0 && now_ns < until_ns_; }

 private:
  std::uint64_t until_ns_ = 0;  // when all expectations expire
  std::uint32_t open_ = 0;      // the number of expected messages
  std::uint32_t may_wait_ = 0;  // how many of them may wait for a handler
};

// The share of recent messages whose handler has failed, as a load. A member that fails at once
// would otherwise look idle, and policy least would prefer it.
class FailureLoad {
 public:
  void note(bool has_failed) noexcept { (has_failed ? failed_ : succeeded_) += 1; }
  // Returns the square of that share, scaled to 0 to 255. Call this regularly, because it also lets
  // the counts decay.
  std::uint32_t load(std::uint64_t now_ns) noexcept;

 private:
  double failed_ = 0;  // These counts of handler outcomes halve every second.
  double succeeded_ = 0;
  std::uint64_t faded_ns_ = 0;  // when the decay was last applied
};

}  // namespace sluice::agentlib
