// The longest round trip that a caller has measured to a replica whose answer came too late. Offers
// wait for that replica, or nearer ones would win all of its calls. The router's own figure arrives
// only with a full registration, and covers only the links between routers. Has no clock; one
// thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/base/clock.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agentlib {

class DistantReplica {
 public:
  // Stores a sample, capped at 1 s, unless another replica has a longer one. It is valid for
  // kLifetimeNs. A sample below kNearNs means that no replica is distant.
  void measured(const Id& replica, std::uint64_t sample_ns, std::uint64_t now_ns) noexcept {
    if (replica != replica_ && sample_ns < round_trip_ns(now_ns)) return;
    replica_ = replica;
    round_trip_ns_ = std::min(sample_ns, kNsPerSecond);
    until_ns_ = sample_ns < kNearNs ? 0 : now_ns + kLifetimeNs;
  }
  // Returns whether this replica is the one that is currently known as distant.
  bool is(const Id& replica, std::uint64_t now_ns) const noexcept {
    return now_ns < until_ns_ && replica == replica_;
  }
  // Returns 0 if no distant replica is known.
  std::uint64_t round_trip_ns(std::uint64_t now_ns) const noexcept {
    return now_ns < until_ns_ ? round_trip_ns_ : 0;
  }

 private:
  static constexpr std::uint64_t kNearNs = 25 * kNsPerMs;  // The usual wait covers this twice.
  static constexpr std::uint64_t kLifetimeNs = 60 * kNsPerSecond;

  Id replica_;
  std::uint64_t round_trip_ns_ = 0;
  std::uint64_t until_ns_ = 0;  // when the sample expires, or 0 if its replica is near
};

}  // namespace sluice::agentlib
