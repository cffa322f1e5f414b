// Selects the router through which an agent sends (its first router), and moves the agent to
// another one. A failover leaves a failed router at once. A planned move leaves a router that still
// works, because it is draining or no longer listed, or to return to the preferred router:
//   failover:                 Settled, FailingOver, Settled
//   planned move:             Settled, Switching, Settled
//   the same with selectors:  Settled, Probing, Copying, CatchingUp, Confirming, Switching, Settled
// agent::Failover supplies the timers and the order of routers. No I/O and no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>

#include "sdk/core/session/replies.hpp"
#include "sdk/core/session/router_list.hpp"
#include "sdk/core/session/router_responses.hpp"
#include "sdk/core/session/selector_copy.hpp"
#include "sdk/core/session/selectors.hpp"
#include "sluice/agent/failover.hpp"

namespace sluice::agentlib {

class RouterSelection {
 public:
  using Request = agent::Failover::Request;
  using Answer = agent::Failover::Answer;

  // No move is in progress.
  struct Settled {};
  // The agent registers at another router without preparation, so it may miss records.
  struct FailingOver {};
  // The data of the three states in which a subscriber copies its selectors to the next router.
  struct Preparation {
    SelectorCopy copy;
    bool is_forced = false;  // The agent moves even if the copy fails.
  };
  // The next router has not stored any selectors yet, and may be down.
  struct Probing : Preparation {};
  // The next router has stored some selectors. From now on, the first router is asked to wait.
  struct Copying : Preparation {};
  // The changes that the program made during the copy are sent. Later ones wait for the move.
  struct CatchingUp : Preparation {};
  // The copy is complete. The first router must accept one more registration, because its reply
  // shows whether it has kept the selectors until now.
  struct Confirming {
    SelectorCopy copy;
    std::uint32_t last_sequence = 0;  // Only a reply to a later request counts.
  };
  // A planned move waits only for the next router to accept the agent.
  struct Switching {
    std::size_t router = 0;
    std::optional<Confirming> prepared;  // This is empty if the agent has no selectors.
  };

  // The fields `moving` and `arriving` of Register in agent.proto.
  struct Announcement {
    bool is_moving = false;
    bool is_arriving = false;
  };

  // `selectors` and `responses` must outlive this object.
  RouterSelection(std::size_t routers, Selectors& selectors, const RouterResponses& responses)
      : failover_(routers), selectors_(selectors), responses_(responses) {}

  template <class State>
  bool is() const noexcept {
    return std::holds_alternative<State>(state_);
  }
  std::size_t first() const noexcept { return failover_.first(); }
  // Returns the router that gets the normal registrations: first(), or the one that replaces it.
  std::size_t target() const noexcept { return failover_.target(); }
  // Returns the router that has accepted a standby registration.
  std::optional<std::size_t> standby() const noexcept { return failover_.standby(); }
  // Returns the router that the user has listed first, and to which the agent returns.
  std::size_t preferred() const noexcept { return preferred_; }
  // Returns whether the agent neither registers at another router nor prepares to do so. After a
  // failed switch, this can be true before advance() has entered Settled.
  bool is_settled() const noexcept { return target() == first() && !has_copy(); }
  // Returns whether the state is Switching, and its router has neither replied nor timed out.
  bool is_switching() const noexcept {
    const auto* switching = std::get_if<Switching>(&state_);
    return switching != nullptr && switching->router == target() && target() != first();
  }
  // Returns whether other agents that prefer this agent's first router should return to it.
  bool invites_return() const noexcept { return first_router_.invites_return; }
  // Returns whether changes of the selectors must wait until the move has ended.
  bool holds_changes() const noexcept;
  // Returns what a registration at this router must say about a move.
  Announcement announcement(std::size_t router, bool standby) const noexcept;

  // ---- The schedule of registrations. agent::Failover describes the functions of these names.

