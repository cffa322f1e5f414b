// The steps of a call: sending, acknowledgement, reply.
#include <algorithm>
#include <cassert>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

std::uint64_t Engine::submit(CallOptions&& options, std::uint64_t now_ns) {
  auto call = std::make_unique<Call>(std::move(options));
  if (call->has(SLUICE_MORE)) call->upload = std::make_unique<Upload>();
  call->is_idempotent = call->has(SLUICE_REPEATABLE);
  // Only another member can take a message again, and parts that have arrived are not kept.
  if (!call->options.to.capability || call->upload) {
    call->options.flags &= ~std::uint32_t{SLUICE_REPEATABLE};
  }
  if (std::uint64_t& ns = call->options.silence_ns; ns != 0) {
    ns = std::clamp(ns, kAskNs + kNsPerSecond, kMostSilenceNs);
  }
  call->attempts.order = ++submitted_;
  call->attempts.first_ns = now_ns;
  call_counts_.note_open(now_ns);
  // Time limit for collecting the replies of all members.
  std::uint64_t& deadline_ns = call->options.deadline_ns;
  if (call->options.to.all && call->options.is_post) {
    call->own_deadline_ns = deadline_ns;
    deadline_ns = std::min(deadline_ns, now_ns + kNsPerSecond);  // for the members to answer
  } else if (call->options.to.all && deadline_ns == kNever) {
    deadline_ns = now_ns + options_.accept_timeout_ns;
  }
  tally_.count(Counter::kSent, std::max(call->options.records, 1U));
  Call& added = calls_.add(std::move(call));
  const std::uint64_t id = added.id;
  if (added.options.parent != 0 && !follow_parent(added, now_ns)) return id;
  if (!options_.sends_options) added.options.trace.reset();
  if (denial_) {
    fail(added, *denial_, now_ns);
  } else if (added.options.expression.empty()) {
    begin(added, now_ns);  // may end it
  } else {
    added.state.emplace<Resolving>();
    added.attempts.started_ns = now_ns;
    set_timer(added, now_ns);
  }
  return id;
}

void Engine::set_denial(std::optional<Failure> denial, std::uint64_t now_ns) {
  denial_ = std::move(denial);
  if (!denial_) return;
  Failure failure = *denial_;
  calls_.for_each([&](Call& call) {
    failure.delivered = was_delivered(call);
    fail(call, failure, now_ns);
  });
}

bool Engine::resolved(std::uint64_t id, const Result<Id>& meant, std::uint64_t now_ns) {
  Call* call = calls_.find(id);
  if (call == nullptr || !call->is<Resolving>()) return false;
  if (!meant) {
    fail(*call, failure_of(meant.error()), now_ns);
  } else {
    call->options.to.id = *meant;
    begin(*call, now_ns);
  }
  return true;
}

void Engine::begin(Call& call, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  call.attempts.started_ns = now_ns;
  if (given.to.all) {
    if (!call.is<FanOut>()) call.state.emplace<FanOut>();
  } else if (given.to.capability) {
    if (continues_run(call, now_ns)) return;
    call.state.emplace<ReplicaSelection>(given.conversation != 0);
  } else if (Peer* peer = add_peer(given.to.id, now_ns)) {
    // The other agent states in its answer to an offer whether it accepts messages in parts.
    // A certain member may be ending, and only after an offer is it certain that it has not begun.
    const bool asks_first =
        given.handler || (call.upload && (peer->features & agent_feature::kParts) == 0);
    if (!asks_first && !peer->is_moving && is_settled(*peer, now_ns))
      return send_to(call, *peer, now_ns);
    call.state.emplace<Connecting>().first_contact = asks_first ? 0 : call.attempts.order;
    peer->has_first_calls |= !asks_first;
  } else {
    return fail(call,
                {.reason = SLUICE_SYSTEM,
                 .text = "this agent is already connected to too many other agents"},
                now_ns);
  }
  Offer& first = *call.offer() = {};
  first.is_direct = sealing_.mode == Seal::kOff && !call.upload &&
                    (given.to.all || (call.has(SLUICE_REPEATABLE) && !call.attempts.may_have_run &&
                                      fits_offer(call, now_ns)));
  offered_.add(call);
  if (!first.is_direct || given.payload.size() <= piece_bytes()) return offer(call, now_ns);
  fail(call,
       {.reason = SLUICE_TOO_LARGE,
        .text = "on this network path, a message to all replicas can have at most " +
                std::to_string(piece_bytes()) + " bytes"},
       now_ns);
}

