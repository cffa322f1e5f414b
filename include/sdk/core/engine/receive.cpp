// Handles the datagrams that arrive. All of them are untrusted.
#include <algorithm>
#include <cstring>
#include <utility>

#include "sdk/core/engine/common/compression.hpp"
#include "sdk/core/engine/common/tool_call.hpp"
#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {

// Each agent's clock may differ from the router's by 30 s, and a datagram may travel for 15 s.
// Peers are remembered for longer, so a replayed recording is never handled again.
constexpr std::uint64_t kOldestNs = 75 * kNsPerSecond;

bool is_recorded(const Envelope& envelope, std::uint64_t clock_ns) noexcept {
  const std::uint64_t sent_ns = envelope.timestamp_ns.get();
  return std::max(clock_ns, sent_ns) - std::min(clock_ns, sent_ns) > kOldestNs;
}

// The compiler makes a loop of std::ranges::copy(), which is slower.
void copy_bytes(Bytes from, std::byte* to) noexcept {
  if (!from.empty()) std::memcpy(to, from.data(), from.size());
}

// Whether a message has several pieces. The last one is then acknowledged at once, because its
// sender waits for that, and a reply would come too late.
bool is_long(const Received& in, const Frame& frame) noexcept {
  return frame.size.get() > in.payload.size() - sizeof frame;
}

// See Message::broadcast. The sender never uses the same `time` and `count` together again.
std::uint64_t broadcast_number(const Envelope& envelope, std::uint64_t time,
                               std::uint64_t count) noexcept {
  constexpr std::uint64_t kSpread = 0x9e3779b97f4a7c15;
  return (envelope.flags & message_flag::kAllMembers) != 0 ? time + (count * kSpread) : 0;
}

void take_features(Peer& peer, std::uint32_t word, std::uint64_t most_ns) noexcept {
  peer.features = word & ((1U << agent_feature::kPatienceShift) - 1);
  peer.knows_features = true;
  const std::uint64_t asked_ns = (word >> agent_feature::kPatienceShift) * kNsPerSecond;
  peer.borne_ns = std::max(peer.borne_ns, std::min(asked_ns, most_ns));
}

// An acknowledgement tells of 64 packets, so those that would leave it get one of their own.
void note_packet(Peer& peer, std::uint32_t packet) {
  constexpr std::size_t kMostOverdue = 64;
  Fifo<PacketWindow>& overdue = peer.overdue;
  const bool has_room = overdue.size() < kMostOverdue;
  std::uint32_t& first = peer.first_unacknowledged;
  if (first != 0 && packets_between(first, packet) >= 64) {
    if (has_room) overdue.push(peer.packets);
    first = 0;
  }
  if (peer.packets.add(packet)) {
    if (first == 0 || packets_between(packet, first) > 0) first = packet;
  } else if (has_room) {
    const PacketWindow* last = overdue.empty() ? nullptr : &overdue[overdue.size() - 1];
    if (last == nullptr || last->next() != packet || last->map() >> 63 != 0) overdue.push({});
    overdue[overdue.size() - 1].add(packet);
  }
}

}  // namespace

bool Engine::input(Bytes datagram, std::uint64_t now_ns) {
  now_ns_ = now_ns;
  shared_.clear();
  const auto in = parse(datagram);
  if (!in) {
    ++counters_.malformed;
    return true;
  }
  if (is_for_another(in->envelope, options_.self)) {
    ++counters_.misaddressed;
    return true;
  }
  switch (static_cast<MessageType>(in->envelope.type)) {
    case MessageType::kData:
      if (!has_frame(*in)) {
        take_post(*in);
      } else if (is_mirrored(in->envelope)) {
        take_mirrored(*in);
      } else {
        take_frames(*in, now_ns);
      }
      return true;
    case MessageType::kNotice:
      take_notice(*in, now_ns);
      return true;
    case MessageType::kEchoReply:
      take_echo(in->envelope, now_ns);
      return true;
    default:
      return false;
  }
}

void Engine::take_judged(const Received& in, std::uint64_t now_ns) {
  now_ns_ = now_ns;
  shared_.clear();
  take_frames(in, now_ns);
}

