// Records whether the first router has accepted the agent, and the reason if it has not. Standby
// registrations do not count. A move does not change the state until the next router replies.
// No I/O and no clock; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "sluice/base/error.hpp"

namespace sluice::agentlib {

class RegistrationState {
 public:
  bool is_registered() const noexcept {
    return std::holds_alternative<Registered>(state_) || std::holds_alternative<Repairing>(state_);
  }
  // Returns why the last registration failed. This is empty while the agent is registered.
  const std::optional<Error>& error() const noexcept { return error_; }
  // Returns whether the agent is refused only because a router has seen a later request under its
  // name.
  bool is_outdated() const noexcept {
    const auto* refused = std::get_if<Refused>(&state_);
    return refused != nullptr && refused->is_outdated;
  }
  // Returns how many registrations have been refused in total.
  std::uint64_t refusals() const noexcept { return refusals_; }
  // Returns true once after an acceptance that follows note_denied_message(). The caller must then
  // send its messages again.
  bool pop_repaired() noexcept { return std::exchange(is_repaired_, false); }

  void note_acceptance() noexcept {
    is_repaired_ = is_repaired_ || needs_repair();
    state_ = Registered{};
    error_.reset();
  }
  void note_refusal(Error error, bool is_outdated) {
    state_ = Refused{.is_outdated = is_outdated, .needs_repair = needs_repair()};
    error_ = std::move(error);
    ++refusals_;
  }
  // Call this when the router is too busy for a registration. A registered agent keeps its lease.
  void note_overload(Error error) {
    if (!is_registered()) error_ = std::move(error);
  }
  // Call this when the router has dropped a message because it does not know the sender's address.
  void note_denied_message() noexcept {
    if (is_registered()) state_ = Repairing{};
  }
  void forget_error() noexcept { error_.reset(); }

 private:
  // No router has accepted or refused the agent yet.
  struct Starting {};
  // The last registration was accepted.
  struct Registered {};
  // The agent is registered, but must register again because the router denies its messages, for
  // example after NAT has changed its port.
  struct Repairing {};
  // The last registration was refused, and the agent keeps trying.
  struct Refused {
    bool is_outdated;
    bool needs_repair;  // Messages have been denied since the last acceptance.
  };

  bool needs_repair() const noexcept {
    const auto* refused = std::get_if<Refused>(&state_);
    return refused != nullptr ? refused->needs_repair : std::holds_alternative<Repairing>(state_);
  }

  std::variant<Starting, Registered, Repairing, Refused> state_;
  std::optional<Error> error_;
  std::uint64_t refusals_ = 0;
  bool is_repaired_ = false;  // See pop_repaired().
};

}  // namespace sluice::agentlib
