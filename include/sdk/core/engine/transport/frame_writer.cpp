#include "sdk/core/engine/transport/frame_writer.hpp"

#include <algorithm>
#include <cstring>
#include <optional>
#include <span>
#include <utility>

namespace sluice::agentlib {

bool FrameWriter::write_next(Peer& peer, Datagram& out, std::uint64_t now_ns) {
  Acknowledgements& acks = peer.acks();
  const bool is_busy_long_path =
      peer.sender().path().capacity().packets() >= limits::kMaxChunksInFlight;
  if (!acks.has_overflow() &&
      (acks.must_state_limits(tally_[Counter::kDroppedSocket], is_busy_long_path) ||
       peer.sender().must_state_ack_delay())) {
    write_ack(peer, out, now_ns);
    return true;
  }
  if (acks.has_overflow()) {  // These go first, or their packets would count as lost.
    const bool has_newer = acks.is_due() || acks.next_ns() != kNever;
    const PacketWindow packets = acks.pop_overflow();
    write_ack(peer, out, now_ns);
    AckWriter ack(out.head.frame);
    ack.set_next_expected_packet(packets.next());
    ack.set_arrived_packets(packets.map());
    if (has_newer) acks.send_now();
  } else if (acks.is_due() && acks.accept_count() != 0) {
    const std::uint64_t transfer = acks.pop_accept();
    write_head(out, peer.id(), FrameKind::kAccept, &peer, now_ns);
    AcceptWriter(out.head.frame).set_transfer(transfer);
  } else if (peer.pop_probe_request()) {
    write_head(out, peer.id(), FrameKind::kProbe, &peer, now_ns);
  } else if (const auto fragment = next_fragment(peer, now_ns)) {
    write_fragment(peer, *fragment, out, now_ns);
    if (peer.supports(agent_feature::kShared)) coalesce(peer, *fragment, out, now_ns);
    if (peer.sender().path().has_small_share())
      peer.keep_share(out.head_bytes + out.body.size() + inputs_.options.sealed_bytes, now_ns);
  } else if (peer.pop_echo_request()) {
    write_head(out, peer.id(), FrameKind::kProbe, nullptr, now_ns);
    if (peer.echo_ns() != 0) out.head.envelope.routing_key.set(peer.echo_ns());
    out.head.envelope.type = std::to_underlying(MessageType::kEcho);
    out.head.envelope.message_type.set(0);
  } else if (peer.pop_timeout_request() || acks.is_due()) {
    write_ack(peer, out, now_ns);
  } else {
    return false;
  }
  return true;
}

void FrameWriter::write_head(Datagram& out, const Id& to, FrameKind kind, Peer* peer,
                             std::uint64_t now_ns) {
  const EngineOptions& options = inputs_.options;
  out = Datagram{};
  Envelope& e = out.head.envelope;
  e.version_and_length = kVersionAndLength;
  e.type = std::to_underlying(MessageType::kData);
  e.set_class_and_lifetime(SLUICE_NORMAL_PRIORITY, 0);
  e.hop_limit = 16;
  e.payload_length.set(sizeof(Frame));
  e.tenant.set(options.tenant);
  e.message_type.set(agent_frame::kMessageType);
  e.destination = to;
  e.source = options.self;
  e.routing_key = load<Big64>(to.bytes.data());
  e.timestamp_ns.set(now_ns + options.epoch_ns);
  HeaderWriter frame(out.head.frame);
  frame.set_kind(kind);
  frame.set_incarnation(options.incarnation);
  frame.set_credit_kib(peer == nullptr ? peers_.credit() : peers_.credit(*peer));
  const std::uint32_t features =
      options.features |
      inputs_.router.jumbo_bytes / agent_feature::kJumboUnit << agent_feature::kJumboShift |
      (peer == nullptr ? 0 : peer->requested_timeout_s() << agent_feature::kPatienceShift);
  if (kind == FrameKind::kAck || kind == FrameKind::kAccept)
    AnswerWriter(out.head.frame).set_features(features);
  if (peer == nullptr || peer->incarnation() == 0) frame.set_unaddressed_features(features);
  if (peer == nullptr) return;
  frame.set_next_expected_packet(peer->acks().packets().next());
  if (peer->incarnation() != 0) frame.set_arrived_packets(peer->acks().packets().map());
  frame.address_to(peer->incarnation());
  peer->acks().mark_sent();
}

void FrameWriter::write_ack(Peer& peer, Datagram& out, std::uint64_t now_ns) {
  write_head(out, peer.id(), FrameKind::kAck, &peer, now_ns);
  peer.acks().note_limits_stated(tally_[Counter::kDroppedSocket]);
  const std::uint32_t delay_us = peer.sender().state_ack_delay_us();
  // Like the queue state, these fields have no feature bit, and are absent without the latest one.
  if ((inputs_.options.features & agent_feature::kShared) == 0) return;
  const bool has_share =
      peers_.is_downlink_congested() && peers_.downlink_share(peer) != SharedLink::kUnlimited;
  AckWriter ack(out.head.frame);
  // The allowance is minimal, so that the credit also limits senders that ignore the hints.
  ack.set_allowance_bytes(has_share ? 1 : peers_.allowance());
  ack.set_socket_drops(tally_[Counter::kDroppedSocket]);
  if (delay_us == 0 && !has_share) return;
  AckHints hints{};
  hints.max_ack_delay_us.set(delay_us);
  hints.share_bytes.set(has_share ? peers_.downlink_share(peer) : 0);
  std::byte* body = buffers_.emplace_back(make_block(sizeof hints)).get();
  store(body, hints);
  out.body = {body, sizeof hints};
  out.head.envelope.payload_length.set(sizeof(Frame) + sizeof hints);
}

void FrameWriter::write_refusal(const Refusal& refusal, Datagram& out, std::uint64_t now_ns) {
  write_head(out, refusal.to, FrameKind::kRefuse, nullptr, now_ns);
  RefusalWriter frame(out.head.frame);
  frame.address_to(refusal.heard);
  frame.set_arrived_packets(0);
  frame.set_transfer(refusal.transfer);
  frame.set_refused_packet(refusal.packet);
  frame.set_detail(refusal.type);
  frame.set_reason(refusal.reason);
  if (refusal.is_at_work) frame.mark_at_work();
}

[[gnu::always_inline]] inline std::optional<Sender::Piece> FrameWriter::next_fragment(
    Peer& peer, std::uint64_t now_ns) {
  if (peer.wait_for_pacing(now_ns) || peer.sender().idle()) return std::nullopt;
  auto fragment = peer.sender().next(
      size_limit_.fragment_bytes(std::min(inputs_.router.jumbo_bytes, peer.jumbo_bytes())), now_ns);
  if (fragment && throttle_.is_on() && (fragment->message->flags & frame_flag::kReply) == 0) {
    peer.pace(throttle_, now_ns);
  }
  size_limit_.note_path(peer.sender().size());
  return fragment;
}

void FrameWriter::write_fragment(Peer& peer, const Sender::Piece& fragment, Datagram& out,
                                 std::uint64_t now_ns) {
  const Outgoing& message = *fragment.message;
  if (fragment.is_repeated) tally_.count(Counter::kResent);
  write_head(out, peer.id(), message.kind, &peer, now_ns);
  out.body = fill_frame(peer, fragment, FragmentWriter(out.head.frame), now_ns);
  if (fragment.bytes.to > message.payload.size()) mark_context(fragment, out);
  out.alone = !peer.sender().path().may_join();
  Envelope& e = out.head.envelope;
  e.set_class_and_lifetime(message.priority, 0);
  e.flags = message_flag::kNotify;
  if (message.payload.is_compressed()) e.flags |= message_flag::kCompressed;
  e.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + out.body.size()));
  e.sequence.set(fragment.packet);
  if (message.key != 0) e.routing_key.set(message.key);
  if (fragment.bytes.from != 0) return;
  if (message.is_recorded) e.flags |= message_flag::kTrace;
  if (message.option_bytes != 0)
    message.source->write_options(insert_options(out, message.option_bytes));
}

