// Creates the datagrams that the engine sends, one at a time.
#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "sdk/core/engine/common/tool_call.hpp"
#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

bool Engine::output(Datagram& out, std::uint64_t now_ns) {
  if (now_ns >= path_until_ns_) {
    path_bytes_ = UINT32_MAX;
    path_until_ns_ = kNever;
  }
  if (!refusals_.empty()) {
    write_refusal(out, now_ns);
    return true;
  }
  while (admission_.is_due())
    if (write_invitation(out, now_ns)) return true;
  while (!offers_.empty() && now_ns >= offers_throttled_ns_)
    if (write_offer(out, now_ns)) return true;
  while (!ready_.empty()) {
    Peer& peer = *ready_.front();
    if (write_for(peer, out, now_ns)) {
      if (ready_.size() > 1 && peer.sender.ends_turn(out.head_bytes + out.body.size()))
        ready_.push(ready_.pop());
      return true;
    }
    ready_.pop();
    peer.sender.begin_turn();
    peer.ready = false;
    set_timer(peer);
  }
  return false;
}

std::uint32_t Engine::piece_bytes(std::uint32_t jumbo_bytes) const noexcept {
  return std::min(std::max(options_.datagram_bytes, jumbo_bytes), path_bytes_) -
         options_.sealed_bytes - static_cast<std::uint32_t>(sizeof(Datagram::Head));
}

// Returns how many KiB each expected sender of a long message may have in flight to this agent.
std::uint16_t Engine::credit() const noexcept {
  const std::uint32_t kib = options_.socket_bytes / std::max(expected_peers_, 1u) >> 10;
  return static_cast<std::uint16_t>(std::clamp<std::uint32_t>(kib, 3, UINT16_MAX));
}

void Engine::write_head(Datagram& out, const Id& to, FrameKind kind, Peer* peer,
                        std::uint64_t now_ns) {
  out = Datagram{};
  Envelope& e = out.head.envelope;
  e.version_and_length = kVersionAndLength;
  e.type = std::to_underlying(MessageType::kData);
  e.set_class_and_lifetime(SLUICE_NORMAL_PRIORITY, 0);
  e.hop_limit = 16;
  e.payload_length.set(sizeof(Frame));
  e.tenant.set(options_.tenant);
  e.message_type.set(agent_frame::kMessageType);
  e.destination = to;
  e.source = options_.self;
  e.routing_key = load<Big64>(to.bytes.data());
  e.timestamp_ns.set(now_ns + options_.epoch_ns);
  Frame& f = out.head.frame;
  f.version_and_kind =
      static_cast<std::uint8_t>(agent_frame::kVersion << 4 | std::to_underlying(kind));
  f.incarnation.set(options_.incarnation);
  f.credit.set(credit());
  const std::uint32_t features =
      options_.features |
      router_.jumbo_bytes / agent_feature::kJumboUnit << agent_feature::kJumboShift |
      (peer == nullptr ? 0 : peer->patience_s << agent_feature::kPatienceShift);
  if (kind == FrameKind::kAck || kind == FrameKind::kAccept) f.extra.set(features);
  if (peer == nullptr || peer->incarnation == 0) f.map.set(features);
  if (peer == nullptr) return;
  if (kind == FrameKind::kAck && (options_.features & agent_feature::kShared) != 0)
    state_room(f, now_ns);
  if (kind == FrameKind::kAccept && peer->routes_tools) f.message_type.set(tool_call::kRoutedType);
  if (peer->may_run && (kind == FrameKind::kAck || kind == FrameKind::kAccept))
    f.flags = frame_flag::kAgain;
  f.next.set(peer->packets.next());
  if (peer->incarnation != 0) f.map.set(peer->packets.map());
  f.heard.set(static_cast<std::uint32_t>(peer->incarnation));
  peer->first_unacknowledged = 0;
  peer->ack_now = !peer->accepted.empty() && peer->ack_now;
  if (peer->accepted.empty()) peer->ack_due_ns = kNever;
}

