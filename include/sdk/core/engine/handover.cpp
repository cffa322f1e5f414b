// An agent passes its name to a successor, as when a client moves to another gateway. A message
// that meets silence during the switch could not be sent again, because it may have run. The agent
// therefore warns its peers first, and they send only offers until the successor answers.
#include <algorithm>
#include <vector>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

bool Engine::has_requests() const {
  const auto replies = [this](const auto& peer) { return is_sending(*peer.second, now_ns_); };
  return requests_.size() != 0 || std::ranges::any_of(peers_, replies);
}

void Engine::hand_over(std::uint64_t now_ns) {
  const std::uint64_t in_flight_ns = (50 * kNsPerMs) + (2 * router_.farthest_ns());
  defer_requests();
  drain(now_ns + in_flight_ns, now_ns);
  for (const auto& [id, peer] : peers_) {
    if (peer->incarnation == 0 || peer->missing_ns != 0) continue;
    refusals_.push({.to = id,
                    .heard = static_cast<std::uint32_t>(peer->incarnation),
                    .reason = RefuseReason::kBusy,
                    .type = busy_type::kLeaving});
  }
}

// The peer has rejected a piece of this one-way call, and has announced a successor.
void Engine::hold_for_successor(Peer& peer, const Call& refused, std::uint64_t now_ns) {
  peer.is_moving = true;
  // The peer accepts no record behind a rejected one. Those records must not wait for their own
  // refusals, or they could reach the successor first.
  const std::uint64_t first = refused.as<Sending>()->transfer;
  std::vector<Call*> calls;
  for (const auto& message : peer.sender.messages()) {
    Call* call = message->call;
    if (call == nullptr) continue;
    const bool follows = refused.options.records != 0 && call->options.records != 0 &&
                         (message->transfer == 0 || message->transfer > first) &&
                         message->doubt_ns == kNever;
    if (follows || call == &refused) calls.push_back(call);
  }
  for (Call* call : calls) {
    detach(*call);
    begin(*call, now_ns);
  }
}

}  // namespace sluice::agentlib
