// Handles control frames (those that carry no piece of a message) and the notices of routers.
#include <algorithm>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {

Failure failure_of(RefuseReason reason) {
  Failure failure{.reason = SLUICE_DENIED, .delivered = SLUICE_NOT_DELIVERED};
  switch (reason) {
    case RefuseReason::kTooLarge:
      failure.reason = SLUICE_TOO_LARGE;
      failure.text = "the other agent does not accept messages of this size";
      break;
    case RefuseReason::kExpired:
      failure.reason = SLUICE_TIMEOUT;
      failure.text = "the time limit passed before the other agent had received the whole message";
      break;
    case RefuseReason::kAbandoned:
      failure.reason = SLUICE_LOST_CONTACT;
      failure.retryable = true;
      failure.text = "the other agent timed out waiting for the rest of the message";
      break;
    case RefuseReason::kClock:
      failure.text = "the clocks of the two agents differ by more than a minute; synchronise them";
      break;
    case RefuseReason::kDamaged:
      failure.reason = SLUICE_SYSTEM;
      failure.text = "the other agent could not decompress the message";
      break;
    case RefuseReason::kNoKey:
      failure.text =
          "the other agent cannot decrypt the message, or accepts only encrypted messages; both "
          "agents need the same payload-keys";
      break;
    default:
      failure.reason = SLUICE_BUSY;
      failure.retryable = true;
      failure.text = "the other agent is busy and cannot accept more messages at the moment";
  }
  return failure;
}

// False if a cancellation is on its way already, or a long list has filled the sender with them.
bool may_cancel(const Sender& sender, std::uint64_t transfer) noexcept {
  return sender.messages().size() < TransferWindow::kTransfers &&
         std::ranges::none_of(
             sender.messages(),
             [transfer](const auto& message) {
               return message->kind == FrameKind::kCancel && message->transfer == transfer;
             });
}

// Routers also report congestion if too many messages wait for an agent that is missing. Without
// acknowledgements the window does not slow a sender down: it would repeat at the pace of notices.
bool is_quiet(const Peer& peer, std::uint64_t now_ns) noexcept {
  return peer.incarnation == 0 ||
         now_ns >= peer.heard_ns + 2 * peer.sender.path().round_trip_ns() + 10 * kNsPerMs;
}

}  // namespace

// ---- Offers, refusals, cancellations.

Failure Engine::failure_by(const Call& call, const Frame& refusal) const {
  const auto reason = static_cast<RefuseReason>(refusal.extra.get());
  const std::uint16_t why = refusal.message_type.get();
  const bool is_denied = reason == RefuseReason::kDenied ||
                         (reason == RefuseReason::kNoKey && why == denied_type::kClear);
  return is_denied ? denial_of(call, why) : failure_of(reason);
}

void Engine::take_refused_offer(Peer& peer, const Frame& frame, RefuseReason reason,
                                std::uint64_t now_ns) {
  // A whole request that is rejected late has not used up one of its two attempts.
  if (Call* late = offered_.find_superseded(frame.transfer.get()))
    late->attempts.may_have_run = false;
  Call* call = offered_.find(frame.transfer.get(), peer.id);
  if (call == nullptr) {  // the offer is the other agent's, which needs its turn no longer
    if (reason != RefuseReason::kAbandoned) return;
    peer.invited_ns = 0;
    return admission_.withdraw(peer.id, frame.transfer.get());
  }
  if (!may_take(*call, peer)) return;
  const bool is_busy = reason == RefuseReason::kBusy;
  auto* fan_out = call->as<FanOut>();
  if (fan_out == nullptr) {
    return is_busy ? take_busy(*call, peer, frame, now_ns)
                   : fail(*call, failure_by(*call, frame), now_ns);
  }
  if (is_busy && frame.message_type.get() == busy_type::kLeaving) return;
  if (is_busy && !fan_out->is_direct)
    return ask_member(*call, peer, now_ns);  // which waits for room
  FanOut::Reply& reply = fan_out->reply_of(peer.id);
  if (reply.has_ended || reply.next_part != 0 || reply.child != 0) return;
  Failure failure = failure_by(*call, frame);
  reply.reason = failure.reason;
  reply.problem = std::move(failure.text);
}