void Engine::take_frame(const Received& in, std::uint64_t now_ns) {
  const auto frame = load<Frame>(in.payload.data());
  if (frame.kind() == FrameKind::kRefuse && take_superseded(frame, now_ns)) return;
  Peer* peer = heard(in.envelope, frame, now_ns);
  if (peer == nullptr) return;
  if (peer->caller.get() != in.caller)
    peer->caller = in.caller == nullptr ? nullptr : in.caller->shared_from_this();
  const auto me = static_cast<std::uint32_t>(options_.incarnation);
  if (frame.heard.get() != 0 && frame.heard.get() != me) {
    // Agents of release 0.2.0 do not report that they know a later start, but it shows here.
    if (peer->knew_me_ns != 0 && in.envelope.timestamp_ns.get() > peer->knew_me_ns &&
        take_new_incarnation(options_.incarnation, now_ns)) {
      tally_.lose(Counter::kFileShared);
    }
    (void)refuse_earlier(peer->id, frame);  // that program may have handled the message
    return;
  }
  if (frame.heard.get() == 0) {
    take_features(*peer, static_cast<std::uint32_t>(frame.map.get()), kMostSilenceNs + kOutageNs);
  } else if (frame.kind() == FrameKind::kAck || frame.kind() == FrameKind::kAccept) {
    take_features(*peer, frame.extra.get(), kMostSilenceNs + kOutageNs);
  } else if (options_.compresses && !peer->knows_features && frame.kind() == FrameKind::kPiece) {
    peer->probe_now = true;  // a quick reply replaces the acknowledgement that would tell them
  }
  if (frame.heard.get() == me) {
    peer->ignored = 0;
    if (peer->knew_me_ns == 0 && me != 0) peer->knew_me_ns = in.envelope.timestamp_ns.get();
    peer->sender.path().set_credit(frame.credit.get());
    const bool is_ack = frame.kind() == FrameKind::kAck;
    if (is_ack) {
      peer->stated_room = frame.offset.get();
      peer->stated_backlog = frame.size.get();
    }
    peer->allows_run =
        (is_ack || frame.kind() == FrameKind::kAccept) && (frame.flags & frame_flag::kAgain) != 0;
    peer->sender.acknowledge(frame.next.get(), frame.map.get(), now_ns, arrived_);
    for (const auto& message : arrived_)
      arrived(*peer, *message, now_ns);
    arrived_.clear();
  }
  switch (frame.kind()) {
    case FrameKind::kPiece:
      take_piece(*peer, in, frame, now_ns);
      break;
    case FrameKind::kOffer:
      take_offer(*peer, in, frame, now_ns);
      watch_accepts(*peer, now_ns);
      break;
    case FrameKind::kAccept:
      take_accept(*peer, frame, now_ns);
      break;
    case FrameKind::kRefuse:
      take_refusal(*peer, frame, now_ns);
      break;
    case FrameKind::kCancel:
      take_cancel(*peer, frame);
      break;
    case FrameKind::kAtWork:
      take_list(*peer, in.payload.subspan(sizeof frame), now_ns);
      break;
    case FrameKind::kProbe:
      peer->ack_now = true;
      peer->list_now = !peer->requests.empty();
      break;
    case FrameKind::kAck:
      break;
  }
  if (!peer->early.messages.empty()) release_records(*peer, false);
  if (peer->has_first_calls && !peer->is_moving && is_settled(*peer, now_ns))
    end_first_contact(*peer, now_ns);
  schedule(*peer);
}

