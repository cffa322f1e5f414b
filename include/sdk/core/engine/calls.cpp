// The steps of a call: sending, acknowledgement, reply.
#include <algorithm>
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
  call->first_offer_ns = now_ns;
  // Time limit for collecting the replies of all members.
  std::uint64_t& deadline_ns = call->options.deadline_ns;
  if (call->options.to.all && call->options.is_post) {
    call->own_deadline_ns = deadline_ns;
    deadline_ns = std::min(deadline_ns, now_ns + kNsPerSecond);  // for the members to answer
  } else if (call->options.to.all && deadline_ns == kNever) {
    deadline_ns = now_ns + options_.accept_timeout_ns;
  }
  tally_.count(Counter::kSent);
  Call& added = calls_.add(std::move(call));
  const std::uint64_t id = added.id;
  if (added.options.parent != 0 && !follow_parent(added, now_ns)) return id;
  if (!options_.sends_options) added.options.trace.reset();
  if (denial_) {
    fail(added, *denial_, now_ns);
  } else if (added.options.expression.empty()) {
    begin(added, now_ns);  // may end it
  } else {
    added.state = Call::State::kResolving;
    added.started_ns = now_ns;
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
  if (call == nullptr || call->state != Call::State::kResolving) return false;
  if (!meant) {
    fail(*call, failure_of(meant.error()), now_ns);
  } else {
    call->options.to.id = *meant;
    begin(*call, now_ns);
  }
  return true;
}

void Engine::begin(Call& call, std::uint64_t now_ns) {
  call.started_ns = now_ns;
  call.sign_ns = 0;
  call.offers = 0;
  call.shortest = {};
  call.hindrance = nullptr;
  if (call.options.to.capability && continues_run(call, now_ns)) return;
  const bool is_to_one = !call.options.to.capability;
  Peer* peer = is_to_one ? add_peer(call.options.to.id, now_ns) : nullptr;
  if (is_to_one && peer == nullptr) {
    return fail(call,
                {.reason = SLUICE_SYSTEM,
                 .text = "this agent is already connected to too many other agents"},
                now_ns);
  }
  // The other agent states in its answer to an offer whether it accepts messages in parts.
  // A certain member may be ending, and only after an offer is it certain that it has not begun.
  const bool asks_first = call.options.handler || (call.upload && is_to_one &&
                                                   (peer->features & agent_feature::kParts) == 0);
  const bool lacks_channel = is_to_one && !asks_first && !is_settled(*peer, now_ns);
  call.first_contact = lacks_channel ? ++first_contacts_ : 0;
  if (lacks_channel) peer->has_first_calls = true;
  if (!is_to_one || asks_first || lacks_channel) {
    call.state = Call::State::kOffering;
    const std::uint32_t size = call.options.payload.size();
    const bool fits = size <= piece_bytes();
    call.is_direct =
        options_.seal == Seal::kOff && !call.upload &&
        (call.options.to.all || (call.has(SLUICE_REPEATABLE) && fits_offer(call, now_ns)));
    if (call.is_direct && !fits) {
      return fail(call,
                  {.reason = SLUICE_TOO_LARGE,
                   .text = "on this network path, a message to all replicas can have at most " +
                           std::to_string(piece_bytes()) + " bytes"},
                  now_ns);
    }
    offered_.add(call);
    return offer(call, now_ns);
  }
  send_to(call, *peer, now_ns);
}

