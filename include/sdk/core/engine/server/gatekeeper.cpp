#include "sdk/core/engine/server/gatekeeper.hpp"

#include <algorithm>
#include <utility>

#include "sdk/core/engine/common/replica_tag.hpp"
#include "sdk/core/engine/common/tool_call.hpp"

namespace sluice::agentlib {
namespace {

Admission::SenderKind kind_of(const Peer& peer) noexcept {
  if (peer.supports(agent_feature::kTurns)) return Admission::SenderKind::kTakesTurns;
  return peer.supports(agent_feature::kReturns) ? Admission::SenderKind::kAsksAgain
                                                : Admission::SenderKind::kGivesUp;
}

// Whether its sender waits for the handler. A message in parts is confirmed when it has been read.
bool is_request(MessageView frame) noexcept {
  return frame.wants_reply() || frame.starts_stream();
}

// Returns a denied_type, or 0 if the agent may accept this offer or fragment.
std::uint16_t denial_by(const Access& access, const Received& in, MessageView frame) {
  if (!tool_call::is_routed(frame)) return access.denial(in.caller, addressed(in.envelope));
  const std::uint64_t server = access.tool_server_of(addressed(in.envelope));
  return server != 0 ? access.denial(in.caller, server) : denied_type::kCallers;
}

void complete_accept(const AdmissionHistory& history, AcceptWriter accept) noexcept {
  if (history.routes_tools) accept.confirm_type(tool_call::kRoutedType);
  if (history.may_run) accept.allow_run();
}

}  // namespace

// ---- Offers.

void Gatekeeper::handle_offer(Peer& peer, const Received& in, OfferView frame,
                              std::uint64_t now_ns) {
  AdmissionHistory& history = requester_of(peer).history;
  const std::uint32_t size = frame.message_bytes();
  const bool is_to_capability =
      (in.envelope.flags & message_flag::kCapability) != 0 || frame.is_targeted();
  if (refuse_if_own(peer, in, frame) || ignores_broadcast(in.envelope, frame, now_ns)) return;
  if (is_to_capability && refuse_if_withdrawn(peer, in, frame, now_ns)) return;
  history.routes_tools |= tool_call::is_routed(frame);
  if (const auto why = is_to_capability ? denial_by(access_, in, frame) : 0)
    return transport_.refusals().deny(peer.id(), frame, static_cast<std::uint16_t>(why));
  if (size > SLUICE_MAX_MESSAGE_BYTES || size > inputs_.options.max_memory) {
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kTooLarge);
  }
  if (is_closed_to(peer, frame))
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy,
                                        Counter::kRefusedClosing, busy_type::kLeaving);
  if (!handlers_.has_room_for_message(size) || !streams_.may_start(frame)) {
    return transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy);
  }
  if ((is_to_capability || history.policy.needs_free_slot) &&
      (in.envelope.flags & message_flag::kAllMembers) == 0) {
    if (is_absent_ && is_to_capability && !is_request(frame))
      return transport_.refusals().postpone(peer.id(), frame, Counter::kRefusedStalled);
    const Admission::Verdict verdict = judge_offer(peer, in, frame, now_ns);
    if (!Admission::takes(verdict)) return;
    history.accepted_offers.add(verdict == Admission::Verdict::kMayWait, now_ns);
  }
  constexpr std::size_t kMax = 256;
  if (peer.acks().accept_count() < kMax) peer.acks().add_accept(frame.transfer());
  peer.acks().send_now();
}

