// Small messages that wait for the same agent share a datagram: each has its frame and its packet
// number, and they have one envelope. Rules and rates of routers see only the first one, so this
// needs the router's word that the tenant has neither.
#include <algorithm>
#include <cstring>
#include <utility>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {
namespace {
constexpr std::uint32_t kMostFollowers = 31;
}

// `out` has `first`, the piece that the sender has just given.
void Engine::share(Peer& peer, const Sender::Piece& first, Datagram& out, std::uint64_t now_ns) {
  constexpr std::uint32_t kWorthAsking = 64;
  // At a local port, pieces may be longer than the other host takes; nothing small should become
  // so.
  const std::uint32_t head = sizeof(Datagram::Head) + options_.sealed_bytes;
  const std::uint32_t most = std::min(piece_bytes(router_.jumbo_bytes),
                                      std::max(peer.jumbo_bytes(), PathSize::kEthernet) - head);
  auto used = static_cast<std::uint32_t>(out.body.size());
  if (!peer.sender.has_follower(first, used, most, now_ns)) return;
  const bool may_share = now_ns < router_.shares_until_ns;
  if (may_share || ++chances_ % kWorthAsking == 0) needs_terms_ = true;
  if (!may_share) return;
  std::byte* body = shared_.emplace_back(make_block(most)).get();
  if (used != 0) std::memcpy(body, out.body.data(), used);
  std::uint32_t followers = 0;
  do {
    const std::optional<Sender::Piece> piece = peer.sender.next(most, now_ns);
    if (!piece) break;
    Frame frame = out.head.frame;
    const Bytes bytes = fill_frame(peer, *piece, frame, now_ns);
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
  for (std::uint32_t followers = 0;; ++followers) {
    const Bytes all = in.payload;
    const auto frame = load<Frame>(all.data());
    const std::size_t own = sizeof frame + frame.size.get();
    if (frame.kind() != FrameKind::kPiece || own >= all.size() || followers == kMostFollowers ||
        !has_frame({in.envelope, all.subspan(own)}) ||
        load<Frame>(all.data() + own).kind() != FrameKind::kPiece) {
      return take_frame(in, now_ns);
    }
    in.payload = all.first(own);
    take_frame(in, now_ns);
    in.payload = all.subspan(own);
  }
}

}  // namespace sluice::agentlib
