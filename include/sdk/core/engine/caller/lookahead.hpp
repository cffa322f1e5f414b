// Remembers the replicas that have accepted an offer for a call that the program has yet to make.
// Such an offer travels beside the previous call, so the next one needs only one round trip. The
// router still chooses every replica, which keeps weights and policies. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "sdk/core/engine/caller/offer.hpp"
#include "sdk/core/engine/common/fifo.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

class Lookahead {
 public:
  // An acceptance expires after this time, because the router may have removed its replica.
  static constexpr std::uint64_t kValidNs = 250 * kNsPerMs;

  struct Slot {
    Id replica;
    std::uint64_t incarnation = 0;
    std::uint64_t until_ns = 0;
  };
  struct Next {
    std::optional<Slot> slot;
    bool is_frequent = false;  // The previous call was recent, so another one is likely.
  };

  // Counts a call, and takes the oldest valid slot. `round_trip_ns` is what an offer may need.
  Next take(const OfferRoute& key, std::uint64_t round_trip_ns, std::uint64_t now_ns) {
    if (series_.size() > kMaxSeries) series_.clear();
    Series& series = series_[key];
    Next next{.slot = std::nullopt, .is_frequent = now_ns < series.until_ns};
    series.until_ns = now_ns + kValidNs + (2 * round_trip_ns);
    while (!series.slots.empty() && !next.slot)
      if (const Slot slot = series.slots.pop(); now_ns < slot.until_ns) next.slot = slot;
    return next;
  }
  void add(const OfferRoute& key, const Id& replica, std::uint64_t incarnation,
           std::uint64_t now_ns) {
    Series& series = series_[key];
    series.latest = {replica, incarnation, now_ns + kValidNs};
    if (series.slots.size() < kMaxSlots) series.slots.push(series.latest);
  }
  // Returns whether the latest acceptance came after that time, and from another replica.
  bool has_alternative(const OfferRoute& key, const Id& replica, std::uint64_t since_ns) const {
    const auto known = series_.find(key);
    return known != series_.end() && known->second.latest.replica != replica &&
           known->second.latest.until_ns > since_ns + kValidNs;
  }

 private:
  static constexpr std::size_t kMaxSeries = 1024;  // Beyond this, all are forgotten.
  static constexpr std::size_t kMaxSlots = 1024;   // for each series

  // The calls with one key.
  struct Series {
    std::uint64_t until_ns = 0;  // A call before this time continues the series.
    Fifo<Slot> slots;
    Slot latest;
  };

  std::map<OfferRoute, Series> series_;
};

}  // namespace sluice::agentlib
