// Decides at which of several routers an agent is registered: at the first one, through which it
// sends its messages, and as standby at another. If the first router does not respond, refuses the
// agent or is out of service, the agent registers at the next one. It returns only to a router that
// was passed to prefer(). Does no I/O and has no clock. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "sluice/base/clock.hpp"
#include "sluice/base/quick_random.hpp"

namespace sluice::agent {

class Failover {
 public:
  // Routers are numbered from 0, in the order of preference.
  explicit Failover(std::size_t routers) : avoid_until_ns_(routers), late_until_ns_(routers) {}

  // From now on, heartbeats and retries come up to a random part earlier, so that agents which
  // started together, or lost their router together, drift apart. Agents need different seeds.
  void spread(std::uint64_t seed) noexcept { random_.emplace(seed); }
  // Returns between `least` and `most` percent of the time; without spread(), the latter.
  std::uint64_t between(std::uint64_t ns, std::uint64_t least, std::uint64_t most) noexcept {
    const std::uint64_t range = ns / 100 * (most - least);
    return ns / 100 * most - (random_ ? (range >> 16) * (random_->next() >> 48) : 0);
  }

  // A registration that must be sent to a router.
  struct Request {
    std::size_t router = 0;
    bool standby = false;

    friend bool operator==(const Request&, const Request&) = default;
  };
  struct Answer {
    bool accepted = false;
    bool standby = false;  // as standby; older routers accept every registration as a normal one
    bool leaving = false;  // the router is out of service
    std::uint64_t heartbeat_ns = 0;
  };

  // Sets the router to which the agent returns once it has been in service for some heartbeats.
  void prefer(std::optional<std::size_t> router) noexcept { preferred_ = router; }

  // Gives a new router more time, because it waits up to two round trips for the previous one.
  void set_cluster_round_trip(std::uint64_t ns) noexcept {
    extra_tries_ =
        static_cast<std::uint32_t>((2 * std::min(ns, kNsPerSecond) + kRetryNs / 2) / kRetryNs);
  }

  // The steps that precede a return to the preferred router.
  enum class ReturnPhase : std::uint8_t {
    kNone,     // No return is being prepared.
    kSeeking,  // The preferred router is probed until it accepts the agent as standby.
    kWaiting,  // It is the standby, and its first answer after the failback delay begins the move.
  };
  ReturnPhase return_phase() const noexcept {
    if (!has_standby() || !preferred_ || preferred_ == first_) return ReturnPhase::kNone;
    if (preferred_ != standby()) return ReturnPhase::kSeeking;
    return return_ns_ != 0 ? ReturnPhase::kWaiting : ReturnPhase::kNone;
  }

  // Returns the registration to send now, if one is due, and assumes that it is sent.
  std::optional<Request> next(std::uint64_t now_ns) {
    if (now_ns >= normal_.due_ns) {
      if (normal_.unanswered >= tries() && now_ns >= normal_.overdue_ns)
        leave_target(now_ns, heartbeat_ns_);
      late_until_ns_[normal_.router] = now_ns + kLateNs;
      return send(normal_, false, now_ns);
    }
    if (preferred_ && now_ns >= next_probe_ns()) {
      probe_ns_ = now_ns + between(heartbeat_ns_, 50, 100);
      return Request{*preferred_, true};
    }
    if (!has_standby() || now_ns < standby_.due_ns) return std::nullopt;
    if (standby_.unanswered >= kTries && now_ns >= standby_.overdue_ns) {
      avoid_until_ns_[standby_.router] = now_ns + heartbeat_ns_;
      choose_standby(now_ns);
      if (now_ns < standby_.due_ns) return std::nullopt;
    }
    return send(standby_, true, now_ns);
  }
  // Returns when next() must be called again.
  std::uint64_t next_ns() const noexcept {
    return has_standby() ? std::min({normal_.due_ns, standby_.due_ns, next_probe_ns()})
                         : normal_.due_ns;
  }