// Returns the sender of a frame, or nullptr if the frame must be ignored.
Peer* Engine::heard(const Envelope& envelope, const Frame& frame, std::uint64_t now_ns) {
  Peer* peer = find_peer(envelope.source);
  const std::uint64_t incarnation = frame.incarnation.get();
  if (peer == nullptr || peer->incarnation != incarnation) {
    const bool is_older = incarnation == 0 || (peer != nullptr && incarnation < peer->incarnation);
    const bool is_late = is_recorded(envelope, now_ns + options_.epoch_ns);
    const bool is_answer = frame.kind() == FrameKind::kRefuse &&
                           frame.heard.get() == static_cast<std::uint32_t>(options_.incarnation);
    if (is_older || (is_late && !is_answer)) {
      ++counters_.stale;
      if (is_older && !is_late && incarnation != 0) refuse_older(*peer, frame, now_ns);
      const bool is_for_me = (envelope.flags & message_flag::kCapability) == 0;
      if (!is_older &&
          (frame.packet.get() != 0 || (frame.kind() == FrameKind::kOffer && is_for_me)))
        refuse(envelope.source, frame, RefuseReason::kClock);
      return nullptr;
    }
    if (peer == nullptr) {
      // A list may be the first frame of a member that works on an offer to all.
      const bool is_list = frame.kind() == FrameKind::kAtWork;
      if (frame.kind() == FrameKind::kAck || (is_list && offered_.size() == 0)) return nullptr;
      peer = add_peer(envelope.source, now_ns);
      if (peer == nullptr) return nullptr;
    }
    if (std::exchange(peer->incarnation, incarnation) != 0) {
      const bool names_packet = frame.kind() == FrameKind::kRefuse && frame.offset.get() != 0 &&
                                frame.extra.get() == std::to_underlying(RefuseReason::kRestarted);
      restarted(*peer, names_packet ? frame.offset.get() : peer->sender.next_packet(), now_ns);
    }
  }
  peer->heard_ns = now_ns;
  peer->missing_ns = 0;
  peer->echoes = 0;
  return peer;
}

void Engine::refuse_if_clocks_differ(const Datagram::Head& offer, std::uint64_t now_ns) {
  if ((offer.envelope.flags & message_flag::kCapability) == 0 &&
      is_recorded(offer.envelope, now_ns + options_.epoch_ns)) {
    refuse(offer.envelope.source, offer.frame, RefuseReason::kClock);
  }
}

void Engine::acknowledge_later(Peer& peer, const Frame& frame, bool soon, std::uint64_t now_ns) {
  if (frame.packet.get() != 0) note_packet(peer, frame.packet.get());
  if (soon) {
    peer.ack_now = true;
  } else {
    peer.ack_due_ns = std::min(peer.ack_due_ns, now_ns + Path::kAckDelayNs);
  }
}

void Engine::refuse(const Id& to, const Frame& frame, RefuseReason reason) {
  refuse(to, frame, reason,
         reason == RefuseReason::kBusy ? Counter::kRefusedFull : Counter::kRefusedOther);
}

void Engine::refuse(const Id& to, const Frame& frame, RefuseReason reason, Counter why,
                    std::uint16_t type) {
  tally_.count(why);
  if (refusals_.size() >= kMostRefusals) return;  // as if it had been lost
  const bool is_at_work = why == Counter::kRefusedPlaces || why == Counter::kRefusedStalled;
  refusals_.push({.to = to,
                  .transfer = frame.transfer.get(),
                  .heard = static_cast<std::uint32_t>(frame.incarnation.get()),
                  .packet = frame.packet.get(),
                  .reason = reason,
                  .type = is_at_work                        ? busy_type::kKeepsTurn
                          : why == Counter::kRefusedClosing ? busy_type::kLeaving
                                                            : type});
}

// Messages in parts that are joined here must leave room for each other to grow.
bool Engine::takes_first(const Frame& frame) const noexcept {
  const bool is_joined = (frame.flags & frame_flag::kMore) != 0 && !options_.hands_out_parts;
  return !is_joined || joined_ <= options_.max_memory / 4;
}

// A message that is larger than the share fits if the memory is otherwise empty. One that is larger
// than the whole memory passes here, because assemble() refuses it with a better reason.
bool Engine::fits(std::uint64_t size, Share share, std::uint64_t beside) const noexcept {
  return memory_ + beside + size <= std::max(options_.max_memory / 8 * share, size) ||
         size > options_.max_memory;
}

// ---- Messages.

