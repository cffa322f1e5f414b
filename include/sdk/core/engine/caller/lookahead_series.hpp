// Follows the series of eager and repeatable calls on each route, to tell whether a lookahead offer
// is worthwhile, and whether one has found another live replica. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "sdk/core/engine/caller/offer.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

class LookaheadSeries {
 public:
  // Returns whether a call that may look ahead follows another one so soon that a third is likely.
  // The next call continues the series if it comes before `until_ns`.
  bool continue_series(const OfferRoute& route, std::uint64_t until_ns, std::uint64_t now_ns) {
    if (series_.size() > kMaxRoutes) series_.clear();
    return now_ns < std::exchange(series_[route].until_ns, until_ns);
  }
  // Notes that a replica has accepted a lookahead offer.
  void note_acceptance(const OfferRoute& route, const Id& replica, std::uint64_t now_ns) {
    Series& series = series_[route];
    series.replica = replica;
    series.accepted_ns = now_ns;
  }
  // Returns whether the latest such acceptance came after that time, and from another replica.
  bool has_alternative(const OfferRoute& route, const Id& replica, std::uint64_t since_ns) const {
    const auto known = series_.find(route);
    return known != series_.end() && known->second.replica != replica &&
           known->second.accepted_ns > since_ns;
  }

 private:
  static constexpr std::size_t kMaxRoutes = 1024;  // Beyond this, all are forgotten.

  struct Series {
    std::uint64_t until_ns = 0;
    Id replica;  // It has accepted the latest lookahead offer, at `accepted_ns`.
    std::uint64_t accepted_ns = 0;
  };

  std::map<OfferRoute, Series> series_;
};

}  // namespace sluice::agentlib