  // Call this for each answer to a registration.
  void answered(std::size_t router, const Answer& answer, std::uint64_t now_ns) {
    if (router == normal_.router && !answer.standby) return answered_target(answer, now_ns);
    if (answer.accepted && !answer.leaving) avoid_until_ns_[router] = 0;
    if (!has_standby()) return;
    const bool may_return = router == preferred_ && router != first_ && answer.accepted &&
                            answer.standby && !answer.leaving;
    if (may_return && return_phase() != ReturnPhase::kWaiting) {
      standby_.router = router;
      plan_return(now_ns);
    }
    if (router == standby_.router) answered_standby(answer, now_ns);
    if (may_return && now_ns >= return_ns_) begin_return(now_ns);
  }
  // Call this when something indicates that the first router has failed: a registration is then
  // sent to it at once.
  void suspect_first(std::uint64_t now_ns) {
    const bool is_news = now_ns >= accepted_ns_ + kNsPerSecond;
    if (is_news && normal_.unanswered == 0) normal_.due_ns = std::min(normal_.due_ns, now_ns);
  }
  // Call this when the agent's data has changed: it is then sent to all routers at once.
  void renew(std::uint64_t now_ns) {
    ++changes_;
    normal_.due_ns = std::min(normal_.due_ns, now_ns);
    if (has_standby()) standby_.due_ns = std::min(standby_.due_ns, now_ns);
  }
  // Counts the reasons for which the routers need a whole registration again.
  std::uint64_t changes() const noexcept { return changes_; }
  // Call this when a router has answered that it wants the registration after `wait_ns`. An agent
  // that is not there yet tries another router if the wait is long.
  void come_back(std::size_t router, std::uint64_t wait_ns, std::uint64_t now_ns) {
    if (router != normal_.router) {
      if (has_standby() && router == standby_.router) standby_ = {router, now_ns + wait_ns, 0};
      return;
    }
    normal_ = {router, now_ns + wait_ns, 0};
    const bool is_there = accepted_ns_ != 0 && router == first_;
    if (!is_there && wait_ns > kNsPerSecond && has_other(router, now_ns))
      leave_target(now_ns, wait_ns);
  }
  // Call this when a router has delivered messages. A standby does so only while it considers the
  // first router down.
  void delivered_by(std::size_t router, std::uint64_t now_ns) {
    if (standby() == router) suspect_first(now_ns);
  }
  // Call this when the first registration at target() has failed: the next router then becomes the
  // target.
  void try_next_target(std::uint64_t now_ns) { leave_target(now_ns, heartbeat_ns_); }
  // Takes back the move that has just begun, and renews the registration at `due_ns`.
  void stay(std::uint64_t due_ns) noexcept {
    is_returning_ = false;
    normal_ = {first_, due_ns, 0};
  }
  // Begins a move that was prepared after stay().
  void move_to(std::size_t router, std::uint64_t now_ns) noexcept {
    is_returning_ = !is_first_leaving_;
    if (is_first_leaving_) avoid_until_ns_[first_] = now_ns + kLeavingNs;
    is_standby_accepted_ = false;
    normal_ = {router, now_ns, 0};
  }
  // Call this if such a move could not be prepared, so that the next one tries another router.
  void avoid(std::size_t router, std::uint64_t now_ns) {
    avoid_until_ns_[router] = now_ns + heartbeat_ns_;
    if (standby_.router == router) choose_standby(now_ns);
  }

  // The router at which the agent is registered, and through which it sends.
  std::size_t first() const noexcept { return first_; }
  bool is_first_leaving() const noexcept { return is_first_leaving_; }
  // The router that gets the normal registrations: first(), or the one that will replace it.
  std::size_t target() const noexcept { return normal_.router; }
  // The router that has accepted the agent as standby.
  std::optional<std::size_t> standby() const noexcept {
    return is_standby_accepted_ ? std::optional(standby_.router) : std::nullopt;
  }

