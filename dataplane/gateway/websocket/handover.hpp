// Runs the gateway's side of a planned move. It winds down a connection whose client is ready at
// another gateway, without losing or reordering a message. The successor is the agent that takes
// over the name there. The manual's gateway protocol page describes the states. Use it from one
// thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "dataplane/gateway/common/clock.hpp"

namespace sluice::gateway {

class ClientAgent;

class ClientHandover {
 public:
  enum class State : std::uint8_t {
    kNone,
    kFinishing,  // Open calls finish, and messages to the name are served as usual.
    kReleasing,  // The client has the backlog, so the requests behind it can finish.
    kRefusing,   // Senders wait for the successor, and the last messages arrive.
    kDone,
  };

  // `wake` must lead to a call of advance().
  ClientHandover(Clock& clock, std::function<void()> wake)
      : clock_(clock), timer_(clock, std::move(wake)) {}

  // A stand-in serves under a temporary name, which no successor takes over.
  void begin(bool is_stand_in) noexcept;
  // Aims to finish within `ns`. In the second half of that time, new requests wait at their
  // senders, because overlapping requests would keep the name here.
  void hurry(std::uint64_t ns) noexcept;
  // Works like hurry(), for a gateway that stops after `ns`. Shortly before then, the handover
  // stops waiting for open calls.
  void limit(std::uint64_t ns) noexcept;
  // Moves to the next state if possible, and returns whether it has. `has_calls` says that the
  // client is handling a request or waiting for a reply.
  bool advance(ClientAgent& agent, bool has_calls);

  State state() const noexcept { return state_; }
  bool has_begun() const noexcept { return state_ != State::kNone; }
  // Returns whether the client now schedules the one-way messages itself.
  bool has_released() const noexcept { return state_ >= State::kReleasing; }

 private:
  State next_state(ClientAgent& agent, bool has_calls);

  Clock& clock_;
  Timer timer_;
  State state_ = State::kNone;
  bool is_stand_in_ = false;
  // New requests wait at their senders between these two times.
  std::uint64_t defers_from_ns_ = kNever;
  std::uint64_t defers_until_ns_ = kNever;
  // A request whose timeout expires by this time is served, because it might not outlast the wait.
  std::uint64_t serves_until_ns_ = 0;
  // Open calls delay the handover until this time, so that an endless one cannot cost other
  // messages.
  std::uint64_t calls_until_ns_ = kNever;
};

}  // namespace sluice::gateway
