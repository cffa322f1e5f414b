#include "sdk/core/session/router_selection.hpp"

#include <algorithm>
#include <utility>

namespace sluice::agentlib {

bool RouterSelection::has_copy() const noexcept {
  if (const auto* switching = std::get_if<Switch>(&move_)) return switching->prepared.has_value();
  return !std::holds_alternative<std::monostate>(move_);
}

RouterSelection::CompleteCopy* RouterSelection::complete_copy() noexcept {
  auto* switching = std::get_if<Switch>(&move_);
  if (switching != nullptr && switching->prepared) return &*switching->prepared;
  return std::get_if<CompleteCopy>(&move_);
}

bool RouterSelection::holds_changes() const noexcept {
  const auto* preparation = std::get_if<Preparation>(&move_);
  return preparation != nullptr ? preparation->step == State::kCatchingUp : has_copy();
}

bool RouterSelection::delays_return(std::size_t router, const RegisterReply& reply) const noexcept {
  return reply.standby && router == preferred_ &&
         (reply.leaving || (reply.alone && !failover_.is_first_leaving()));
}

RouterSelection::Announcement RouterSelection::announcement(std::size_t router,
                                                            bool standby) const noexcept {
  const auto* preparation = std::get_if<Preparation>(&move_);
  const bool has_copied =
      preparation != nullptr ? preparation->step != State::kProbing : has_copy();
  return {.is_moving = handover_.is_moving || (router == first() && has_copied),
          .is_arriving = !standby && (handover_.is_arriving || router != first())};
}

void RouterSelection::begin_planned_move(std::uint64_t renew_ns, std::uint64_t now_ns) {
  if (!has_copy() && !selectors_.wants_any()) {
    if (responses_.was_asked(target()) && responses_.unanswered(target()) <= 1)
      move_ = Switch{.router = target(), .prepared = std::nullopt};
    return;
  }
  if (std::holds_alternative<std::monostate>(move_))
    move_ = Preparation{.copy = {target(), selectors_.wanted(), now_ns}};
  failover_.prefer(std::nullopt);
  failover_.stay(renew_ns);
}

// ---- Commands.

void RouterSelection::set_routers(const RouterList& list, std::uint64_t seed, bool is_registered,
                                  std::uint64_t now_ns) {
  preferred_ = list.preferred;
  failover_ = agent::Failover(list.routers.size());
  failover_.spread(seed);
  end_planned_move();
  if (!list.leaves_first) return;
  fail_over(now_ns);
  if (is_registered && responses_.unanswered(first()) <= 1) begin_planned_move(now_ns, now_ns);
  if (auto* preparation = std::get_if<Preparation>(&move_)) preparation->is_forced = true;
}

void RouterSelection::fail_over(std::uint64_t now_ns) {
  if (!registers_elsewhere()) failover_.try_next_target(now_ns);
}

void RouterSelection::cancel_copy() {
  if (auto* switching = std::get_if<Switch>(&move_)) {
    switching->prepared.reset();
  } else {
    end_planned_move();
  }
}

void RouterSelection::announce_departure(std::uint64_t now_ns) {
  handover_.is_moving = true;
  failover_.renew(now_ns);
}

void RouterSelection::confirm_copy(std::uint32_t sequence, std::uint64_t now_ns) {
  CompleteCopy* complete = complete_copy();
  if (complete == nullptr || registers_elsewhere() ||
      static_cast<std::int32_t>(sequence - complete->last_sequence) <= 0) {
    return;
  }
  failover_.move_to(complete->copy.router(), now_ns);
  move_ = Switch{.router = target(), .prepared = std::move(*complete)};
}

// ---- Output.

std::uint64_t RouterSelection::next_ns() const noexcept {
  const auto* preparation = std::get_if<Preparation>(&move_);
  return std::min(preparation != nullptr ? preparation->copy.next_ns() : UINT64_MAX,
                  failover_.next_ns());
}

void RouterSelection::advance(std::uint32_t last_sequence, std::uint64_t now_ns) {
  switch (state()) {
    case State::kProbing:
    case State::kCopying:
    case State::kCatchingUp:
      return advance_copy(std::get<Preparation>(move_), last_sequence, now_ns);
    case State::kConfirming:
    case State::kSwitching:
      return;  // These states wait for a router's reply.
    case State::kStaying:
    case State::kSeekingPreferred:
    case State::kAwaitingReturn:
    case State::kSwitchFailed:
    case State::kFailingOver:
      return end_planned_move();
  }
}

void RouterSelection::advance_copy(Preparation& preparation, std::uint32_t last_sequence,
                                   std::uint64_t now_ns) {
  using Outcome = SelectorCopy::State;
  SelectorCopy& copy = preparation.copy;
  if (preparation.step == State::kProbing && copy.has_begun()) {
    preparation.step = State::kCopying;
    failover_.renew(now_ns);  // This registration makes a draining router wait for the agent.
  }
  if (preparation.step == State::kCopying && copy.state(now_ns) == Outcome::kComplete) {
    copy.catch_up(selectors_.wanted());
    preparation.step = State::kCatchingUp;
  }
  const Outcome outcome = copy.state(now_ns);
  if (outcome == Outcome::kCopying) return;
  failover_.renew(now_ns);
  if (outcome == Outcome::kComplete) {
    move_ = CompleteCopy{std::move(copy), last_sequence};
    return;
  }
  if (preparation.is_forced || (outcome == Outcome::kRefused && failover_.is_first_leaving())) {
    failover_.move_to(copy.router(), now_ns);
  } else {
    failover_.avoid(copy.router(), now_ns);
  }
  end_planned_move();
}

SelectorCopy* RouterSelection::due_copy(std::uint64_t now_ns) noexcept {
  auto* preparation = std::get_if<Preparation>(&move_);
  if (preparation == nullptr || now_ns < preparation->copy.next_ns()) return nullptr;
  return &preparation->copy;
}

// ---- Input.

bool RouterSelection::handle_copy_reply(const RegisterReply& reply, std::uint32_t sequence,
                                        std::uint64_t now_ns) {
  auto* preparation = std::get_if<Preparation>(&move_);
  return preparation != nullptr && preparation->copy.take(reply, sequence, now_ns);
}

// A move that begins with a positive answer is planned, because the first router still works.
void RouterSelection::handle_answer(std::size_t router, const Answer& answer,
                                    std::uint64_t now_ns) {
  const std::size_t previous_first = first();
  const bool was_at_first = !registers_elsewhere();
  failover_.answered(router, answer, now_ns);
  if (answer.accepted && was_at_first && target() != previous_first && !first_router_.is_cut_off)
    begin_planned_move(router == previous_first ? now_ns + answer.heartbeat_ns : now_ns, now_ns);
}

void RouterSelection::handle_acceptance(std::size_t router, const RegisterReply& reply,
                                        const Answer& answer, bool is_closing,
                                        std::uint64_t now_ns) {
  if (!reply.standby && router == target()) {
    const bool is_cut_off = reply.leaving && reply.alone;
    if (is_cut_off && !first_router_.is_cut_off) selectors_.note_gap();
    first_router_ = {.pins_agent = reply.pinned,
                     .is_cut_off = is_cut_off,
                     .invites_return = reply.failback && !reply.alone};
    handover_.is_arriving = false;
    failover_.set_cluster_round_trip(reply.cluster_round_trip_ms * kNsPerMs);
  }
  const bool may_return = reply.failback && !first_router_.pins_agent && !is_closing && !has_copy();
  failover_.prefer(may_return ? std::optional(preferred_) : std::nullopt);

  const std::size_t previous_first = first();
  handle_answer(router, answer, now_ns);
  if (first() == previous_first) return;
  const CompleteCopy* prepared = std::holds_alternative<Switch>(move_) ? complete_copy() : nullptr;
  const bool has_selectors = prepared != nullptr && prepared->copy.router() == first();
  selectors_.change_router(has_selectors ? &prepared->copy.selectors() : nullptr);
  end_planned_move();
}

}  // namespace sluice::agentlib