 private:
  static constexpr std::uint32_t kTries = 3;
  static constexpr std::uint64_t kRetryNs = 500 * kNsPerMs;
  static constexpr std::uint64_t kLeavingNs = 15 * kNsPerSecond;
  static constexpr std::uint64_t kLateNs = 30 * kNsPerSecond;  // Routers reject older requests.
  static constexpr std::uint64_t kStableNs = 600 * kNsPerSecond;
  static constexpr std::uint64_t kOlderNs = 3600 * kNsPerSecond;

  struct Registration {
    std::size_t router = 0;
    std::uint64_t due_ns = 0;
    std::uint32_t unanswered = 0;  // tries since the last answer
    std::uint64_t overdue_ns = 0;  // of the last try; requests before then belong to it
  };

  std::size_t routers() const noexcept { return avoid_until_ns_.size(); }
  // Whether the agent maintains a standby registration. While it changes its first router, that
  // registration is left as it is.
  bool has_standby() const noexcept {
    return routers() > 1 && accepted_ns_ != 0 && normal_.router == first_;
  }

  // The preferred router is probed with standby registrations, without giving up another standby.
  std::uint64_t next_probe_ns() const noexcept {
    return return_phase() == ReturnPhase::kSeeking ? probe_ns_ : UINT64_MAX;
  }
  // The wait doubles with each recent return, so that agents do not follow a router that flaps.
  void plan_return(std::uint64_t now_ns) noexcept {
    if (now_ns >= returned_ns_ + kStableNs) recent_returns_ = 0;
    return_ns_ = now_ns + between((2 * heartbeat_ns_) << std::min(recent_returns_, 4U), 50, 100);
  }
  void begin_return(std::uint64_t now_ns) noexcept {
    is_returning_ = true;
    ++recent_returns_;
    returned_ns_ = now_ns;
    return_ns_ = 0;
    is_standby_accepted_ = false;
    normal_ = {standby_.router, now_ns, 0};
  }

  Request send(Registration& registration, bool standby, std::uint64_t now_ns) {
    if (now_ns >= registration.overdue_ns) {
      ++registration.unanswered;
      registration.overdue_ns = now_ns + retry_ns();
    }
    registration.due_ns = registration.overdue_ns;
    return {registration.router, standby};
  }
  // Returns how many requests each router gets in a round: only one after a round without any
  // answer.
  std::uint32_t tries() const noexcept {
    if (failures_ >= routers()) return 1;
    return normal_.router == first_ ? kTries : kTries + extra_tries_;
  }
  // Returns the time between two attempts. It grows after each round in which no router accepted
  // the agent, so that a recovering cluster is not flooded.
  std::uint64_t retry_ns() noexcept {
    const std::size_t rounds = std::min<std::size_t>(failures_ / routers(), 6);
    return between(std::min(kRetryNs << rounds, std::max(heartbeat_ns_, kRetryNs)),
                   rounds == 0 ? 80 : 50, 100);
  }

  // Returns the next router after `from` that need not be avoided, or the one that can be tried
  // soonest.
  std::size_t router_after(std::size_t from, std::uint64_t now_ns) const {
    std::size_t best = (from + 1) % routers();
    const auto wait_ns = [&](std::size_t router) {
      return std::max(avoid_until_ns_[router], now_ns);
    };
    for (std::size_t i = 2; i < routers(); ++i) {
      const std::size_t router = (from + i) % routers();
      if (wait_ns(router) < wait_ns(best)) best = router;
    }
    return best;
  }

  bool has_other(std::size_t router, std::uint64_t now_ns) const {
    return routers() > 1 && avoid_until_ns_[router_after(router, now_ns)] <= now_ns;
  }

  void leave_target(std::uint64_t now_ns, std::uint64_t avoid_ns) {
    ++failures_;
    avoid_until_ns_[normal_.router] = now_ns + avoid_ns;
    const std::size_t next = standby().value_or(router_after(normal_.router, now_ns));
    is_standby_accepted_ = false;
    normal_ = {next, now_ns, 0};
  }

