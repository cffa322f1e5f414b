// Logs the expired passes that the gateway rejects, and remembers their services for the metric
// that `sluice status` reads. The router never sees these passes, so their claims are unverified
// and both the log and the memory are bounded. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "dataplane/gateway/common/clock.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::gateway {

class ExpiredPasses {
 public:
  explicit ExpiredPasses(const Clock& clock) : clock_(clock) {}

  void note_rejected(const agent::PassClaims& pass);
  void note_accepted(const agent::PassClaims& pass) {
    if (!services_.empty()) services_.erase({pass.tenant, pass.service});
  }
  // Counts the services that were rejected in the last five minutes and not accepted since.
  std::size_t services() const;

 private:
  struct Rejection {
    std::uint64_t forget_ns = 0;
    std::uint64_t next_line_ns = 0;  // The service is not logged again before this time.
  };

  const Clock& clock_;
  RateLimit lines_{10, 10 * kNsPerSecond};
  // The key is the tenant and the service's name.
  std::map<std::pair<std::uint32_t, std::string>, Rejection> services_;
};

}  // namespace sluice::gateway
