// Knows whether routers still choose this replica. An operator drains a replica at its router,
// which does not tell the replica. Recent offers from routers show that it is in rotation, and
// otherwise the Driver asks the router. Has no clock; one thread.
#pragma once

#include <array>
#include <cstdint>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class Rotation {
 public:
  enum class State : std::uint8_t { kIn, kDrained, kUnknown };

  // An offer, or the router's answer, is evidence for this long.
  static constexpr std::uint64_t kFreshNs = 250 * kNsPerMs;

  // `capability` is the first 7 bytes of its id, or 0 for a call by name.
  State state(std::uint64_t capability, std::uint64_t now_ns) const noexcept {
    const Routed& routed = routed_[capability % routed_.size()];
    if (capability == 0 || (routed.capability == capability && now_ns < routed.until_ns))
      return State::kIn;
    return now_ns < answer_until_ns_ ? answer_ : State::kUnknown;
  }
  // Call this for each offer for which a router has chosen this replica.
  void note_routed(std::uint64_t capability, std::uint64_t now_ns) noexcept {
    routed_[capability % routed_.size()] = {capability, now_ns + kFreshNs};
  }

  void request_answer() noexcept { needs_answer_ = true; }
  bool needs_answer() const noexcept { return needs_answer_; }
  void set_answer(bool is_drained, std::uint64_t until_ns) noexcept {
    answer_ = is_drained ? State::kDrained : State::kIn;
    answer_until_ns_ = until_ns;
    needs_answer_ = false;
  }

 private:
  struct Routed {
    std::uint64_t capability = 0;
    std::uint64_t until_ns = 0;
  };

  std::array<Routed, 4> routed_;  // A collision costs only a question to the router.
  // An engine that never gets an answer stays in rotation.
  State answer_ = State::kIn;
  std::uint64_t answer_until_ns_ = UINT64_MAX;
  bool needs_answer_ = false;
};

}  // namespace sluice::agentlib
