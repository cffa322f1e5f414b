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
  if (entry.is_expected) --expected_senders_;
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
  const bool is_expected = !peer.incoming().empty() || peer.owes_replies();
  if (is_expected != entry.is_expected) is_expected ? ++expected_senders_ : --expected_senders_;
  entry.is_expected = is_expected;
  if (entry.is_ready) return;
  entry.is_ready = true;
  ready_.push(&entry);
}

void PeerTable::rotate() {
  ready_.push(ready_.pop());
}

void PeerTable::end_turn(std::uint64_t latest_ns) {
  Entry& peer = *ready_.pop();
  peer.sender().begin_turn();
  peer.is_ready = false;
  const std::uint64_t due_ns = std::min(peer.next_ns(), latest_ns);
  timers_.set(peer, due_ns != kNever ? due_ns : peer.heard_ns() + limits::kForgetNs);
}

std::uint16_t PeerTable::credit() const noexcept {
  const std::uint32_t kib = inputs_.options.socket_bytes / std::max(expected_senders_, 1u) >> 10;
  return static_cast<std::uint16_t>(std::clamp<std::uint32_t>(kib, 3, UINT16_MAX));
}

std::uint64_t PeerTable::allowance() const noexcept {
  const std::uint64_t free = memory_.limit() - std::min(memory_.limit(), memory_.used());
  return (free / 2 / std::max(expected_senders_, 1U)) + 1;
}

}  // namespace sluice::agentlib