void Engine::take_refusal(Peer& peer, const Frame& frame, std::uint64_t now_ns) {
  const std::uint32_t number = frame.extra.get();
  if (number == 0 || number > kMaxRefuseReason) return;
  const auto reason = static_cast<RefuseReason>(number);
  const bool has_successor = reason == RefuseReason::kBusy && frame.announces_successor();
  if (has_successor && frame.transfer.get() == 0) peer.is_moving = true;
  // The refusal of a piece contains the piece's packet number. Its transfer number is not compared
  // with offers, because the other agent may have assigned it.
  if (frame.offset.get() == 0) return take_refused_offer(peer, frame, reason, now_ns);
  const bool waits = reason == RefuseReason::kBusy;
  const std::uint64_t wait_ns = busy_wait_ns(peer.sender.path().tries());
  if (reason == RefuseReason::kRestarted) {  // of a sealed datagram, it reads only the first frame
    for (const std::uint32_t packet : peer.sender.followers_of(frame.offset.get()))
      (void)peer.sender.deny(packet, false);
  }
  Outgoing* message = peer.sender.deny(frame.offset.get(), false);
  if (message == nullptr || reason == RefuseReason::kRestarted) return;
  if (message->call == nullptr) {
    if (waits) return peer.sender.hold_part(*message, now_ns);
    const bool is_reply = (message->flags & frame_flag::kReply) != 0;
    const std::uint64_t transfer = message->transfer;
    if (Call* call = message->is_own_part() ? peer.calls.find(transfer) : nullptr) {
      Failure failure = failure_by(*call, frame);
      failure.delivered = was_delivered(*call);
      if (reason == RefuseReason::kAbandoned) failure.text = with_cause(*call, failure.text);
      return fail(*call, std::move(failure), now_ns);
    }
    peer.sender.remove(message);
    if (is_reply) end_request(peer, transfer);
    return;
  }
  if (waits) peer.sender.hold(*message, wait_ns, now_ns);
  Call& call = *message->call;
  call.attempts.was_busy = waits;
  if (waits && peer.orders_records()) peer.stated_room = 1;
  if (waits && frame.size.get() == kAtWorkSize) {
    call.attempts.started_ns = now_ns;
    // The member had begun nothing of the message, and now refuses all earlier packets, too.
    if (frame.offset.get() == message->last_packet) {
      message->denied = message->sent;
      message->packets = {};
    }
  }
  // A closing agent accepts no later copy, and would have acknowledged an earlier one.
  if (has_successor && call.is_one_way_by_name()) return hold_for_successor(peer, call, now_ns);
  if (waits && frame.message_type.get() == busy_type::kLeaving && call.options.records != 0)
    return fail_at_leaving(call, now_ns);
  const bool needs_turn = call.options.job != nullptr && frame.size.get() == kAtWorkSize;
  if (waits && (frame.message_type.get() == busy_type::kLeaving || needs_turn) &&
      !call.options.to.capability && message->is_certainly_missing()) {
    // Waits with offers, for a turn or for the next program. A copy that meets silence could not be
    // sent again.
    const std::uint32_t offers = call.as<Sending>()->offers;
    send_cancel(call);
    detach(call);
    call.state.emplace<Connecting>().unanswered = offers;
    offered_.add(call);
    return offer(call, now_ns);
  }
  if (!waits || (call.options.to.capability && message->is_certainly_missing())) {
    Failure failure = failure_by(call, frame);
    if (reason == RefuseReason::kDenied) return fail(call, std::move(failure), now_ns);
    // These refusals say nothing about other copies: an earlier program may have handled one, and
    // a clock may be right again for the next.
    const bool is_copy = packets_between(message->first_repeat, frame.offset.get()) >= 0;
    if (message->first_repeat != 0 &&
        (reason == RefuseReason::kClock || (reason == RefuseReason::kNoKey && is_copy))) {
      failure.delivered = was_delivered(call);
    }
    if (reason == RefuseReason::kAbandoned) failure.text = with_cause(call, failure.text);
    fail_or_ask_next(call, std::move(failure), now_ns);
  }
}

