#include "sdk/core/engine/transport/refusals.hpp"

namespace sluice::agentlib {

void Refusals::refuse(const Id& to, const Frame& frame, RefuseReason reason, Counter counter,
                      std::uint16_t type) {
  tally_.count(counter);
  if (is_full()) return;
  push({.to = to,
        .transfer = frame.transfer.get(),
        .heard = static_cast<std::uint32_t>(frame.incarnation.get()),
        .packet = frame.packet.get(),
        .reason = reason,
        .type = type});
}

void Refusals::refuse(const Id& to, const Frame& frame, RefuseReason reason) {
  refuse(to, frame, reason,
         reason == RefuseReason::kBusy ? Counter::kRefusedFull : Counter::kRefusedOther);
}

void Refusals::deny(const Id& to, const Frame& frame, std::uint16_t why) {
  // Agents that cannot seal may be of a release that ignores the reason kDenied.
  refuse(to, frame, why == denied_type::kClear ? RefuseReason::kNoKey : RefuseReason::kDenied,
         Counter::kRefusedCaller, why);
}

}  // namespace sluice::agentlib
