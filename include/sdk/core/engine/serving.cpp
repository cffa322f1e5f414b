// The member's side of a call: answers offers and new messages as Admission decides, and returns
// requests that it could not begin after all, so that other members get them.
#include <algorithm>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/tool_call.hpp"
#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::string_view kNotBegun = "the other agent could not begin this request";

Admission::Sender kind_of(const Peer& peer) noexcept {
  if ((peer.features & agent_feature::kTurns) != 0) return Admission::Sender::kTakesTurns;
  return (peer.features & agent_feature::kReturns) != 0 ? Admission::Sender::kAsksAgain
                                                        : Admission::Sender::kGivesUp;
}

// Whether its sender waits for the handler. A message in parts is confirmed when it has been read.
bool is_request(const Frame& frame) noexcept {
  return (frame.flags & (frame_flag::kAnswerWanted | frame_flag::kMore)) != 0;
}

// Returns a denied_type, or 0 if the agent may accept this offer or piece.
std::uint16_t denial_by(const Access& access, const Received& in, const Frame& frame) {
  if (!tool_call::is_routed(frame)) return access.denial(in.caller, addressed(in.envelope));
  const std::uint64_t server = access.tool_server_of(addressed(in.envelope));
  return server != 0 ? access.denial(in.caller, server) : denied_type::kCallers;
}

}  // namespace

// ---- Accepting.

// Messages in handlers keep only new messages out. Replies must pass, because a handler may wait
// for one.
bool Engine::has_room_for_message(std::uint64_t size) const noexcept {
  return waiting() + cancelled_slots_.size() < options_.max_waiting &&
         fits(size, kWhole, admission_.handled_bytes());
}

// Whether another member could take the message in place of this one: see send_to().
bool Engine::is_for_any_member(const Peer& peer, const Envelope& envelope) const noexcept {
  if ((envelope.flags & message_flag::kCapability) != 0)
    return (envelope.flags & message_flag::kAllMembers) == 0;
  const std::uint64_t key = envelope.routing_key.get();
  const bool names_member = (peer.features & agent_feature::kTurns) != 0 &&
                            static_cast<std::uint8_t>(key) != options_.self.bytes.back();
  return !names_member && key >> 8 != load<Big64>(options_.self.bytes.data()).get() >> 8;
}

// A draining agent still accepts the transfers for which an accepted record waits. Otherwise, that
// record would pass them.
bool Engine::is_closed_to(const Peer& peer, const Frame& frame) const noexcept {
  if (!is_draining()) return closing_.has_successor && is_request(frame);
  return is_drained() || is_request(frame) || frame.transfer.get() >= peer.early.last;
}

void Engine::turn_away(const Peer& peer, const Frame& frame, std::uint64_t now_ns) {
  refuse(peer.id, frame, RefuseReason::kBusy,
         admission_.is_program_slow(now_ns) ? Counter::kRefusedStalled : Counter::kRefusedPlaces);
}

// Decides on an offer to a capability, and answers it unless the message is to be taken.
Admission::Verdict Engine::judge_offer(Peer& peer, const Received& in, const Frame& frame,
                                       std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer.get();
  const bool has_age = frame.next.get() != 0;
  // A sender that follows no invitation would hold up the line again and again.
  constexpr std::uint64_t kDeafNs = 3 * kNsPerSecond;
  const bool is_deaf = peer.invited_ns != 0 && now_ns >= peer.invited_ns + kDeafNs &&
                       kind_of(peer) == Admission::Sender::kTakesTurns;
  const std::uint64_t age_ns = is_deaf   ? 0
                               : has_age ? (frame.next.get() - 1) * kNsPerMs
                                         : peer.turned_away.age_ns(transfer, now_ns);
  const OfferTicket ticket{
      .from = peer.id,
      .transfer = transfer,
      .turn = {now_ns - std::min(age_ns, now_ns), in.envelope.traffic_class()},
      .answer_ns = std::max(peer.answer_ns, peer.sender.path().round_trip_ns()),
      .is_job = peer.sends_jobs};
  const Admission::Verdict verdict =
      admission_.judge({.ticket = ticket,
                        .sent_to = addressed(in.envelope),
                        .sender = kind_of(peer),
                        .is_request = is_request(frame),
                        .is_whole = frame.kind() == FrameKind::kPiece},
                       now_ns);
  if (verdict != Admission::Verdict::kRefuse) return verdict;
  if (!has_age) peer.turned_away.note(transfer, now_ns);
  turn_away(peer, frame, now_ns);
  return verdict;
}

