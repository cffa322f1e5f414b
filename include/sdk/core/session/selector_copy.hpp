// Copies an agent's selectors to its next router before a planned move, so that the agent misses no
// record. The parts travel with standby registrations. Has no sockets and no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "sdk/core/session/selectors.hpp"

namespace sluice::agentlib {

class SelectorCopy {
 public:
  // The copy ends at `limit_ns`, or when the router has not answered for longer than a publisher's
  // lease can delay it.
  SelectorCopy(agent::SelectorSync selectors, std::uint64_t limit_ns, std::uint64_t now_ns)
      : sync_(std::move(selectors)), limit_ns_(limit_ns), answered_ns_(now_ns) {
    sync_.restart();
  }

  bool is_complete() const noexcept { return limit_ns_ != 0 && !sync_.has_work(); }
  bool has_ended(std::uint64_t now_ns) const noexcept {
    return is_complete() || now_ns >= std::min(limit_ns_, answered_ns_ + (2 * kNsPerSecond));
  }
  std::uint64_t next_ns() const noexcept { return due_ns_; }

  // Call this at next_ns(). The arguments are those of Selectors::next().
  const Selectors::Request& next(std::size_t room, std::uint32_t& sequence, std::uint64_t now_ns) {
    if (!part_) part_ = Selectors::request_for(sync_, room, ++sequence);
    due_ns_ = now_ns + (200 * kNsPerMs);
    return *part_;
  }
  // Returns whether the reply has confirmed a part.
  bool take(const RegisterReply& reply, std::uint32_t sequence, std::uint64_t now_ns) {
    if (!part_ || part_->sequence != sequence) return false;
    part_.reset();
    answered_ns_ = due_ns_ = now_ns;
    if (reply.standby && reply.selectors && sync_.answered(*reply.selectors)) return true;
    limit_ns_ = 0;
    return false;
  }

 private:
  agent::SelectorSync sync_;
  std::optional<Selectors::Request> part_;  // that is not answered yet
  std::uint64_t limit_ns_;                  // 0 once the router has refused a part
  std::uint64_t answered_ns_;
  std::uint64_t due_ns_ = 0;
};

}  // namespace sluice::agentlib
