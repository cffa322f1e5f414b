// Copies an agent's selectors to its next router before a planned move, so that the agent misses no
// record. The parts travel with standby registrations, and the copy may take any time as long as it
// makes progress. Has no sockets and no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "sdk/core/session/selectors.hpp"

namespace sluice::agentlib {

class SelectorCopy {
 public:
  enum class State : std::uint8_t {
    kCopying,
    kComplete,
    kRefused,      // The router accepts the agent, but not its selectors.
    kUnavailable,  // The router is silent, or refuses the agent.
  };

  SelectorCopy(std::size_t router, agent::SelectorSync selectors, std::uint64_t now_ns)
      : router_(router), sync_(std::move(selectors)), progress_ns_(now_ns) {
    sync_.restart();
  }

  std::size_t router() const noexcept { return router_; }
  const agent::SelectorSync& selectors() const noexcept { return sync_; }
  // Returns whether the router has stored at least one part.
  bool has_begun() const noexcept { return has_begun_; }
  State state(std::uint64_t now_ns) const noexcept {
    if (!sync_.has_work()) return State::kComplete;
    return has_failed_ || now_ns >= progress_ns_ + kPatienceNs ? failure_ : State::kCopying;
  }
  // Adds to a complete copy what the program has changed since the copy began.
  void catch_up(agent::SelectorSync wanted) {
    wanted.continue_from(sync_);
    sync_ = std::move(wanted);
  }
  std::uint64_t next_ns() const noexcept { return due_ns_; }

  // Returns the part to send, which is repeated until it is answered. Call this at next_ns(). The
  // arguments are those of Selectors::next().
  const Selectors::Request& next(std::size_t room, std::uint32_t& sequence, std::uint64_t now_ns) {
    if (!part_) part_ = Selectors::request_for(sync_, room, ++sequence);
    due_ns_ = now_ns + (200 * kNsPerMs);
    return *part_;
  }
  // Handles the reply to the last part. Returns false if the reply belongs to another request.
  bool take(const RegisterReply& reply, std::uint32_t sequence, std::uint64_t now_ns) {
    if (!part_ || part_->sequence != sequence) return false;
    part_.reset();
    failure_ = reply.is_ok() ? State::kRefused : State::kUnavailable;
    if (!reply.is_ok()) {
      has_failed_ = reply.leaving || !reply.error().retryable();
    } else if (!reply.standby || !reply.selectors) {
      has_failed_ = true;
    } else if (const Status stored = sync_.answered(*reply.selectors); !stored) {
      has_failed_ = !stored.error().retryable();
    } else {
      has_begun_ = true;
      failure_ = State::kUnavailable;
      progress_ns_ = due_ns_ = now_ns;
    }
    if (has_failed_) due_ns_ = now_ns;
    return true;
  }

 private:
  // The copy fails after this time without progress.
  static constexpr std::uint64_t kPatienceNs = 5 * kNsPerSecond;

  std::size_t router_;
  agent::SelectorSync sync_;
  std::optional<Selectors::Request> part_;  // The part that awaits its reply.
  std::uint64_t progress_ns_;  // When the copy began, or the router last stored a part.
  std::uint64_t due_ns_ = 0;
  State failure_ = State::kUnavailable;  // The result if there is no further progress.
  bool has_failed_ = false;
  bool has_begun_ = false;
};

}  // namespace sluice::agentlib
