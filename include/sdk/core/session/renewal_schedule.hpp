// Declares the part of the schedule of registrations that Tickets needs. RouterSelection implements
// it. Use it from one thread only.
#pragma once

#include <cstdint>

namespace sluice::agentlib {

class RenewalSchedule {
 public:
  // Returns a counter that grows whenever the routers need a signed registration again.
  virtual std::uint64_t changes() const noexcept = 0;
  // Returns a random time between `least` and `most` percent of `ns`. If the agent uses no jitter,
  // the result is the upper limit.
  virtual std::uint64_t between(std::uint64_t ns, std::uint64_t least,
                                std::uint64_t most) noexcept = 0;

 protected:
  ~RenewalSchedule() = default;
};

}  // namespace sluice::agentlib