void Engine::send_to(Call& call, Peer& peer, std::uint64_t now_ns) {
  if (call.upload && (peer.features & agent_feature::kParts) == 0) return collect(call, now_ns);
  auto message = std::make_unique_for_overwrite<Outgoing>();
  message->flags = call.wants_reply() ? frame_flag::kAnswerWanted : 0;
  // With the policy hash, a member that stands in for another one gets no more than this request.
  if (call.run.left != 0 && call.members == 0 && call.offers <= 1)
    message->flags |= frame_flag::kAgain;
  if (call.options.is_post) message->flags |= frame_flag::kPost;
  message->type = call.options.type;
  message->priority = call.priority();
  message->option_bytes = static_cast<std::uint8_t>(call.option_bytes());
  message->is_recorded = call.has(SLUICE_TRACE);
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
  call.state = Call::State::kSending;
  call.peer = &peer;
  call.message = message.get();
  call.transfer = 0;
  call.started_ns = now_ns;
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
  if (message.call != nullptr) {
    message.call->message = nullptr;
    return delivered(*message.call, now_ns);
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

void Engine::delivered(Call& call, std::uint64_t now_ns) {
  call.sign_ns = now_ns;
  call.missing_ns = 0;
  if (call.wants_reply() || call.upload) {
    call.state = Call::State::kWaiting;
    set_timer(call, now_ns);
    if (call.upload) send_parts(call, now_ns);
    return;
  }
  tell(SLUICE_EVENT_DELIVERED, call, nullptr, {});
  end(call);
}

void Engine::set_timer(Call& call, std::uint64_t now_ns) {
  std::uint64_t due = call.options.deadline_ns;
  if (call.message != nullptr) due = std::min(due, call.message->doubt_ns);
  if (call.state == Call::State::kResolving) {
    due = std::min(due, call.started_ns + options_.accept_timeout_ns);
  } else if (call.state == Call::State::kCollecting) {
    // Only the call's own time limit applies: the program may need long to add all parts.
  } else if (call.options.to.all) {
    due = std::min(due, call.offer_ns);
  } else if (call.state == Call::State::kOffering) {
    due = std::min({due, call.offer_ns, accept_ns(call)});
  } else if (call.sign_ns == 0) {
    due = std::min(due, accept_ns(call));
  } else {
    const std::uint64_t silent = now_ns - std::min(now_ns, call.sign_ns);
    const std::uint64_t probe_ns = silent < kAskNs ? call.sign_ns + kAskNs : now_ns + kAskNs / 2;
    due = std::min({due, probe_ns, lost_ns(call)});
  }
  if (call.missing_ns != 0 && !call.options.to.all) {
    due = std::min(due, std::max(missing_until_ns(call), now_ns + 100 * kNsPerMs));
  }
  call_timers_.set(call, std::max(due, now_ns + 1), now_ns);  // advance() must come to an end
}

void Engine::advance(Call& call, std::uint64_t now_ns) {
  if (call.is_orphan) {
    return fail(call,
                {.reason = SLUICE_CANCELLED,
                 .delivered = was_delivered(call),
                 .text = "nobody is waiting for the parent request of this call any more"},
                now_ns);
  }
  const bool is_late = now_ns >= call.options.deadline_ns;
  if (is_late && call.options.to.all && !call.replies.empty()) return end_collection(call, now_ns);
  const bool is_resolving = call.state == Call::State::kResolving;
  if (!is_late && call.state == Call::State::kCollecting) return set_timer(call, now_ns);
  if (!is_late && call.options.to.all && !is_resolving)
    return offer(call, now_ns);  // see next_offer_to_all_ns(), and note_undelivered()
  if (!is_late && call.message != nullptr && now_ns >= call.message->doubt_ns) {
    return fail_or_ask_next(call,
                            {.reason = SLUICE_RESTARTED,
                             .delivered = SLUICE_MAYBE_DELIVERED,
                             .retryable = true,
                             .text = "the other agent's program has restarted"},
                            now_ns);
  }
  if (call.message != nullptr) call.sign_ns = call.message->heard_ns;
  const bool has_sign = call.sign_ns != 0;
  // Waits for packets that are still on their way, because they may arrive. Of the offers of a
  // repeatable request that is never known, so it waits as long as for any answer, unless it says.
  const bool awaits_first_member = call.has(SLUICE_REPEATABLE) && call.options.wait_ns != 0 &&
                                   call.state == Call::State::kOffering && call.members == 0;
  const bool is_missing = call.missing_ns != 0 && now_ns >= missing_until_ns(call) &&
                          (awaits_first_member || was_delivered(call) == SLUICE_NOT_DELIVERED);
  const std::uint64_t accepted_ns =
      is_resolving ? call.started_ns + options_.accept_timeout_ns : accept_ns(call);
  if (is_late || is_missing || (!has_sign && now_ns >= accepted_ns)) {
    Failure failure = timeout_of(call);
    const bool may_ask_next = !is_late && call.state == Call::State::kSending;
    return may_ask_next ? fail_or_ask_next(call, std::move(failure), now_ns)
                        : fail(call, std::move(failure), now_ns);
  }
  if (call.state == Call::State::kOffering) {
    if (now_ns >= call.offer_ns) return offer(call, now_ns);
  } else if (has_sign && now_ns >= lost_ns(call)) {
    const std::uint64_t seconds =
        (call.options.silence_ns != 0 ? call.options.silence_ns : kSilenceNs) / kNsPerSecond;
    return fail_or_ask_next(
        call,
        {.reason = SLUICE_LOST_CONTACT,
         .delivered = was_delivered(call),
         .retryable = true,
         .text = with_cause(call, "nothing was received from the other agent for " +
                                      std::to_string(seconds) + " s")},
        now_ns);
  } else if (has_sign && now_ns >= call.sign_ns + kAskNs && call.peer != nullptr) {
    call.peer->probe_now = true;
    schedule(*call.peer);
  }
  set_timer(call, now_ns);
}

sluice_delivered Engine::was_delivered(const Call& call) const noexcept {
  if (call.state == Call::State::kResolving || call.state == Call::State::kCollecting) {
    return SLUICE_NOT_DELIVERED;
  }
  if (call.state == Call::State::kWaiting) {
    const bool is_whole =
        !call.upload || (call.upload->has_ended && call.upload->parts_on_way == 0);
    return is_whole ? SLUICE_DELIVERED : SLUICE_MAYBE_DELIVERED;
  }
  if (call.started_ns == 0) return SLUICE_NOT_DELIVERED;  // it has not begun
  if (call.message != nullptr) {
    return call.message->is_certainly_missing() ? SLUICE_NOT_DELIVERED : SLUICE_MAYBE_DELIVERED;
  }
  // A member does not handle a message that was only offered, but calls of these kinds send the
  // whole message with the offer.
  const bool may_be = call.is_direct || call.has(SLUICE_REPEATABLE);
  return call.state == Call::State::kOffering && !may_be ? SLUICE_NOT_DELIVERED
                                                         : SLUICE_MAYBE_DELIVERED;
}

void Engine::cancel(std::uint64_t id, std::uint64_t now_ns) {
  if (Call* call = calls_.find(id)) {
    fail(*call,
         {.reason = SLUICE_CANCELLED, .delivered = was_delivered(*call), .text = "cancelled"},
         now_ns);
  }
}

void Engine::fail(Call& call, Failure failure, std::uint64_t now_ns) {
  const bool other_knows = failure.reason != SLUICE_REFUSED && failure.reason != SLUICE_RESTARTED;
  if (other_knows && call.peer != nullptr && call.transfer != 0) {
    send_cancel(*call.peer, call.transfer);
  }
  if (call.may_have_run && failure.delivered == SLUICE_NOT_DELIVERED) {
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
  // not kill them all.
  const bool is_second_loss =
      failure.delivered == SLUICE_DELIVERED && std::exchange(call.was_lost, true);
  const bool may_repeat =
      !call.has_parts && !is_second_loss &&
      (failure.delivered == SLUICE_NOT_DELIVERED || call.has(SLUICE_REPEATABLE));
  if (!call.options.to.capability || !may_repeat || ++call.members > kMostMembers ||
      now_ns >= call.options.deadline_ns) {
    return fail(call, std::move(failure), now_ns);
  }
  call.may_have_run = call.may_have_run || failure.delivered != SLUICE_NOT_DELIVERED;
  if (failure.reason != SLUICE_RESTARTED && call.peer != nullptr && call.transfer != 0) {
    send_cancel(*call.peer, call.transfer);  // it may have received pieces
  }
  detach(call);
  begin(call, now_ns);
}

void Engine::send_cancel(Peer& peer, std::uint64_t transfer) {
  auto message = std::make_unique<Outgoing>();
  message->kind = FrameKind::kCancel;
  message->transfer = transfer;
  peer.sender.add(std::move(message));
  schedule(peer);
}

// Cancels a call at the agent that it was sent or offered to, so that another one can get it.
void Engine::detach(Call& call) {
  end_offer(call, nullptr);
  for (Reply& reply : call.replies) {
    drop(reply);
    if (reply.call != 0 && !call.options.is_post) release_child(reply.call, true);
  }
  call.replies.clear();
  if (call.peer == nullptr) return;
  Peer& peer = *std::exchange(call.peer, nullptr);
  if (call.message != nullptr) peer.sender.remove(std::exchange(call.message, nullptr));
  for (std::size_t i = peer.sender.messages().size(); call.upload && i-- > 0;) {
    Outgoing* part = peer.sender.messages()[i].get();
    if (part->is_own_part() && part->transfer == call.transfer) peer.sender.remove(part);
  }
  peer.calls.remove(call.transfer);
  std::erase_if(peer.incoming, [&](const Incoming& incoming) {
    if (!incoming.is_reply || incoming.transfer != call.transfer) return false;
    memory_ -= incoming.message->size;
    return true;
  });
  call.transfer = 0;
  schedule(peer);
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
  call.options.own ? own_events_.push(std::move(event)) : push_event(std::move(event));
}

}  // namespace sluice::agentlib