void Engine::send_to(Call& call, Peer& peer, std::uint64_t now_ns) {
  if (call.upload && (peer.features & agent_feature::kParts) == 0) return collect(call, now_ns);
  const std::uint32_t offers = call.offer() != nullptr ? call.offer()->unanswered : 0;
  auto message = std::make_unique_for_overwrite<Outgoing>();
  message->flags = call.wants_reply() ? frame_flag::kAnswerWanted : 0;
  // With the policy hash, a member that stands in for another one gets no more than this request.
  if (call.run.left != 0 && call.attempts.rejections == 0 && offers <= 1)
    message->flags |= frame_flag::kAgain;
  if (call.options.is_post) message->flags |= frame_flag::kPost;
  message->type = call.options.type;
  message->priority = call.priority();
  message->option_bytes = static_cast<std::uint8_t>(call.option_bytes());
  message->is_recorded = call.has(SLUICE_TRACE);
  message->is_ordered = call.options.records != 0;
  const Payload& compressed = call.options.compressed;
  message->payload =
      (peer.expands() && compressed.is_compressed() ? compressed : call.options.payload).view();
  message->call = &call;
  // Identifies for the member which of its capabilities the message addresses. The last byte
  // spreads the messages over the ports between routers, and differs from that of the member's id
  // if no other member may take the message.
  const Id meant = call.options.handler.value_or(call.options.to.id);
  message->key = host_to_network(load<std::uint64_t>(meant.bytes.data()));
  if (call.options.to.capability || call.options.handler) {
    message->key = (message->key & ~std::uint64_t{0xff}) |
                   (peer.id.bytes.back() ^ (call.options.to.capability ? 0U : 1U));
  }
  if (call.upload) {
    message->flags |= frame_flag::kMore;
    call.upload->key = message->key;
  }
  peer.probe_now |= options_.compresses && !peer.knows_features;
  ask_for_patience(call, peer);
  call.state.emplace<Sending>(Sending{{.peer = &peer}, message.get(), offers});
  call.attempts.started_ns = now_ns;
  peer.sender.add(std::move(message));
  set_timer(call, now_ns);
  schedule(peer);
}

// The other agent must not give a call up sooner than this one does. It probes only now and then,
// so it gets some seconds more.
void Engine::ask_for_patience(const Call& call, Peer& peer) noexcept {
  if (peer.patience_s != 0 && peer.calls.empty() && peer.sender.idle()) peer.patience_s = 0;
  if (call.options.silence_ns <= kSilenceNs) return;
  const auto seconds =
      static_cast<std::uint32_t>((call.options.silence_ns + kSilenceNs) / kNsPerSecond);
  peer.tells_patience = true;
  peer.patience_s = std::max(peer.patience_s, seconds);
}

// Called when the other agent has received a whole message or reply.
void Engine::arrived(Peer& peer, Outgoing& message, std::uint64_t now_ns) {
  if (Call* call = message.call) {
    if (call->options.to.capability && !call->takes_turns()) {
      const bool goes_on = peer.allows_run && (message.flags & frame_flag::kAgain) != 0;
      runs_.replied(call->options.to.id, call->options.conversation, peer.id,
                    goes_on ? call->run : Run(), now_ns);
    }
    return delivered(*call, peer, message.transfer, now_ns);
  }
  if (message.is_own_part()) return part_arrived(peer, message);
  if ((message.flags & frame_flag::kPart) == 0) return;
  Request* request = peer.requests.find(message.transfer);
  if (request == nullptr) return;
  --request->parts_on_way;
  request->bytes_on_way -= message.payload.size();
  if (!request->wants_room || !has_room(request->id)) return;
  request->wants_room = false;
  push_event({.kind = SLUICE_EVENT_ROOM, .id = request->id});
}

