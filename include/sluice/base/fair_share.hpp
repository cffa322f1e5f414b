// Shares something between parties that is used up in order and cannot be taken back: the places of
// a ring, or the bucket of a rate limit. While half of it is free, everybody passes and nothing is
// counted. After that, the more a party has in it, the more must be free for it to get another
// place. So a party that is alone gets the whole rate and nearly all places, busy parties get equal
// parts, and there is always room for one that has little. Never allocates. FairShare is for one
// thread, whereas any number of threads can use a FairRate.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <cstdint>

namespace sluice {

// With several ranks, only a party's places of the same or a higher rank count against a new one.
// A party thus loses its lowest ranks first, but no rank gives it more than its share.
template <std::uint32_t kRanks>
class RankedShare {
 public:
  static constexpr std::uint32_t kParties = 1024;  // numbers that differ by this are one party

  // Whether parties are told apart. If not, admit() needs no valid party, but must still be called.
  static constexpr bool is_tight(std::uint64_t free, std::uint64_t capacity) noexcept {
    return free < std::min<std::uint64_t>(capacity / 2, kRemembered / 2);
  }

  // Whether a party that has `taken` places may have another. The square leaves room beside any
  // number of busy parties: 120 of 1024 places beside one, and 8 beside 256.
  static constexpr bool leaves_room(std::uint64_t taken, std::uint64_t free) noexcept {
    return taken * kSteepness < free * free;
  }

  // Returns whether the party may take one of the `free` places, and if so counts it as taken.
  bool admit(std::uint32_t party, std::uint64_t free, std::uint64_t capacity) noexcept {
    if (!settle(free, capacity)) return free != 0;
    if (!leaves_room(taken(party, 0), free)) return false;
    take(party, 0);
    return true;
  }

  // The steps of admit(), for callers that admit many at once. settle() forgets the places that
  // have been given back, and returns is_tight().
  bool settle(std::uint64_t free, std::uint64_t capacity) noexcept {
    const bool tight = is_tight(free, capacity);
    keep_newest(tight ? std::min<std::uint64_t>(capacity - free, kRemembered - 1) : 0);
    return tight;
  }
  std::uint32_t taken(std::uint32_t party, std::uint32_t rank) const noexcept {
    return taken_[party % kParties][rank];
  }
  void take(std::uint32_t party, std::uint32_t rank) noexcept {
    keep_newest(kRemembered - 1);
    const auto place = static_cast<std::uint16_t>(party % kParties * kRanks + rank);
    order_[(oldest_ + size_++) % kRemembered] = place;
    count(place, 1);
  }

 private:
  static constexpr std::uint32_t kRemembered = 1024;
  static constexpr std::uint64_t kSteepness = 16;

  void keep_newest(std::uint64_t places) noexcept {
    for (; size_ > places; --size_)
      count(order_[oldest_++ % kRemembered], -1);
  }
  void count(std::uint16_t place, int change) noexcept {
    for (std::uint32_t rank = 0; rank <= place % kRanks; ++rank) {
      std::uint16_t& taken = taken_[place / kRanks][rank];
      taken = static_cast<std::uint16_t>(taken + change);
    }
  }

  std::uint32_t oldest_ = 0;
  std::uint32_t size_ = 0;
  std::array<std::uint16_t, kRemembered> order_{};  // party and rank of the newest places
  // By party and rank: its places in order_ with at least that rank.
  std::array<std::array<std::uint16_t, kRanks>, kParties> taken_{};
};
using FairShare = RankedShare<1>;

// A rate limit whose bucket is shared in this way. A small bucket cannot keep room, so there each
// party may use the burst, and all together a few more, which later actions pay back. The caller
// supplies the time, in any unit.
//
// The bucket's level is stored as the time at which the bucket is full again, so one
// compare-and-swap admits an action, and a refusal writes nothing. All accesses are relaxed: a race
// can briefly miscount the share of a party, but the total only at the moment when the rate
// changes.
class FairRate {
 public:
  // Allows `burst` actions at once, and `per_second` in the long run; with a rate of 0, none at
  // all. The bucket starts full, and keeps its level when the limit changes.
  void set(std::uint64_t per_second, std::uint64_t burst, std::uint64_t ticks_per_second) noexcept {
    burst = per_second == 0 ? 0 : std::max<std::uint64_t>(burst, 1);
    if (burst_.load(kRelaxed) != burst) burst_.store(burst, kRelaxed);
    if (per_second == 0) return;
    const double interval = static_cast<double>(ticks_per_second) / static_cast<double>(per_second);
    if (interval_.load(kRelaxed) == interval) return;
    const double before = interval_.exchange(interval, kRelaxed);
    const double latest = latest_.load(kRelaxed);
    const double used = (full_at_.load(kRelaxed) - latest) / before;
    full_at_.store(latest + std::min(used, static_cast<double>(capacity_of(burst))) * interval,
                   kRelaxed);
  }

  // `party()` is called only when it matters, because it may need a look-up.
  template <class Party>
  bool allow(std::uint64_t now_ticks, const Party& party) noexcept {
    const std::uint64_t burst = burst_.load(kRelaxed);
    const std::uint64_t capacity = capacity_of(burst);
    const double interval = interval_.load(kRelaxed);
    for (double full_at = full_at_.load(kRelaxed);;) {
      // The caller may have read its clock long before another thread's last action.
      const double now = std::max(static_cast<double>(now_ticks), latest_.load(kRelaxed));
      const std::uint64_t used = round_up((full_at - now) / interval);
      if (used >= capacity) return false;
      const bool is_tight = capacity != burst || capacity - used < capacity / 2;
      Usage* usage = is_tight ? &usage_[party() % FairShare::kParties] : nullptr;
      const double own = is_tight ? usage->ticks_between(now, full_at) : 0;
      const std::uint64_t taken = round_up(own / interval);
      if (taken >= burst || !FairShare::leaves_room(taken, capacity - used)) return false;
      const double next = std::max(full_at, now) + interval;
      if (!full_at_.compare_exchange_weak(full_at, next, kRelaxed)) continue;
      latest_.store(now, kRelaxed);
      if (is_tight) {
        usage->fraction.store((own + interval) / std::max(next - now, interval), kRelaxed);
        usage->until.store(next, kRelaxed);
      }
      return true;
    }
  }

 private:
  static constexpr std::uint64_t kSmallBurst = 64;
  static constexpr std::uint64_t kOverdraft = 16;
  static constexpr auto kRelaxed = std::memory_order_relaxed;

  // A party has used `fraction` of the tokens that return to the bucket before `until`.
  struct Usage {
    std::atomic<double> fraction{0};
    std::atomic<double> until{0};

    double ticks_between(double from, double to) const noexcept {
      return fraction.load(kRelaxed) * std::max(std::min(until.load(kRelaxed), to) - from, 0.0);
    }
  };

  static constexpr std::uint64_t capacity_of(std::uint64_t burst) noexcept {
    return burst == 0 || burst >= kSmallBurst ? burst : burst + kOverdraft;
  }
  // The tolerance keeps rounding errors from costing the last action of a burst.
  static std::uint64_t round_up(double tokens) noexcept {
    constexpr double kTolerance = 0.01;
    return static_cast<std::uint64_t>(std::ceil(std::max(tokens - kTolerance, 0.0)));
  }

  std::atomic<double> interval_{1};  // ticks per action
  std::atomic<std::uint64_t> burst_{0};
  std::atomic<double> full_at_{0};
  std::atomic<double> latest_{0};  // the time of the last admitted action
  std::array<Usage, FairShare::kParties> usage_{};
};

}  // namespace sluice
