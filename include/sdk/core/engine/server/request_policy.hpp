// The rules in which the server treats some requests differently. Only the job option selects other
// rules than the default ones. Plain values; any thread.
#pragma once

#include "sdk/core/engine/common/datagram.hpp"

namespace sluice::agentlib {

struct RequestPolicy {
  // The request is accepted only if its handler can start at once, even if it names this agent.
  bool needs_free_slot = false;
  // An unstarted request may go back to its sender, even if no other replica could take it.
  bool is_always_returnable = false;
  // During a drain, a handler's error without a code is sent as error_type::kClosed.
  bool blames_errors_on_drain = false;
};

// The policy for the attempts of jobs. An attempt's time limit runs from its acceptance, so it must
// not wait at a worker. The daemon schedules retries, and does not count a shutdown as a failure.
inline constexpr RequestPolicy kJobPolicy{
    .needs_free_slot = true, .is_always_returnable = true, .blames_errors_on_drain = true};

// Returns kJobPolicy for a message with the job option, and otherwise the default policy.
inline RequestPolicy policy_of(const Message& message) noexcept {
  return message.job != nullptr ? kJobPolicy : RequestPolicy();
}

// Sets a sender's policy to kJobPolicy if this fragment has the job option, and never resets it.
// Offers and later fragments lack the option, so the policy must hold for the sender as a whole.
// That is correct because the agents of sluice-jobs that send jobs send nothing else.
inline void update_sender_policy(RequestPolicy& policy, const Received& in) noexcept {
  if (in.header.size() > kEnvelopeBytes && find_job(in.header)) policy = kJobPolicy;
}

}  // namespace sluice::agentlib
