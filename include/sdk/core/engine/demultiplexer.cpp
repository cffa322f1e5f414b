#include "sdk/core/engine/demultiplexer.hpp"

#include <memory>
#include <utility>

namespace sluice::agentlib {

bool Demultiplexer::handle_datagram(Bytes datagram, std::uint64_t now_ns) {
  const auto in = parse(datagram);
  if (!in) {
    ++tally_.protocol().malformed;
    return true;
  }
  if (is_for_another(in->envelope, inputs_.options.self)) {
    ++tally_.protocol().misaddressed;
    return true;
  }
  switch (static_cast<MessageType>(in->envelope.type)) {
    case MessageType::kData:
      if (!has_frame(*in)) {
        server_.posts().handle_post(*in);
      } else if (is_mirrored(in->envelope)) {
        server_.posts().handle_mirrored(*in);
      } else {
        handle_frames(*in, now_ns);
      }
      return true;
    case MessageType::kNotice:
      handle_notice(*in, now_ns);
      return true;
    case MessageType::kEchoReply:
      handle_echo_reply(in->envelope, now_ns);
      return true;
    default:
      return false;
  }
}

// A fragment with more bytes than its message has the next frame behind these.
void Demultiplexer::handle_frames(Received in, std::uint64_t now_ns) {
  for (std::uint32_t followers = 0;; ++followers) {
    const Bytes all = in.payload;
    const auto frame = load<Frame>(all.data());
    const std::size_t own = sizeof frame + FragmentView(FrameView(frame)).message_bytes();
    if (frame.kind() != FrameKind::kPiece || own >= all.size() ||
        followers == FrameWriter::kMaxFollowers || !has_frame({in.envelope, all.subspan(own)}) ||
        load<Frame>(all.data() + own).kind() != FrameKind::kPiece) {
      return handle_frame(in, now_ns);
    }
    in.payload = all.first(own);
    handle_frame(in, now_ns);
    in.payload = all.subspan(own);
  }
}

FirstFrameRules Demultiplexer::rules_for(const Envelope& envelope, FrameView frame) const noexcept {
  const FrameKind kind = frame.kind();
  // A list may be the first frame of a replica that works on an offer to all.
  const bool is_stray_list = kind == FrameKind::kAtWork && caller_.offers().open().size() == 0;
  // A refusal would fail an offer to a capability, which another replica may still accept.
  const bool is_offer_by_name = kind == FrameKind::kOffer && names_receiver(envelope);
  return {.adds_peer = kind != FrameKind::kAck && !is_stray_list,
          .reports_clock = frame.packet() != 0 || is_offer_by_name};
}

// This function and the next are inlined, because they run for every frame.
[[gnu::always_inline]] inline Peer* Demultiplexer::identify_sender(const Received& in,
                                                                   FrameView frame,
                                                                   std::uint64_t now_ns) {
  if (frame.refuses(RefuseReason::kSuperseded)) {
    const RefusalView refusal(frame);
    if (transport_.believes_superseded(refusal, now_ns) &&
        lifecycle_.renew_incarnation(refusal.later_incarnation(), now_ns))
      tally_.lose(Counter::kFileShared);
    return nullptr;
  }
  Peer* peer = transport_.peers().find(in.envelope.source);
  if (peer == nullptr || peer->incarnation() != frame.incarnation()) {
    peer = transport_.admit_sender(in.envelope, frame, rules_for(in.envelope, frame), now_ns);
    if (peer == nullptr) return nullptr;
    if (peer->set_incarnation(frame.incarnation())) lifecycle_.handle_restart(*peer, frame, now_ns);
  }
  peer->note_frame(in.caller, now_ns);
  const std::uint64_t own = inputs_.options.incarnation;
  if (frame.is_addressed_to(own) || !frame.knows_receiver()) return peer;
  // Agents of release 0.2.0 do not report that they know a later process, but it shows here.
  if (peer->recognised_before(in.envelope.timestamp_ns.get()) &&
      lifecycle_.renew_incarnation(own, now_ns))
    tally_.lose(Counter::kFileShared);
  (void)transport_.refuse_earlier(peer->id(), frame);  // That process may have handled the message.
  return nullptr;
}

[[gnu::always_inline]] inline void Demultiplexer::handle_acknowledgement(Peer& peer,
                                                                         const Received& in,
                                                                         FrameView frame,
                                                                         std::uint64_t now_ns) {
  if (frame.kind() == FrameKind::kAck) {
    RecordSender::handle_acknowledgement(peer, AckView(frame));
    const Bytes hints = in.payload.subspan(sizeof(Frame));
    peer.handle_limits(AckView(frame),
                       hints.size() < sizeof(AckHints) ? AckHints{} : load<AckHints>(hints.data()),
                       now_ns);
  }
  PeerTransport::handle_acknowledgement(peer, in.envelope, frame, now_ns, arrived_);
  for (const auto& message : arrived_) {
    if (message->kind == FrameKind::kCancel) {
      RecordSender::handle_cancelled(peer, *message);
    } else if ((message->flags & frame_flag::kReply) == 0) {
      caller_.calls().handle_arrived(peer, *message, frame, now_ns);
    } else if ((message->flags & frame_flag::kPart) != 0) {
      server_.requests().handle_arrived_chunk(peer, *message);
    }
  }
  arrived_.clear();
}

void Demultiplexer::handle_fragment(Peer& peer, const Received& in, FragmentView frame,
                                    std::uint64_t now_ns) {
  if (!frame.is_valid(in.payload.size() - sizeof(Frame)) ||
      (frame.is_post() && in.caller == nullptr)) {
    ++tally_.protocol().malformed;
    return;
  }
  if (frame.is_reply()) return caller_.replies().handle_fragment(peer, in, frame, now_ns);
  if (frame.is_chunk()) return server_.streams().handle_fragment(peer, in, frame, now_ns);
  if (frame.has_records())
    return server_.records().handle_fragment(peer, in, RecordsView(frame), now_ns);
  if (frame.is_single_record()) return server_.records().handle_single(peer, in, frame, now_ns);
  server_.messages().handle_fragment(peer, in, frame, now_ns);
}

void Demultiplexer::handle_frame(const Received& in, std::uint64_t now_ns) {
  const auto header = load<Frame>(in.payload.data());
  const FrameView frame(header);
  const FrameKind kind = frame.kind();
  Peer* peer = identify_sender(in, frame, now_ns);
  if (peer == nullptr) return;
  transport_.handle_features(*peer, frame);
  transport_.peers().handle_packet(*peer, frame, in.payload.size(), now_ns);
  if (frame.is_addressed_to(inputs_.options.incarnation))
    handle_acknowledgement(*peer, in, frame, now_ns);
  switch (kind) {
    case FrameKind::kPiece:
      handle_fragment(*peer, in, FragmentView(frame), now_ns);
      break;
    case FrameKind::kOffer:
      handle_offer(*peer, in, OfferView(frame), now_ns);
      break;
    case FrameKind::kAccept:
      caller_.selector().handle_accept(*peer, AcceptView(frame), now_ns);
      break;
    case FrameKind::kRefuse:
      handle_refusal(*peer, RefusalView(frame), now_ns);
      break;
    case FrameKind::kCancel:
      handle_cancel(*peer, in, CancelView(frame));
      break;
    case FrameKind::kAtWork:
      caller_.replies().handle_list(*peer, in.payload.subspan(sizeof header), now_ns);
      break;
    case FrameKind::kProbe:
      peer->acks().send_now();
      RequesterWatch::handle_probe(*peer);
      break;
    case FrameKind::kAck:
      break;
  }
  caller_.calls().confirm_released(*peer);
  server_.records().deliver_ready(*peer);
  caller_.selector().send_if_established(*peer, now_ns);
  transport_.peers().schedule(*peer);
}

void Demultiplexer::handle_offer(Peer& peer, const Received& in, OfferView frame,
                                 std::uint64_t now_ns) {
  server_.gatekeeper().handle_offer(peer, in, frame, now_ns);
  // Agents of release 0.2.0 only go on offering if they know a later process. Lost accepts look the
  // same, so this agent acts on it only while a new incarnation ends nothing.
  if (!peer.count_ignored_accept(now_ns)) return;
  if (server_.handlers().waiting() != 0 || caller_.calls().size() != 0 || memory_.used() != 0)
    return;
  peer.reset_ignored_accepts();
  (void)lifecycle_.renew_incarnation(inputs_.options.incarnation, now_ns);
}

void Demultiplexer::handle_refusal(Peer& peer, RefusalView refusal, std::uint64_t now_ns) {
  if (!refusal.has_known_reason()) return;
  const RefuseReason reason = refusal.reason();
  if (reason == RefuseReason::kBusy && refusal.busy().announces_successor() &&
      refusal.transfer() == 0)
    CallerSide::note_successor(peer);
  // Without a packet number, the refusal concerns an offer of either agent.
  if (refusal.refused_packet() == 0) {
    if (!caller_.selector().handle_refusal(peer, refusal, now_ns) &&
        reason == RefuseReason::kAbandoned)
      server_.gatekeeper().handle_returned_ticket(peer, refusal.transfer());
    return;
  }
  Outgoing* message = PeerTransport::handle_refusal(peer, refusal, now_ns);
  if (message == nullptr || caller_.recovery().handle_refusal(peer, *message, refusal, now_ns))
    return;
  const std::unique_ptr<Outgoing> removed = peer.sender().remove(message);
  if ((removed->flags & frame_flag::kReply) != 0)
    server_.requests().cancel(peer, removed->transfer);
}

void Demultiplexer::handle_cancel(Peer& peer, const Received& in, CancelView cancel) {
  PeerTransport::handle_cancel(peer, cancel);
  if (cancel.transfer() == kNoTransfer) return RecordReceiver::handle_introduction(peer, in);
  server_.admission().withdraw(peer.id(), cancel.transfer());
  server_.requests().cancel(peer, cancel.transfer());
}

// Handles frames that cannot be decrypted. An agent accepts only one kind of them: the refusal
// kNoKey, because agents without a common key have no other way to report this. To forge one, an
// attacker must have seen a frame of this agent.
bool Demultiplexer::handle_unreadable(Bytes datagram, std::uint64_t now_ns) {
  const auto in = parse(datagram);
  if (!in || !has_frame(*in) || is_for_another(in->envelope, inputs_.options.self)) return false;
  const auto header = load<Frame>(in->payload.data());
  const FrameView frame(header);
  if (frame.kind() == FrameKind::kPiece || frame.kind() == FrameKind::kOffer) {
    if (!is_mirrored(in->envelope))
      transport_.refusals().refuse(in->envelope.source, frame, RefuseReason::kNoKey);
    return true;
  }
  const bool is_refusal =
      frame.refuses(RefuseReason::kNoKey) && frame.is_addressed_to(inputs_.options.incarnation);
  Peer* peer = is_refusal ? transport_.peers().find_or_add(in->envelope.source, now_ns) : nullptr;
  if (peer == nullptr) return true;
  const RefusalView refusal(frame);
  handle_refusal(*peer, refusal, now_ns);
  for (const std::uint32_t packet : peer->sender().followers_of(refusal.refused_packet()))
    handle_refusal(*peer, refusal.for_packet(packet), now_ns);
  transport_.peers().schedule(*peer);
  return true;
}

void Demultiplexer::handle_notice(const Received& in, std::uint64_t now_ns) {
  if (reports_closed_port(in.envelope) && in.payload.size() == sizeof(ClosedPort)) {
    const auto refused = load<ClosedPort>(in.payload.data());
    if (Peer* peer = transport_.peers().find(refused.destination))
      return caller_.recovery().handle_closed_port(*peer, refused, now_ns);
    return caller_.recovery().handle_closed_port(refused, now_ns);
  }
  if (in.payload.size() < kNoticePayloadBytes) return;
  const auto about = load<Envelope>(in.payload.data());
  if (about.source != inputs_.options.self ||
      about.type != std::to_underlying(MessageType::kData) ||
      about.message_type.get() != agent_frame::kMessageType) {
    return;
  }
  const auto reason = static_cast<NoticeReason>(in.envelope.reason);
  if (reason == NoticeReason::kTooBig) {
    transport_.size_limit().handle_too_big(about.header_bytes() + about.payload_length.get(),
                                           now_ns);
  }
  if (!names_receiver(about))
    return caller_.recovery().handle_capability_notice(about, reason, now_ns);
  Peer* peer = transport_.peers().find(about.destination);
  if (peer == nullptr) return;
  if (about.sequence.get() == 0) {  // an offer or a probe to this peer
    if (reason == NoticeReason::kUnknownDestination) peer->note_missing(now_ns);
    if (reason == NoticeReason::kRateLimited) transport_.handle_rate_limit(about, now_ns);
    return caller_.recovery().handle_offer_notice(about, reason, now_ns);
  }
  const auto handle_packet = [&](std::uint32_t packet) {
    if (const Outgoing* message = transport_.handle_notice(*peer, packet, about, reason, now_ns))
      caller_.recovery().handle_fragment_notice(*peer, *message, reason, now_ns);
    transport_.peers().schedule(*peer);
  };
  handle_packet(about.sequence.get());
  for (const std::uint32_t packet : peer->sender().followers_of(about.sequence.get()))
    handle_packet(packet);
}

void Demultiplexer::handle_echo_reply(const Envelope& envelope, std::uint64_t now_ns) {
  Peer* peer = transport_.peers().find(envelope.source);
  if (peer == nullptr) return;
  caller_.offers().handle_echo(*peer, envelope, now_ns);
  if (peer->count_echo()) caller_.recovery().fail_unsupported(*peer, now_ns);
}

}  // namespace sluice::agentlib
