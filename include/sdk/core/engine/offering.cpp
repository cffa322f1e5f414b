// The caller's side of finding a member: offers, their acceptance, and the wait for a turn while
// all members are at work. See admission.hpp for the other side.
#include <algorithm>
#include <string>
#include <utility>

#include "sdk/core/engine/common/tool_call.hpp"
#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kFirstOfferNs = 50 * kNsPerMs;  // until an offer is repeated
constexpr std::uint64_t kMostOfferNs = 500 * kNsPerMs;
constexpr std::uint32_t kOffersToOne = 3;

}  // namespace

// Sends a message without an offer, if a member allows it. Rules of routers choose members by the
// content of offers, so a tenant that has some makes no runs.
bool Engine::continues_run(Call& call, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  call.run = {};
  if (call.attempts.rejections != 0 || call.upload || call.has(SLUICE_REPEATABLE)) {
    return false;
  }
  const auto [run, member] = runs_.next(given.to.id, given.conversation, now_ns);
  if (run.left != 0) needs_terms_ = true;
  if (now_ns >= router_.runs_until_ns) return false;
  call.run = run;
  Peer* peer = member ? find_peer(*member) : nullptr;
  if (peer == nullptr || lacks_tool_server(call, *peer)) return false;
  send_to(call, *peer, now_ns);
  return true;
}

void Engine::offer(Call& call, std::uint64_t now_ns) {
  Offer& offer = *call.offer();
  auto* fan_out = call.as<FanOut>();
  if (fan_out != nullptr && offer.is_direct && call.options.payload.size() > piece_bytes()) {
    offered_.remove(offer);  // the path now only accepts smaller datagrams
    return begin(call, now_ns);
  }
  if (!std::exchange(call.is_queued, true)) {
    offers_.push(call.id);
    ++offer.unanswered;
  }
  if (fan_out != nullptr) {
    fan_out->schedule_offer(now_ns, router_.farthest_ns(),
                            call.options.deadline_ns - call.attempts.started_ns);
    return set_timer(call, now_ns);
  }
  // Every replica that gets a whole request runs it, so only ordinary offers are repeated. They can
  // also be shorter, and can spill over to replicas that are not preferred.
  const bool is_unanswered = std::exchange(offer.may_have_arrived, true);
  if (offer.is_direct && (is_unanswered || call.attempts.was_busy || sealing_.mode != Seal::kOff ||
                          !fits_offer(call, now_ns))) {
    end_offer(call, nullptr);
    call.attempts.may_have_run |= is_unanswered;
    if (is_unanswered) offered_.supersede(call);
    offer.is_direct = false;
    offered_.add(call);
  }
  offer.due_ns = now_ns + offer_wait_ns(call, now_ns);
  if (offer.unanswered > kOffersToOne && call.is<Connecting>()) {
    // The agent may be a program that does not use this library and never acknowledges a message.
    // Such programs reply to an echo request.
    if (Peer* peer = find_peer(call.options.to.id)) {
      peer->echo_now = peer->incarnation == 0;
      // A probe makes first contact on a path that drops the payload of offers.
      peer->probe_now |= peer->incarnation == 0 && sealing_.mode == Seal::kOff;
      schedule(*peer);
    }
  }
  set_timer(call, now_ns);
}

// The next offer reaches another member, so the first ones do not back off, unless so many calls
// offer that the path may be the cause. They go even sooner while a silent member is known.
std::uint64_t Engine::offer_wait_ns(const Call& call, std::uint64_t now_ns) const noexcept {
  constexpr std::size_t kFewCalls = 32;
  constexpr std::uint64_t kQuickNs = 5 * kNsPerMs;
  const std::uint64_t round_trip_ns = std::max(
      {member_round_trip_ns_, router_.farthest_ns(), distant_replica_.round_trip_ns(now_ns)});
  const bool tries_others = call.options.to.capability && call.options.conversation == 0 &&
                            call.attempts.notice == NoticeReason::kNone &&
                            offered_.size() <= kFewCalls;
  const std::uint32_t level = tries_others ? ReplicaSelection::kReplicasTried : 1;
  const std::uint32_t offers = call.offer()->unanswered;
  std::uint64_t ns = kFirstOfferNs << std::min(offers - std::min(offers, level), 7U);
  if (tries_others && offers < level && !call.offer()->is_direct &&
      now_ns < silent_member_until_ns_)
    ns = std::min(ns, kQuickNs + 4 * round_trip_ns);
  return std::max(std::min(ns, kMostOfferNs), std::min(2 * round_trip_ns, kAskNs));
}