Admission::Verdict Gatekeeper::judge_offer(Peer& peer, const Received& in, MessageView frame,
                                           std::uint64_t now_ns) {
  AdmissionHistory& history = requester_of(peer).history;
  const std::uint64_t transfer = frame.transfer();
  const bool has_age = frame.has_age();
  // A sender that follows no invitation would hold up the line again and again.
  constexpr std::uint64_t kDeafNs = 3 * kNsPerSecond;
  const bool is_deaf = history.invited_ns != 0 && now_ns >= history.invited_ns + kDeafNs &&
                       kind_of(peer) == Admission::SenderKind::kTakesTurns;
  const std::uint64_t age_ns = is_deaf   ? 0
                               : has_age ? frame.age_ms() * kNsPerMs
                                         : history.refused_offers.age_ns(transfer, now_ns);
  const bool is_routed = (in.envelope.flags & message_flag::kCapability) != 0;
  const bool is_targeted = frame.kind() == FrameKind::kOffer && OfferView(frame).is_targeted();
  const OfferTicket ticket{
      .from = peer.id(),
      .transfer = transfer,
      .turn = {now_ns - std::min(age_ns, now_ns), in.envelope.traffic_class()},
      .answer_ns = std::max(history.answer_ns, peer.sender().path().round_trip_ns()),
      .needs_free_slot = history.policy.needs_free_slot,
      .capability = is_routed || is_targeted ? addressed(in.envelope) >> 8 : 0};
  const Admission::Verdict verdict =
      admission_.judge({.ticket = ticket,
                        .sent_to = addressed(in.envelope),
                        .sender = kind_of(peer),
                        .is_request = is_request(frame),
                        .is_whole = frame.kind() == FrameKind::kPiece,
                        .is_routed = is_routed},
                       now_ns);
  if (verdict != Admission::Verdict::kRefuse) return verdict;
  if (!has_age) history.refused_offers.note(transfer, now_ns);
  refuse_occupied(peer, frame, now_ns);
  return verdict;
}

void Gatekeeper::refuse_occupied(const Peer& peer, MessageView frame, std::uint64_t now_ns) {
  transport_.refusals().refuse(
      peer.id(), frame, RefuseReason::kBusy,
      admission_.is_program_slow(now_ns) ? Counter::kRefusedStalled : Counter::kRefusedPlaces,
      busy_type::kKeepsTurn);
}

// A sender keeps waiting, because the consumer may only be blocked. A publisher has other
// subscribers, so it treats this one like any that is full. Neither gets a ticket, which would ask
// for the message all the same.
void Gatekeeper::refuse_for_absent(const Peer& peer, FragmentView frame) {
  if (!frame.has_records() && !frame.is_single_record())
    return transport_.refusals().postpone(peer.id(), frame, Counter::kRefusedStalled);
  transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy, Counter::kRefusedStalled);
}

void Gatekeeper::handle_returned_ticket(Peer& peer, std::uint64_t transfer) {
  requester_of(peer).history.invited_ns = 0;
  admission_.withdraw(peer.id(), transfer);
}

void Gatekeeper::decide_run(Peer& peer, std::uint64_t sent_to, std::uint64_t now_ns) {
  AdmissionHistory& history = requester_of(peer).history;
  history.may_run = !drain_.is_draining() && !admission_.has_turns_open() &&
                    admission_.wait(sent_to, now_ns) == Wait::kNone;
  if (history.may_run) history.accepted_offers.add(false, now_ns);
}

void Gatekeeper::set_withdrawn(std::uint64_t capability, bool is_withdrawn, std::uint64_t now_ns) {
  constexpr std::uint64_t kRememberNs = 2 * kNsPerSecond;
  constexpr std::size_t kMaxWithdrawn = 4096;
  if (now_ns >= withdrawn_until_ns_ || withdrawn_.size() >= kMaxWithdrawn) withdrawn_.clear();
  if (is_withdrawn) {
    withdrawn_.insert(capability >> 8);
    withdrawn_until_ns_ = now_ns + kRememberNs;
  } else {
    withdrawn_.erase(capability >> 8);
  }
}

bool Gatekeeper::refuse_if_own(const Peer& peer, const Received& in, MessageView frame) {
  if (!is_own_message(inputs_.options, in.envelope, frame)) return false;
  transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy, Counter::kRefusedOther,
                               busy_type::kOwnMessage);
  return true;
}

bool Gatekeeper::refuse_if_withdrawn(const Peer& peer, const Received& in, MessageView frame,
                                     std::uint64_t now_ns) {
  if (now_ns >= withdrawn_until_ns_ || !withdrawn_.contains(addressed(in.envelope) >> 8) ||
      !is_for_any_member(peer, in.envelope) ||
      peer.incoming().has_begun(false, frame.transfer(), 0))
    return false;
  transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy, Counter::kRefusedOther,
                               busy_type::kLeaving);
  return true;
}

// ---- Messages.

