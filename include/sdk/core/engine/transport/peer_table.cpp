#include "sdk/core/engine/transport/peer_table.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

namespace sluice::agentlib {

Peer* PeerTable::look_up(const Id& id) const {
  const auto at = peers_.find(id);
  return last_found_ = at == peers_.end() ? nullptr : at->second.get();
}

Peer* PeerTable::find_or_add(const Id& id, std::uint64_t now_ns) {
  if (Peer* known = find(id)) return known;
  if (peers_.size() >= inputs_.options.max_peers) return nullptr;
  Sender sender(first_transfer_, first_packet_,
                sizeof(Datagram::Head) + inputs_.options.sealed_bytes);
  sender.path().guess(inputs_.router.round_trip_ns);
  auto& peer = peers_[id] = std::make_unique<Entry>(id, std::move(sender), memory_, now_ns);
  timers_.set(*peer, now_ns + limits::kForgetNs);
  has_many_peers_ |= peers_.size() >= SharedLink::kMinUsers;
  return peer.get();
}

bool PeerTable::remove_if_idle(Peer& peer, std::uint64_t now_ns) {
  auto& entry = static_cast<Entry&>(peer);
  const Sender& sender = peer.sender();
  if (now_ns < peer.heard_ns() + limits::kForgetNs || !sender.idle() || peer.owes_replies() ||
      !peer.incoming().empty() || entry.is_ready)
    return false;
  // The forgotten agent may still remember this agent's transfer numbers, and would ignore a new
  // message with an old number. So numbers are never reused.
  first_transfer_ = std::max(first_transfer_, sender.next_transfer());
  if (packets_between(first_packet_, sender.next_packet()) > 0)
    first_packet_ = sender.next_packet();
  uplink_.set_expected(entry.uplink, false);
  downlink_.set_expected(entry.downlink, false);
  timers_.remove(entry);
  last_found_ = nullptr;
  peers_.erase(Id(peer.id()));
  return true;
}

std::vector<Peer*> PeerTable::all() {
  std::vector<Peer*> peers;
  peers.reserve(peers_.size());
  for (const auto& [id, peer] : peers_)
    peers.push_back(peer.get());
  return peers;
}

void PeerTable::schedule(Peer& peer) {
  auto& entry = static_cast<Entry&>(peer);
  if (has_many_peers_) advance_links(entry);
  update_expected(entry);
  if (!entry.is_ready) make_ready(entry);
}

// These two are not inlined, so that schedule() saves no registers for a peer that is ready.
[[gnu::noinline]] void PeerTable::advance_links(Entry& peer) noexcept {
  uplink_.advance(inputs_.now_ns);
  downlink_.advance(inputs_.now_ns);
  share_uplink(peer);
}

[[gnu::noinline]] void PeerTable::make_ready(Entry& peer) {
  peer.is_ready = true;
  ready_.push(&peer);
}

void PeerTable::share_uplink(Entry& peer) noexcept {
  constexpr std::uint32_t kFullPacketBytes = PathSize::kEthernet;
  Sender& sender = peer.sender();
  const bool has_backlog = sender.has_backlog();
  const Sender::Delivery delivery = sender.pop_delivery();
  if (!has_backlog && !peer.uplink.is_expected) return;
  if (delivery.arrived_bytes != 0 || delivery.lost_bytes != 0)
    uplink_.record(peer.uplink, delivery.arrived_bytes, delivery.lost_bytes, inputs_.now_ns);
  if (delivery.late_packets != 0)
    uplink_.record_late(peer.uplink, delivery.late_packets * kFullPacketBytes, inputs_.now_ns);
  uplink_.set_expected(peer.uplink, has_backlog);
  sender.path().set_own_share(has_backlog ? uplink_.share(peer.uplink) : SharedLink::kUnlimited,
                              uplink_.is_congested());
}

// The lost packets are assumed to be of the same message as this one.
void PeerTable::count_packet(Peer& peer, FrameView frame, std::size_t bytes,
                             std::uint64_t now_ns) noexcept {
  auto& entry = static_cast<Entry&>(peer);
  const auto packet_bytes = static_cast<std::uint32_t>(
      sizeof(Frame) + std::min(FragmentView(frame).message_bytes(), Path::kPiece));
  downlink_.advance(now_ns);
  socket_drops_.update(tally_[Counter::kDroppedSocket], now_ns);
  if (entry.gaps.fill(frame.packet()))
    return downlink_.record_late(entry.downlink, packet_bytes, now_ns);
  const std::uint32_t gap = entry.gaps.add(frame.packet());
  const bool is_loss = gap != 0 && !socket_drops_.explain(gap, now_ns);
  downlink_.record(entry.downlink, static_cast<std::uint32_t>(bytes),
                   is_loss ? gap * packet_bytes : 0, now_ns);
}

void PeerTable::rotate() {
  ready_.push(ready_.pop());
}

void PeerTable::end_turn(std::uint64_t latest_ns) {
  Entry& peer = *ready_.pop();
  peer.sender().begin_turn();
  peer.is_ready = false;
  update_expected(peer);  // It may have been sent a request.
  if (has_many_peers_) {
    const std::uint64_t transfer = peer.sender().next_transfer();
    if (std::exchange(peer.next_transfer, transfer) != transfer) downlink_.activate(peer.downlink);
  }
  const std::uint64_t due_ns = std::min(peer.next_ns(), latest_ns);
  timers_.set(peer, due_ns != kNever ? due_ns : peer.heard_ns() + limits::kForgetNs);
}

std::uint16_t PeerTable::credit() const noexcept {
  const std::uint32_t kib =
      inputs_.options.socket_bytes / std::max(downlink_.expected_users(), 1U) >> 10;
  return static_cast<std::uint16_t>(std::clamp<std::uint32_t>(kib, 3, UINT16_MAX));
}

std::uint64_t PeerTable::allowance() const noexcept {
  const std::uint64_t free = memory_.limit() - std::min(memory_.limit(), memory_.used());
  return (free / 2 / std::max(downlink_.expected_users(), 1U)) + 1;
}

}  // namespace sluice::agentlib