// Returns how much of its message the next offer may have. If offers stay without an answer, the
// path may be narrow. But rules of routers choose members by this piece, so it is very short only
// now and then.
std::uint32_t Engine::offer_bytes(const Call& call, std::uint64_t now_ns) const noexcept {
  if (sealing_.mode != Seal::kOff && !sealing_.is_readable) return 0;
  const std::uint32_t offers = call.offer()->unanswered;
  if (call.is<FanOut>() || (offers <= 2 && now_ns >= narrow_until_ns_)) return piece_bytes();
  const bool is_least = offers >= 6 && offers % 2 == 0;
  const std::uint32_t head = sizeof(Datagram::Head) + options_.sealed_bytes;
  return std::min(piece_bytes(), (is_least ? PathSize::kLeast : PathSize::kNarrow) - head);
}

// Whether the next offer can be the whole message.
bool Engine::fits_offer(const Call& call, std::uint64_t now_ns) const noexcept {
  return call.options.payload.size() + call.option_bytes() <= offer_bytes(call, now_ns);
}

void Engine::take_accept(Peer& peer, const Frame& frame, std::uint64_t now_ns) {
  constexpr std::uint64_t kRememberNs = 10 * kNsPerSecond;
  const bool is_invitation = frame.size.get() == kInvitationSize;
  peer.accepts_tools = frame.message_type.get() == tool_call::kRoutedType;
  if (!is_invitation) peer.replica_tag = frame.offset.get();
  Call* call = offered_.find(frame.transfer.get(), peer.id);
  measure_distance(peer, call == nullptr && !is_invitation, now_ns);
  if (call == nullptr && !is_invitation) bind_late(peer, frame.transfer.get(), now_ns);
  if (call != nullptr && call->first_contact() != 0) return end_first_contact(peer, now_ns);
  if (call != nullptr && !may_take(*call, peer)) return;
  if (call != nullptr && call->is<FanOut>() && !call->offer()->is_direct)
    ask_member(*call, peer, now_ns);
  const bool is_wanted = call != nullptr && !call->is<FanOut>() &&
                         (!is_invitation || call->is<Connecting>() ||
                          call->as<ReplicaSelection>()->accepts_invitation_of(peer.id));
  if (!is_wanted) {
    if (is_invitation && !follows(peer, frame.transfer.get()))
      return_ticket(peer, frame.transfer.get());
    return;
  }
  if (auto* selection = call->as<ReplicaSelection>();
      selection != nullptr && !is_invitation && selection->avoids(peer.incarnation) &&
      now_ns < call->attempts.started_ns + kMostOfferNs + 2 * router_.cluster_round_trip_ns) {
    selection->unanswered = 0;
    return;
  }
  const Offer& offer = *call->offer();
  if (is_invitation) {
    peer.followed_offer = offer.transfer;
    peer.followed_call = call->id;
  }
  member_round_trip_ns_ = peer.sender.path().round_trip_ns();
  if (offer.unanswered > 1 && now_ns >= call->attempts.started_ns + kFirstOfferNs && !is_invitation)
    silent_member_until_ns_ = now_ns + kRememberNs;
  offer.is_direct && !is_invitation ? bind(*call, peer, offer.transfer, now_ns)
                                    : choose(*call, peer, now_ns);
}

// A replica that answers after another one has won the repeated offer is either distant or was
// stalled. An echo tells which, and later ones notice when the path has recovered.
void Engine::measure_distance(Peer& replica, bool is_late, std::uint64_t now_ns) const noexcept {
  const bool has_lost = is_late && now_ns < silent_member_until_ns_;
  if (!has_lost && !distant_replica_.is(replica.id, now_ns)) return;
  if (replica.echo_ns != 0 && now_ns < replica.echo_ns + kAskNs) return;
  replica.echo_ns = now_ns;
  replica.echo_now = true;
}

// Whether a call is on its way for this invitation, which has come again. If its ticket were
// returned, the member would invite the next request, and this one would take that place.
bool Engine::follows(const Peer& peer, std::uint64_t offer) const noexcept {
  const Call* call = offer == peer.followed_offer ? calls_.find(peer.followed_call) : nullptr;
  return call != nullptr && call->peer() == &peer;
}

// Sends the message to a member that does not have it yet.
void Engine::choose(Call& call, Peer& peer, std::uint64_t now_ns) {
  if (lacks_tool_server(call, peer)) {
    return fail(call,
                {.reason = SLUICE_DENIED,
                 .delivered = SLUICE_NOT_DELIVERED,
                 .text = "the replica does not accept tool calls through this capability"},
                now_ns);
  }
  end_offer(call, &peer);
  call.attempts.may_have_run |= call.offer()->is_direct && call.offer()->may_have_arrived;
  call.attempts.was_busy = false;
  send_to(call, peer, now_ns);
}

// Binds a call to the member that has the whole request. Other members may have it, too, but only
// this one's reply counts.
void Engine::bind(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  end_offer(call, transfer == call.offer()->transfer ? &peer : nullptr);
  call.attempts.was_busy = false;
  ask_for_patience(call, peer);
  peer.calls.add(transfer, call);
  delivered(call, peer, transfer, now_ns);
}

