// Chooses the timestamps of an agent's requests. Routers accept only increasing ones within 30 s of
// their own clock, so timestamps keep increasing when the clock is set back, but a time that the
// router cannot have accepted is forgotten. It does no I/O and reads no clock. Use it from one
// thread only.
#pragma once

#include <algorithm>
#include <cstdint>

#include "sluice/agent/auth.hpp"

namespace sluice::agent {

class RequestClock {
 public:
  // Returns the timestamp for the next request. `clock_ns` is this host's Unix time.
  std::uint64_t stamp(std::uint64_t clock_ns) noexcept {
    clock_ns_ = clock_ns;
    return last_ns_ = std::max(last_ns_ + 1, clock_ns);
  }

  std::uint64_t last_ns() const noexcept { return last_ns_; }

  // Call this for each reply with BAD_TIME, with the reply's timestamp and its field `accepted_ns`.
  // Returns whether the request can succeed if it is repeated now.
  bool refused(std::uint64_t router_ns, std::uint64_t accepted_ns) noexcept {
    // Replies have no MAC, so none may make the agent sign a time far in the future.
    if (accepted_ns != 0 && accepted_ns <= clock_ns_ + 2 * kTimestampWindowNs) {
      last_ns_ = std::max(last_ns_, accepted_ns);
      if (!is_ahead(last_ns_, router_ns)) return true;
    }
    if (!is_ahead(last_ns_, router_ns)) return false;
    last_ns_ = 0;
    return !is_ahead(clock_ns_, router_ns) && !is_ahead(router_ns, clock_ns_);
  }

 private:
  static bool is_ahead(std::uint64_t time_ns, std::uint64_t of_ns) noexcept {
    return time_ns > of_ns && time_ns - of_ns > kTimestampWindowNs;
  }

  std::uint64_t last_ns_ = 0;
  std::uint64_t clock_ns_ = 0;  // This was the host's time at the last request.
};

}  // namespace sluice::agent
