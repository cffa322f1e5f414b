#include "sdk/core/engine/caller/offer_sender.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "sdk/core/engine/caller/substitute_key.hpp"
#include "sdk/core/engine/common/replica_tag.hpp"

namespace sluice::agentlib {
namespace {

// Adds as much of the trace context to a complete datagram as fits into `room` bytes.
void add_trace(FrameWriter& writer, Datagram& out, const TraceContext& trace, std::size_t room) {
  const std::size_t bytes = trace_option_bytes(trace, room);
  if (bytes != 0) write_trace_options(writer.insert_options(out, bytes), trace);
}

}  // namespace

std::vector<Call*> OfferSender::offered_to(const Id& agent) const {
  std::vector<Call*> calls;
  for (const auto& [sequence, call] : open_)
    if (call->is<Connecting>() && call->options.to.id == agent) calls.push_back(call);
  return calls;
}

void OfferSender::enqueue(Call& call, std::uint64_t now_ns) {
  constexpr std::uint32_t kOffersToOne = 3;
  Offer& offer = *call.offer();
  if (!std::exchange(call.is_queued, true)) {
    queue_.push(call.id);
    ++offer.unanswered;
  }
  if (auto* fan_out = call.as<FanOut>()) {
    fan_out->schedule_offer(now_ns, inputs_.router.farthest_ns(),
                            call.options.deadline_ns - call.attempts.started_ns);
    return;
  }
  // Every replica that gets a whole request runs it, so only ordinary offers are repeated. They can
  // also be shorter, and can spill over to replicas that are not preferred.
  const bool is_unanswered = std::exchange(offer.may_have_arrived, true);
  if (offer.is_direct &&
      (is_unanswered || call.attempts.was_busy || call.attempts.own_answers != 0 ||
       inputs_.sealing.mode != Seal::kOff || !fits_whole(call, now_ns))) {
    withdraw(call, nullptr);
    call.attempts.may_have_run |= is_unanswered;
    if (is_unanswered) open_.supersede(call);
    offer.is_direct = false;
    open_.add(call);
  }
  offer.due_ns = now_ns + wait_ns(call, now_ns);
  if (offer.unanswered > kOffersToOne && call.is<Connecting>()) {
    // The agent may be a program that does not use this library and never acknowledges a message.
    // Such programs reply to an echo request.
    if (Peer* peer = transport_.peers().find(call.options.to.id)) {
      peer->set_echo_request(peer->incarnation() == 0);
      // A probe makes first contact on a path that drops the payload of offers.
      if (peer->incarnation() == 0 && inputs_.sealing.mode == Seal::kOff) peer->request_probe();
      transport_.peers().schedule(*peer);
    }
  }
}

void OfferSender::enqueue_targeted(Call& call, const Id& replica, std::uint64_t now_ns) {
  transport_.writer().keep_terms(now_ns + WaitingCalls::kMemberNs);
  const Peer* peer = transport_.peers().find(replica);
  if (peer == nullptr || !peer->sender().path().has_allowance() ||
      !inputs_.router.has_no_rules(now_ns) || transport_.is_rate_limited())
    return;
  call.as<ReplicaSelection>()->set_target(replica, now_ns + wait_ns(call, now_ns));
  queue_.push(call.id);
}

void OfferSender::withdraw(Call& call, const Peer* chosen) {
  open_.remove(*call.offer());
  auto* selection = call.as<ReplicaSelection>();
  if (selection == nullptr) return;
  waiting_.remove(call);
  for (const Id& member : selection->occupied()) {
    const Peer* peer = transport_.peers().find(member);
    if (peer != nullptr && peer != chosen && call.takes_turns())
      return_ticket(*peer, selection->transfer);
  }
  selection->forget_tickets();
}

void OfferSender::return_ticket(const Peer& peer, std::uint64_t transfer) {
  if (transport_.refusals().is_half_full()) return;  // its invitation gets this answer
  transport_.refusals().push({.to = peer.id(),
                              .transfer = transfer,
                              .heard = static_cast<std::uint32_t>(peer.incarnation()),
                              .reason = RefuseReason::kAbandoned});
}

void OfferSender::describe(const Call& call, Datagram::Head& head, std::uint64_t now_ns) {
  head.envelope.set_class_and_lifetime(call.priority(), 0);
  head.envelope.flags = message_flag::kNotify;
  if (call.has(SLUICE_TRACE)) head.envelope.flags |= message_flag::kTrace;
  MessageWriter frame(head.frame);
  frame.set_flags((call.wants_reply() ? frame_flag::kAnswerWanted : 0) |
                  (call.upload ? frame_flag::kMore : 0));
  frame.set_message_type(call.options.type);
  frame.set_age_ms(static_cast<std::uint32_t>((now_ns - call.attempts.first_ns) / kNsPerMs));
  frame.set_transfer(call.offer()->transfer);
  frame.set_message_bytes(call.options.payload.size());
  frame.set_timeout_ms(call.left_ms(now_ns));
}

void OfferSender::write_targeted(const Call& call, const Id& replica, Datagram& out,
                                 std::uint64_t now_ns) {
  transport_.writer().write_head(out, replica, FrameKind::kOffer, nullptr, now_ns);
  describe(call, out.head, now_ns);
  out.head.envelope.routing_key.set(call.routing_key(replica));
  OfferWriter(out.head.frame).mark_targeted();
}

bool OfferSender::write(Call& call, Datagram& out, std::uint64_t now_ns) {
  auto* selection = call.as<ReplicaSelection>();
  if (const auto target = selection != nullptr ? selection->pop_due_target() : std::nullopt) {
    write_targeted(call, *target, out, now_ns);
    return true;
  }
  Offer* offer = call.offer();
  if (!std::exchange(call.is_queued, false) || offer == nullptr) return false;
  if (transport_.throttle().is_on()) {
    transport_.throttle().sent(throttled_until_ns_, now_ns);
    if (!call.is<FanOut>()) offer->due_ns = now_ns + wait_ns(call, now_ns);
  }
  transport_.writer().write_head(out, call.options.to.id,
                                 offer->is_direct ? FrameKind::kPiece : FrameKind::kOffer, nullptr,
                                 now_ns);
  if (offer->unanswered > 1) tally_.count(Counter::kResent);
  const Bytes payload = call.options.payload.bytes();
  out.body =
      offer->is_direct
          ? payload
          : payload.first(std::min<std::size_t>(payload.size(), payload_bytes(call, now_ns)));
  describe(call, out.head, now_ns);
  Envelope& e = out.head.envelope;
  if (call.options.to.capability) e.flags |= message_flag::kCapability;
  if (call.options.to.capability && inputs_.options.may_move)
    MessageWriter(out.head.frame).add_replica_tag(own_tag(inputs_.options));
  if (call.is<FanOut>()) e.flags |= message_flag::kAllMembers;
  e.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + out.body.size()));
  // In messages to one agent, this field is the packet number, and an offer has none.
  if (call.options.to.capability) e.sequence.set(static_cast<std::uint32_t>(offer->transfer));
  // The key of a conversation changes only if the caller is its owner. Other messages of
  // an agent share one key, which changes to reach another member if one is busy or silent.
  constexpr std::uint64_t kSpread = 0x9e3779b97f4a7c15;
  constexpr std::uint64_t kFaithfulNs = 350 * kNsPerMs;
  const bool is_silent =
      now_ns >= call.attempts.started_ns + kFaithfulNs + 2 * inputs_.router.cluster_round_trip_ns;
  const std::uint32_t changes =
      call.attempts.rejections + (is_silent ? (std::max(offer->unanswered, 1u) - 1) / 3 : 0);
  const std::uint64_t key =
      call.options.conversation != 0
          ? call.options.conversation
          : load<Big64>(inputs_.options.self.bytes.data()).get() + kSpread * changes;
  e.routing_key.set(substitute_key(key, call.attempts.own_answers));
  // A notice repeats only the envelope, and a content rule may reject just one of several offers.
  if (call.is<Connecting>())
    e.routing_key.set(offer->transfer << 32 | static_cast<std::uint32_t>(e.routing_key.get()));
  if (selection != nullptr && !offer->is_direct)
    OfferWriter(out.head.frame).set_earlier_offers(selection->count_earlier_offers());
  // A message to all members cannot be cut, so on a narrow path it goes without its context.
  if (offer->is_direct && call.options.trace &&
      payload.size() < transport_.size_limit().fragment_bytes())
    add_trace(transport_.writer(), out, *call.options.trace,
              transport_.size_limit().fragment_bytes() - payload.size());
  return true;
}

