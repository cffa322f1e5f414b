// Planned moves of a session: its first router is draining or no longer listed, or its preferred
// router is back. A subscriber stays registered as usual until the next router has its selectors.
#include <utility>

#include "sdk/core/session/session.hpp"

namespace sluice::agentlib {

// A move that begins with a positive answer is planned, because the first router still works.
void Session::note_answer(std::size_t router, const agent::Failover::Answer& answer,
                          std::uint64_t now_ns) {
  const std::size_t first = failover_.first();
  const bool was_settled = target() == first;
  failover_.answered(router, answer, now_ns);
  if (!answer.accepted) return;
  if (was_settled && target() != first && !is_cut_off_)
    prepare_move(router == first ? now_ns + answer.heartbeat_ns : now_ns, now_ns);
  if (router == target() && !answer.standby && tickets_.is_superseded(router))
    failover_.renew(now_ns);
}

// Call this when Failover has begun a planned move. `renew_ns`: when the first router is due.
void Session::prepare_move(std::uint64_t renew_ns, std::uint64_t now_ns) {
  if (!move_ && !selectors_.wants_any()) {
    if (standing_.was_asked(target()) && standing_.unanswered(target()) <= 1)
      switching_to_ = target();
    return;
  }
  if (!move_) move_ = Move{.copy = {target(), selectors_.wanted(), now_ns}};
  failover_.prefer(std::nullopt);
  failover_.stay(renew_ns);
}

void Session::advance_move(std::uint64_t now_ns) {
  using State = SelectorCopy::State;
  if (switching_to_ && !is_switching()) {
    switching_to_.reset();
    move_.reset();
  }
  if (!switching_to_ && target() != failover_.first())
    move_.reset();  // The first router has failed.
  if (!move_ || move_->check_sequence) return;
  SelectorCopy& copy = move_->copy;
  if (copy.state(now_ns) == State::kComplete && !std::exchange(move_->holds_changes, true))
    copy.catch_up(selectors_.wanted());
  // This registration makes a draining router wait for the agent.
  if (copy.has_begun() && !std::exchange(move_->is_announced, true)) failover_.renew(now_ns);
  const State state = copy.state(now_ns);
  if (state == State::kCopying) return;
  failover_.renew(now_ns);
  if (state == State::kComplete) {
    move_->check_sequence = sequence_;
    return;
  }
  if (move_->is_forced || (state == State::kRefused && failover_.is_first_leaving())) {
    failover_.move_to(copy.router(), now_ns);
  } else {
    failover_.avoid(copy.router(), now_ns);
  }
  move_.reset();
}

std::optional<Session::Request> Session::next_for_copy(const Time& now) {
  if (!move_ || now.steady_ns < move_->next_ns()) return std::nullopt;
  const std::size_t router = move_->copy.router();
  const std::string body = registration(router, true);
  const Selectors::Request& part = move_->copy.next(room_beside(body), sequence_, now.steady_ns);
  standing_.asked(router);
  return Request{router,
                 signed_request(MessageType::kRegister, body + part.fields, part.sequence, now)};
}

// Takes each reply in which the first router accepts the agent. `is_new`: it has just become that.
void Session::follow_first_router(const RegisterReply& reply, std::uint32_t sequence, bool is_new,
                                  std::uint64_t now_ns) {
  if (is_new) {
    selectors_.change_router(move_ && switching_to_ == failover_.first() ? &move_->copy.selectors()
                                                                         : nullptr);
    move_.reset();
    switching_to_.reset();
  }
  selectors_.take(reply, sequence, sequence_, now_ns);
  if (!move_ || !move_->check_sequence || target() != failover_.first() ||
      static_cast<std::int32_t>(sequence - *move_->check_sequence) <= 0) {
    return;
  }
  switching_to_ = move_->copy.router();
  failover_.move_to(move_->copy.router(), now_ns);
}

}  // namespace sluice::agentlib
