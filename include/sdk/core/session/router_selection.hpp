// Selects the router through which an agent sends (its first router), and moves the agent to
// another one. A failover leaves a failed router at once. A planned move leaves a router that still
// works, because it is draining or no longer listed, or to return to the preferred router. Each of
// these sequences begins and ends in a settled state:
//   failover:                 kFailingOver
//   planned move:             kSwitching
//   the same with selectors:  kProbing, kCopying, kCatchingUp, kConfirming, kSwitching
//   return:                   kSeekingPreferred, kAwaitingReturn, and then a planned move
// state() is the only definition of these states. It combines the routers and timers, which only
// agent::Failover stores, with the progress of a planned move. No I/O and no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>

#include "sdk/core/session/renewal_schedule.hpp"
#include "sdk/core/session/replies.hpp"
#include "sdk/core/session/router_list.hpp"
#include "sdk/core/session/router_responses.hpp"
#include "sdk/core/session/selector_copy.hpp"
#include "sdk/core/session/selectors.hpp"
#include "sluice/agent/failover.hpp"

namespace sluice::agentlib {

class RouterSelection final : public RenewalSchedule {
 public:
  using Request = agent::Failover::Request;
  using Answer = agent::Failover::Answer;

  enum class State : std::uint8_t {
    // ---- The settled states, in which no move is in progress.

    // The agent has no reason to leave its first router.
    kStaying,
    // The agent may return, and probes its preferred router until that accepts it as standby.
    kSeekingPreferred,
    // The preferred router is the standby, and must stay in service for the failback delay.
    kAwaitingReturn,

    // ---- A subscriber prepares a planned move by copying its selectors to the next router.

    // The next router has not stored any selectors yet, and may be down.
    kProbing,
    // The next router has stored some selectors. From now on, the first router is asked to wait.
    kCopying,
    // The changes that the program made during the copy are sent. Later ones wait for the move.
    kCatchingUp,
    // The copy is complete. The first router must accept one more registration, because its reply
    // shows whether it has kept the selectors until now.
    kConfirming,
    // The switch has failed, and the agent is back at its first router. advance() discards the
    // copy, unless the first router confirms it again before that.
    kSwitchFailed,

    // ---- The agent registers at another router than the first one.

    // A planned move waits only for the next router to accept the agent. The driver holds posts.
    kSwitching,
    // The move is not prepared, so the agent may miss records.
    kFailingOver,
  };

  // The fields `moving` and `arriving` of Register in agent.proto.
  struct Announcement {
    bool is_moving = false;
    bool is_arriving = false;
  };

  // `selectors` and `responses` must outlive this object.
  RouterSelection(std::size_t routers, Selectors& selectors, const RouterResponses& responses)
      : failover_(routers), selectors_(selectors), responses_(responses) {}

  State state() const noexcept {
    const auto* switching = std::get_if<Switch>(&move_);
    if (target() != first()) {
      const bool is_planned = switching != nullptr && switching->router == target();
      return is_planned ? State::kSwitching : State::kFailingOver;
    }
    if (const auto* preparation = std::get_if<Preparation>(&move_)) return preparation->step;
    if (std::holds_alternative<CompleteCopy>(move_)) return State::kConfirming;
    if (switching != nullptr && switching->prepared) return State::kSwitchFailed;
    using enum agent::Failover::ReturnPhase;
    const auto phase = failover_.return_phase();
    if (phase == kNone) return State::kStaying;
    return phase == kSeeking ? State::kSeekingPreferred : State::kAwaitingReturn;
  }
  // These return whether state() is in the first or in the last group of states.
  bool is_settled() const noexcept { return state() <= State::kAwaitingReturn; }
  bool registers_elsewhere() const noexcept { return state() >= State::kSwitching; }

  std::size_t first() const noexcept { return failover_.first(); }
  // Returns the router that gets the normal registrations: first(), or the one that replaces it.
  std::size_t target() const noexcept { return failover_.target(); }
  // Returns the router that has accepted a standby registration.
  std::optional<std::size_t> standby() const noexcept { return failover_.standby(); }
  // Returns the router that the user has listed first, and to which the agent returns.
  std::size_t preferred() const noexcept { return preferred_; }
  // Returns whether other agents that prefer this agent's first router should return to it.
  bool invites_return() const noexcept { return first_router_.invites_return; }
  // Returns whether changes of the selectors must wait until the move has ended.
  bool holds_changes() const noexcept;
  // Returns whether the reply shows that the preferred router is not ready for the agent's return.
  bool delays_return(std::size_t router, const RegisterReply& reply) const noexcept;
  // Returns what a registration at this router must say about a move.
  Announcement announcement(std::size_t router, bool standby) const noexcept;