Datagram::Head Engine::head_for(const Id& to, FrameKind kind, std::uint64_t now_ns) {
  Datagram out;
  write_head(out, to, kind, nullptr, now_ns);
  return out.head;
}

void Engine::write_refusal(Datagram& out, std::uint64_t now_ns) {
  const Refusal refusal = refusals_.pop();
  write_head(out, refusal.to, FrameKind::kRefuse, nullptr, now_ns);
  Frame& f = out.head.frame;
  f.heard.set(refusal.heard);
  f.map.set(0);
  f.transfer.set(refusal.transfer);
  f.offset.set(refusal.packet);
  f.message_type.set(refusal.type);
  if (refusal.reason == RefuseReason::kBusy && refusal.type == busy_type::kKeepsTurn) {
    f.size.set(kAtWorkSize);
    f.next.set(admission_.is_stalled() ? kStalledQueue : static_cast<std::uint32_t>(waiting()));
  }
  if (refusal.reason == RefuseReason::kBusy && closing_.has_successor &&
      refusal.type == busy_type::kLeaving)
    f.size.set(kAtWorkSize);
  f.extra.set(std::to_underlying(refusal.reason));
}

bool Engine::write_invitation(Datagram& out, std::uint64_t now_ns) {
  const auto ticket = admission_.take_invitation(now_ns);
  Peer* peer = ticket ? find_peer(ticket->from) : nullptr;
  if (!ticket || peer == nullptr) return false;
  if (peer->invited_ns == 0) peer->invited_ns = now_ns;
  peer->promises.add(false, now_ns);
  write_head(out, peer->id, FrameKind::kAccept, peer, now_ns);
  out.head.envelope.set_class_and_lifetime(ticket->turn.priority, 0);
  out.head.frame.transfer.set(ticket->transfer);
  out.head.frame.size.set(kInvitationSize);
  return true;
}

namespace {
std::uint32_t left_ms(std::uint64_t deadline_ns, std::uint64_t now_ns) noexcept {
  if (deadline_ns == kNever) return 0;
  // Rounds up, so that the other agent does not give up a request that is still awaited.
  const std::uint64_t ms = (deadline_ns - std::min(deadline_ns, now_ns) + kNsPerMs - 1) / kNsPerMs;
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(ms, 1, UINT32_MAX));
}
}  // namespace

bool Engine::write_offer(Datagram& out, std::uint64_t now_ns) {
  Call* call = calls_.find(offers_.pop());
  if (call == nullptr) return false;
  call->is_queued = false;
  Offer* offer = call->offer();
  if (offer == nullptr) return false;
  if (throttle_.is_on()) {
    throttle_.sent(offers_throttled_ns_, now_ns);
    if (!call->is<FanOut>()) offer->due_ns = now_ns + offer_wait_ns(*call, now_ns);
  }
  write_head(out, call->options.to.id, offer->is_direct ? FrameKind::kPiece : FrameKind::kOffer,
             nullptr, now_ns);
  if (offer->unanswered > 1) tally_.count(Counter::kResent);
  const Bytes payload = call->options.payload.bytes();
  out.body = offer->is_direct
                 ? payload
                 : payload.first(std::min<std::size_t>(payload.size(), offer_bytes(*call, now_ns)));
  Envelope& e = out.head.envelope;
  e.set_class_and_lifetime(call->priority(), 0);
  e.flags = message_flag::kNotify;
  if (call->options.to.capability) e.flags |= message_flag::kCapability;
  if (call->is<FanOut>()) e.flags |= message_flag::kAllMembers;
  e.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + out.body.size()));
  // In messages to one agent, this field is the packet number, and an offer has none.
  if (call->options.to.capability) e.sequence.set(static_cast<std::uint32_t>(offer->transfer));
  // The key of a conversation never changes: only its owner may get the message. Other messages of
  // an agent share one key, which changes to reach another member if one is busy or silent.
  constexpr std::uint64_t kSpread = 0x9e3779b97f4a7c15;
  constexpr std::uint64_t kFaithfulNs = 350 * kNsPerMs;
  const bool is_silent =
      now_ns >= call->attempts.started_ns + kFaithfulNs + 2 * router_.cluster_round_trip_ns;
  const std::uint32_t changes =
      call->attempts.rejections + (is_silent ? (std::max(offer->unanswered, 1u) - 1) / 3 : 0);
  e.routing_key.set(call->options.conversation != 0
                        ? call->options.conversation
                        : load<Big64>(options_.self.bytes.data()).get() + kSpread * changes);
  // A notice repeats only the envelope, and a content rule may reject just one of several offers.
  if (call->is<Connecting>())
    e.routing_key.set(offer->transfer << 32 | static_cast<std::uint32_t>(e.routing_key.get()));
  Frame& f = out.head.frame;
  f.flags = call->wants_reply() ? frame_flag::kAnswerWanted : 0;
  if (call->upload) f.flags |= frame_flag::kMore;
  f.message_type.set(call->options.type);
  f.next.set(static_cast<std::uint32_t>((now_ns - call->attempts.first_ns) / kNsPerMs) + 1);
  f.transfer.set(offer->transfer);
  if (auto* selection = call->as<ReplicaSelection>(); selection != nullptr && !offer->is_direct)
    f.offset.set(selection->count_earlier_offers());
  f.size.set(static_cast<std::uint32_t>(payload.size()));
  f.extra.set(left_ms(call->options.deadline_ns, now_ns));
  if (call->has(SLUICE_TRACE)) e.flags |= message_flag::kTrace;
  // A message to all members cannot be cut, so on a narrow path it goes without its context.
  if (offer->is_direct && call->options.trace && payload.size() < piece_bytes())
    add_options(out, call->options.trace, nullptr, piece_bytes() - payload.size());
  return true;
}