void Engine::take_piece(Peer& peer, const Received& in, const Frame& frame, std::uint64_t now_ns) {
  const std::size_t bytes = in.payload.size() - sizeof frame;
  const std::uint32_t size = frame.size.get();
  const bool has_records = frame.flags == frame_flag::kRecords;
  const bool is_reply = (frame.flags & frame_flag::kReply) != 0;
  const bool is_part = (frame.flags & frame_flag::kPart) != 0 && !has_records;
  const bool is_first = (frame.flags & frame_flag::kMore) != 0;
  if (frame.offset.get() > size || bytes > size - frame.offset.get() || (bytes == 0 && size != 0) ||
      frame.transfer.get() == 0 ||
      ((frame.flags & frame_flag::kPost) != 0 && in.caller == nullptr) ||
      (is_first && (is_reply || is_part)) || (is_part && !is_reply && frame.extra.get() == 0)) {
    ++counters_.malformed;
    return;
  }
  if (is_reply) return take_reply_piece(peer, in, frame, now_ns);
  if (is_part) return take_message_part(peer, in, frame, now_ns);
  if (has_records) return take_record_piece(peer, in, frame, now_ns);
  if (MessagePtr message = take_request_piece(peer, in, frame, now_ns))
    take_message(peer, in, frame, std::move(message), now_ns);
}

// Returns the message that this piece completes, if any.
MessagePtr Engine::take_request_piece(Peer& peer, const Received& in, const Frame& frame,
                                      std::uint64_t now_ns) {
  const std::uint64_t transfer = frame.transfer.get();
  const bool is_direct = (transfer & kCallTransfer) != 0;  // to a capability, without an offer
  TransferWindow& finished = peer.finished_like(transfer);
  const std::uint64_t number = transfer & ~kCallTransfer;
  const bool confirm = is_direct && (in.envelope.flags & message_flag::kAllMembers) == 0;
  // A repeatable call can arrive again after many newer calls of the other agent.
  const bool is_new = confirm && finished.has_left(number) && !peer.requests.find(transfer) &&
                      !is_recorded(in.envelope, now_ns + options_.epoch_ns);
  if (finished.has(number) && !is_new) {
    ++counters_.repeated;
    if (std::ranges::find(peer.abandoned, transfer) != peer.abandoned.end()) {
      refuse(peer.id, frame, RefuseReason::kAbandoned);
      return nullptr;
    }
    if (confirm && peer.requests.find(transfer) != nullptr) peer.accepted.push_back(transfer);
    acknowledge_later(peer, frame, true, now_ns);
    return nullptr;
  }
  if (!takes_first(frame)) {
    refuse(peer.id, frame, RefuseReason::kBusy);
    return nullptr;
  }
  if (!admits(peer, in, frame, now_ns)) {
    note_refused(peer, frame, now_ns);
    return nullptr;
  }
  Assembled got = assemble(peer, frame, in, now_ns);
  if (got.refused != RefuseReason::kNone) {
    if (got.refused == RefuseReason::kBusy) note_refused(peer, frame, now_ns);
    admission_.withdraw(peer.id, transfer);
    refuse(peer.id, frame, got.refused);
    return nullptr;
  }
  const bool is_request = (frame.flags & frame_flag::kAnswerWanted) != 0;
  const bool has_more = (frame.flags & frame_flag::kMore) != 0;
  acknowledge_later(peer, frame, is_long(in, frame) || !is_request || has_more, now_ns);
  if (!got.message) return nullptr;
  finished.add(number);
  if (confirm) peer.accepted.push_back(transfer);
  return std::move(got.message);
}

