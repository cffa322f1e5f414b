#include "sdk/core/engine/caller/replica_selector.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/tool_call.hpp"

namespace sluice::agentlib {
namespace {

void report_answer(const Call& call, const Peer& replica) {
  if (call.options.observer != nullptr && call.is<ReplicaSelection>())
    call.options.observer->on_answer(replica.id());
}

bool handle_targeted_answer(Call& call, const Peer& replica) noexcept {
  auto* selection = call.as<ReplicaSelection>();
  return selection != nullptr && selection->handle_targeted_answer(replica.id());
}

// A drained replica gets only the requests that no other replica would take.
bool follows_invitation(const Call& call, const Peer& replica, AcceptView invitation) noexcept {
  const auto* selection = call.as<ReplicaSelection>();
  if (selection == nullptr) return true;
  if (!selection->accepts_invitation_of(replica.id())) return false;
  return !invitation.is_drained() || call.attempts.missing_ns != 0 ||
         !selection->has_alternative_to(replica.id());
}

}  // namespace

void ReplicaSelector::handle_accept(Peer& peer, AcceptView accept, std::uint64_t now_ns) {
  Callee& callee = callee_of(peer);
  const bool is_invitation = accept.is_invitation();
  callee.accepts_tools = accept.confirmed_type() == tool_call::kRoutedType;
  if (!is_invitation) callee.replica_tag = accept.replica_tag();
  Call* call = offers_.open().find(accept.transfer(), peer.id());
  offers_.measure_distance(peer, call == nullptr && !is_invitation, now_ns);
  if (call == nullptr && !is_invitation) calls_.bind_late(peer, accept.transfer(), now_ns);
  if (call != nullptr && call->first_contact() != 0) return end_first_contact(peer, now_ns);
  if (call != nullptr && !authorize(*call, peer)) return;
  if (call != nullptr && call->is<FanOut>() && !call->offer()->is_direct)
    calls_.add_child(*call, peer, now_ns);
  const bool is_wanted = call != nullptr && !call->is<FanOut>() &&
                         (!is_invitation || follows_invitation(*call, peer, accept));
  if (!is_wanted) {
    if (is_invitation && !is_following_invitation(peer, accept.transfer()))
      offers_.return_ticket(peer, accept.transfer());
    return;
  }
  if (auto* selection = call->as<ReplicaSelection>();
      selection != nullptr && !is_invitation && selection->avoids(peer.incarnation()) &&
      now_ns < call->attempts.started_ns + OfferSender::kMaxOfferNs +
                   2 * inputs_.router.cluster_round_trip_ns) {
    selection->unanswered = 0;
    return;
  }
  if (!is_invitation && !handle_targeted_answer(*call, peer))
    offers_.waiting().note_member(*call, peer.id(), now_ns);
  report_answer(*call, peer);
  if (pass_over(*call, peer, now_ns)) return;
  const Offer& offer = *call->offer();
  if (is_invitation) {
    callee.followed_offer = offer.transfer;
    callee.followed_call = call->id;
  }
  offers_.note_accepted(*call, peer, is_invitation, now_ns);
  offer.is_direct && !is_invitation ? calls_.bind(*call, peer, offer.transfer, now_ns)
                                    : calls_.choose(*call, peer, now_ns);
}

// Whether a call is on its way for this invitation, which has come again. If its ticket were
// returned, the member would invite the next request, and this one would take that place.
bool ReplicaSelector::is_following_invitation(const Peer& peer, std::uint64_t offer) const {
  const Callee& callee = callee_of(peer);
  const Call* call = offer == callee.followed_offer ? calls_.find(callee.followed_call) : nullptr;
  return call != nullptr && call->peer() == &peer;
}

bool ReplicaSelector::handle_refusal(Peer& peer, RefusalView refusal, std::uint64_t now_ns) {
  // A whole request that is rejected late has not used up one of its two attempts.
  if (Call* late = offers_.open().find_superseded(refusal.transfer()))
    late->attempts.may_have_run = false;
  Call* call = offers_.open().find(refusal.transfer(), peer.id());
  if (call == nullptr) return false;
  if (!authorize(*call, peer)) return true;
  const bool is_busy = refusal.reason() == RefuseReason::kBusy;
  if (is_busy && refusal.busy().is_own_message) return skip_own_agent(*call, now_ns), true;
  if (handle_targeted_answer(*call, peer)) {  // The offers through the router continue as before.
    if (is_busy && refusal.busy().has_ticket)
      call->as<ReplicaSelection>()->note_occupied(peer.id(), refusal.busy().queue_length);
    return true;
  }
  auto* fan_out = call->as<FanOut>();
  if (fan_out == nullptr) {
    if (!is_busy) report_answer(*call, peer);
    if (!is_busy && pass_over(*call, peer, now_ns)) return true;
    is_busy ? handle_busy(*call, peer, refusal.busy(), now_ns)
            : calls_.fail(*call, errors_.refusal_of(*call, refusal), now_ns);
    return true;
  }
  if (is_busy && refusal.busy().is_leaving) return true;
  if (is_busy && !fan_out->is_direct) {
    calls_.add_child(*call, peer, now_ns);  // The child call waits for room.
    return true;
  }
  FanOut::Reply& reply = fan_out->reply_of(peer.id());
  if (reply.has_ended || reply.next_part != 0 || reply.child != 0) return true;
  Failure failure = errors_.refusal_of(*call, refusal);
  reply.reason = failure.reason;
  reply.problem = std::move(failure.text);
  return true;
}

void ReplicaSelector::skip_own_agent(Call& call, std::uint64_t now_ns) {
  constexpr std::uint32_t kQuickOffers = 32;
  Attempts& attempts = call.attempts;
  Offer& offer = *call.offer();
  if (call.is<ReplicaSelection>()) {
    // A second answer for the same key must not skip the substitute.
    if (!std::exchange(offer.may_have_arrived, false)) return;
    if (++attempts.own_answers < kQuickOffers) {
      offer.unanswered = 0;
      offer.due_ns = now_ns;
      return calls_.update(call, now_ns);
    }
  }
  if (attempts.was_busy) return;  // There is another replica.
  call.options.is_member = true;
  attempts.notice = NoticeReason::kUnknownDestination;
  if (attempts.missing_ns == 0) attempts.missing_ns = now_ns;
  calls_.update(call, now_ns);
}

bool ReplicaSelector::pass_over(Call& call, Peer& replica, std::uint64_t now_ns) {
  if (!call.is<ReplicaSelection>() || call.admits(replica.id())) return false;
  offers_.return_ticket(replica, call.offer()->transfer);
  handle_busy(call, replica, {.is_at_work = true}, now_ns);
  return true;
}

void ReplicaSelector::handle_busy(Call& call, Peer& peer, BusyAnswer busy, std::uint64_t now_ns) {
  if (call.is_lookahead) {
    offers_.return_ticket(peer, call.offer()->transfer);
    return calls_.end_lookahead(call, nullptr, now_ns);
  }
  Callee& callee = callee_of(peer);
  if (call.is_one_way_by_name() && busy.announces_successor()) {
    callee.is_moving = true;
  } else if ((call.options.handler || call.options.retry->fails_at_shutdown) && busy.is_leaving) {
    return calls_.fail_at_shutdown(call, now_ns);
  }
  // An agent that is leaving may be gone when a message arrives, so first contact stays open.
  if (busy.is_leaving && !callee.is_moving) callee.has_first_calls = false;
  call.attempts.was_busy = true;
  call.offer()->unanswered = 0;
  call.offer()->may_have_arrived = false;
  const std::uint32_t max_doublings = call.options.retry->max_backoff_doublings;
  call.offer()->due_ns =
      now_ns + limits::busy_wait_ns(std::min(
                   call.attempts.rejections++ - call.attempts.quick_rejections, max_doublings));
  if (busy.is_at_work) {
    // The call waits for its turn, as it would in the member's queue, or for a successor.
    call.attempts.started_ns = now_ns;
    call.attempts.missing_ns = 0;
    call.attempts.free_rejections =
        call.attempts.rejections;  // only failures may use up the members
  }
  auto* selection = call.as<ReplicaSelection>();
  if (selection == nullptr || !busy.has_ticket) return calls_.update(call, now_ns);
  const bool has_seen_enough = selection->note_occupied(peer.id(), busy.queue_length);
  if (call.takes_turns()) return wait_for_slot(call, peer, now_ns);
  if (has_seen_enough) {
    Peer* member = transport_.peers().find(selection->least_busy());
    return calls_.choose(call, member != nullptr ? *member : peer, now_ns);
  }
  // Calls that offer in step would each meet the same member again and again.
  selection->due_ns =
      now_ns + (selection->are_all_stalled() ? offers_.open().random() % (2 * kNsPerMs) : 0);
  calls_.update(call, now_ns);
}

void ReplicaSelector::wait_for_slot(Call& call, const Peer& occupied, std::uint64_t now_ns) {
  if (!call.offer()->is_direct) {  // A whole request first becomes an ordinary offer.
    WaitingCalls& waiting = offers_.waiting();
    waiting.add(call, now_ns);
    if (waiting.note_member(call, occupied.id(), now_ns) &&
        call.attempts.quick_rejections < ReplicaSelection::kMaxTickets) {
      ++call.attempts.quick_rejections;
      call.offer()->due_ns = now_ns;
      transport_.writer().keep_terms(now_ns + WaitingCalls::kMemberNs);
    }
    if (const auto free = waiting.pop_free(call, now_ns))
      offers_.enqueue_targeted(call, *free, now_ns);
  }
  calls_.update(call, now_ns);
}

void ReplicaSelector::end_first_contact(Peer& peer, std::uint64_t now_ns) {
  if (!calls_.records().end_waiting(peer, now_ns)) return;
  callee_of(peer).has_first_calls = false;
  std::vector<Call*> calls = offers_.offered_to(peer.id());
  std::erase_if(calls, [](const Call* call) { return call->first_contact() == 0; });
  std::ranges::sort(calls, {}, &Call::first_contact);
  for (Call* call : calls)
    calls_.choose(*call, peer, now_ns);
}

// Routers choose only agents that may offer the capability, so any other has forged its address.
bool ReplicaSelector::authorize(Call& call, const Peer& member) {
  const auto& name = call.options.capability;
  if (!name || authorizer_.may_serve(member.identity().get(), *name)) return true;
  tally_.count(Counter::kRefusedMember);
  ++call.attempts.rejections;
  call.offer()->problem = {
      "the agent that answered may not offer the capability; its pass or tenant does not allow it"};
  return false;
}

// Routers tell of a new setting one agent after the other, so the other one gets a moment.
void ReplicaSelector::handle_clear_answer(const Id& from, std::uint64_t offer,
                                          std::uint64_t now_ns) {
  Call* call = offers_.open().find(offer, from);
  if (call == nullptr) return;
  tally_.count(Counter::kRefusedMember);
  ++call->attempts.rejections;
  call->offer()->problem = {
      .text =
          "the other agent cannot seal (encrypt) calls, which this agent's tenant or pass requires",
      .is_denial = true};
  if (call->is<Connecting>() &&
      now_ns >= call->attempts.started_ns + inputs_.router.plaintext_grace_ns())
    calls_.fail(*call, errors_.timeout_of(*call), now_ns);
}

bool ReplicaSelector::note_hello(const Id& from, std::uint64_t offer, const char* problem) {
  Peer* peer = transport_.peers().find(from);
  if (peer != nullptr) peer->reset_echoes();  // it has this library
  Call* call = offers_.open().find(offer, from);
  if (call != nullptr) call->offer()->problem = {problem};
  return peer != nullptr || call != nullptr;
}

}  // namespace sluice::agentlib
