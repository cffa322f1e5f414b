// Records how each router has responded to registrations, and decides whether the agent is denied,
// so that its calls must fail. One refusal does not show that, because the lease may still be valid
// and another router may accept the agent. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/session/router_list.hpp"
#include "sluice/agent/refusal.hpp"

namespace sluice::agentlib {

class RouterResponses {
 public:
  explicit RouterResponses(std::size_t routers) : routers_(routers) {}
  void renumber(const RouterList& list) { list.renumber(routers_); }

  // Returns the number of consecutive registrations that this router has not answered.
  std::uint32_t unanswered(std::size_t router) const noexcept {
    return routers_[router].unanswered;
  }
  bool was_asked(std::size_t router) const noexcept { return routers_[router].was_asked; }
  // Call this for each registration or heartbeat that is sent.
  void asked(std::size_t router) noexcept {
    ++routers_[router].unanswered;
    routers_[router].was_asked = true;
  }
  void answered(std::size_t router) noexcept { routers_[router].unanswered = 0; }

  // Call these two for the replies to normal registrations, but not to standby registrations.
  void accepted() noexcept {
    for (Router& router : routers_)
      router.refusal.reset();
    was_accepted_ = true;
    is_source_denied_ = false;
  }
  void refused(std::size_t router, std::uint64_t status, const Error& error) {
    routers_[router].refusal.reset();
    if (!error.retryable()) routers_[router].refusal = Refused{status, error};
  }
  // Call this when the first router has dropped a message because it does not know its sender.
  void source_denied() noexcept { is_source_denied_ = true; }

  // Returns the refusal of the first router if the agent has lost its lease there, and all other
  // routers refuse it too, or are silent; otherwise nullptr.
  const Error* denial(std::size_t first) const noexcept {
    constexpr std::uint32_t kSilent = 5;
    const std::optional<Refused>& refusal = routers_[first].refusal;
    if (!was_accepted_ || !refusal) return nullptr;
    const bool has_no_lease = is_source_denied_ || refusal->is(agent::Refusal::kBadToken) ||
                              refusal->is(agent::Refusal::kUnknownTenant) ||
                              refusal->is(agent::Refusal::kConflict);
    const auto is_no_way = [](const Router& one) {
      return one.refusal || one.unanswered >= kSilent;
    };
    return has_no_lease && std::ranges::all_of(routers_, is_no_way) ? &refusal->error : nullptr;
  }
  bool all_refuse_credential() const noexcept {
    return std::ranges::all_of(routers_, [](const Router& one) {
      return one.refusal && one.refusal->is(agent::Refusal::kBadToken);
    });
  }

 private:
  struct Refused {
    std::uint64_t status;
    Error error;

    bool is(agent::Refusal refusal) const noexcept { return status == std::to_underlying(refusal); }
  };
  struct Router {
    std::uint32_t unanswered = 0;
    bool was_asked = false;
    std::optional<Refused> refusal;  // The last reply, if it was a refusal that is not retryable.
  };

  std::vector<Router> routers_;
  bool was_accepted_ = false;      // A router has accepted the agent at least once.
  bool is_source_denied_ = false;  // source_denied() was called after the last acceptance.
};

}  // namespace sluice::agentlib