  void spread(std::uint64_t seed) noexcept { failover_.spread(seed); }
  std::uint64_t between(std::uint64_t ns, std::uint64_t least, std::uint64_t most) noexcept {
    return failover_.between(ns, least, most);
  }
  void renew(std::uint64_t now_ns) { failover_.renew(now_ns); }
  std::uint64_t changes() const noexcept { return failover_.changes(); }
  void suspect_first(std::uint64_t now_ns) { failover_.suspect_first(now_ns); }
  void come_back(std::size_t router, std::uint64_t wait_ns, std::uint64_t now_ns);

  // ---- Commands.

  // Starts again with a new list, and begins a move if the first router is no longer listed.
  void set_routers(const RouterList& list, std::uint64_t seed, bool is_registered,
                   std::uint64_t now_ns);
  // Leaves a first router that does not respond, unless the agent already registers elsewhere.
  void fail_over(std::uint64_t now_ns);
  // Discards the copy of the selectors, and ends a move that is still being prepared.
  void cancel_copy();
  // These announce that the agent's name passes to or from another session, which happens when a
  // client changes its gateway. An arrival is announced until a router accepts the agent.
  void announce_departure(std::uint64_t now_ns);
  void announce_arrival() noexcept { handover_.is_arriving = true; }

  // ---- Output. Call the other three functions at next_ns(), in this order.

  std::uint64_t next_ns() const noexcept;
  // Takes a planned move to its next state, or ends it if one of its routers has failed.
  // `last_sequence` is the sequence number of the session's latest request.
  void advance(std::uint32_t last_sequence, std::uint64_t now_ns);
  // Returns the registration that is due, and assumes that the caller sends it.
  std::optional<Request> next_registration(std::uint64_t now_ns);
  // Returns the copy if the caller must send its next part now, and otherwise null.
  SelectorCopy* due_copy(std::uint64_t now_ns) noexcept;

  // ---- Input. For each reply, call the functions that apply, in this order.

  // Returns true if the reply answers a part of the copy. It then needs no further handling.
  bool take_copy_reply(const RegisterReply& reply, std::uint32_t sequence, std::uint64_t now_ns);
  // Returns whether the reply shows that the preferred router is not ready for the agent's return.
  bool delays_return(std::size_t router, const RegisterReply& reply) const noexcept;
  // Learns from any accepted registration whether the agent may return. A closing agent never does.
  void take_router_status(std::size_t router, const RegisterReply& reply, bool is_closing);
  // Handles the answer to a registration or heartbeat, which may change first() and target().
  void take_answer(std::size_t router, const Answer& answer, std::uint64_t now_ns);
  // Handles an accepted normal registration, and passes it on to the selectors. `previous_first` is
  // the value of first() before take_answer().
  void take_acceptance(const RegisterReply& reply, std::uint32_t sequence,
                       std::uint32_t last_sequence, std::size_t previous_first,
                       std::uint64_t now_ns);

 private:
  // What the first router reported when it last accepted the agent.
  struct RouterStatus {
    bool pins_agent = false;  // It has selectors from the operator, which a return would lose.
    bool is_cut_off = false;  // It is out of service and reaches no other router.
    bool invites_return = false;
  };

  bool has_planned_move() const noexcept { return !is<Settled>() && !is<FailingOver>(); }
  // Returns whether the state contains a copy of the selectors, complete or not.
  bool has_copy() const noexcept;
  void begin_planned_move(std::uint64_t renew_ns, std::uint64_t now_ns);
  // Leaves the preparation if its copy is complete or has failed.
  void finish_copy(std::uint32_t last_sequence, std::uint64_t now_ns);
  // Enters Settled if the target is the first router, and otherwise FailingOver.
  void reset_state();
  // Call this whenever `failover_` may have changed the target or the first router.
  void follow_target();

  std::variant<Settled, FailingOver, Probing, Copying, CatchingUp, Confirming, Switching> state_;
  agent::Failover failover_;
  Selectors& selectors_;
  const RouterResponses& responses_;
  std::size_t preferred_ = 0;
  RouterStatus first_router_;
  Announcement handover_;  // This is set by announce_departure() and announce_arrival().
};

}  // namespace sluice::agentlib