  void answered_target(const Answer& answer, std::uint64_t now_ns) {
    if (!answer.accepted) {
      leave_target(now_ns, heartbeat_ns_);
      if (failures_ >= routers()) normal_.due_ns = now_ns + retry_ns();
      return;
    }
    const bool is_new = accepted_ns_ == 0 || first_ != normal_.router;
    // A standby registration would end the old one before all routers know of the move.
    if (std::exchange(is_returning_, false)) avoid_until_ns_[first_] = now_ns + 2 * kNsPerSecond;
    first_ = normal_.router;
    accepted_ns_ = now_ns;
    heartbeat_ns_ = answer.heartbeat_ns;
    failures_ = 0;
    normal_ = {first_, now_ns + between(heartbeat_ns_, is_new ? 50 : 90, 100), 0};
    avoid_until_ns_[first_] = 0;
    if (is_new && routers() > 1) choose_standby(now_ns);
    if (is_new) probe_ns_ = now_ns + between(heartbeat_ns_, 50, 100);
    // In a rolling reboot, a router that was down a moment ago is back when the next one leaves.
    const bool is_news =
        !std::exchange(is_first_leaving_, answer.leaving) && !is_new && routers() > 1;
    if (answer.leaving && (is_news || has_other(first_, now_ns))) leave_target(now_ns, kLeavingNs);
  }

  void answered_standby(const Answer& answer, std::uint64_t now_ns) {
    if (answer.accepted && !answer.standby) {
      // A normal registration can end the one at the first router, so register there again.
      normal_.due_ns = now_ns;
      ++changes_;
      if (std::uint64_t& until_ns = late_until_ns_[standby_.router]; now_ns < until_ns) {
        until_ns = std::min(until_ns, now_ns + heartbeat_ns_);  // Late answers arrive together.
        standby_ = {standby_.router, now_ns + heartbeat_ns_, 0};
        return;
      }
      // This cannot be a late answer, so the router's release does not support standbys.
      avoid_until_ns_[standby_.router] = now_ns + kOlderNs;
      if (preferred_ == standby_.router) probe_ns_ = now_ns + kOlderNs;
      choose_standby(now_ns);
      return;
    }
    if (answer.accepted && !answer.leaving) {
      is_standby_accepted_ = true;
      standby_ = {standby_.router, now_ns + between(heartbeat_ns_, 90, 100), 0};
      return;
    }
    avoid_until_ns_[standby_.router] = now_ns + (answer.leaving ? kLeavingNs : heartbeat_ns_);
    choose_standby(now_ns);
  }

  void choose_standby(std::uint64_t now_ns) {
    const std::size_t router = router_after(first_, now_ns);
    is_standby_accepted_ = false;
    standby_ = {router, std::max(avoid_until_ns_[router], now_ns), 0};
  }

  Registration normal_;
  Registration standby_;
  bool is_standby_accepted_ = false;
  bool is_returning_ = false;
  std::size_t first_ = 0;
  std::size_t failures_ = 0;       // since a router last accepted the agent
  std::uint64_t accepted_ns_ = 0;  // last normal registration; 0: none yet
  std::uint64_t heartbeat_ns_ = 10 * kNsPerSecond;
  std::vector<std::uint64_t> avoid_until_ns_;  // by router
  // By router: until when it may still accept a normal registration that was sent to it.
  std::vector<std::uint64_t> late_until_ns_;
  std::uint64_t changes_ = 0;
  std::optional<QuickRandom> random_;
  bool is_first_leaving_ = false;
  std::optional<std::size_t> preferred_;
  std::uint64_t probe_ns_ = 0;
  std::uint64_t return_ns_ = 0;  // 0: no return is planned
  std::uint64_t returned_ns_ = 0;
  unsigned recent_returns_ = 0;
  std::uint32_t extra_tries_ = 0;
};

}  // namespace sluice::agent
