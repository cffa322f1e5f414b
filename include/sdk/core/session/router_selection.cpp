#include "sdk/core/session/router_selection.hpp"

#include <algorithm>
#include <type_traits>
#include <utility>

namespace sluice::agentlib {
namespace {

// Returns the data of a copy that is in progress, or null.
template <class State>
auto preparation_in(State& state) noexcept
    -> std::conditional_t<std::is_const_v<State>, const RouterSelection::Preparation*,
                          RouterSelection::Preparation*> {
  if (auto* probing = std::get_if<RouterSelection::Probing>(&state)) return probing;
  if (auto* copying = std::get_if<RouterSelection::Copying>(&state)) return copying;
  return std::get_if<RouterSelection::CatchingUp>(&state);
}

// Returns the data of a copy that is complete, or null.
template <class State>
auto* complete_copy_in(State& state) noexcept {
  auto* switching = std::get_if<RouterSelection::Switching>(&state);
  if (switching != nullptr && switching->prepared) return &*switching->prepared;
  return std::get_if<RouterSelection::Confirming>(&state);
}

}  // namespace

bool RouterSelection::has_copy() const noexcept {
  return preparation_in(state_) != nullptr || complete_copy_in(state_) != nullptr;
}

bool RouterSelection::holds_changes() const noexcept {
  return is<CatchingUp>() || complete_copy_in(state_) != nullptr;
}

RouterSelection::Announcement RouterSelection::announcement(std::size_t router,
                                                            bool standby) const noexcept {
  return {.is_moving = handover_.is_moving || (router == first() && has_copy() && !is<Probing>()),
          .is_arriving = !standby && (handover_.is_arriving || router != first())};
}

void RouterSelection::reset_state() {
  if (target() == first()) {
    state_ = Settled{};
  } else {
    state_ = FailingOver{};
  }
}

// A planned move that has lost its target lasts until advance(), so a reply that has already
// arrived can still continue it.
void RouterSelection::follow_target() {
  if (!has_planned_move()) reset_state();
}

// Call this when `failover_` has chosen another target although the first router works. A
// subscriber takes that choice back for the time of the copy, and renews its lease at `renew_ns`.
void RouterSelection::begin_planned_move(std::uint64_t renew_ns, std::uint64_t now_ns) {
  if (!has_copy() && !selectors_.wants_any()) {
    if (responses_.was_asked(target()) && responses_.unanswered(target()) <= 1)
      state_ = Switching{.router = target(), .prepared = std::nullopt};
    return;
  }
  if (!has_planned_move()) state_ = Probing{{.copy = {target(), selectors_.wanted(), now_ns}}};
  failover_.prefer(std::nullopt);
  failover_.stay(renew_ns);
}

void RouterSelection::come_back(std::size_t router, std::uint64_t wait_ns, std::uint64_t now_ns) {
  failover_.come_back(router, wait_ns, now_ns);
  follow_target();
}

// ---- Commands.

void RouterSelection::set_routers(const RouterList& list, std::uint64_t seed, bool is_registered,
                                  std::uint64_t now_ns) {
  preferred_ = list.preferred;
  failover_ = agent::Failover(list.routers.size());
  failover_.spread(seed);
  state_ = Settled{};
  if (!list.leaves_first) return;
  fail_over(now_ns);
  if (is_registered && responses_.unanswered(first()) <= 1) begin_planned_move(now_ns, now_ns);
  if (auto* probing = std::get_if<Probing>(&state_)) probing->is_forced = true;
}

void RouterSelection::fail_over(std::uint64_t now_ns) {
  if (target() == first()) failover_.try_next_target(now_ns);
  follow_target();
}

void RouterSelection::cancel_copy() {
  if (auto* switching = std::get_if<Switching>(&state_)) {
    switching->prepared.reset();
  } else {
    reset_state();
  }
}

void RouterSelection::announce_departure(std::uint64_t now_ns) {
  handover_.is_moving = true;
  failover_.renew(now_ns);
}

// ---- Output.

std::uint64_t RouterSelection::next_ns() const noexcept {
  const Preparation* preparation = preparation_in(state_);
  return std::min(preparation != nullptr ? preparation->copy.next_ns() : UINT64_MAX,
                  failover_.next_ns());
}

void RouterSelection::advance(std::uint32_t last_sequence, std::uint64_t now_ns) {
  const bool has_lost_target = is<Switching>() ? !is_switching() : target() != first();
  if (has_lost_target) return reset_state();
  if (auto* probing = std::get_if<Probing>(&state_); probing && probing->copy.has_begun()) {
    state_ = Copying{std::move(*probing)};
    failover_.renew(now_ns);  // This registration makes a draining router wait for the agent.
  }
  if (auto* copying = std::get_if<Copying>(&state_);
      copying && copying->copy.state(now_ns) == SelectorCopy::State::kComplete) {
    copying->copy.catch_up(selectors_.wanted());
    state_ = CatchingUp{std::move(*copying)};
  }
  finish_copy(last_sequence, now_ns);
}

void RouterSelection::finish_copy(std::uint32_t last_sequence, std::uint64_t now_ns) {
  using enum SelectorCopy::State;
  Preparation* preparation = preparation_in(state_);
  if (preparation == nullptr) return;
  const SelectorCopy::State outcome = preparation->copy.state(now_ns);
  if (outcome == kCopying) return;
  failover_.renew(now_ns);
  if (outcome == kComplete) {
    state_ = Confirming{std::move(preparation->copy), last_sequence};
    return;
  }
  if (preparation->is_forced || (outcome == kRefused && failover_.is_first_leaving())) {
    failover_.move_to(preparation->copy.router(), now_ns);
  } else {
    failover_.avoid(preparation->copy.router(), now_ns);
  }
  reset_state();
}

std::optional<RouterSelection::Request> RouterSelection::next_registration(std::uint64_t now_ns) {
  const std::optional<Request> due = failover_.next(now_ns);
  follow_target();
  return due;
}

SelectorCopy* RouterSelection::due_copy(std::uint64_t now_ns) noexcept {
  Preparation* preparation = preparation_in(state_);
  if (preparation == nullptr || now_ns < preparation->copy.next_ns()) return nullptr;
  return &preparation->copy;
}

// ---- Input.

bool RouterSelection::take_copy_reply(const RegisterReply& reply, std::uint32_t sequence,
                                      std::uint64_t now_ns) {
  Preparation* preparation = preparation_in(state_);
  return preparation != nullptr && preparation->copy.take(reply, sequence, now_ns);
}

bool RouterSelection::delays_return(std::size_t router, const RegisterReply& reply) const noexcept {
  return reply.standby && router == preferred_ &&
         (reply.leaving || (reply.alone && !failover_.is_first_leaving()));
}

void RouterSelection::take_router_status(std::size_t router, const RegisterReply& reply,
                                         bool is_closing) {
  if (!reply.standby && router == target()) {
    const bool is_cut_off = reply.leaving && reply.alone;
    if (is_cut_off && !first_router_.is_cut_off) selectors_.note_gap();
    first_router_ = {.pins_agent = reply.pinned,
                     .is_cut_off = is_cut_off,
                     .invites_return = reply.failback && !reply.alone};
  }
  const bool may_return = reply.failback && !first_router_.pins_agent && !is_closing && !has_copy();
  failover_.prefer(may_return ? std::optional(preferred_) : std::nullopt);
}

// A move that begins with a positive answer is planned, because the first router still works.
void RouterSelection::take_answer(std::size_t router, const Answer& answer, std::uint64_t now_ns) {
  const std::size_t previous_first = first();
  const bool was_staying = target() == previous_first;
  failover_.answered(router, answer, now_ns);
  if (answer.accepted && was_staying && target() != previous_first && !first_router_.is_cut_off)
    begin_planned_move(router == previous_first ? now_ns + answer.heartbeat_ns : now_ns, now_ns);
  follow_target();
}

void RouterSelection::take_acceptance(const RegisterReply& reply, std::uint32_t sequence,
                                      std::uint32_t last_sequence, std::size_t previous_first,
                                      std::uint64_t now_ns) {
  handover_.is_arriving = false;
  if (first() != previous_first) {
    const Confirming* prepared = is<Switching>() ? complete_copy_in(state_) : nullptr;
    const bool has_selectors = prepared != nullptr && prepared->copy.router() == first();
    selectors_.change_router(has_selectors ? &prepared->copy.selectors() : nullptr);
    reset_state();
  }
  selectors_.take(reply, sequence, last_sequence, now_ns);
  Confirming* complete = complete_copy_in(state_);
  if (complete == nullptr || target() != first() ||
      static_cast<std::int32_t>(sequence - complete->last_sequence) <= 0) {
    return;
  }
  failover_.move_to(complete->copy.router(), now_ns);
  state_ = Switching{.router = target(), .prepared = std::move(*complete)};
}

}  // namespace sluice::agentlib