Bytes FrameWriter::fill_frame(Peer& peer, const Sender::Piece& fragment, FragmentWriter frame,
                              std::uint64_t now_ns) {
  const Outgoing& message = *fragment.message;
  frame.set_flags(peer.supported_flags(message.flags));
  if ((message.flags & frame_flag::kPart) != 0 && peer.sender().path().is_scaled())
    frame.mark_scaled();
  frame.set_message_type(message.type);
  frame.set_packet(fragment.packet);
  frame.set_transfer(message.transfer);
  frame.set_offset(fragment.bytes.from);
  frame.set_message_bytes(message.size());
  frame.set_chunk_number(message.part);
  if (message.source != nullptr) {
    message.source->complete_frame(frame, fragment.is_repeated, now_ns);
    if (fragment.bytes.to > message.payload.size()) return copy_with_trailer(fragment);
  }
  return message.payload.bytes().subspan(fragment.bytes.from,
                                         fragment.bytes.to - fragment.bytes.from);
}

// The payload is not adjacent to its trailer, and Datagram::erase_context() may change the copy.
Bytes FrameWriter::copy_with_trailer(const Sender::Piece& fragment) {
  const Outgoing& message = *fragment.message;
  const auto [from, to] = fragment.bytes;
  const Bytes head = message.payload.bytes().subspan(std::min(from, message.payload.size()));
  const Bytes trailer = message.source->trailer().last(message.trailer_bytes);
  const Bytes tail = trailer.first(to - message.payload.size()).last(to - from - head.size());
  std::byte* body = buffers_.emplace_back(make_block(to - from)).get();
  std::ranges::copy(tail, std::ranges::copy(head, body).out);
  return {body, to - from};
}

