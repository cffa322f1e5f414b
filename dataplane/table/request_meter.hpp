// Limits the requests that the workers pass to the control plane. Agents that the router knows go
// first: newcomers get what those leave, but at least an eighth. Within each of the two, parties
// have fair shares. It also works out when a newcomer that was refused should come back. Any
// thread; the caller supplies the time, in any unit. All accesses are relaxed, because a lost
// update only makes an estimate slightly too low.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

#include "dataplane/table/party.hpp"
#include "sluice/base/fair_share.hpp"

namespace sluice::dataplane {

// Gives those who must wait one turn after the other, so that they come back at the rate at which
// they can be served. All stand in one line, which uses the whole rate however unequal the parties
// are. Each party also has a line of its own, with an equal part of the rate, and waits at most
// twice as long as that says: a flood makes the common line long, but not that of another party.
class WaitingLines {
 public:
  static constexpr std::uint32_t kLeastMs = 100;
  static constexpr std::uint32_t kMostMs = 60'000;
  static constexpr std::uint32_t kKnownMs = 500;  // agents that the router knows join no line

  // Returns the milliseconds until the next turn of the party.
  std::uint32_t join(std::uint32_t party, std::uint64_t per_second, std::uint64_t now_ns) noexcept {
    constexpr std::uint64_t kMs = 1'000'000;
    // The clocks of the workers differ slightly, and the wall clock can be set back.
    const std::uint64_t counted_ns = counted_ns_.load(kRelaxed);
    if (std::max(now_ns, counted_ns) - std::min(now_ns, counted_ns) >= kLeastMs * kMs) {
      counted_ns_.store(now_ns, kRelaxed);
      const auto is_waiting = [&](const auto& end) { return end.load(kRelaxed) > now_ns; };
      lines_.store(static_cast<std::uint64_t>(std::ranges::count_if(end_ns_, is_waiting)),
                   kRelaxed);
    }
    auto& end_ns = end_ns_[party % end_ns_.size()];
    if (end_ns.load(kRelaxed) <= now_ns) lines_.fetch_add(1, kRelaxed);
    constexpr std::uint64_t kLongestNs = (kMostMs - kLeastMs) * kMs;
    const auto take_turn = [&](std::atomic<std::uint64_t>& line, std::uint64_t lines) {
      std::uint64_t end = std::max(line.load(kRelaxed), now_ns);
      if (end - now_ns < kLongestNs) {
        end += lines * 1000 * kMs / std::max<std::uint64_t>(per_second, 1);
        line.store(end, kRelaxed);
      }
      return end - now_ns;
    };
    const std::uint64_t wait_ns =
        std::min(take_turn(common_end_ns_, 1),
                 2 * take_turn(end_ns, std::max<std::uint64_t>(lines_.load(kRelaxed), 1)));
    if (wait_ns >= kLongestNs)
      return kMostMs / 2 + scatter_ms_.fetch_add(kScatterStepMs, kRelaxed) % (kMostMs / 2);
    return static_cast<std::uint32_t>(kLeastMs + wait_ns / kMs);
  }

 private:
  static constexpr auto kRelaxed = std::memory_order_relaxed;
  // The golden section of kMostMs / 2, which spreads any number of turns evenly.
  static constexpr std::uint32_t kScatterStepMs = 18'541;

  std::atomic<std::uint64_t> common_end_ns_{0};
  std::atomic<std::uint64_t> lines_{0};  // that are not empty
  std::atomic<std::uint64_t> counted_ns_{0};
  std::atomic<std::uint32_t> scatter_ms_{0};
  std::array<std::atomic<std::uint64_t>, kAddressParties> end_ns_{};
};

class RequestMeter {
 public:
  // The largest burst is a tenth of the rate per second. The unit of time must not change.
  void set(std::uint64_t per_second, std::uint64_t ticks_per_second) noexcept {
    if (per_second == per_second_.load(kRelaxed)) return;
    ticks_per_second_.store(ticks_per_second, kRelaxed);
    divide(per_second, 0, 0);
    per_second_.store(per_second, kRelaxed);
  }

  bool allow(bool is_known, std::uint32_t party, std::uint64_t now) noexcept {
    advance_period(now);
    Class& of = is_known ? known_ : newcomers_;
    if (!of.rate.allow(now, [party] { return party; })) return false;
    of.passed.fetch_add(1, kRelaxed);
    return true;
  }

 private:
  static constexpr std::uint64_t kPeriodsPerSecond = 10;
  static constexpr auto kRelaxed = std::memory_order_relaxed;

  struct Class {
    std::atomic<std::uint64_t> passed{0};  // in this period
    FairRate rate;
  };

  // The first thread that notices the end of a period divides the limit for the next one.
  void advance_period(std::uint64_t now) noexcept {
    const std::uint64_t second = ticks_per_second_.load(kRelaxed);
    std::uint64_t start = period_start_.load(kRelaxed);
    if (now < start + second / kPeriodsPerSecond) return;
    if (!period_start_.compare_exchange_strong(start, now, kRelaxed)) return;
    const std::uint64_t ticks = std::max<std::uint64_t>(now - start, 1);
    divide(per_second_.load(kRelaxed), known_.passed.exchange(0, kRelaxed) * second / ticks,
           newcomers_.passed.exchange(0, kRelaxed) * second / ticks);
  }
  // `known` and `newcomers` are the rates of the last period.
  void divide(std::uint64_t limit, std::uint64_t known, std::uint64_t newcomers) noexcept {
    const std::uint64_t second = ticks_per_second_.load(kRelaxed);
    const std::uint64_t least = std::min(limit / 8 + 1, limit);
    const std::uint64_t burst = limit / 10 + 1;
    const std::uint64_t rest = std::max(limit - std::min(known, limit), least);
    known_.rate.set(limit - std::min(newcomers, limit / 8), burst, second);
    newcomers_.rate.set(rest, burst, second);
  }

  std::atomic<std::uint64_t> per_second_{0};
  std::atomic<std::uint64_t> ticks_per_second_{1};
  std::atomic<std::uint64_t> period_start_{0};
  Class known_;
  Class newcomers_;
};

}  // namespace sluice::dataplane
