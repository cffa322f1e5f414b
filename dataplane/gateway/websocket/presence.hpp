// Decides whether a WebSocket client is still there, so that the gateway does not confirm messages
// for one that is suspended or has lost its network. It uses WebSocket pings. A program with one
// thread answers none while it computes, so a client is absent only if its host is silent too. Use
// it from one thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "dataplane/gateway/common/clock.hpp"

namespace sluice::gateway {

class ClientPresence {
 public:
  struct Actions {
    std::function<void()> send_ping;
    std::function<bool()> is_host_responsive;
    std::function<void(bool is_absent)> on_change;
  };

  ClientPresence(Clock& clock, Actions actions)
      : actions_(std::move(actions)), timer_(clock, [this] { handle_timeout(); }) {}

  // Call this for any input from the client, and once to start.
  void handle_input() {
    timer_.after(kOverdueNs);
    if (std::exchange(state_, State::kPresent) >= State::kOverdue) actions_.on_change(false);
  }
  // Call this with the number of messages that the client's agent has accepted or refused so far.
  void set_arrivals(std::uint64_t count) {
    if (std::exchange(arrivals_, count) == count) return;
    if (state_ >= State::kOverdue && actions_.is_host_responsive()) handle_input();
    if (state_ == State::kPresent) {
      state_ = State::kAwaited;
      timer_.after(kQuietNs);
    } else if (state_ == State::kOverdue) {
      state_ = State::kAbsent;
      actions_.send_ping();
    }
  }

 private:
  static constexpr std::uint64_t kQuietNs = kNsPerSecond;
  static constexpr std::uint64_t kPingTimeoutNs = 3 * kNsPerSecond;
  static constexpr std::uint64_t kOverdueNs = 15 * kNsPerSecond;  // Keepalives come every 10 s.

  enum class State : std::uint8_t {
    kPresent,
    kAwaited,  // A message has arrived since the client's last input.
    kPinged,
    kOverdue,  // The client counts as absent, and is pinged as soon as a message arrives.
    kAbsent,
  };

  void handle_timeout() {
    if (state_ == State::kAwaited) {
      state_ = State::kPinged;
      timer_.after(kPingTimeoutNs);
      actions_.send_ping();
    } else if (actions_.is_host_responsive()) {
      handle_input();
    } else {
      state_ = state_ == State::kPinged ? State::kAbsent : State::kOverdue;
      actions_.on_change(true);
    }
  }

  Actions actions_;
  Timer timer_;
  std::uint64_t arrivals_ = 0;
  State state_ = State::kPresent;
};

}  // namespace sluice::gateway
