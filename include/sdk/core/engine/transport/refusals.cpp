#include "sdk/core/engine/transport/refusals.hpp"

namespace sluice::agentlib {

void Refusals::refuse(const Id& to, FrameView frame, RefuseReason reason, Counter counter,
                      std::uint16_t type) {
  tally_.count(counter);
  if (!is_full()) push(refusal_of(to, frame, reason, type));
}

void Refusals::refuse(const Id& to, FrameView frame, RefuseReason reason) {
  refuse(to, frame, reason,
         reason == RefuseReason::kBusy ? Counter::kRefusedFull : Counter::kRefusedOther);
}

void Refusals::postpone(const Id& to, FrameView frame, Counter counter) {
  tally_.count(counter);
  Refusal refusal = refusal_of(to, frame, RefuseReason::kBusy);
  refusal.is_at_work = true;
  if (!is_full()) push(refusal);
}

void Refusals::supersede(const Id& to, FrameView frame, std::uint64_t later_incarnation) {
  tally_.count(Counter::kRefusedOther);
  Refusal refusal = refusal_of(to, frame, RefuseReason::kSuperseded);
  refusal.transfer = later_incarnation;
  if (!is_full()) push(refusal);
}

void Refusals::deny(const Id& to, FrameView frame, std::uint16_t why) {
  // Agents that cannot seal may be of a release that ignores the reason kDenied.
  refuse(to, frame, why == denied_type::kClear ? RefuseReason::kNoKey : RefuseReason::kDenied,
         Counter::kRefusedCaller, why);
}

}  // namespace sluice::agentlib