bool Gatekeeper::admits(Peer& peer, const Received& in, FragmentView frame, std::uint64_t now_ns) {
  AdmissionHistory& history = requester_of(peer).history;
  if (refuse_if_own(peer, in, frame) || ignores_broadcast(in.envelope, frame, now_ns)) return false;
  if (!withdrawn_.empty() && refuse_if_withdrawn(peer, in, frame, now_ns)) return false;
  if (const std::uint16_t why = denial_by(access_, in, frame))
    return transport_.refusals().deny(peer.id(), frame, why), false;
  // Its sender may have asked another member since, so a late copy of a refused packet is refused.
  const bool may_be_refused = now_ns < history.refused_until_ns && frame.packet() != 0 &&
                              packets_between(frame.packet(), history.refused_packet) >= 0;
  update_sender_policy(history.policy, in);
  const bool is_closed = is_closed_to(peer, frame);
  if (!may_be_refused && !is_closed && !is_absent_ && !history.policy.needs_free_slot &&
      !is_for_any_member(peer, in.envelope))
    return true;
  const bool has_begun = peer.incoming().has_begun(false, frame.transfer(), 0);
  if (has_begun && history.policy.needs_free_slot)
    admission_.prolong(peer.id(), frame.transfer(), now_ns);
  if (has_begun && !drain_.is_drained) return true;
  if (is_closed) {
    transport_.refusals().refuse(peer.id(), frame,
                                 has_begun ? RefuseReason::kAbandoned : RefuseReason::kBusy,
                                 Counter::kRefusedClosing, busy_type::kLeaving);
    return false;
  }
  if (is_absent_ && !is_request(frame)) return refuse_for_absent(peer, frame), false;
  if (may_be_refused) {
    transport_.refusals().refuse(peer.id(), frame, RefuseReason::kBusy, Counter::kRefusedOther);
    return false;
  }
  if (frame.is_direct()) return Admission::takes(judge_offer(peer, in, frame, now_ns));
  return admits_offered(peer, addressed(in.envelope), frame, now_ns);
}

// Only an invitation reserves a place, so a request whose offer was accepted is judged again.
bool Gatekeeper::admits_offered(Peer& peer, std::uint64_t sent_to, FragmentView frame,
                                std::uint64_t now_ns) {
  AdmissionHistory& history = requester_of(peer).history;
  const bool may_wait = history.accepted_offers.keep(now_ns);
  if (!is_request(frame)) return true;
  const std::uint64_t invited_ns = std::exchange(history.invited_ns, 0);
  if (invited_ns != 0 && now_ns < invited_ns + kNsPerSecond)
    history.answer_ns = now_ns - invited_ns;
  if (admission_.redeem(peer.id(), sent_to, frame.transfer(), now_ns)) return true;
  const Wait wait = history.policy.needs_free_slot && !admission_.can_start_now(sent_to)
                        ? Wait::kLong
                        : admission_.wait(sent_to, now_ns);
  if (wait == Wait::kNone ||
      (may_wait && (wait == Wait::kShort || kind_of(peer) == Admission::SenderKind::kGivesUp))) {
    return true;
  }
  history.accepted_offers.add(false, now_ns);  // the fragment may come again
  refuse_occupied(peer, frame, now_ns);
  return false;
}

void Gatekeeper::note_refused(Peer& peer, FragmentView frame, std::uint64_t now_ns) {
  AdmissionHistory& history = requester_of(peer).history;
  constexpr std::uint64_t kTravelNs = 15 * kNsPerSecond;
  const std::uint32_t packet = frame.packet();
  if (packet == 0) return;
  if (now_ns >= history.refused_until_ns || packets_between(history.refused_packet, packet) > 0) {
    history.refused_packet = packet;
  }
  history.refused_until_ns = now_ns + kTravelNs;
}

// Call::routing_key() encodes this in the routing key.
bool Gatekeeper::is_for_any_member(const Peer& peer, const Envelope& envelope) const noexcept {
  if ((envelope.flags & message_flag::kCapability) != 0)
    return (envelope.flags & message_flag::kAllMembers) == 0;
  const std::uint64_t key = envelope.routing_key.get();
  const bool names_member = peer.supports(agent_feature::kTurns) &&
                            static_cast<std::uint8_t>(key) != inputs_.options.self.bytes.back();
  return !names_member && key >> 8 != load<Big64>(inputs_.options.self.bytes.data()).get() >> 8;
}