// Handles frames that cannot be decrypted. An agent accepts only one kind of them: the refusal
// kNoKey, because agents without a common key have no other way to report this. To forge one, an
// attacker must have seen a frame of this agent.
bool Engine::take_unreadable(Bytes datagram, std::uint64_t now_ns) {
  const auto in = parse(datagram);
  if (!in || !has_frame(*in) || is_for_another(in->envelope, options_.self)) return false;
  const auto frame = load<Frame>(in->payload.data());
  if (frame.kind() == FrameKind::kPiece || frame.kind() == FrameKind::kOffer) {
    if (!is_mirrored(in->envelope)) refuse(in->envelope.source, frame, RefuseReason::kNoKey);
    return true;
  }
  const bool is_refusal = frame.kind() == FrameKind::kRefuse &&
                          frame.extra.get() == std::to_underlying(RefuseReason::kNoKey) &&
                          frame.heard.get() == static_cast<std::uint32_t>(options_.incarnation);
  Peer* peer = is_refusal ? add_peer(in->envelope.source, now_ns) : nullptr;
  if (peer == nullptr) return true;
  take_refusal(*peer, frame, now_ns);
  for (Frame further = frame;
       const std::uint32_t packet : peer->sender.followers_of(frame.offset.get())) {
    further.offset.set(packet);
    take_refusal(*peer, further, now_ns);
  }
  schedule(*peer);
  return true;
}

void Engine::take_cancel(Peer& peer, const Frame& frame) {
  const std::uint64_t transfer = frame.transfer.get();
  if (frame.packet.get() != 0) peer.packets.add(frame.packet.get());
  peer.ack_now = true;
  admission_.withdraw(peer.id, transfer);
  drop_incoming(peer,
                [&](const Incoming& one) { return !one.is_reply && one.transfer == transfer; });
  // The cancelled message may still arrive, and must then be ignored.
  peer.finished_like(transfer).add(transfer & ~kCallTransfer);
  end_request(peer, transfer);
}

// Removes a request whose reply nobody waits for any more.
void Engine::end_request(Peer& peer, std::uint64_t transfer) {
  if (Request* request = peer.requests.find(transfer)) {
    peer.requests.remove(transfer);
    const bool is_unknown = request->input && request->input->is_joined;  // to the program
    if (request->input) close_input(peer, *request);
    release_children(*request, true);
    if (is_unknown) {
      requests_.erase(request->id);
    } else if (request->is_fetched) {
      push_event({.kind = SLUICE_EVENT_CANCELLED, .id = request->id});
      if (options_.holds_cancelled_slots && request->place != 0)
        cancelled_slots_[request->id] = {std::exchange(request->place, 0), request->handled_bytes,
                                         request->sent_to};
      erase(*request);
    } else {
      request->peer = nullptr;  // the program has yet to fetch the message
    }
  }
  for (std::size_t i = peer.sender.messages().size(); i-- > 0;) {
    Outgoing* message = peer.sender.messages()[i].get();
    if (message->transfer == transfer && (message->flags & frame_flag::kReply) != 0) {
      peer.sender.remove(message);
    }
  }
}

void Engine::take_list(Peer& peer, Bytes list, std::uint64_t now_ns) {
  for (; list.size() >= sizeof(Big64); list = list.subspan(sizeof(Big64))) {
    const std::uint64_t transfer = load<Big64>(list.data()).get();
    if (Call* call = peer.calls.find(transfer)) {
      call->receiver()->heard_ns = now_ns;
    } else if (Call* offered = offered_.find(transfer, peer.id)) {
      if (auto* fan_out = offered->as<FanOut>())
        fan_out->reply_of(peer.id);  // its reply is awaited
    } else if (may_cancel(peer.sender, transfer)) {
      send_cancel(peer, transfer);  // the first cancellation has not reached this program
    }
  }
}