void FrameWriter::mark_context(const Sender::Piece& fragment, Datagram& out) const {
  const auto [from, to] = fragment.bytes;
  const std::uint32_t first = std::max(from, fragment.message->block_offset());
  out.context_bytes = static_cast<std::uint16_t>(to - first);
  // The Channels decide about the datagram only while encryption is on.
  if (inputs_.sealing.mode == Seal::kOff) out.erase_context();
}

// The options lie between the envelope and the frame, so the frame and the payload are copied.
std::span<std::byte> FrameWriter::insert_options(Datagram& out, std::size_t option_bytes) {
  const std::size_t frame_bytes = out.head_bytes - kEnvelopeBytes;
  const std::size_t bytes = option_bytes + frame_bytes + out.body.size();
  std::byte* body = buffers_.emplace_back(make_block(bytes)).get();
  std::memcpy(body + option_bytes, &out.head.frame, frame_bytes);
  if (!out.body.empty())
    std::memcpy(body + option_bytes + frame_bytes, out.body.data(), out.body.size());
  out.head.envelope.version_and_length =
      static_cast<std::uint8_t>(kVersionAndLength + option_bytes / kHeaderUnitBytes);
  out.head_bytes = kEnvelopeBytes;
  out.body = {body, bytes};
  return {body, option_bytes};
}

// Each message has its own frame and packet number. The rules and rate limits of routers see only
// the first one, so the router's terms must confirm that the tenant has neither.
void FrameWriter::coalesce(Peer& peer, const Sender::Piece& first, Datagram& out,
                           std::uint64_t now_ns) {
  constexpr std::uint32_t kWorthAsking = 64;
  // At a local port, fragments may be longer than the other host takes; nothing small should become
  // so.
  const std::uint32_t head = sizeof(Datagram::Head) + inputs_.options.sealed_bytes;
  const std::uint32_t most = std::min(size_limit_.fragment_bytes(inputs_.router.jumbo_bytes),
                                      std::max(peer.jumbo_bytes(), PathSize::kEthernet) - head);
  auto used = static_cast<std::uint32_t>(out.body.size());
  if (!peer.sender().has_follower(first, used, most, now_ns)) return;
  const bool may_share = now_ns < inputs_.router.shares_until_ns ||
                         (now_ns < inputs_.router.shares_encrypted_until_ns && peer.is_encrypted());
  if (may_share || ++missed_chances_ % kWorthAsking == 0 || peer.sender().path().has_queue())
    needs_terms_ = true;
  if (!may_share) return;
  std::byte* body = buffers_.emplace_back(make_block(most)).get();
  if (used != 0) std::memcpy(body, out.body.data(), used);
  std::uint32_t followers = 0;
  do {
    const std::optional<Sender::Piece> fragment = peer.sender().next(most, now_ns, true);
    if (!fragment) break;
    Frame frame = out.head.frame;
    const Bytes bytes = fill_frame(peer, *fragment, FragmentWriter(frame), now_ns);
    store(body + used, frame);
    if (!bytes.empty()) std::memcpy(body + used + sizeof frame, bytes.data(), bytes.size());
    used += static_cast<std::uint32_t>(sizeof frame + bytes.size());
  } while (++followers < kMaxFollowers && peer.sender().has_follower(first, used, most, now_ns));
  peer.sender().note_shared(followers, used);
  out.body = {body, used};
  out.head.envelope.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + used));
}

}  // namespace sluice::agentlib