void Engine::take_offer(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns) {
  const std::uint32_t size = frame.size.get();
  const bool is_to_capability = (in.envelope.flags & message_flag::kCapability) != 0;
  if (ignores_broadcast(in.envelope, frame, now_ns)) return;
  peer.routes_tools |= tool_call::is_routed(frame);
  if (const auto why = is_to_capability ? denial_by(access_, in, frame) : 0)
    return deny(peer.id, frame, static_cast<std::uint16_t>(why));
  if (size > SLUICE_MAX_MESSAGE_BYTES || size > options_.max_memory) {
    return refuse(peer.id, frame, RefuseReason::kTooLarge);
  }
  if (is_closed_to(peer, frame))
    return refuse(peer.id, frame, RefuseReason::kBusy, Counter::kRefusedClosing);
  if (!has_room_for_message(size) || !takes_first(frame)) {
    return refuse(peer.id, frame, RefuseReason::kBusy);
  }
  if ((is_to_capability || peer.sends_jobs) &&
      (in.envelope.flags & message_flag::kAllMembers) == 0) {
    const Admission::Verdict verdict = judge_offer(peer, in, frame, now_ns);
    if (!Admission::takes(verdict)) return;
    peer.promises.add(verdict == Admission::Verdict::kMayWait, now_ns);
  }
  constexpr std::size_t kMost = 256;
  if (peer.accepted.size() < kMost) peer.accepted.push_back(frame.transfer.get());
  peer.ack_now = true;
}

bool Engine::ignores_broadcast(const Envelope& envelope, const Frame& frame,
                               std::uint64_t now_ns) const noexcept {
  if ((envelope.flags & message_flag::kAllMembers) == 0) return false;
  const std::uint64_t began_ns = now_ns - std::min(now_ns, frame.next.get() * kNsPerMs);
  return began_ns < options_.broadcasts_from_ns || began_ns > options_.broadcasts_until_ns;
}

// Whether the agent takes this piece of a new message; otherwise it has answered or ignored it.
bool Engine::admits(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns) {
  if (ignores_broadcast(in.envelope, frame, now_ns)) return false;
  if (const std::uint16_t why = denial_by(access_, in, frame))
    return deny(peer.id, frame, why), false;
  // Its sender may have asked another member since, so a late copy of a refused packet is refused.
  const bool may_be_refused = now_ns < peer.refused_until_ns && frame.packet.get() != 0 &&
                              packets_between(frame.packet.get(), peer.refused_packet) >= 0;
  if (in.header.size() > kEnvelopeBytes && find_job(in.header)) peer.sends_jobs = true;
  const bool is_closed = is_closed_to(peer, frame);
  if (!may_be_refused && !is_closed && !peer.sends_jobs && !is_for_any_member(peer, in.envelope))
    return true;
  const bool has_begun = peer.has_begun(false, frame.transfer.get(), 0);
  if (has_begun && peer.sends_jobs) admission_.prolong(peer.id, frame.transfer.get(), now_ns);
  if (has_begun && !is_drained()) return true;
  if (is_closed) {
    refuse(peer.id, frame, has_begun ? RefuseReason::kAbandoned : RefuseReason::kBusy,
           Counter::kRefusedClosing);
    return false;
  }
  if (may_be_refused) {
    refuse(peer.id, frame, RefuseReason::kBusy, Counter::kRefusedOther);
    return false;
  }
  if ((frame.transfer.get() & kCallTransfer) != 0)
    return Admission::takes(judge_offer(peer, in, frame, now_ns));
  return admits_offered(peer, addressed(in.envelope), frame, now_ns);
}

// Only an invitation reserves a place, so a request whose offer was accepted is judged again.
bool Engine::admits_offered(Peer& peer, std::uint64_t sent_to, const Frame& frame,
                            std::uint64_t now_ns) {
  const bool may_wait = peer.promises.keep(now_ns);
  if (!is_request(frame)) return true;
  const std::uint64_t invited_ns = std::exchange(peer.invited_ns, 0);
  if (invited_ns != 0 && now_ns < invited_ns + kNsPerSecond) peer.answer_ns = now_ns - invited_ns;
  if (admission_.redeem(peer.id, sent_to, frame.transfer.get(), now_ns)) return true;
  const Wait wait = peer.sends_jobs && !admission_.can_start_job(sent_to)
                        ? Wait::kLong
                        : admission_.wait(sent_to, now_ns);
  if (wait == Wait::kNone ||
      (may_wait && (wait == Wait::kShort || kind_of(peer) == Admission::Sender::kGivesUp))) {
    return true;
  }
  peer.promises.add(false, now_ns);  // the piece may come again
  turn_away(peer, frame, now_ns);
  return false;
}