// Copies a piece into its message, and returns the message when it is complete.
Engine::Assembled Engine::assemble(Peer& peer, const Frame& frame, const Received& in,
                                   std::uint64_t now_ns) {
  const Bytes piece = in.payload.subspan(sizeof frame);
  const bool is_compressed = (in.envelope.flags & message_flag::kCompressed) != 0;
  const std::uint32_t size = frame.size.get();
  const bool is_reply = (frame.flags & frame_flag::kReply) != 0;
  const bool is_part = (frame.flags & frame_flag::kPart) != 0;
  const std::uint32_t part = is_reply || is_part ? frame.extra.get() : 0;
  const bool has_context = !is_reply && !is_part && frame.offset.get() == 0;
  auto incoming = std::ranges::find_if(peer.incoming, [&](const Incoming& one) {
    return one.transfer == frame.transfer.get() && one.is_reply == is_reply && one.part == part;
  });
  if (incoming == peer.incoming.end()) {
    if (size > SLUICE_MAX_MESSAGE_BYTES || size > options_.max_memory) {
      return {nullptr, RefuseReason::kTooLarge};
    }
    const bool is_whole = !is_reply && !is_part;
    const bool has_room = (is_whole ? has_room_for_message(size) : fits(size, kAwaited)) &&
                          peer.incoming.size() < 2 * TransferWindow::kTransfers;
    MessagePtr message = has_room ? Message::create(size) : nullptr;
    if (!message) return {nullptr, RefuseReason::kBusy};
    memory_ += size;
    std::copy_n(peer.id.bytes.begin(), sizeof message->from, message->from);
    message->caller = peer.caller;
    message->type = frame.message_type.get();
    if (has_context) in.copy_options_to(*message);
    copy_bytes(piece, message->bytes() + frame.offset.get());
    if (piece.size() == size) {
      const RefuseReason refused = is_compressed ? expand_message(message) : RefuseReason::kNone;
      if (refused != RefuseReason::kNone) memory_ -= size;
      return {refused == RefuseReason::kNone ? std::move(message) : nullptr, refused};
    }
    Incoming& added = peer.incoming.emplace_back(Incoming{
        .transfer = frame.transfer.get(), .part = part, .is_reply = is_reply, .last_ns = now_ns});
    added.message = std::move(message);
    added.have.add(
        {frame.offset.get(), frame.offset.get() + static_cast<std::uint32_t>(piece.size())});
    return {};
  }
  // A list of callers holds for all bytes of a message, so none may have come in clear.
  const bool is_mixed = (in.caller == nullptr) != (incoming->message->caller == nullptr);
  if (incoming->message->size != size || (is_mixed && !is_reply && access_.has_lists()) ||
      !incoming->have.add(
          {frame.offset.get(), frame.offset.get() + static_cast<std::uint32_t>(piece.size())})) {
    return {nullptr, RefuseReason::kAbandoned};
  }
  copy_bytes(piece, incoming->message->bytes() + frame.offset.get());
  if (has_context) in.copy_options_to(*incoming->message);
  if (in.caller == nullptr) incoming->message->caller.reset();
  incoming->last_ns = now_ns;
  if (!incoming->have.covers(size)) return {};
  const RefuseReason refused =
      is_compressed ? expand_message(incoming->message) : RefuseReason::kNone;
  if (refused == RefuseReason::kBusy) return {nullptr, refused};  // the last piece comes again
  if (refused != RefuseReason::kNone) memory_ -= size;
  MessagePtr whole = std::move(incoming->message);
  peer.incoming.erase(incoming);
  return {refused == RefuseReason::kNone ? std::move(whole) : nullptr, refused};
}

// Replaces a compressed message by its content. Returns the reason if that fails.
RefuseReason Engine::expand_message(MessagePtr& message) {
  const Bytes compressed(message->bytes(), message->size);
  const auto size = expanded_size(compressed);
  if (!size) return RefuseReason::kDamaged;
  if (*size > SLUICE_MAX_MESSAGE_BYTES || *size > options_.max_memory) {
    return RefuseReason::kTooLarge;
  }
  MessagePtr plain = memory_ + *size <= options_.max_memory ? Message::create(*size) : nullptr;
  if (!plain) return RefuseReason::kBusy;
  if (!expand(compressed, {plain->bytes(), plain->size})) return RefuseReason::kDamaged;
  std::ranges::copy(message->from, plain->from);
  plain->caller = std::move(message->caller);
  plain->type = message->type;
  plain->trace = message->trace;
  plain->job = std::move(message->job);
  memory_ += plain->size;
  memory_ -= message->size;
  message = std::move(plain);
  return RefuseReason::kNone;
}