// The next offer reaches another member, so the first ones do not back off, unless so many calls
// offer that the path may be the cause. They go even sooner while a silent member is known.
std::uint64_t OfferSender::wait_ns(const Call& call, std::uint64_t now_ns) const noexcept {
  constexpr std::size_t kFewCalls = 32;
  constexpr std::uint64_t kQuickNs = 5 * kNsPerMs;
  const std::uint64_t round_trip_ns = std::max({member_round_trip_ns_, inputs_.router.farthest_ns(),
                                                distant_replica_.round_trip_ns(now_ns)});
  const bool tries_others = call.options.to.capability && call.options.conversation == 0 &&
                            call.attempts.notice == NoticeReason::kNone &&
                            open_.size() <= kFewCalls;
  const std::uint32_t level = tries_others ? ReplicaSelection::kReplicasTried : 1;
  const std::uint32_t offers = call.offer()->unanswered;
  std::uint64_t ns = kFirstOfferNs << std::min(offers - std::min(offers, level), 7U);
  if (tries_others && offers < level && !call.offer()->is_direct &&
      now_ns < silent_member_until_ns_)
    ns = std::min(ns, kQuickNs + 4 * round_trip_ns);
  return std::max(std::min(ns, kMaxOfferNs), std::min(2 * round_trip_ns, limits::kProbeAfterNs));
}