bool Engine::write_for(Peer& peer, Datagram& out, std::uint64_t now_ns) {
  if (!peer.overdue.empty()) {  // first, or their packets would count as lost
    const bool ack_now = peer.ack_now || peer.ack_due_ns != kNever;  // for the other packets
    const PacketWindow packets = peer.overdue.pop();
    write_head(out, peer.id, FrameKind::kAck, &peer, now_ns);
    out.head.frame.next.set(packets.next());
    out.head.frame.map.set(packets.map());
    peer.ack_now = ack_now;
    return true;
  }
  if (std::exchange(peer.list_now, false)) {
    write_list(peer, out, now_ns);
    return true;
  }
  if (peer.ack_now && !peer.accepted.empty()) {
    const std::uint64_t transfer = peer.accepted.back();
    peer.accepted.pop_back();
    write_head(out, peer.id, FrameKind::kAccept, &peer, now_ns);
    out.head.frame.transfer.set(transfer);
    out.head.frame.offset.set(options_.replica_tag);
    return true;
  }
  if (std::exchange(peer.probe_now, false)) {
    write_head(out, peer.id, FrameKind::kProbe, &peer, now_ns);
    // Routers then say if a caller has ended.
    if (!peer.requests.empty()) out.head.envelope.flags = message_flag::kNotify;
    return true;
  }
  if (const auto piece = next_piece(peer, now_ns)) {
    write_piece(peer, *piece, out, now_ns);
    if ((peer.features & agent_feature::kShared) != 0) share(peer, *piece, out, now_ns);
    return true;
  }
  if (std::exchange(peer.echo_now, false)) {
    write_head(out, peer.id, FrameKind::kProbe, nullptr, now_ns);
    if (peer.echo_ns != 0) out.head.envelope.routing_key.set(peer.echo_ns);
    out.head.envelope.type = std::to_underlying(MessageType::kEcho);
    out.head.envelope.message_type.set(0);
    return true;
  }
  if (!std::exchange(peer.tells_patience, false) && !peer.ack_now) return false;
  write_head(out, peer.id, FrameKind::kAck, &peer, now_ns);
  return true;
}

