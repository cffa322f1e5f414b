#include "sdk/core/driver/publication.hpp"

#include <algorithm>
#include <exception>
#include <utility>

namespace sluice::agentlib {

Publication::Publication(Engine& engine, Options options)
    : engine_(engine),
      options_(std::move(options)),
      outcomes_(options_.agents.size(), {.reason = SLUICE_CLOSED,
                                         .delivered = SLUICE_MAYBE_DELIVERED,
                                         .text = "the agent was closed"}) {}

Publication::~Publication() {
  for (const auto& [call, index] : open_) {
    try {
      options_.count(-1);
      engine_.cancel(call, now_ns_);
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
      // There is no memory for the event, which nobody wants.
    }
  }
}

void Publication::advance(std::uint64_t now_ns) {
  // An agent that does not answer occupies its call until the timeout, so the window is large.
  constexpr std::size_t kMaxCalls = 256;
  constexpr std::size_t kMaxBytes = 64 << 20;
  const std::size_t window = std::min(kMaxBytes / (options_.payload.size() + 1), kMaxCalls);
  now_ns_ = now_ns;
  for (;; begin(next_++)) {
    while (!ended_.empty()) {
      Event event = ended_.pop();
      outcomes_[open_.extract(event.id).mapped()] = std::move(event.failure);
      options_.count(-1);
    }
    const bool has_room = open_.empty() || (open_.size() < window && options_.has_quota());
    if (!has_room || next_ == options_.agents.size()) return;
  }
}

void Publication::begin(std::size_t index) {
  if (now_ns_ >= options_.deadline_ns) {
    outcomes_[index] = {.reason = SLUICE_TIMEOUT,
                        .retryable = true,
                        .text = "the call timed out before the record could be sent to this agent"};
    return;
  }
  const std::uint64_t call = engine_.submit({.to = {.id = options_.agents[index]},
                                             .payload = Payload::borrow(options_.payload),
                                             .flags = options_.flags,
                                             .deadline_ns = options_.deadline_ns,
                                             .priority = options_.priority,
                                             .trace = options_.trace,
                                             .events = &ended_},
                                            now_ns_);
  open_.emplace(call, index);
  options_.count(1);
}

}  // namespace sluice::agentlib
