#include "sdk/core/engine/transport/refusals.hpp"

namespace sluice::agentlib {

void Refusals::refuse(const Id& to, FrameView frame, RefuseReason reason, Counter counter,
                      std::uint16_t type) {
  tally_.count(counter);
  if (is_full()) return;
  push({.to = to,
        .transfer = frame.transfer(),
        .heard = static_cast<std::uint32_t>(frame.incarnation()),
        .packet = frame.packet(),
        .reason = reason,
        .type = type});
}

void Refusals::refuse(const Id& to, FrameView frame, RefuseReason reason) {
  refuse(to, frame, reason,
         reason == RefuseReason::kBusy ? Counter::kRefusedFull : Counter::kRefusedOther);
}

void Refusals::supersede(const Id& to, FrameView frame, std::uint64_t later_incarnation) {
  tally_.count(Counter::kRefusedOther);
  if (is_full()) return;
  push({.to = to,
        .transfer = later_incarnation,
        .heard = static_cast<std::uint32_t>(frame.incarnation()),
        .packet = frame.packet(),
        .reason = RefuseReason::kSuperseded});
}

void Refusals::deny(const Id& to, FrameView frame, std::uint16_t why) {
  // Agents that cannot seal may be of a release that ignores the reason kDenied.
  refuse(to, frame, why == denied_type::kClear ? RefuseReason::kNoKey : RefuseReason::kDenied,
         Counter::kRefusedCaller, why);
}

}  // namespace sluice::agentlib