void Engine::delivered(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  Receiver& receiver = call.state.emplace<AwaitingReply>();
  receiver = {&peer, transfer, now_ns};
  call.attempts.missing_ns = 0;
  if (call.wants_reply() || call.upload) {
    set_timer(call, now_ns);
    if (call.upload) send_parts(call, now_ns);
    return;
  }
  tell(SLUICE_EVENT_DELIVERED, call, nullptr, {});
  end(call);
}

// It is inlined so that set_timer() does not pay for finding the cause.
[[gnu::always_inline]] inline Deadline Engine::next_deadline(const Call& call,
                                                             std::uint64_t now_ns) const noexcept {
  const CallOptions& given = call.options;
  Deadline next{call.is_orphan ? Deadline::kOrphaned : Deadline::kTimeLimit, given.deadline_ns,
                given.deadline_ns};
  const auto add = [&](Deadline::Cause cause, std::uint64_t due_ns,
                       std::optional<std::uint64_t> timer_ns = {}) {
    if (next.due_ns > now_ns && due_ns < next.due_ns) next = {cause, due_ns, next.timer_ns};
    next.timer_ns = std::min(next.timer_ns, timer_ns.value_or(due_ns));
  };
  if (const auto* sending = call.as<Sending>())
    add(Deadline::kRestarted, sending->message->doubt_ns);
  if (call.attempts.missing_ns != 0 && !call.is<FanOut>()) {
    // Packets in transit may still arrive. That is never ruled out for the offers of a repeatable
    // request, so it waits as long as for any answer, unless it has its own limit.
    const bool is_certain =
        was_delivered(call) == SLUICE_NOT_DELIVERED ||
        (call.is<ReplicaSelection>() && given.wait_ns != 0 && call.attempts.rejections == 0);
    const std::uint64_t until_ns = missing_until_ns(call);
    add(Deadline::kNotAccepted, is_certain ? until_ns : kNever,
        std::max(until_ns, now_ns + 100 * kNsPerMs));
  }
  if (const Receiver* receiver = call.receiver(); receiver != nullptr && receiver->heard_ns != 0) {
    add(Deadline::kLostContact, patience_ns(call, receiver->heard_ns, silence_ns(call)));
    const std::uint64_t probe_ns = receiver->heard_ns + kAskNs;
    add(Deadline::kProbe, probe_ns, now_ns < probe_ns ? probe_ns : now_ns + kAskNs / 2);
  } else if (call.is<Resolving>()) {
    add(Deadline::kNotAccepted, call.attempts.started_ns + options_.accept_timeout_ns);
  } else if (!call.is<FanOut>() && !call.is<Buffering>()) {
    add(Deadline::kNotAccepted, accept_ns(call));
  }
  if (const Offer* offer = call.offer()) add(Deadline::kRepeatOffer, offer->due_ns);
  return next;
}

// Every transition ends here, so this also checks the invariants of the states.
void Engine::set_timer(Call& call, std::uint64_t now_ns) {
  [[maybe_unused]] const Receiver* to = call.receiver();
  assert(!call.is<Starting>());
  assert(!call.is<Buffering>() || call.upload);
  assert(!call.is<Connecting>() || !(call.options.to.capability || call.offer()->is_direct));
  assert(call.is<Resolving>() || call.is<FanOut>() == call.options.to.all);
  assert(!call.offer() || offered_.find(call.offer()->transfer, call.options.to.id) == &call);
  assert(!call.is<Sending>() || call.as<Sending>()->message->call == &call);
  assert(!to ||
         (to->transfer == 0 ? call.is<Sending>() : to->peer->calls.find(to->transfer) == &call));
  // advance() must come to an end.
  call_timers_.set(call, std::max(next_deadline(call, now_ns).timer_ns, now_ns + 1), now_ns);
}