void Engine::note_refused(Peer& peer, const Frame& frame, std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kTravelNs = 15 * kNsPerSecond;
  const std::uint32_t packet = frame.packet.get();
  if (packet == 0) return;
  if (now_ns >= peer.refused_until_ns || packets_between(peer.refused_packet, packet) > 0) {
    peer.refused_packet = packet;
  }
  peer.refused_until_ns = now_ns + kTravelNs;
}

// ---- Handlers.

// Notes that the program fetches a message. Returns false if it is of no use any more.
bool Engine::begin_handler(Message& message) {
  memory_ -= message.size;
  if (message.id == 0) {
    if (message.place == 0) --posts_waiting_;
    return true;
  }
  Request& request = *requests_.find(message.id);
  request.is_fetched = true;
  request.place = std::exchange(message.place, 0);
  request.handled_bytes = message.size;
  request.sent_to = message.slot_address();
  call_counts_.note_open(now_ns_);
  if (request.peer != nullptr) return true;
  tally_.count(Counter::kDroppedCancelled);  // nobody waits for the answer any more
  erase(request);
  return false;
}

void Engine::erase(Request& request) {
  if (!request.children.empty()) release_children(request, false);
  admission_.leave(request.place, request.handled_bytes, now_ns_);
  requests_.erase(request.id);
}

void Engine::release_slot(std::uint64_t request) {
  if (auto held = cancelled_slots_.extract(request))
    admission_.leave(held.mapped().place, held.mapped().bytes, now_ns_);
}

void Engine::done(Message& message, bool has_failed, std::uint16_t code) {
  if (message.id != 0) return release_slot(message.id);
  if (message.place == 0) return;
  --posts_waiting_;
  note_outcome(has_failed);
  admission_.leave(message.place, message.size, now_ns_);
  count_handled(message, has_failed, code);
}

void Engine::note_outcome(bool has_failed) noexcept {
  failures_.note(has_failed);
  if (has_failed) tally_.count(Counter::kHandlerFailed);
}

bool Engine::drop_if_late(Message& message, std::uint64_t now_ns) {
  if (message.deadline_ns == 0 || now_ns < message.deadline_ns) return false;
  if (message.id == 0) {
    if ((message.flags & SLUICE_UNCONFIRMED) == 0) return false;  // its sender relies on it
    tally_.count(Counter::kDroppedExpired);
    if (message.place != 0) --posts_waiting_;
    admission_.leave(message.place, message.size, now_ns);
  } else if (is_awaited(message.id)) {
    tally_.lose(Counter::kDroppedExpired);
    send_error(*requests_.find(message.id), {}, error_type::kReturned);
  }
  return true;
}

bool Engine::may_turn_back(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request != nullptr && request->peer != nullptr && request->is_movable &&
         request->next_part == 0;
}

bool Engine::turn_back(std::uint64_t id) {
  if (!may_turn_back(id)) return false;
  Request* request = requests_.find(id);
  release_children(*request, true);
  send_error(*request, kNotBegun, error_type::kReturned);
  return true;
}

void Engine::give_up(std::uint64_t id, std::string_view why) {
  if (!is_awaited(id)) return;
  Request& request = *requests_.find(id);
  release_children(request, true);
  send_reply(request, Payload::copy(std::as_bytes(std::span(why))),
             frame_flag::kLastPart | frame_flag::kError, error_type::kGone);
}

std::uint8_t Engine::busy(std::uint64_t now_ns) noexcept {
  if (admission_.is_stalled()) return UINT8_MAX;
  return static_cast<std::uint8_t>(std::min<std::size_t>(
      waiting() + cancelled_slots_.size() + failures_.load(now_ns), UINT8_MAX));
}

// ---- Returning.

// Returns the requests in queues that stand still to their senders.
void Engine::return_stalled(std::uint64_t now_ns) {
  const auto may_return = [this](const Message& message) {
    const Request* request = requests_.find(message.id);
    return request != nullptr && request->is_movable;
  };
  for (const MessagePtr& message : admission_.advance(may_return, now_ns))
    if (give_back(*message, kNotBegun)) tally_.count(Counter::kReturnedStalled);
}

// Ends a message that the program has not fetched. Returns whether its sender learns of that.
bool Engine::give_back(Message& message, std::string_view why) {
  memory_ -= message.size;
  admission_.leave(message.place, 0, now_ns_);
  Request* request = requests_.find(message.id);
  if (request == nullptr) {
    --posts_waiting_;
    tally_.lose(Counter::kDroppedClosing);
    return false;
  }
  if (request->peer == nullptr) {
    tally_.count(Counter::kDroppedCancelled);
    erase(*request);
    return false;
  }
  send_error(*request, why, error_type::kReturned);
  return true;
}

}  // namespace sluice::agentlib
