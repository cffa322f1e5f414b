#include "sdk/core/engine/caller/calls.hpp"

#include <algorithm>
#include <cassert>
#include <memory>
#include <string>
#include <utility>

#include "sdk/core/engine/common/tool_call.hpp"

namespace sluice::agentlib {

std::uint64_t Calls::submit(CallOptions&& options, std::uint64_t now_ns,
                            const ParentRequest* parent) {
  assert(is_consistent(options));
  auto call = std::make_unique<Call>(std::move(options));
  if (call->has(SLUICE_MORE)) call->upload = std::make_unique<Upload>();
  call->is_idempotent = call->has(SLUICE_REPEATABLE);
  // Only another member can take a message again, and parts that have arrived are not kept.
  if (!call->options.to.capability || call->upload) {
    call->options.flags &= ~std::uint32_t{SLUICE_REPEATABLE};
  }
  if (std::uint64_t& ns = call->options.silence_ns; ns != 0) {
    ns = std::clamp(ns, limits::kProbeAfterNs + kNsPerSecond, limits::kMaxSilenceNs);
  }
  call->attempts.order = ++submitted_;
  call->attempts.first_ns = now_ns;
  statistics_.note_submitted(now_ns);
  // Time limit for collecting the replies of all members.
  std::uint64_t& deadline_ns = call->options.deadline_ns;
  if (call->options.to.all && call->options.is_post) {
    call->own_deadline_ns = deadline_ns;
    deadline_ns = std::min(deadline_ns, now_ns + kNsPerSecond);  // for the members to answer
  } else if (call->options.to.all && deadline_ns == kNever) {
    deadline_ns = now_ns + inputs_.options.accept_timeout_ns;
  }
  tally_.count(Counter::kSent, call->options.batch_size);
  Call& added = calls_.add(std::move(call));
  const std::uint64_t id = added.id;
  if (parent != nullptr && !parent->is_awaited) {
    added.is_orphan = true;
    deadline_ns = now_ns;
    handle_timer(added, now_ns);
    return id;
  }
  if (parent != nullptr) {
    added.awaited_by = parent->addresses;
    added.own_deadline_ns = deadline_ns;
    deadline_ns = std::min(deadline_ns, parent->deadline_ns);
  }
  if (!inputs_.options.sends_options) added.options.trace.reset();
  if (added.options.context && !denial_) {
    auto context = ContextBlock::create(added.options, inputs_.sealing, tally_);
    if (!context) return fail(added, std::move(context.error()), now_ns), id;
    added.context = std::move(*context);
  }
  if (denial_) {
    fail(added, *denial_, now_ns);
  } else if (added.options.expression.empty()) {
    begin(added, now_ns);  // may end it
  } else {
    added.state.emplace<Resolving>();
    added.attempts.started_ns = now_ns;
    update(added, now_ns);
  }
  return id;
}

bool Calls::resolved(std::uint64_t id, const Result<Id>& meant, std::uint64_t now_ns) {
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

void Calls::release_child(std::uint64_t child, bool cancels) {
  Call* call = calls_.find(child);
  if (call == nullptr) return;
  call->is_orphan = cancels;
  if (cancels) {
    call->own_deadline_ns = std::exchange(call->options.deadline_ns, inputs_.now_ns);
  } else {
    call->awaited_by.reset();
    call->options.deadline_ns = call->own_deadline_ns;
  }
  update(*call, inputs_.now_ns);
}

void Calls::repeat_offers(std::uint64_t now_ns) {
  calls_.for_each([&](Call& call) {
    call.attempts.missing_ns = 0;
    if (Offer* offer = call.offer()) {
      offer->due_ns = now_ns;
      offer->unanswered = 0;  // the member may need a moment to change its router, too
    }
    update(call, now_ns);
  });
}

void Calls::count_open(std::uint64_t now_ns) {
  calls_.for_each([&](const Call& call) { statistics_.count_open(call, now_ns); });
}

// ---- Finding a receiver.

void Calls::begin(Call& call, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  call.attempts.started_ns = now_ns;
  const bool is_direct =
      inputs_.sealing.mode == Seal::kOff && !call.upload && !given.is_post &&
      (given.to.all || (call.has(SLUICE_REPEATABLE) && !call.attempts.may_have_run &&
                        offers_.fits_whole(call, now_ns)));
  if (given.to.all) {
    if (!call.is<FanOut>()) call.state.emplace<FanOut>();
  } else if (given.to.capability) {
    call.run = {};
    if (!is_direct && skip_offer(call, now_ns)) return;
    call.state.emplace<ReplicaSelection>(given.conversation != 0);
  } else if (Peer* peer = transport_.peers().find_or_add(given.to.id, now_ns)) {
    // The other agent states in its answer to an offer whether it accepts messages in parts.
    // A certain member may be ending, and only after an offer is it certain that it has not begun.
    const bool asks_first =
        given.handler || (call.upload && !peer->supports(agent_feature::kParts));
    Callee& callee = callee_of(*peer);
    const bool must_wait = callee.is_moving || records_.must_wait(call, *peer, now_ns);
    if (!asks_first && !must_wait && transport_.is_established(*peer, now_ns))
      return send_to(call, *peer, now_ns);
    call.state.emplace<Connecting>().first_contact = asks_first ? 0 : call.attempts.order;
    callee.has_first_calls |= !asks_first;
    RecordSender::note_waiting(call, *peer);
  } else {
    return fail(call,
                {.reason = SLUICE_SYSTEM,
                 .text = "this agent is already connected to too many other agents"},
                now_ns);
  }
  *call.offer() = {.is_direct = is_direct};
  if (is_direct && call.context) call.context->note_dropped();  // Encryption has been turned off.
  offers_.open().add(call);
  if (!is_direct || given.payload.size() <= transport_.size_limit().fragment_bytes())
    return offer(call, now_ns);
  fail(call,
       {.reason = SLUICE_TOO_LARGE,
        .text = "on this network path, a message to all replicas can have at most " +
                std::to_string(transport_.size_limit().fragment_bytes()) + " bytes"},
       now_ns);
}

void Calls::restart(Call& call, std::uint64_t now_ns) {
  detach(call);
  begin(call, now_ns);
}

void Calls::offer(Call& call, std::uint64_t now_ns) {
  if (call.is<FanOut>() && call.offer()->is_direct &&
      call.options.payload.size() > transport_.size_limit().fragment_bytes()) {
    offers_.open().remove(*call.offer());  // The path now accepts only smaller datagrams.
    return begin(call, now_ns);
  }
  offers_.enqueue(call, now_ns);
  update(call, now_ns);
}

bool Calls::write_offer(Datagram& out, std::uint64_t now_ns) {
  while (offers_.is_due(now_ns)) {
    Call* call = calls_.find(offers_.pop());
    if (call != nullptr && offers_.write(*call, out, now_ns)) return true;
  }
  return false;
}

void Calls::return_to_offers(Call& call, std::uint64_t now_ns) {
  const std::uint32_t offers = call.as<Sending>()->offers;
  send_cancel(call);
  detach(call);
  call.state.emplace<Connecting>().unanswered = offers;
  offers_.open().add(call);
  offer(call, now_ns);
}

bool Calls::lacks_tool_server(const Call& call, const Peer& member) const {
  const CallOptions& given = call.options;
  if (given.type != tool_call::kRoutedType || !given.capability) return false;
  return !callee_of(member).accepts_tools ||
         !authorizer_.may_serve(member.identity().get(), tool_call::server_of(*given.capability));
}

void Calls::choose(Call& call, Peer& peer, std::uint64_t now_ns) {
  if (call.is_lookahead) return end_lookahead(call, &peer, now_ns);
  if (lacks_tool_server(call, peer)) {
    return fail(call,
                {.reason = SLUICE_DENIED,
                 .delivered = SLUICE_NOT_DELIVERED,
                 .text = "the replica does not accept tool calls through this capability"},
                now_ns);
  }
  offers_.withdraw(call, &peer);
  call.attempts.may_have_run |= call.offer()->is_direct && call.offer()->may_have_arrived;
  call.attempts.was_busy = false;
  call.attempts.missing_ns = 0;  // The notices about its offers do not concern this receiver.
  send_to(call, peer, now_ns);
}

// Binds a call to the member that has the whole request. Other members may have it, too, but only
// this one's reply counts.
void Calls::bind(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  offers_.withdraw(call, transfer == call.offer()->transfer ? &peer : nullptr);
  call.attempts.was_busy = false;
  peer.request_timeout(call.options.silence_ns);
  register_call(peer, transfer, call);
  mark_delivered(call, peer, transfer, now_ns);
}

// Takes a late answer to a whole request, which then need not run again. Returns its call, if that
// is still making ordinary offers.
Call* Calls::bind_late(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  Call* call =
      inputs_.sealing.mode == Seal::kOff ? offers_.open().find_superseded(transfer) : nullptr;
  if (call == nullptr) return nullptr;
  call->attempts.may_have_run = false;  // The earlier attempt is the current one again.
  bind(*call, peer, transfer, now_ns);
  return callee_of(peer).calls.find(transfer);
}

void Calls::add_child(Call& call, Peer& member, std::uint64_t now_ns) {
  if (!call.as<FanOut>()->claim_program(member)) return;
  FanOut::Reply& reply = call.as<FanOut>()->reply_of(member.id());
  if (reply.child != 0) return;
  const CallOptions& given = call.options;
  Call& one = calls_.add(std::make_unique<Call>(
      CallOptions{.to = {.id = member.id()},
                  .payload = Payload::copy(given.payload.bytes()),
                  .flags = given.flags & (SLUICE_ANSWER_WANTED | SLUICE_PART | SLUICE_TRACE),
                  .type = given.type,
                  .deadline_ns = given.is_post ? call.own_deadline_ns : given.deadline_ns,
                  .handler = given.to.id,
                  .priority = given.priority,
                  .silence_ns = given.silence_ns,
                  .is_post = given.is_post,
                  .capability = given.capability,
                  .trace = given.trace}));
  if (call.context) one.context = std::make_unique<ContextBlock>(*call.context);
  one.collector = given.is_post ? 0 : call.id;
  one.attempts.first_ns = now_ns;
  reply.child = one.id;
  reply.reason = SLUICE_OK;  // it may have refused an earlier offer
  reply.has_ended = given.is_post;
  call.attempts.may_have_run = true;
  send_to(one, member, now_ns);
}

// ---- Sending.

void Calls::send_to(Call& call, Peer& peer, std::uint64_t now_ns) {
  if (call.upload && !peer.supports(agent_feature::kParts)) return buffer_chunks(call, now_ns);
  const std::uint32_t offers = call.offer() != nullptr ? call.offer()->unanswered : 0;
  auto message = std::make_unique_for_overwrite<Outgoing>();
  message->flags = call.wants_reply() ? frame_flag::kAnswerWanted : 0;
  // With the policy hash, a member that stands in for another one gets no more than this request.
  if (call.run.left != 0 && call.attempts.rejections == 0 && offers <= 1)
    message->flags |= frame_flag::kAgain;
  if (call.options.is_post) message->flags |= frame_flag::kPost;
  message->type = call.options.type;
  message->priority = call.priority();
  records_.prepare(call, peer, *message);
  message->option_bytes = static_cast<std::uint8_t>(call.option_bytes());
  message->is_recorded = call.has(SLUICE_TRACE);
  const Payload& compressed = call.options.compressed;
  const bool compresses = compressed.is_compressed() && inputs_.options.may_compress_for(peer);
  message->payload = (compresses ? compressed : call.options.payload).view();
  message->may_have_trailer = call.context != nullptr;
  message->source = &call;
  message->key = call.routing_key(peer.id());
  if (call.upload) {
    message->flags |= frame_flag::kMore;
    call.upload->key = message->key;
  }
  if (inputs_.options.compresses && !peer.knows_features()) peer.request_probe();
  peer.request_timeout(call.options.silence_ns);
  auto& sending = call.state.emplace<Sending>(Sending{{.peer = &peer}, message.get(), offers});
  if (call.follows_closed_port()) {
    sending.first_fragments.emplace(inputs_.options);
    // Each copy would need its own ICMP error, and hosts limit those. A repeatable request does not
    // depend on them, because it also moves after a timeout.
    message->avoids_copies = !call.has(SLUICE_REPEATABLE);
  }
  call.attempts.started_ns = now_ns;
  peer.sender().add(std::move(message));
  update(call, now_ns);
  transport_.peers().schedule(peer);
}

void Calls::handle_arrived(Peer& peer, const Outgoing& message, FrameView ack,
                           std::uint64_t now_ns) {
  Call* call = call_of(message);
  if (call == nullptr) {
    if (message.is_own_part()) handle_arrived_chunk(peer, message);
    return;
  }
  if (call->options.to.capability && !call->takes_turns()) {
    note_answer(*call, peer, (message.flags & frame_flag::kAgain) != 0 && ack.allows_run(), now_ns);
  }
  mark_delivered(*call, peer, message.transfer, now_ns);
}

void Calls::mark_delivered(Call& call, Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  Receiver& receiver = call.state.emplace<AwaitingReply>();
  receiver = {&peer, transfer, now_ns};
  call.attempts.missing_ns = 0;
  if (call.wants_reply() || call.upload || RecordSender::hold(call)) {
    update(call, now_ns);
    if (!call.upload) return;
    compress_early_chunks(call);
    return send_chunks(call, now_ns);
  }
  succeed(SLUICE_EVENT_DELIVERED, call, nullptr);
}

// ---- Timers.

// Every transition ends here, so this also checks the invariants of the states.
void Calls::update(Call& call, std::uint64_t now_ns) {
  [[maybe_unused]] const Receiver* to = call.receiver();
  assert(!call.is<Starting>());
  assert(!call.is<Buffering>() || call.upload);
  assert(!call.is<Connecting>() || !(call.options.to.capability || call.offer()->is_direct));
  assert(call.is<Resolving>() || call.is<FanOut>() == call.options.to.all);
  assert(!call.offer() || offers_.open().find(call.offer()->transfer, call.options.to.id) == &call);
  assert(!call.is<Sending>() || call.as<Sending>()->message->source == &call);
  assert(!to || (to->transfer == 0 ? call.is<Sending>()
                                   : callee_of(*to->peer).calls.find(to->transfer) == &call));
  call.report_progress();
  timers_.set(call, now_ns);
}

void Calls::advance(std::uint64_t now_ns) {
  while (Call* call = timers_.pop_due(now_ns))
    handle_timer(*call, now_ns);
}

void Calls::handle_timer(Call& call, std::uint64_t now_ns) {
  if (auto* sending = call.as<Sending>()) {
    const std::uint64_t acknowledged_ns = sending->message->acknowledged_ns();
    sending->heard_ns = acknowledged_ns >= sending->busy_ns ? acknowledged_ns : 0;
    // A receiver that has acknowledged fragments since a router's notice is no longer missing.
    if (acknowledged_ns > call.attempts.missing_ns) call.attempts.missing_ns = 0;
  }
  RecordSender::refresh(call);
  const auto cause = timers_.overdue(call, now_ns);
  if (!cause) return update(call, now_ns);
  switch (*cause) {
    case Deadline::kOrphaned:
      return fail(call,
                  {.reason = SLUICE_CANCELLED,
                   .delivered = was_delivered(call),
                   .text = "nobody is waiting for the parent request of this call any more"},
                  now_ns);
    case Deadline::kTimeLimit:
      if (call.is<FanOut>() && call.as<FanOut>()->has_replicas())
        return end_collection(call, now_ns);
      return fail(call, errors_.timeout_of(call), now_ns);
    case Deadline::kRestarted:
      return retry_or_fail(call, restart_failure("the other agent's program has restarted"),
                           now_ns);
    case Deadline::kNotAccepted:
      return call.is<Sending>() ? retry_or_fail(call, errors_.timeout_of(call), now_ns)
                                : fail(call, errors_.timeout_of(call), now_ns);
    case Deadline::kReconsider:
      return reconsider(call, now_ns);
    case Deadline::kRepeatOffer:
      return offer(call, now_ns);
    case Deadline::kLostContact:
      return retry_or_fail(call,
                           {.reason = SLUICE_LOST_CONTACT,
                            .delivered = was_delivered(call),
                            .retryable = true,
                            .text = errors_.with_cause(
                                call, "nothing was received from the other agent for " +
                                          std::to_string(call.silence_ns() / kNsPerSecond) + " s")},
                           now_ns);
    case Deadline::kProbe:
      transport_.probe_silent(*call.peer(), now_ns);
      return update(call, now_ns);
  }
}

}  // namespace sluice::agentlib
