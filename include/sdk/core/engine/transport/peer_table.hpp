// Owns the peers of an agent. It keeps their timers, lets those with something to send take turns,
// and divides the receive window and both directions of the agent's link among them. Has no clock;
// one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/counters.hpp"
#include "sdk/core/engine/common/options.hpp"
#include "sdk/core/engine/transport/packet_gaps.hpp"
#include "sdk/core/engine/transport/peer.hpp"
#include "sdk/core/engine/transport/shared_link.hpp"

namespace sluice::agentlib {

class PeerTable {
 public:
  PeerTable(const EngineInputs& inputs, MemoryBudget& memory, const Counters& tally)
      : inputs_(inputs), memory_(memory), tally_(tally) {}

  // Returns null if the agent is not known.
  [[gnu::always_inline]] Peer* find(const Id& id) {
    return const_cast<Peer*>(std::as_const(*this).find(id));
  }
  [[gnu::always_inline]] const Peer* find(const Id& id) const {
    return last_found_ != nullptr && last_found_->id() == id ? last_found_ : look_up(id);
  }
  // Returns null if the agent is new and EngineOptions::max_peers is reached.
  Peer* find_or_add(const Id& id, std::uint64_t now_ns);
  // Destroys a peer that has been silent for long and has nothing in flight. Returns whether it
  // did.
  bool remove_if_idle(Peer& peer, std::uint64_t now_ns);
  std::size_t size() const noexcept { return peers_.size(); }
  // Returns a snapshot, which stays valid while peers are added.
  std::vector<Peer*> all();
  // Visits every peer. The action must not add or remove peers.
  template <class Action>
  void for_each(const Action& action) {
    for (const auto& [id, peer] : peers_)
      action(*peer);
  }
  template <class Predicate>
  bool any_of(const Predicate& matches) const {
    return std::ranges::any_of(
        peers_, [&](const auto& one) { return matches(std::as_const(*one.second)); });
  }

  // Queues the peer for a turn to send, after which its timer is set again. This also updates
  // whether the peer shares in credit(), which it does while it owes replies or fragments, and
  // its share of the uplink.
  void schedule(Peer& peer);
  // Returns the peer whose turn it is, or null.
  Peer* current() noexcept { return ready_.empty() ? nullptr : ready_.front(); }
  // Counts a datagram to current(), which moves to the back of the queue after enough bytes.
  void count_datagram(const Datagram& sent) {
    if (ready_.size() > 1 && current()->sender().ends_turn(sent.head_bytes + sent.body.size()))
      rotate();
  }
  // Call this when current() has nothing more to send. Removes it from the queue, and sets its
  // timer to its next deadline or to `latest_ns`, whichever is earlier. Without either, the timer
  // fires when the peer can be forgotten.
  void end_turn(std::uint64_t latest_ns);

  // Returns a time that is not later than the first peer's timer, or kNever.
  std::uint64_t next_ns() const noexcept { return timers_.next_ns(); }
  // Returns a peer whose timer has expired, or null. Schedule or remove that peer afterwards.
  Peer* pop_due(std::uint64_t now_ns) { return timers_.take_due(now_ns); }

  // Returns each peer's share of the socket's buffer, in KiB.
  std::uint16_t credit() const noexcept;
  // Returns how many bytes each peer may have in transit beyond its credit. It is never 0.
  std::uint64_t allowance() const noexcept;

  // Call this for each frame of the peer. Gaps in the packet numbers show losses on the downlink.
  void handle_packet(Peer& peer, FrameView frame, std::size_t bytes,
                     std::uint64_t now_ns) noexcept {
    if (has_many_peers_ && frame.packet() != 0) count_packet(peer, frame, bytes, now_ns);
  }
  // Returns how many bytes the peer may send in a round trip, or SharedLink::kUnlimited.
  std::uint32_t downlink_share(const Peer& peer) const noexcept {
    return downlink_.share(static_cast<const Entry&>(peer).downlink);
  }
  // Returns the lower of credit() and downlink_share(), in KiB.
  std::uint16_t credit(const Peer& peer) const noexcept {
    if (!has_many_peers_) return credit();
    return static_cast<std::uint16_t>(
        std::min<std::uint32_t>(credit(), std::max(downlink_share(peer) >> 10, 1U)));
  }
  bool is_downlink_congested() const noexcept { return downlink_.is_congested(); }
  // Returns when either direction of this agent's link was last overloaded, or 0.
  std::uint64_t overloaded_ns() const noexcept {
    return std::max(uplink_.shrunk_ns(), downlink_.shrunk_ns());
  }

 private:
  // A peer with its timer and this table's flags.
  struct Entry : Peer, Timed {
    using Peer::Peer;
    SharedLink::User uplink;
    SharedLink::User downlink;
    PacketGaps gaps;
    std::uint64_t next_transfer = 0;  // of its sender, after its latest turn
    bool is_ready = false;            // It is in ready_.
  };

  // Searches the map, and caches the result, which may be null, in `last_found_`.
  Peer* look_up(const Id& id) const;
  // Moves current() to the back of the queue.
  void rotate();
  void update_expected(Entry& peer) noexcept {
    downlink_.set_expected(peer.downlink, !peer.incoming().empty() || peer.owes_replies());
  }
  void count_packet(Peer& peer, FrameView frame, std::size_t bytes, std::uint64_t now_ns) noexcept;
  void advance_links(Entry& peer) noexcept;
  void make_ready(Entry& peer);
  // Reports the fate of the peer's packets to the uplink, and gives its path the current share.
  void share_uplink(Entry& peer) noexcept;

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  const Counters& tally_;
  std::unordered_map<Id, std::unique_ptr<Entry>, IdHash> peers_;
  mutable Peer* last_found_ = nullptr;
  Timers<Entry> timers_;
  Fifo<Entry*> ready_;  // the peers that wait for a turn to send
  // The numbers with which a new peer starts. They stay above those of all forgotten peers, which
  // would ignore a number that is used again.
  std::uint64_t first_transfer_ = 1;
  std::uint32_t first_packet_ = 1;
  SharedLink uplink_;
  SharedLink downlink_;  // Its expected users also share credit() and allowance().
  OwnSocketDrops socket_drops_;
  bool has_many_peers_ = false;  // There have been enough peers for the links to matter.
};

}  // namespace sluice::agentlib
