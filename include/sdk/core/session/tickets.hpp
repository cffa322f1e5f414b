// Decides whether a lease is renewed with a short heartbeat or with a signed registration. A
// heartbeat needs a ticket from an earlier registration (sluice/wire/heartbeat.hpp), which this
// class keeps for each router. RouterSelection decides when to renew. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "sdk/core/session/renewal_schedule.hpp"
#include "sluice/wire/heartbeat.hpp"

namespace sluice::agentlib {

class Tickets {
 public:
  Tickets(std::size_t routers, RenewalSchedule& schedule)
      : routers_(routers), schedule_(schedule) {}
  // Discards all tickets. Call this when the list of routers changes.
  void reset(std::size_t routers) { routers_.assign(routers, {}); }

  // Records that a renewal is sent with this sequence number. Returns the ticket if a heartbeat is
  // sufficient, or nullopt if the caller must send a signed registration.
  std::optional<Ticket> send(std::size_t index, bool standby, std::uint32_t sequence,
                             std::uint64_t now_ns) noexcept {
    Router& router = routers_[index];
    const std::uint32_t tries = router.open++;
    if (tries == 0) router.first_open = sequence;
    router.last_open = sequence;
    // The two forms alternate while nothing answers: the dataplane may have been replaced by an
    // older one, or the control plane may be away.
    const bool is_signed = now_ns >= router.register_ns ? tries % 2 == 0 : tries % 3 == 2;
    if (!is_signed && is_valid(index, now_ns) && router.standby == standby) return router.ticket;
    if (std::exchange(router.asked_changes, schedule_.changes()) != schedule_.changes())
      router.asked_sequence = sequence;
    for (Router& other : routers_)
      if (!standby && &other != &router) other.superseded_by = sequence;
    return std::nullopt;
  }

  // The ticket in a reply, its lifetime, and whether it is for a standby registration.
  struct Granted {
    std::optional<Ticket> ticket;
    std::uint64_t ticket_ns = 0;
    bool standby = false;
  };
  // Call this for each reply to a registration; a refusal has no ticket.
  void registered(std::size_t index, std::uint32_t sequence, const Granted& granted,
                  std::uint64_t now_ns) noexcept {
    Router& router = routers_[index];
    router.open = 0;
    router.ticket.reset();
    if (!granted.standby && router.superseded_by && is_since(sequence, *router.superseded_by))
      router.superseded_by.reset();
    // The reply may be to a registration from before the last change.
    if (!granted.ticket || !is_since(sequence, router.asked_sequence)) return;
    for (Router& other : routers_)
      if (!granted.standby && !other.standby) other.ticket.reset();
    router.ticket = granted.ticket;
    router.standby = granted.standby;
    router.changes = router.asked_changes;
    router.until_ns = now_ns + granted.ticket_ns;
    router.register_ns = now_ns + schedule_.between(granted.ticket_ns, 50, 90);
    router.is_ending = false;
  }

  // Returns whether the sequence number belongs to an unanswered request. If it does, all requests
  // to this router count as answered.
  bool answered(std::size_t index, std::uint32_t sequence) noexcept {
    Router& router = routers_[index];
    return is_since(sequence, router.first_open) && is_since(router.last_open, sequence) &&
           std::exchange(router.open, 0) != 0;
  }
  // Returns whether there is a ticket that has not expired, and covers the agent's latest changes.
  bool is_valid(std::size_t index, std::uint64_t now_ns) const noexcept {
    const Router& router = routers_[index];
    return router.ticket && router.changes == schedule_.changes() && now_ns < router.until_ns;
  }
  // Whether another router may have a later registration than this one has answered. That router
  // would take the agent over, because routers compare only the times of signed registrations.
  bool is_superseded(std::size_t index) const noexcept {
    return routers_[index].superseded_by.has_value();
  }
  // Returns whether the agent has changed since its last registration was sent to this router.
  bool lacks_changes(std::size_t index) const noexcept {
    return routers_[index].asked_changes != schedule_.changes();
  }
  bool is_standby(std::size_t index) const noexcept { return routers_[index].standby; }
  // Discards the router's ticket, and returns whether there was one.
  bool forget(std::size_t index) noexcept {
    return std::exchange(routers_[index].ticket, std::nullopt).has_value();
  }
  // Schedules a registration at a random time within `wait_ns`, because the ticket expires early.
  // The time is drawn only once, because the minimum of many draws would synchronise the agents.
  void ends_in(std::size_t index, std::uint64_t wait_ns, std::uint64_t now_ns) noexcept {
    Router& router = routers_[index];
    if (std::exchange(router.is_ending, true)) return;
    router.register_ns = std::min(router.register_ns, now_ns + schedule_.between(wait_ns, 0, 90));
  }
  // Makes the first renewal from `time_ns` on a signed registration.
  void register_at(std::size_t index, std::uint64_t time_ns) noexcept {
    routers_[index].register_ns = time_ns;
  }

 private:
  struct Router {
    std::optional<Ticket> ticket;
    bool standby = false;
    bool is_ending = false;         // ends_in() was called for this ticket.
    std::uint64_t until_ns = 0;     // When the ticket expires.
    std::uint64_t register_ns = 0;  // The first renewal from this time on is signed.
    std::uint64_t changes = 0;      // The RenewalSchedule::changes() that the ticket covers.
    std::uint64_t asked_changes = UINT64_MAX;  // The same for the last registration sent.
    std::uint32_t asked_sequence = 0;          // The first registration with `asked_changes`.
    std::uint32_t open = 0;                    // The number of requests since the last answer.
    std::uint32_t first_open = 0;              // The range of their sequence numbers.
    std::uint32_t last_open = 0;
    // The sequence number of a later registration at another router, other than as standby.
    std::optional<std::uint32_t> superseded_by;
  };

  static bool is_since(std::uint32_t sequence, std::uint32_t first) noexcept {
    return static_cast<std::int32_t>(sequence - first) >= 0;
  }

  std::vector<Router> routers_;
  RenewalSchedule& schedule_;
};

}  // namespace sluice::agentlib
