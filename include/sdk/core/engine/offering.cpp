// The caller's side of finding a member: offers, their acceptance, and the wait for a turn while
// all members are at work. See admission.hpp for the other side.
#include <algorithm>
#include <string>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kFirstOfferNs = 50 * kNsPerMs;  // until an offer is repeated
constexpr std::uint64_t kMostOfferNs = 500 * kNsPerMs;
constexpr std::uint32_t kOffersToOne = 3;
constexpr std::uint32_t kMembersTried = 8;  // in quick succession

}  // namespace

// Sends a request without an offer, if a member allows it. Rules of routers choose members by the
// content of offers, so a tenant that has some makes no runs.
bool Engine::continues_run(Call& call, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  call.run = {};
  if (call.members != 0 || given.to.all || !call.wants_reply() || call.upload ||
      call.has(SLUICE_REPEATABLE)) {
    return false;
  }
  const auto [run, member] = runs_.next(given.to.id, given.conversation, now_ns);
  if (run.left != 0) needs_terms_ = true;
  if (now_ns >= options_.runs_until_ns) return false;
  call.run = run;
  Peer* peer = member ? find_peer(*member) : nullptr;
  if (peer != nullptr) send_to(call, *peer, now_ns);
  return peer != nullptr;
}

void Engine::offer(Call& call, std::uint64_t now_ns) {
  if (call.options.to.all && call.is_direct && call.options.payload.size() > piece_bytes()) {
    offered_.remove(call);  // the path now only accepts smaller datagrams
    return begin(call, now_ns);
  }
  if (!std::exchange(call.is_queued, true)) {
    offers_.push(call.id);
    ++call.offers;
  }
  if (call.is_direct && !call.options.to.all &&
      (options_.seal != Seal::kOff || !fits_offer(call, now_ns))) {
    end_offer(call, nullptr);  // only an ordinary offer can be shorter
    call.may_have_run = true;
    call.is_direct = false;
    offered_.add(call);
  }
  call.offer_ns = now_ns + offer_wait_ns(call, now_ns);
  if (call.offers > kOffersToOne && !call.options.to.capability) {
    // The agent may be a program that does not use this library and never acknowledges a message.
    // Such programs reply to an echo request.
    if (Peer* peer = find_peer(call.options.to.id)) {
      peer->echo_now = peer->incarnation == 0;
      schedule(*peer);
    }
  }
  if (call.options.to.all) call.offer_ns = next_offer_to_all_ns(call, now_ns);
  set_timer(call, now_ns);
}

// The next offer reaches another member, so the first ones do not back off, unless so many calls
// offer that the path may be the cause. They go even sooner while a silent member is known.
std::uint64_t Engine::offer_wait_ns(const Call& call, std::uint64_t now_ns) const noexcept {
  constexpr std::size_t kFewCalls = 32;
  constexpr std::uint64_t kQuickNs = 5 * kNsPerMs;
  const std::uint64_t round_trip_ns =
      std::max(member_round_trip_ns_, options_.router_round_trip_ns);
  const bool tries_others = call.options.to.capability && call.options.conversation == 0 &&
                            call.notice == NoticeReason::kNone && offered_.size() <= kFewCalls;
  const std::uint32_t level = tries_others ? kMembersTried : 1;
  std::uint64_t ns = kFirstOfferNs << std::min(call.offers - std::min(call.offers, level), 7U);
  if (tries_others && call.offers < level && !call.is_direct && now_ns < silent_member_until_ns_)
    ns = std::min(ns, kQuickNs + 4 * round_trip_ns);
  return std::max(std::min(ns, kMostOfferNs), std::min(2 * round_trip_ns, kAskNs));
}

// Returns how much of its message the next offer may have. If offers stay without an answer, the
// path may be narrow. But rules of routers choose members by this piece, so it is very short only
// now and then.
std::uint32_t Engine::offer_bytes(const Call& call, std::uint64_t now_ns) const noexcept {
  if (options_.seal != Seal::kOff && !options_.is_readable) return 0;
  if (call.options.to.all || (call.offers <= 2 && now_ns >= narrow_until_ns_)) return piece_bytes();
  const bool is_least = call.offers >= 6 && call.offers % 2 == 0;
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
  Call* call = offered_.find(frame.transfer.get(), peer.id);
  if (call != nullptr && call->first_contact != 0) return end_first_contact(peer, now_ns);
  if (call != nullptr && !may_take(*call, peer)) return;
  if (call != nullptr && call->options.to.all && !call->is_direct) ask_member(*call, peer, now_ns);
  // A conversation belongs to the member that the router has chosen last.
  const bool is_wanted = call != nullptr && !call->options.to.all &&
                         (!is_invitation || call->options.conversation == 0 ||
                          call->asked.empty() || call->asked.back() == peer.id);
  if (!is_wanted) {
    if (is_invitation && !follows(peer, frame.transfer.get()))
      return_ticket(peer, frame.transfer.get());
    return;
  }
  if (is_invitation) {
    peer.followed_offer = call->transfer;
    peer.followed_call = call->id;
  }
  member_round_trip_ns_ = peer.sender.path().round_trip_ns();
  if (call->offers > 1 && now_ns >= call->started_ns + kFirstOfferNs && !is_invitation)
    silent_member_until_ns_ = now_ns + kRememberNs;
  call->is_direct && !is_invitation ? bind(*call, peer, now_ns) : choose(*call, peer, now_ns);
}