// Returns how much of its message the next offer may have. If offers stay without an answer, the
// path may be narrow. But rules of routers choose members by this fragment, so it is very short
// only now and then.
std::uint32_t OfferSender::payload_bytes(const Call& call, std::uint64_t now_ns) const noexcept {
  if (inputs_.sealing.mode != Seal::kOff && !inputs_.sealing.is_readable) return 0;
  const std::uint32_t offers = call.offer() != nullptr ? call.offer()->unanswered : 0;
  if (call.is<FanOut>() || (offers <= 2 && !transport_.size_limit().is_any_path_narrow(now_ns)))
    return transport_.size_limit().fragment_bytes();
  const bool is_least = offers >= 6 && offers % 2 == 0;
  const std::uint32_t head = sizeof(Datagram::Head) + inputs_.options.sealed_bytes;
  return std::min(transport_.size_limit().fragment_bytes(),
                  (is_least ? PathSize::kLeast : PathSize::kNarrow) - head);
}

bool OfferSender::fits_whole(const Call& call, std::uint64_t now_ns) const noexcept {
  return call.options.payload.size() + call.option_bytes() <= payload_bytes(call, now_ns);
}

void OfferSender::note_accepted(const Call& call, const Peer& replica, bool is_invitation,
                                std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kRememberNs = 10 * kNsPerSecond;
  member_round_trip_ns_ = replica.sender().path().round_trip_ns();
  if (call.offer()->unanswered > 1 && now_ns >= call.attempts.started_ns + kFirstOfferNs &&
      !is_invitation)
    silent_member_until_ns_ = now_ns + kRememberNs;
}

// A replica that answers after another one has won the repeated offer is either distant or was
// stalled. An echo tells which, and later ones notice when the path has recovered.
void OfferSender::measure_distance(Peer& replica, bool is_late,
                                   std::uint64_t now_ns) const noexcept {
  const bool has_lost = is_late && now_ns < silent_member_until_ns_;
  if (has_lost || distant_replica_.is(replica.id(), now_ns)) replica.measure_with_echo(now_ns);
}

void OfferSender::handle_echo(const Peer& replica, const Envelope& envelope,
                              std::uint64_t now_ns) noexcept {
  if (replica.echo_ns() != 0 && envelope.routing_key.get() == replica.echo_ns())
    distant_replica_.measured(replica.id(), now_ns - replica.echo_ns(), now_ns);
}

}  // namespace sluice::agentlib