// Returns the calls that were offered to this agent, and that it has not accepted yet.
std::vector<Call*> Engine::offered_to(const Id& agent) const {
  std::vector<Call*> calls;
  for (const auto& [sequence, call] : offered_)
    if (call->is<Connecting>() && call->options.to.id == agent) calls.push_back(call);
  return calls;
}

// ---- What routers say.

void Engine::take_notice(const Received& in, std::uint64_t now_ns) {
  if (in.payload.size() < kNoticePayloadBytes) return;
  const auto about = load<Envelope>(in.payload.data());
  if (about.source != options_.self || about.type != std::to_underlying(MessageType::kData) ||
      about.message_type.get() != agent_frame::kMessageType) {
    return;
  }
  const auto reason = static_cast<NoticeReason>(in.envelope.reason);
  if (reason == NoticeReason::kTooBig) {
    take_too_big(about.header_bytes() + about.payload_length.get(), now_ns);
  }
  const bool is_limited = reason == NoticeReason::kRateLimited;
  if ((about.flags & message_flag::kCapability) != 0) {
    if (Call* late = offered_.find_superseded_by_sequence(about.sequence.get()))
      late->attempts.may_have_run = false;
    Call* call = offered_.find_by_sequence(about.sequence.get());
    if (call == nullptr) return;
    if (is_limited) take_rate_limit(about, now_ns);
    note_undelivered(*call, reason, now_ns);
    return;
  }
  Peer* peer = find_peer(about.destination);
  if (peer == nullptr) return;
  if (about.sequence.get() == 0) {  // an offer or a probe to this peer
    if (reason == NoticeReason::kUnknownDestination && peer->missing_ns == 0)
      peer->missing_ns = now_ns;
    if (is_limited) take_rate_limit(about, now_ns);
    const Call* meant =
        offered_.find_by_sequence(static_cast<std::uint32_t>(about.routing_key.get() >> 32));
    for (Call* call : offered_to(peer->id))
      if (reason != NoticeReason::kRefused || call == meant)
        note_undelivered(*call, reason, now_ns);
    return;
  }
  take_notice_of(*peer, about.sequence.get(), about, reason, now_ns);
  for (const std::uint32_t packet : peer->sender.followers_of(about.sequence.get()))
    take_notice_of(*peer, packet, about, reason, now_ns);
}

void Engine::take_notice_of(Peer& peer, std::uint32_t packet, const Envelope& about,
                            NoticeReason reason, std::uint64_t now_ns) {
  const bool is_limited = reason == NoticeReason::kRateLimited;
  const bool congested = reason == NoticeReason::kCongested || is_limited;
  const bool is_gone =
      reason == NoticeReason::kUnknownDestination || reason == NoticeReason::kUnreachable;
  Outgoing* message = peer.sender.deny(packet, congested);
  if (message != nullptr && is_gone) {
    peer.sender.hold(*message, kMissingNs / 2, now_ns);
  } else if (message != nullptr && is_limited && (message->flags & frame_flag::kReply) == 0) {
    take_rate_limit(about, now_ns);  // replies are not throttled: they end calls that have begun
  } else if (message != nullptr && (reason != NoticeReason::kCongested || is_quiet(peer, now_ns)) &&
             (reason != NoticeReason::kTooBig || too_big_bytes_ <= PathSize::kLeast)) {
    peer.sender.hold_longer(*message, now_ns);
  }
  Call* call = message == nullptr ? nullptr : message->call;
  if (message != nullptr && message->is_own_part() && !is_gone) {
    call = peer.calls.find(message->transfer);  // a rule may refuse a later part
  }
  if (call != nullptr) note_undelivered(*call, reason, now_ns);
  schedule(peer);
}

void Engine::take_rate_limit(const Envelope& about, std::uint64_t now_ns) {
  limited_ns_ = now_ns;
  throttle_.dropped(about.timestamp_ns.get() - options_.epoch_ns, now_ns);
}

