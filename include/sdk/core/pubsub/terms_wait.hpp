// Decides when a publisher waits for the router to renew its permission to batch records, which
// lasts for only 100 ms. Without it, each record needs its own call for each subscriber. Thousands
// of such calls cost many times as much as their batches, and delay the renewal further. After a
// limited number of them, records that could share a message therefore wait briefly. Has no clock;
// one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class TermsWait {
 public:
  static constexpr std::size_t kMaxSingles = 256;
  static constexpr std::uint64_t kMaxWaitNs = 200 * kNsPerMs;

  // `permitted_until_ns` is 0 if the router has not permitted batches.
  bool must_wait(std::uint64_t permitted_until_ns, std::uint64_t now_ns) noexcept {
    if (now_ns < permitted_until_ns) {
      *this = {};
      is_renewal_likely_ = true;
    }
    if (permitted_until_ns == 0) is_renewal_likely_ = false;
    if (!is_renewal_likely_ || singles_ < kMaxSingles) return false;
    if (!end_ns_) end_ns_ = now_ns + kMaxWaitNs;
    return now_ns < *end_ns_;
  }
  // Counts a call whose record could have shared a message with the next one.
  void count_call() noexcept { ++singles_; }

 private:
  // This is false for a router that is too distant for its permission to arrive in time.
  bool is_renewal_likely_ = false;
  // The calls since the permission expired.
  std::size_t singles_ = 0;
  std::optional<std::uint64_t> end_ns_;
};

}  // namespace sluice::agentlib