std::optional<Sender::Piece> Engine::next_piece(Peer& peer, std::uint64_t now_ns) {
  peer.is_throttled = now_ns < peer.throttled_ns;
  if (peer.is_throttled) return std::nullopt;
  auto piece =
      peer.sender.next(piece_bytes(std::min(router_.jumbo_bytes, peer.jumbo_bytes())), now_ns);
  if (piece && throttle_.is_on() && (piece->message->flags & frame_flag::kReply) == 0) {
    throttle_.sent(peer.throttled_ns, now_ns);
  }
  narrow_until_ns_ = std::max(narrow_until_ns_, peer.sender.size().until_ns());
  return piece;
}

void Engine::write_piece(Peer& peer, const Sender::Piece& piece, Datagram& out,
                         std::uint64_t now_ns) {
  const Outgoing& message = *piece.message;
  if (piece.is_repeated) tally_.count(Counter::kResent);
  write_head(out, peer.id, message.kind, &peer, now_ns);
  out.body = fill_frame(peer, piece, out.head.frame, now_ns);
  out.alone = !peer.sender.path().may_join();
  Envelope& e = out.head.envelope;
  e.set_class_and_lifetime(message.priority, 0);
  e.flags = message_flag::kNotify;
  if (message.payload.is_compressed()) e.flags |= message_flag::kCompressed;
  e.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + out.body.size()));
  e.sequence.set(piece.packet);
  if (message.key != 0) e.routing_key.set(message.key);
  if (piece.bytes.from != 0) return;
  if (message.is_recorded) e.flags |= message_flag::kTrace;
  if (message.option_bytes != 0)
    add_options(out, message.call->options.trace, message.call->options.job, message.option_bytes);
}

// Call this when the datagram is complete. The options lie between envelope and frame, so the frame
// and the piece are copied behind them.
void Engine::add_options(Datagram& out, const std::optional<TraceContext>& trace,
                         const JobOption* job, std::size_t room) {
  const std::size_t job_bytes = job != nullptr ? sizeof(JobOption) : 0;
  const std::size_t trace_bytes = trace ? trace_option_bytes(*trace, room - job_bytes) : 0;
  const std::size_t option_bytes = trace_bytes + job_bytes;
  if (option_bytes == 0) return;
  const std::size_t frame_bytes = out.head_bytes - kEnvelopeBytes;
  const std::size_t bytes = option_bytes + frame_bytes + out.body.size();
  std::byte* body = shared_.emplace_back(make_block(bytes)).get();
  if (trace && trace_bytes != 0) write_trace_options({body, trace_bytes}, *trace);
  if (job != nullptr) store(body + trace_bytes, *job);
  std::memcpy(body + option_bytes, &out.head.frame, frame_bytes);
  if (!out.body.empty())
    std::memcpy(body + option_bytes + frame_bytes, out.body.data(), out.body.size());
  out.head.envelope.version_and_length =
      static_cast<std::uint8_t>(kVersionAndLength + option_bytes / kHeaderUnitBytes);
  out.head_bytes = kEnvelopeBytes;
  out.body = {body, bytes};
}

// Writes the fields that concern the piece, and returns its bytes.
Bytes Engine::fill_frame(Peer& peer, const Sender::Piece& piece, Frame& f, std::uint64_t now_ns) {
  const Outgoing& message = *piece.message;
  Call* call = message.call;
  if (call != nullptr && std::exchange(call->as<Sending>()->transfer, message.transfer) == 0)
    peer.calls.add(message.transfer, *call);
  if (call != nullptr && !piece.is_repeated) call->attempts.queued_ns = peer.sender.progress_ns();
  f.flags = message.flags;
  // The agent may have restarted with an older release.
  if ((peer.features & agent_feature::kRuns) == 0)
    f.flags &= static_cast<std::uint8_t>(~frame_flag::kAgain);
  if (!peer.caller) f.flags &= static_cast<std::uint8_t>(~frame_flag::kPost);
  f.message_type.set(message.type);
  if (call != nullptr && call->options.records > (peer.orders_records() ? 0U : 1U)) {
    f.flags = frame_flag::kRecords;
    const std::uint64_t distance = message.transfer - peer.sender.oldest_transfer();
    f.message_type.set(static_cast<std::uint16_t>(
        distance | (call->options.records > 1 ? record_type::kBatch : 0U)));
  }
  f.packet.set(piece.packet);
  f.transfer.set(message.transfer);
  f.offset.set(piece.bytes.from);
  f.size.set(message.payload.size());
  f.extra.set(call != nullptr ? left_ms(call->options.deadline_ns, now_ns) : message.part);
  return message.payload.bytes().subspan(piece.bytes.from, piece.bytes.to - piece.bytes.from);
}