void Engine::advance(Call& call, std::uint64_t now_ns) {
  if (auto* sending = call.as<Sending>()) sending->heard_ns = sending->message->heard_ns;
  const Deadline next = next_deadline(call, now_ns);
  if (now_ns < next.due_ns) return set_timer(call, now_ns);
  switch (next.cause) {
    case Deadline::kOrphaned:
      return fail(call,
                  {.reason = SLUICE_CANCELLED,
                   .delivered = was_delivered(call),
                   .text = "nobody is waiting for the parent request of this call any more"},
                  now_ns);
    case Deadline::kTimeLimit:
      if (call.is<FanOut>() && call.as<FanOut>()->has_replicas())
        return end_collection(call, now_ns);
      return fail(call, timeout_of(call), now_ns);
    case Deadline::kRestarted:
      return fail_or_ask_next(call, restart_failure("the other agent's program has restarted"),
                              now_ns);
    case Deadline::kNotAccepted:
      return call.is<Sending>() ? fail_or_ask_next(call, timeout_of(call), now_ns)
                                : fail(call, timeout_of(call), now_ns);
    case Deadline::kRepeatOffer:
      return offer(call, now_ns);
    case Deadline::kLostContact:
      return fail_or_ask_next(
          call,
          {.reason = SLUICE_LOST_CONTACT,
           .delivered = was_delivered(call),
           .retryable = true,
           .text = with_cause(call, "nothing was received from the other agent for " +
                                        std::to_string(silence_ns(call) / kNsPerSecond) + " s")},
          now_ns);
    case Deadline::kProbe:
      probe(call.peer()->id, now_ns);
      return set_timer(call, now_ns);
  }
}

sluice_delivered Engine::was_delivered(const Call& call) noexcept {
  if (call.is<AwaitingReply>()) {
    const bool is_whole =
        !call.upload || (call.upload->has_ended && call.upload->parts_on_way == 0);
    return is_whole ? SLUICE_DELIVERED : SLUICE_MAYBE_DELIVERED;
  }
  // A member does not handle a message that was only offered, but calls of these kinds send the
  // whole message with the offer.
  const bool may_be =
      call.offer() != nullptr
          ? call.offer()->is_direct || call.has(SLUICE_REPEATABLE)
          : call.is<Sending>() && !call.as<Sending>()->message->is_certainly_missing();
  return may_be ? SLUICE_MAYBE_DELIVERED : SLUICE_NOT_DELIVERED;
}

void Engine::cancel(std::uint64_t id, std::uint64_t now_ns) {
  if (Call* call = calls_.find(id)) {
    fail(*call,
         {.reason = SLUICE_CANCELLED, .delivered = was_delivered(*call), .text = "cancelled"},
         now_ns);
  }
}

void Engine::fail(Call& call, Failure failure, std::uint64_t now_ns) {
  // Later records would wait for this one, even at a restarted subscriber.
  if (call.options.records != 0 ||
      (failure.reason != SLUICE_REFUSED && failure.reason != SLUICE_RESTARTED))
    send_cancel(call);
  if (call.attempts.may_have_run && failure.delivered == SLUICE_NOT_DELIVERED) {
    failure.delivered = SLUICE_MAYBE_DELIVERED;
  }
  if (failure.delivered != SLUICE_NOT_DELIVERED && !call.is_idempotent) failure.retryable = false;
  if (call.collector == 0 && !call.options.is_post) tally_.fail(failure.reason);
  if (closing_.finish_ns != kNever && !call.wants_reply()) tally_.lose(Counter::kDroppedUnsent);
  count(call, &failure, now_ns);
  tell(SLUICE_EVENT_FAILED, call, nullptr, std::move(failure));
  end(call);
}

