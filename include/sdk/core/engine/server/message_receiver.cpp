#include "sdk/core/engine/server/message_receiver.hpp"

#include <memory>
#include <utility>

#include "sdk/core/engine/common/tool_call.hpp"
#include "sdk/core/engine/server/requester_watch.hpp"

namespace sluice::agentlib {

MessagePtr MessageReceiver::assemble(Peer& peer, const Received& in, FragmentView frame,
                                     std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer();
  const bool confirm = frame.is_direct() && (in.envelope.flags & message_flag::kAllMembers) == 0;
  // A repeatable call can arrive again after many newer calls of the other agent.
  const bool is_new = confirm && peer.incoming().is_forgotten(transfer) &&
                      !requester_of(peer).requests.find(transfer) &&
                      !transport_.is_stale(in.envelope, now_ns);
  if (peer.incoming().is_finished(transfer) && !is_new) {
    ++tally_.protocol().repeated;
    if (peer.incoming().is_abandoned(transfer)) {
      transport_.refusals().refuse(peer.id(), frame, RefuseReason::kAbandoned);
      return nullptr;
    }
    if (confirm && requester_of(peer).requests.find(transfer) != nullptr)
      peer.acks().add_accept(transfer);
    peer.acks().add(frame, true, now_ns);
    return nullptr;
  }
  if (!streams_.may_start(frame)) {
    transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy);
    return nullptr;
  }
  if (!gatekeeper_.admits(peer, in, frame, now_ns)) {
    Gatekeeper::note_refused(peer, frame, now_ns);
    return nullptr;
  }
  const auto has_space = [&] { return handlers_.has_room_for_message(frame.message_bytes()); };
  // A list of callers holds for all bytes of a message, so none may have come in plaintext.
  Assembled got = peer.incoming().add(in, frame, has_space, access_.has_lists(), now_ns);
  if (got.refused != RefuseReason::kNone) {
    if (got.refused == RefuseReason::kBusy) Gatekeeper::note_refused(peer, frame, now_ns);
    admission_.withdraw(peer.id(), transfer);
    transport_.refusals().refuse(peer.id(), frame, got.refused);
    return nullptr;
  }
  if (is_fragmented(in, frame) || !frame.wants_reply() || frame.starts_stream()) {
    transport_.acknowledge(peer, in, frame, got.message != nullptr, now_ns);
  } else {
    peer.acks().add(frame, false, now_ns);  // The reply will probably carry it.
  }
  if (!got.message) return nullptr;
  peer.incoming().finish(transfer);
  if (confirm) peer.acks().add_accept(transfer);
  return std::move(got.message);
}

void MessageReceiver::deliver(Peer& peer, const Received& in, FragmentView frame,
                              MessagePtr&& message, std::uint64_t now_ns) {
  const bool is_post = frame.is_post();
  tally_.count(is_post ? Counter::kReceivedUnconfirmed : Counter::kReceived);
  message->sent_to = addressed(in.envelope);
  if (tool_call::is_routed(frame)) {
    message->function = std::exchange(message->sent_to, access_.tool_server_of(message->sent_to));
    message->type = 0;  // as in a request to the server itself
  }
  message->broadcast = broadcast_number(in.envelope, peer.incarnation(), frame.transfer());
  message->priority = in.envelope.traffic_class();
  admission_.arrived(*message, frame.transfer(), now_ns);
  const std::uint32_t left_ms = frame.timeout_ms();
  if (left_ms != 0) message->deadline_ns = now_ns + left_ms * kNsPerMs;
  const bool has_more = frame.starts_stream();
  const bool wants_reply = frame.wants_reply();
  if (!wants_reply && !has_more) {
    if (is_post) message->flags = SLUICE_UNCONFIRMED;
    if (frame.continues_run()) gatekeeper_.decide_run(peer, message->sent_to, now_ns);
    return handlers_.add_one_way(std::move(message));
  }
  auto request = std::make_unique<Request>();
  request->wants_reply = wants_reply;
  request->peer = &peer;
  request->transfer = frame.transfer();
  request->is_of_run = frame.continues_run();
  request->is_sealed = in.caller != nullptr;
  request->key = in.envelope.routing_key.get();
  request->priority = in.envelope.traffic_class();
  request->trace = message->trace;
  request->is_movable = !has_more &&
                        (policy_of(*message).is_always_returnable ||
                         gatekeeper_.is_for_any_member(peer, in.envelope)) &&
                        peer.supports(agent_feature::kReturns);
  if (left_ms != 0) request->deadline_ns = message->deadline_ns;
  Request& added = requests_.add(std::move(request));
  RequesterWatch::watch(added, (in.envelope.flags & message_flag::kAllMembers) != 0, now_ns);
  message->id = added.id;
  message->flags = wants_reply ? SLUICE_ANSWER_WANTED : 0;
  if (has_more) return streams_.start(added, std::move(message));
  // Only an invitation reserves a slot while the fragments arrive.
  if (policy_of(*message).needs_free_slot && message->turn.priority != Rank::kInvited &&
      !admission_.can_start_now(message->sent_to))
    return void(handlers_.return_unfetched(*message, "the worker has no free slot"));
  admission_.add(std::move(message), now_ns);
}

}  // namespace sluice::agentlib