void Engine::take_message(Peer& peer, const Received& in, const Frame& frame, MessagePtr message,
                          std::uint64_t now_ns) {
  const bool is_post = (frame.flags & frame_flag::kPost) != 0;
  tally_.count(is_post ? Counter::kReceivedUnconfirmed : Counter::kReceived);
  message->sent_to = addressed(in.envelope);
  if (tool_call::is_routed(frame))
    message->function = std::exchange(message->sent_to, access_.tool_server_of(message->sent_to));
  message->broadcast = broadcast_number(in.envelope, peer.incarnation, frame.transfer.get());
  message->priority = in.envelope.traffic_class();
  admission_.arrived(*message, frame.transfer.get(), now_ns);
  const std::uint32_t left_ms = frame.extra.get();
  if (left_ms != 0) message->deadline_ns = now_ns + left_ms * kNsPerMs;
  const bool has_more = (frame.flags & frame_flag::kMore) != 0;
  const bool wants_reply = (frame.flags & frame_flag::kAnswerWanted) != 0;
  if (!wants_reply && !has_more) {
    ++posts_waiting_;
    if (is_post) message->flags = SLUICE_UNCONFIRMED;
    if ((frame.flags & frame_flag::kAgain) != 0) {
      peer.may_run = !is_draining() && !admission_.has_turns_open() &&
                     admission_.wait(message->sent_to, now_ns) == Wait::kNone;
      if (peer.may_run) peer.promises.add(false, now_ns);
    }
  } else {
    auto request = std::make_unique<Request>();
    request->wants_reply = wants_reply;
    request->peer = &peer;
    request->transfer = frame.transfer.get();
    request->is_of_run = (frame.flags & frame_flag::kAgain) != 0;
    request->is_sealed = in.caller != nullptr;
    request->key = in.envelope.routing_key.get();
    request->priority = in.envelope.traffic_class();
    request->trace = message->trace;
    request->is_movable = !has_more && (message->job || is_for_any_member(peer, in.envelope)) &&
                          (peer.features & agent_feature::kReturns) != 0;
    if (left_ms != 0) {
      request->deadline_ns = message->deadline_ns;
      request->look_ns = message->deadline_ns + kCancelNs;
      peer.look_ns = std::min(peer.look_ns, request->look_ns);
      peer.borne_ns = std::max(peer.borne_ns, kOutageNs);
    }
    Request& added = requests_.add(std::move(request));
    peer.requests.add(added.transfer, added);
    if (peer.list_due_ns == kNever) peer.list_due_ns = now_ns + kNsPerSecond;
    // Nothing else tells a caller of all members who is at work.
    if ((in.envelope.flags & message_flag::kAllMembers) != 0)
      peer.list_due_ns = std::min(peer.list_due_ns, now_ns + kCancelNs);
    message->id = added.id;
    message->flags = wants_reply ? SLUICE_ANSWER_WANTED : 0;
    if (has_more) return begin_input(added, std::move(message));
    // Only an invitation reserves a slot while the pieces of a job arrive.
    if (message->job && message->turn.priority != Rank::kCalledUp &&
        !admission_.can_start_job(message->sent_to))
      return void(give_back(*message, "the worker has no free slot"));
  }
  admission_.add(std::move(message), now_ns);
}

// A datagram of sluice_post(), or of an agent that does not use this library.
void Engine::take_post(const Received& in) {
  const std::size_t size = in.payload.size();
  if (now_ns_ >= closing_.posts_until_ns && !closing_.has_successor)
    return tally_.lose(Counter::kDroppedClosing);
  const bool is_to_capability = (in.envelope.flags & message_flag::kCapability) != 0;
  const std::uint64_t sent_to = is_to_capability ? addressed(in.envelope) : 0;
  if (access_.denial(nullptr, sent_to) != 0) return tally_.lose(Counter::kRefusedCaller);
  const bool has_room = size <= options_.max_memory && has_room_for_message(size);
  MessagePtr message = has_room ? Message::create(size) : nullptr;
  if (!message) return tally_.lose(Counter::kDroppedFull);
  tally_.count(Counter::kReceivedUnconfirmed);
  memory_ += size;
  ++posts_waiting_;
  std::ranges::copy(in.payload, message->bytes());
  std::ranges::copy(in.envelope.source.bytes, message->from);
  message->type = in.envelope.message_type.get();
  message->trace = in.trace();
  message->flags = SLUICE_UNCONFIRMED;
  message->sent_to = sent_to;
  message->broadcast =
      broadcast_number(in.envelope, in.envelope.timestamp_ns.get(), in.envelope.sequence.get());
  message->priority = in.envelope.traffic_class();
  message->turn = {now_ns_, in.envelope.traffic_class()};
  if (const std::uint8_t code = in.envelope.lifetime_code(); code != 0)
    message->deadline_ns = now_ns_ + lifetime_ns(code);
  admission_.add(std::move(message), now_ns_);
}