  // ---- The schedule of registrations. agent::Failover describes the functions of these names.

  void spread(std::uint64_t seed) noexcept { failover_.spread(seed); }
  std::uint64_t between(std::uint64_t ns, std::uint64_t least,
                        std::uint64_t most) noexcept override {
    return failover_.between(ns, least, most);
  }
  void renew(std::uint64_t now_ns) { failover_.renew(now_ns); }
  std::uint64_t changes() const noexcept override { return failover_.changes(); }
  void suspect_first(std::uint64_t now_ns) { failover_.suspect_first(now_ns); }
  void come_back(std::size_t router, std::uint64_t wait_ns, std::uint64_t now_ns) {
    failover_.come_back(router, wait_ns, now_ns);
  }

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
  // Enters kSwitching if the copy was complete before the registration with this sequence number
  // was sent. Call this when the first router's acceptance of it has been handled.
  void confirm_copy(std::uint32_t sequence, std::uint64_t now_ns);

  // ---- Output. Call the other three functions at next_ns(), in this order.

  std::uint64_t next_ns() const noexcept;
  // Takes a planned move to its next state, or ends it if one of its routers has failed.
  // `last_sequence` is the sequence number of the session's latest request.
  void advance(std::uint32_t last_sequence, std::uint64_t now_ns);
  // Returns the registration that is due, and assumes that the caller sends it.
  std::optional<Request> next_registration(std::uint64_t now_ns) { return failover_.next(now_ns); }
  // Returns the copy if the caller must send its next part now, and otherwise null.
  SelectorCopy* due_copy(std::uint64_t now_ns) noexcept;

  // ---- Input. One of these functions handles each reply.

  // Handles the reply to a part of the copy. Returns false, without any effect, for other replies.
  bool handle_copy_reply(const RegisterReply& reply, std::uint32_t sequence, std::uint64_t now_ns);
  // Handles a refusal or the answer to a heartbeat, which may begin or end a move.
  void handle_answer(std::size_t router, const Answer& answer, std::uint64_t now_ns);
  // Does the same for an accepted registration, and learns whether the agent may return, which a
  // closing agent never does. Tells the selectors if the first router has changed or is cut off.
  void handle_acceptance(std::size_t router, const RegisterReply& reply, const Answer& answer,
                         bool is_closing, std::uint64_t now_ns);

 private:
  // A copy of the selectors that is in progress.
  struct Preparation {
    SelectorCopy copy;
    State step = State::kProbing;  // kCopying and kCatchingUp follow.
    bool is_forced = false;        // The agent moves even if the copy fails.
  };
  // A copy that the next router has stored completely.
  struct CompleteCopy {
    SelectorCopy copy;
    std::uint32_t last_sequence = 0;  // Only a reply to a later request confirms the copy.
  };
  // The last step of a planned move, in which the agent registers at `router`.
  struct Switch {
    std::size_t router = 0;
    std::optional<CompleteCopy> prepared;  // This is empty if the agent has no selectors.
  };
  // What the first router reported when it last accepted the agent.
  struct RouterStatus {
    bool pins_agent = false;  // It has selectors from the operator, which a return would lose.
    bool is_cut_off = false;  // It is out of service and reaches no other router.
    bool invites_return = false;
  };

  // Returns whether `move_` contains a copy of the selectors, complete or not.
  bool has_copy() const noexcept;
  // Returns the complete copy in `move_`, or null.
  CompleteCopy* complete_copy() noexcept;
  // Call this when `failover_` has chosen another target although the first router works. A
  // subscriber takes that choice back for the time of the copy, and renews its lease at `renew_ns`.
  // Any other agent switches at once, or fails over if the target is not known to respond.
  void begin_planned_move(std::uint64_t renew_ns, std::uint64_t now_ns);
  // Takes the preparation to its next step. If the copy has failed, the agent stays or fails over.
  void advance_copy(Preparation& preparation, std::uint32_t last_sequence, std::uint64_t now_ns);
  void end_planned_move() { move_ = std::monostate{}; }

  // The data of a planned move. After an interruption it is kept until advance(), so a reply that
  // has already arrived can still continue the move.
  std::variant<std::monostate, Preparation, CompleteCopy, Switch> move_;
  agent::Failover failover_;
  Selectors& selectors_;
  const RouterResponses& responses_;
  std::size_t preferred_ = 0;
  RouterStatus first_router_;
  Announcement handover_;  // This is set by announce_departure() and announce_arrival().
};

}  // namespace sluice::agentlib