// A draining agent still accepts the transfers for which an accepted record waits. Otherwise, that
// record would pass them.
bool Gatekeeper::is_closed_to(const Peer& peer, MessageView frame) const {
  if (!drain_.is_draining()) {
    return drain_.has_successor && is_request(frame) &&
           (frame.timeout_ms() == 0 ||
            inputs_.now_ns + (frame.timeout_ms() * kNsPerMs) > drain_.serves_until_ns);
  }
  return drain_.is_drained || is_request(frame) ||
         !requester_of(peer).records.awaits(frame.transfer());
}

bool Gatekeeper::ignores_broadcast(const Envelope& envelope, MessageView frame,
                                   std::uint64_t now_ns) const noexcept {
  if ((envelope.flags & message_flag::kAllMembers) == 0) return false;
  const std::uint64_t began_ns = now_ns - std::min(now_ns, frame.max_age_ms() * kNsPerMs);
  return began_ns < inputs_.options.broadcasts_from_ns ||
         began_ns > inputs_.options.broadcasts_until_ns;
}

// ---- Outgoing frames.

bool Gatekeeper::write_invitation(Datagram& out, std::uint64_t now_ns) {
  const auto ticket = admission_.pop_invitation(now_ns);
  Peer* peer = ticket ? transport_.peers().find(ticket->from) : nullptr;
  if (!ticket || peer == nullptr) return false;
  AdmissionHistory& history = requester_of(*peer).history;
  if (history.invited_ns == 0) history.invited_ns = now_ns;
  history.accepted_offers.add(false, now_ns);
  transport_.writer().write_head(out, peer->id(), FrameKind::kAccept, peer, now_ns);
  out.head.envelope.set_class_and_lifetime(ticket->turn.priority, 0);
  AcceptWriter accept(out.head.frame);
  accept.set_transfer(ticket->transfer);
  accept.mark_invitation();
  if (admission_.rotation().state(ticket->capability, now_ns) == Rotation::State::kDrained)
    accept.mark_drained();
  complete_accept(history, accept);
  return true;
}

void Gatekeeper::complete_control_frame(const Peer& peer, Datagram::Head& head,
                                        std::uint64_t now_ns) {
  const Requester& requester = requester_of(peer);
  const FrameKind kind = head.frame.kind();
  if (kind == FrameKind::kAck) {
    AckWriter ack(head.frame);
    if ((inputs_.options.features & agent_feature::kShared) != 0) write_queue_state(ack, now_ns);
    if (requester.history.may_run) ack.allow_run();
  } else if (kind == FrameKind::kAccept) {
    AcceptWriter accept(head.frame);
    complete_accept(requester.history, accept);
    accept.set_replica_tag(inputs_.options.replica_tag);
  } else if (kind == FrameKind::kProbe && !requester.requests.empty() &&
             head.envelope.type == std::to_underlying(MessageType::kData)) {
    head.envelope.flags = message_flag::kNotify;  // Routers then report if the caller has ended.
  }
}

void Gatekeeper::complete_refusal(RefusalWriter refusal) const noexcept {
  if (!refusal.view().refuses(RefuseReason::kBusy)) return;
  const BusyAnswer busy = RefusalView(refusal.view()).busy();
  if (busy.has_ticket) {
    refusal.mark_at_work();
    refusal.set_queue_length(
        admission_.is_stalled() ? kStalledQueue : static_cast<std::uint32_t>(handlers_.waiting()));
  } else if (busy.is_leaving && drain_.has_successor) {
    refusal.mark_at_work();
  }
}

// The room limits a publisher's window, and the backlog steers it to other members of a group.
void Gatekeeper::write_queue_state(AckWriter ack, std::uint64_t now_ns) noexcept {
  const auto queued = static_cast<std::uint32_t>(handlers_.waiting());
  const std::uint32_t limit = drain_.is_draining() || is_absent_ ? 0 : inputs_.options.max_waiting;
  ack.set_queue_space(std::min<std::uint32_t>(limit - std::min(limit, queued), UINT16_MAX));
  if (admission_.wait(load<Big64>(inputs_.options.self.bytes.data()).get(), now_ns) != Wait::kNone)
    ack.set_backlog(admission_.is_stalled() ? kStalledQueue : queued);
}

}  // namespace sluice::agentlib
