// The gateway's side of a planned move: it winds up a connection whose client is ready elsewhere,
// without losing or reordering a message. The manual's gateway protocol page has the states. One
// thread.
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

  // A stand-in's name has no successor.
  void begin(bool is_stand_in) noexcept;
  // The name should have moved in so much time. In its second half, new requests wait at their
  // senders, because overlapping ones would hold the name here.
  void hurry(std::uint64_t ns) noexcept;
  // Like hurry(), but the gateway stops afterwards.
  void limit(std::uint64_t ns) noexcept;
  // Takes at most one step, and returns whether it has. `has_calls`: the client works on a request,
  // or waits for an answer.
  bool advance(ClientAgent& agent, bool has_calls);

  State state() const noexcept { return state_; }
  bool has_begun() const noexcept { return state_ != State::kNone; }
  // Whether the client schedules the one-way messages itself.
  bool has_released() const noexcept { return state_ >= State::kReleasing; }

 private:
  State next_state(ClientAgent& agent, bool has_calls);

  Clock& clock_;
  Timer timer_;
  State state_ = State::kNone;
  bool is_stand_in_ = false;
  std::uint64_t defers_from_ns_ = kNever;
  std::uint64_t defers_until_ns_ = kNever;
  std::uint64_t calls_until_ns_ = kNever;  // An endless call must not cost other messages.
};

}  // namespace sluice::gateway