// A member of a capability has failed. Asks another one if the first certainly lacks the message.
void Engine::fail_or_ask_next(Call& call, Failure failure, std::uint64_t now_ns) {
  constexpr std::uint32_t kMostMembers = 100;
  // Another member does not continue the reply of this one. A request that kills its member must
  // not kill them all, even if each one dies before it has acknowledged the request.
  const bool is_second_loss =
      failure.delivered != SLUICE_NOT_DELIVERED && call.attempts.may_have_run;
  const bool may_repeat =
      !call.has_parts && !is_second_loss &&
      (failure.delivered == SLUICE_NOT_DELIVERED || call.has(SLUICE_REPEATABLE));
  if (!call.options.to.capability || !may_repeat ||
      ++call.attempts.rejections - call.attempts.excused > kMostMembers ||
      now_ns >= call.options.deadline_ns) {
    return fail(call, std::move(failure), now_ns);
  }
  call.attempts.may_have_run =
      call.attempts.may_have_run || failure.delivered != SLUICE_NOT_DELIVERED;
  if (failure.reason != SLUICE_RESTARTED) send_cancel(call);  // it may have received pieces
  detach(call);
  begin(call, now_ns);
}

void Engine::send_cancel(const Call& call) {
  const Receiver* receiver = call.receiver();
  if (receiver != nullptr && receiver->transfer != 0)
    send_cancel(*receiver->peer, receiver->transfer);
}

void Engine::send_cancel(Peer& peer, std::uint64_t transfer) {
  auto message = std::make_unique<Outgoing>();
  message->kind = FrameKind::kCancel;
  message->transfer = transfer;
  peer.sender.add(std::move(message));
  schedule(peer);
}

// Releases everything that the call's state holds.
void Engine::detach(Call& call) {
  if (const Receiver* receiver = call.receiver()) {
    Peer& peer = *receiver->peer;
    const std::uint64_t transfer = receiver->transfer;
    if (auto* awaiting = call.as<AwaitingReply>()) {
      drop(awaiting->reply);
    } else if (Outgoing* message = call.as<Sending>()->message) {
      peer.sender.remove(message);
    }
    for (std::size_t i = peer.sender.messages().size(); call.upload && i-- > 0;) {
      Outgoing* part = peer.sender.messages()[i].get();
      if (part->is_own_part() && part->transfer == transfer) peer.sender.remove(part);
    }
    peer.calls.remove(transfer);
    drop_incoming(peer,
                  [&](const Incoming& one) { return one.is_reply && one.transfer == transfer; });
    schedule(peer);
  } else if (call.offer() != nullptr) {
    end_offer(call, nullptr);
  }
  if (auto* fan_out = call.as<FanOut>()) {
    for (FanOut::Reply& reply : fan_out->replies()) {
      drop(reply);
      if (reply.child != 0 && !call.options.is_post) release_child(reply.child, true);
    }
  }
  call.state.emplace<Starting>();
}

void Engine::end(Call& call) {
  detach(call);
  call_timers_.remove(call);
  calls_.erase(call.id);
}

void Engine::tell(sluice_event_kind kind, const Call& call, MessagePtr message, Failure&& failure) {
  if (call.collector != 0 || call.options.is_post)
    return tell_collector(kind, call, std::move(message), std::move(failure));
  if (kind == SLUICE_EVENT_REPLY || kind == SLUICE_EVENT_DELIVERED) count(call, nullptr, now_ns_);
  if (message) message->id = call.id;
  Event event{.kind = kind,
              .id = call.id,
              .user = call.options.user,
              .message = std::move(message),
              .failure = std::move(failure)};
  if (call.options.events != nullptr) return call.options.events->push(std::move(event));
  call.options.own ? own_events_.push(std::move(event)) : push_event(std::move(event));
}

}  // namespace sluice::agentlib
