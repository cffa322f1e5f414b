#include "controlplane/cluster/replication/service_state.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

std::string_view name_of(ServiceState::Reason reason) {
  constexpr std::array<std::string_view, 4> kNames{"", "draining", "synchronising", "isolated"};
  return kNames[std::to_underlying(reason)];
}

void ServiceState::update(const Facts& facts, std::uint64_t now_ns) {
  if (!facts.is_dataplane_ready) dataplane_away_ns_ = now_ns;
  reason_ = Reason::kInService;
  if (!is_synchronised(facts, now_ns)) reason_ = Reason::kSynchronising;
  if (is_isolated(facts, now_ns)) reason_ = Reason::kIsolated;
  if (facts.is_draining) reason_ = Reason::kDraining;
}

// The wait is limited, so that one faulty router cannot keep all others out of service.
bool ServiceState::is_synchronised(const Facts& facts, std::uint64_t now_ns) {
  constexpr std::uint64_t kStalledNs = 30 * kNsPerSecond;
  constexpr std::uint64_t kLinksNs = 5 * kNsPerSecond;
  if (facts.receives_agents || !facts.awaits_agents) progress_ns_ = now_ns;
  const bool waits =
      facts.awaits_agents || (facts.awaits_links && now_ns < dataplane_away_ns_ + kLinksNs);
  was_synchronised_ = was_synchronised_ || facts.has_earlier_routes ||
                      (facts.is_dataplane_ready && !waits) || now_ns >= progress_ns_ + kStalledNs;
  return was_synchronised_ || !waits;
}

bool ServiceState::is_isolated(const Facts& facts, std::uint64_t now_ns) {
  constexpr std::uint64_t kResolvingNs = 2 * kNsPerSecond;  // for the neighbours of a new dataplane
  has_reached_a_router_ = has_reached_a_router_ || facts.reaches_a_router;
  if (facts.reaches_a_router || !has_reached_a_router_ ||
      now_ns < dataplane_away_ns_ + kResolvingNs) {
    cut_off_ns_.reset();
    witnesses_.clear();
    return false;
  }
  if (!cut_off_ns_) cut_off_ns_ = now_ns;
  std::erase_if(witnesses_, [now_ns](const auto& entry) {
    constexpr std::uint64_t kWitnessLostNs = 2 * kNsPerSecond;
    return now_ns >= entry.second.answered_ns + kWitnessLostNs;
  });
  return facts.is_unplugged || std::ranges::any_of(witnesses_, [](const auto& entry) {
           return entry.second.answered_ns >= entry.second.counts_from_ns;
         });
}

// If two routers have lost each other, the one with the larger id yields first, and then no longer
// counts as a witness. A witness that appears late has probably restarted, and its link may be
// dampened for up to 12.8 s.
void ServiceState::witnessed(const Id& router, bool is_in_service, std::uint64_t now_ns) {
  constexpr std::uint64_t kYieldNs = 400 * kNsPerMs;
  constexpr std::uint64_t kRestartedNs = 15 * kNsPerSecond;
  if (!cut_off_ns_ || !is_in_service) {
    witnesses_.erase(router);
    return;
  }
  const bool is_late = now_ns > *cut_off_ns_ + kNsPerSecond;
  const std::uint64_t wait_ns =
      ((router < self_ ? 1 : 2) * kYieldNs) + (is_late ? kRestartedNs : 0);
  witnesses_.try_emplace(router, Witness{now_ns + wait_ns}).first->second.answered_ns = now_ns;
}

}  // namespace sluice::replication
