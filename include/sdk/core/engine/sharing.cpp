// Small messages that wait for the same agent share a datagram: each has its frame and its packet
// number, and they have one envelope. Rules and rates of routers see only the first one, so this
// needs the router's word that the tenant has neither.
#include <algorithm>
#include <cstring>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

// `out` has `first`, the piece that the sender has just given.
void Engine::share(Peer& peer, const Sender::Piece& first, Datagram& out, std::uint64_t now_ns) {
  constexpr std::uint32_t kMostFollowers = 31;
  constexpr std::uint32_t kWorthAsking = 64;
  const bool may_share = now_ns < options_.shares_until_ns;
  const std::uint32_t most = piece_bytes(
      std::min(may_share ? options_.jumbo_bytes : options_.interface_bytes, peer.jumbo_bytes()));
  auto used = static_cast<std::uint32_t>(out.body.size());
  if (!peer.sender.has_follower(first, used, most, now_ns)) return;
  if (may_share || ++chances_ % kWorthAsking == 0) needs_terms_ = true;
  if (!may_share) return;
  std::byte* body = shared_.emplace_back(make_block(most)).get();
  if (used != 0) std::memcpy(body, out.body.data(), used);
  std::uint32_t followers = 0;
  do {
    const Sender::Piece piece = *peer.sender.next(most, now_ns);
    Frame frame = out.head.frame;
    const Bytes bytes = write_piece(peer, piece, frame, now_ns);
    store(body + used, frame);
    if (!bytes.empty()) std::memcpy(body + used + sizeof frame, bytes.data(), bytes.size());
    used += static_cast<std::uint32_t>(sizeof frame + bytes.size());
  } while (++followers < kMostFollowers && peer.sender.has_follower(first, used, most, now_ns));
  peer.sender.note_shared(followers, used);
  out.body = {body, used};
  out.head.envelope.payload_length.set(static_cast<std::uint16_t>(sizeof(Frame) + used));
}

// A piece with more bytes than its message has the next frame behind these.
void Engine::take_frames(Received in, std::uint64_t now_ns) {
  for (;;) {
    const Bytes all = in.payload;
    const auto frame = load<Frame>(all.data());
    const std::size_t own = sizeof frame + frame.size.get();
    if (frame.kind() != FrameKind::kPiece || own >= all.size() ||
        !has_frame({in.envelope, all.subspan(own)})) {
      return take_frame(in, now_ns);
    }
    in.payload = all.first(own);
    take_frame(in, now_ns);
    in.payload = all.subspan(own);
  }
}

}  // namespace sluice::agentlib