// Whether a call is on its way for this invitation, which has come again. If its ticket were
// returned, the member would invite the next request, and this one would take that place.
bool Engine::follows(const Peer& peer, std::uint64_t offer) const noexcept {
  const Call* call = offer == peer.followed_offer ? calls_.find(peer.followed_call) : nullptr;
  return call != nullptr && call->peer == &peer;
}

// Sends the message to a member that does not have it yet.
void Engine::choose(Call& call, Peer& peer, std::uint64_t now_ns) {
  end_offer(call, &peer);
  call.may_have_run = call.may_have_run || call.is_direct;
  call.is_direct = false;
  call.was_busy = false;
  send_to(call, peer, now_ns);
}

// Binds a call to the member that has the whole request. Other members may have it, too, but only
// this one's reply counts.
void Engine::bind(Call& call, Peer& peer, std::uint64_t now_ns) {
  end_offer(call, &peer);
  call.was_busy = false;
  call.peer = &peer;
  ask_for_patience(call, peer);
  peer.calls.add(call.transfer, call);
  delivered(call, now_ns);
}

// Returns the call's tickets, except to the member that takes it.
void Engine::end_offer(Call& call, const Peer* chosen) {
  offered_.remove(call);
  if (call.asked.empty()) return;
  for (const Id& member : std::exchange(call.asked, {})) {
    const Peer* peer = find_peer(member);
    if (peer != nullptr && peer != chosen && call.takes_turns())
      return_ticket(*peer, call.transfer);
  }
}

void Engine::return_ticket(const Peer& peer, std::uint64_t transfer) {
  if (refusals_.size() >= kMostRefusals) return;  // its invitation gets this answer
  refusals_.push({.to = peer.id,
                  .transfer = transfer,
                  .heard = static_cast<std::uint32_t>(peer.incarnation),
                  .reason = RefuseReason::kAbandoned});
}

// A member has refused the offer as busy.
void Engine::take_busy(Call& call, Peer& peer, const Frame& frame, std::uint64_t now_ns) {
  constexpr std::size_t kMostAsked = 16;  // members forget older ones
  if (call.options.handler && frame.message_type.get() == busy_type::kLeaving) {
    return fail(call,
                {.reason = SLUICE_UNREACHABLE,
                 .retryable = true,
                 .text = "not delivered: this replica no longer serves the capability"},
                now_ns);
  }
  call.was_busy = true;
  call.offers = 0;
  call.offer_ns = now_ns + busy_wait_ns(call.members++);
  if (frame.size.get() == kAtWorkSize) {
    // The call waits for its turn, as it would in the member's queue.
    call.started_ns = now_ns;
    call.missing_ns = 0;
    if (call.members >= 64) call.members = 32;  // only failures may use up the members
  }
  if (frame.message_type.get() == busy_type::kKeepsTurn) {
    const bool was_asked = std::erase(call.asked, peer.id) != 0;
    if (call.asked.size() == kMostAsked) call.asked.erase(call.asked.begin());
    call.asked.push_back(peer.id);
    if (!call.takes_turns()) return find_queue(call, peer, frame.next.get(), was_asked, now_ns);
  }
  set_timer(call, now_ns);
}

// A message without a reply does not wait for a place. When it has seen all members, or enough of
// them, it joins the shortest queue.
void Engine::find_queue(Call& call, Peer& peer, std::uint32_t length, bool was_asked,
                        std::uint64_t now_ns) {
  Call::Queue& best = call.shortest;
  if (best.tries++ == 0 || length < best.length || call.options.conversation != 0) {
    best.member = peer.id;
    best.length = length;
  }
  const bool is_stalled = best.length == kStalledQueue;
  if (best.tries >= kMembersTried || (was_asked && !is_stalled)) {
    Peer* member = find_peer(best.member);
    return choose(call, member != nullptr ? *member : peer, now_ns);
  }
  // Calls that offer in step would each meet the same member again and again.
  call.offer_ns = now_ns + (is_stalled ? offered_.random() % (2 * kNsPerMs) : 0);
  set_timer(call, now_ns);
}

// The other agent has returned a request without beginning it, so it can be sent again.
void Engine::take_returned(Call& call, std::string why, std::uint64_t now_ns) {
  if (call.upload || call.has_parts || now_ns >= call.options.deadline_ns) {
    const sluice_delivered delivered = call.has_parts ? SLUICE_DELIVERED : SLUICE_NOT_DELIVERED;
    return fail(
        call,
        {.reason = SLUICE_BUSY, .delivered = delivered, .retryable = true, .text = std::move(why)},
        now_ns);
  }
  ++call.members;
  detach(call);
  begin(call, now_ns);
}

}  // namespace sluice::agentlib
