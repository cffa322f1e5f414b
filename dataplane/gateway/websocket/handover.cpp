#include "dataplane/gateway/websocket/handover.hpp"

#include <algorithm>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/websocket/offer_set.hpp"

namespace sluice::gateway {

void ClientHandover::begin(bool is_stand_in) noexcept {
  state_ = std::max(state_, State::kFinishing);
  is_stand_in_ = is_stand_in;
}

void ClientHandover::hurry(std::uint64_t ns) noexcept {
  if (calls_until_ns_ != kNever) return;
  defers_from_ns_ = clock_.now_ns() + (ns / 2);
  defers_until_ns_ = clock_.now_ns() + ns;
  serves_until_ns_ = defers_until_ns_ - std::min(2 * kNsPerSecond, ns / 4);
}

void ClientHandover::limit(std::uint64_t ns) noexcept {
  hurry(ns);
  calls_until_ns_ = serves_until_ns_;
}

bool ClientHandover::advance(ClientAgent& agent, bool has_calls) {
  const std::uint64_t now_ns = clock_.now_ns();
  if (state_ < State::kRefusing && !is_stand_in_) {
    agent.engine().defer_requests(now_ns >= defers_from_ns_ && now_ns < defers_until_ns_,
                                  serves_until_ns_);
  }
  const auto if_ahead = [now_ns](std::uint64_t ns) { return now_ns < ns ? ns : kNever; };
  timer_.at(
      std::min({if_ahead(defers_from_ns_), if_ahead(defers_until_ns_), if_ahead(calls_until_ns_)}));
  const State next = next_state(agent, has_calls);
  return std::exchange(state_, next) != next;
}

ClientHandover::State ClientHandover::next_state(ClientAgent& agent, bool has_calls) {
  agentlib::Engine& engine = agent.engine();
  const bool may_wait = clock_.now_ns() < calls_until_ns_;
  switch (state_) {
    case State::kFinishing:
      return has_calls && may_wait ? state_ : State::kReleasing;
    case State::kReleasing:
      if ((has_calls || engine.has_requests()) && may_wait) return state_;
      if (is_stand_in_) {
        agent.drain(kOwnDrainNs);
      } else {
        engine.options().close_timeout_ns = kOwnDrainNs;
        engine.hand_over(clock_.now_ns());
      }
      return State::kRefusing;
    case State::kRefusing:
      if (!engine.is_drained() || !agent.has_sent_all()) return state_;
      if (!is_stand_in_) agent.await_successor();
      return State::kDone;
    default:
      return state_;
  }
}

}  // namespace sluice::gateway
