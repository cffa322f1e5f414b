// Decides from the routers' answers whether an agent is denied, so that its calls must fail. A
// refused registration alone does not show that: the lease may still hold, and another router may
// accept the agent. Has no clock; one thread.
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

  // Number of consecutive registrations at this router without an answer.
  std::uint32_t unanswered(std::size_t router) const noexcept {
    return routers_[router].unanswered;
  }
  bool was_asked(std::size_t router) const noexcept { return routers_[router].was_asked; }
  void asked(std::size_t router) noexcept {
    ++routers_[router].unanswered;
    routers_[router].was_asked = true;
  }
  void answered(std::size_t router) noexcept { routers_[router].unanswered = 0; }

  // These take the answers to registrations other than as standby.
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
    std::optional<Refused> refusal;  // its last answer, unless that was to try again
  };

  std::vector<Router> routers_;
  bool was_accepted_ = false;
  bool is_source_denied_ = false;  // since the last acceptance
};

}  // namespace sluice::agentlib