// Takes a copy that a rule made. Nobody expects a reply, because another agent got the original.
void Engine::take_mirrored(Received in) {
  const auto frame = load<Frame>(in.payload.data());
  // An offer to one agent has no sequence number, and the same rule copies the message behind it.
  const bool is_capability_offer =
      frame.kind() == FrameKind::kOffer && in.envelope.sequence.get() != 0;
  if (frame.kind() != FrameKind::kPiece && !is_capability_offer) return;
  in.payload = in.payload.subspan(sizeof frame);
  in.envelope.message_type = frame.flags == frame_flag::kRecords ? Big16(0) : frame.message_type;
  take_post(in);
}

// Returns the call that a reply belongs to. If an offer contained the whole request, the reply may
// be the first frame from the member that took it.
Call* Engine::find_asked(Peer& peer, std::uint64_t transfer, std::uint64_t now_ns) {
  Call* call = peer.calls.find(transfer);
  if (call == nullptr) call = bind_late(peer, transfer, now_ns);
  if (call == nullptr) {
    call = offered_.find(transfer, peer.id);
    if (call == nullptr || !call->offer()->is_direct) return nullptr;
    if (call->wants_reply() && !call->is<FanOut>()) bind(*call, peer, transfer, now_ns);
  }
  return call->wants_reply() || call->upload ? call : nullptr;
}

void Engine::take_reply_piece(Peer& peer, const Received& in, const Frame& frame,
                              std::uint64_t now_ns) {
  Call* call = find_asked(peer, frame.transfer.get(), now_ns);
  if (call == nullptr) {
    measure_distance(peer, (frame.transfer.get() & kCallTransfer) != 0, now_ns);
    return acknowledge_later(peer, frame, true, now_ns);
  }
  if (const auto* sending = call->as<Sending>()) {  // the reply acknowledges the request, too
    peer.sender.remove(sending->message);
    delivered(*call, peer, sending->transfer, now_ns);
  }
  auto* awaiting = call->as<AwaitingReply>();
  FanOut::Reply* of_member = awaiting != nullptr ? nullptr : &call->as<FanOut>()->reply_of(peer.id);
  PartsIn* reply = awaiting != nullptr ? &awaiting->reply : of_member;
  const std::uint32_t part = (frame.flags & frame_flag::kPart) != 0 ? frame.extra.get() : 0;
  if (reply->has(part)) return acknowledge_later(peer, frame, true, now_ns);
  if (awaiting != nullptr) {
    awaiting->heard_ns = now_ns;
  } else {
    of_member->reason = SLUICE_OK;  // it may have refused another copy of the request
  }
  const std::uint32_t unread_parts = reader_of(*call).unread_parts;
  const bool is_next = part == reply->next_part && unread_parts == 0;
  const bool has_room = part - reply->next_part < PartsIn::kMostAhead &&
                        reply->takes_more(unread_parts) &&
                        fits(frame.size.get(), is_next ? kAwaited : kReading);
  if (!has_room && !peer.has_begun(true, frame.transfer.get(), part)) {
    return refuse(peer.id, frame, RefuseReason::kBusy);
  }
  Assembled got = assemble(peer, frame, in, now_ns);
  if (got.refused != RefuseReason::kNone) return refuse(peer.id, frame, got.refused);
  acknowledge_later(peer, frame, is_long(in, frame) || (frame.flags & frame_flag::kPart) != 0,
                    now_ns);
  if (!got.message) return;
  if (call->options.to.capability) {
    const Run run = (frame.flags & frame_flag::kAgain) != 0 ? std::exchange(call->run, {}) : Run();
    runs_.replied(call->options.to.id, call->options.conversation, peer.id, run, now_ns);
  }
  take_reply(*call, *reply, frame, std::move(got.message), now_ns);
}

}  // namespace sluice::agentlib