// Lowers the datagram size to the next common MTU. The step depends on the size of the refused
// datagram, so several notices about equal datagrams lower it only once.
void Engine::take_too_big(std::size_t bytes, std::uint64_t now_ns) {
  constexpr std::uint64_t kRememberNs = 600 * kNsPerSecond;  // RFC 1191, 6.3
  constexpr std::uint32_t kSizes[] = {PathSize::kEthernet, PathSize::kNarrow, PathSize::kLeast};
  too_big_bytes_ = static_cast<std::uint32_t>(bytes);
  const auto next = std::ranges::find_if(kSizes, [&](std::uint32_t size) { return size < bytes; });
  if (next == std::end(kSizes)) return;
  path_bytes_ = std::min(path_bytes_, *next);
  path_until_ns_ = now_ns + kRememberNs;
}

void Engine::note_undelivered(Call& call, NoticeReason reason, std::uint64_t now_ns) {
  if (Offer* offer = call.offer()) offer->may_have_arrived = false;
  if (reason == NoticeReason::kCongested && call.attempts.missing_ns != 0)
    return;  // see is_quiet()
  call.attempts.notice = reason;
  switch (reason) {
    case NoticeReason::kUnknownDestination:
    case NoticeReason::kUnreachable:
      // No router has chosen the member of a run for this request, so it now makes its offer.
      if (call.options.to.capability && call.is<Sending>() &&
          call.as<Sending>()->offers + call.attempts.rejections == 0 &&
          was_delivered(call) == SLUICE_NOT_DELIVERED) {
        Failure failure = timeout_of(call);
        call.attempts.notice = NoticeReason::kNone;
        return fail_or_ask_next(call, std::move(failure), now_ns);
      }
      // The agent may still register, or another router may reach it, so the call goes on: see
      // advance().
      if (call.attempts.missing_ns == 0) call.attempts.missing_ns = now_ns;
      call.attempts.was_busy = false;
      return set_timer(call, now_ns);
    case NoticeReason::kTenantDenied:
    case NoticeReason::kTooManyMembers:
    case NoticeReason::kRefused:
      return fail(call,
                  {.reason = SLUICE_DENIED,
                   .delivered = was_delivered(call),
                   .notice = reason,
                   .text = "not delivered: " + std::string(to_string(reason))},
                  now_ns);
    case NoticeReason::kRateLimited:
    case NoticeReason::kSourceDenied:
      // The first router has dropped it, so this says nothing about the member or the path, and
      // even an offer to all members can be repeated.
      if (Offer* offer = call.offer()) {
        if (reason == NoticeReason::kRateLimited && !call.is_queued && offer->unanswered != 0)
          --offer->unanswered;
        offer->due_ns = std::min(offer->due_ns, now_ns + offer_wait_ns(call, now_ns));
        set_timer(call, now_ns);
      }
      return;
    default:
      return;  // the message is sent again
  }
}

// Agents that do not use this library answer echo requests, but never acknowledge a message.
void Engine::take_echo(const Envelope& envelope, std::uint64_t now_ns) {
  constexpr std::uint8_t kEnough = 5;
  Peer* peer = find_peer(envelope.source);
  if (peer == nullptr) return;
  if (peer->echo_ns != 0 && envelope.routing_key.get() == peer->echo_ns)
    distant_replica_.measured(peer->id, now_ns - peer->echo_ns, now_ns);
  if (peer->incarnation != 0 || ++peer->echoes < kEnough) return;
  std::vector<Call*> calls = offered_to(peer->id);
  for (const auto& message : peer->sender.messages())
    if (message->call != nullptr) calls.push_back(message->call);
  for (Call* call : calls) {
    // Such a program receives the payload of an offer like any other datagram.
    const bool is_unsent = call->first_contact() != 0 && offer_bytes(*call, now_ns) == 0;
    fail(*call,
         {.reason = SLUICE_REFUSED,
          .delivered = is_unsent ? SLUICE_NOT_DELIVERED : SLUICE_MAYBE_DELIVERED,
          .text = "the other agent does not acknowledge messages; it accepts only single "
                  "datagrams, such as those from the library's 'post' or 'sluice send'"},
         now_ns);
  }
}

}  // namespace sluice::agentlib