// A long list needs several datagrams.
void Engine::write_list(Peer& peer, Datagram& out, std::uint64_t now_ns) {
  if (peer.listed == peer.list.size()) {
    peer.listed = 0;
    peer.list.clear();
    for (const auto& [transfer, request] : peer.requests)
      peer.list.push_back(host_to_network(transfer));
  }
  // Nobody would notice that a list is lost because of its length.
  const std::size_t most = std::min<std::size_t>(
      piece_bytes(), PathSize::kLeast - sizeof(Datagram::Head) - options_.sealed_bytes);
  const std::size_t count = std::min(peer.list.size() - peer.listed, most / sizeof(Big64));
  write_head(out, peer.id, FrameKind::kAtWork, &peer, now_ns);
  out.body = std::as_bytes(std::span(peer.list).subspan(peer.listed, count));
  peer.listed += count;
  peer.list_now = peer.listed < peer.list.size();
  out.head.envelope.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + out.body.size()));
}

Datagram Engine::post(const Target& to, Bytes payload, std::uint16_t type, std::uint64_t now_ns,
                      const PostOptions& options) {
  Datagram out;
  write_head(out, to.id, FrameKind::kPiece, nullptr, now_ns);
  out.head_bytes = kEnvelopeBytes;
  out.body = payload;
  Envelope& e = out.head.envelope;
  if (to.capability) e.flags = message_flag::kCapability;
  if (to.all) e.flags |= message_flag::kAllMembers;
  e.payload_length.set(static_cast<std::uint16_t>(payload.size()));
  e.message_type.set(type);
  e.sequence.set(++sequence_);
  tally_.count(Counter::kSent);
  if (to.capability) e.routing_key = load<Big64>(options_.self.bytes.data());
  if (to.capability && options.conversation != 0) e.routing_key.set(options.conversation);
  constexpr std::uint32_t kLongestMs = 1U << 30;  // see lifetime_ns()
  const std::uint32_t ms = std::min(options.lifetime_ms, kLongestMs);
  e.set_class_and_lifetime(options.priority,
                           ms == 0 ? 0 : static_cast<std::uint8_t>(std::bit_width(ms - 1) + 1));
  if (options.is_recorded) e.flags |= message_flag::kTrace;
  const std::size_t max_payload = std::min(options_.datagram_bytes, path_bytes_) - kEnvelopeBytes;
  if (options.trace && payload.size() < max_payload) {
    shared_.clear();  // a program may post for long without any input
    add_options(out, options.trace, nullptr, max_payload - payload.size());
  }
  return out;
}

Datagram Engine::echo(const Id& router, std::uint64_t now_ns) {
  Datagram out;
  write_head(out, router, FrameKind::kProbe, nullptr, now_ns);
  out.head_bytes = kEnvelopeBytes;
  Envelope& e = out.head.envelope;
  e.type = std::to_underlying(MessageType::kEcho);
  e.flags = message_flag::kNotify;
  e.payload_length.set(0);
  e.routing_key.set(now_ns);
  return out;
}

Datagram Engine::load_report(std::uint8_t busy, std::uint64_t now_ns) {
  Datagram out;
  write_head(out, options_.self, FrameKind::kPiece, nullptr, now_ns);
  out.head_bytes = kEnvelopeBytes;
  Envelope& e = out.head.envelope;
  e.type = std::to_underlying(MessageType::kLoad);
  e.payload_length.set(0);
  e.message_type.set(busy);
  return out;
}

}  // namespace sluice::agentlib