// Takes a late answer to a whole request, which then need not run again. Returns its call, if that
// is still making ordinary offers.
Call* Engine::bind_late(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  Call* call = sealing_.mode == Seal::kOff ? offered_.find_superseded(transfer) : nullptr;
  if (call == nullptr) return nullptr;
  call->attempts.may_have_run = false;  // The earlier attempt is the current one again.
  bind(*call, peer, transfer, now_ns);
  return peer.calls.find(transfer);
}

// Returns the call's tickets, except to the member that takes it.
void Engine::end_offer(Call& call, const Peer* chosen) {
  offered_.remove(*call.offer());
  auto* selection = call.as<ReplicaSelection>();
  if (selection == nullptr) return;
  for (const Id& member : selection->occupied()) {
    const Peer* peer = find_peer(member);
    if (peer != nullptr && peer != chosen && call.takes_turns())
      return_ticket(*peer, selection->transfer);
  }
  selection->forget_tickets();
}

void Engine::return_ticket(const Peer& peer, std::uint64_t transfer) {
  if (refusals_.size() >= kMostRefusals) return;  // its invitation gets this answer
  refusals_.push({.to = peer.id,
                  .transfer = transfer,
                  .heard = static_cast<std::uint32_t>(peer.incarnation),
                  .reason = RefuseReason::kAbandoned});
}

// Unlike other calls to one agent, these do not wait for its next process.
void Engine::fail_at_leaving(Call& call, std::uint64_t now_ns) {
  const bool has_records = call.options.records != 0;
  fail(call,
       {.reason = has_records ? SLUICE_BUSY : SLUICE_UNREACHABLE,
        .retryable = true,
        .text = has_records ? "not delivered: the subscriber is shutting down"
                            : "not delivered: this replica no longer serves the capability"},
       now_ns);
}

// A member has refused the offer as busy.
void Engine::take_busy(Call& call, Peer& peer, const Frame& frame, std::uint64_t now_ns) {
  if (call.is_one_way_by_name() && frame.announces_successor()) {
    peer.is_moving = true;
  } else if ((call.options.handler || call.options.records != 0) &&
             frame.message_type.get() == busy_type::kLeaving) {
    return fail_at_leaving(call, now_ns);
  }
  // An agent that is leaving may be gone when a message arrives, so first contact stays open.
  if (frame.message_type.get() == busy_type::kLeaving && !peer.is_moving)
    peer.has_first_calls = false;
  call.attempts.was_busy = true;
  call.offer()->unanswered = 0;
  call.offer()->may_have_arrived = false;
  // The offer of a job stands for a whole backlog, so it looks for free replicas more often.
  const std::uint32_t max_doublings = call.options.job != nullptr ? 4 : UINT32_MAX;
  call.offer()->due_ns = now_ns + busy_wait_ns(std::min(call.attempts.rejections++, max_doublings));
  if (frame.size.get() == kAtWorkSize) {
    // The call waits for its turn, as it would in the member's queue, or for a successor.
    call.attempts.started_ns = now_ns;
    call.attempts.missing_ns = 0;
    call.attempts.excused = call.attempts.rejections;  // only failures may use up the members
  }
  auto* selection = call.as<ReplicaSelection>();
  if (selection == nullptr || frame.message_type.get() != busy_type::kKeepsTurn)
    return set_timer(call, now_ns);
  const bool has_seen_enough = selection->note_occupied(peer.id, frame.next.get());
  if (call.takes_turns()) return set_timer(call, now_ns);
  if (has_seen_enough) {
    Peer* member = find_peer(selection->least_busy());
    return choose(call, member != nullptr ? *member : peer, now_ns);
  }
  // Calls that offer in step would each meet the same member again and again.
  selection->due_ns =
      now_ns + (selection->are_all_stalled() ? offered_.random() % (2 * kNsPerMs) : 0);
  set_timer(call, now_ns);
}

// The other agent has returned a request without beginning it, so it can be sent again.
void Engine::take_returned(Call& call, std::string why, std::uint64_t now_ns) {
  if (call.options.job != nullptr)  // Its daemon must stop the attempt's time limit.
    return fail(call, {.reason = SLUICE_CANCELLED, .text = std::move(why), .is_released = true},
                now_ns);
  if (call.upload || call.has_parts || now_ns >= call.options.deadline_ns) {
    const sluice_delivered delivered = call.has_parts ? SLUICE_DELIVERED : SLUICE_NOT_DELIVERED;
    return fail(
        call,
        {.reason = SLUICE_BUSY, .delivered = delivered, .retryable = true, .text = std::move(why)},
        now_ns);
  }
  // After the first return, the replica usually declines further offers by itself.
  const bool is_repeated = call.attempts.rejections++ != 0 && call.options.to.capability;
  const std::uint64_t replica = call.peer()->incarnation;
  detach(call);
  begin(call, now_ns);
  if (is_repeated) call.as<ReplicaSelection>()->avoid(replica);
}

}  // namespace sluice::agentlib
