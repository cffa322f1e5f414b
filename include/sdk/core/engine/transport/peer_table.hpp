// Owns the peers of an agent. It keeps their timers, lets those with something to send take turns,
// and divides the receive window among those that are expected to send. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/options.hpp"
#include "sdk/core/engine/transport/peer.hpp"

namespace sluice::agentlib {

class PeerTable {
 public:
  PeerTable(const EngineInputs& inputs, MemoryBudget& memory) : inputs_(inputs), memory_(memory) {}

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
  // whether the peer shares in credit(), which it does while it owes replies or fragments.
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

 private:
  // A peer with its timer and this table's flags.
  struct Entry : Peer, Timed {
    using Peer::Peer;
    bool is_ready = false;     // It is in ready_.
    bool is_expected = false;  // It is counted in expected_senders_.
  };

  // Searches the map, and caches the result, which may be null, in `last_found_`.
  Peer* look_up(const Id& id) const;
  // Moves current() to the back of the queue.
  void rotate();

  const EngineInputs& inputs_;
  MemoryBudget& memory_;
  std::unordered_map<Id, std::unique_ptr<Entry>, IdHash> peers_;
  mutable Peer* last_found_ = nullptr;
  Timers<Entry> timers_;
  Fifo<Entry*> ready_;  // the peers that wait for a turn to send
  // The numbers with which a new peer starts. They stay above those of all forgotten peers, which
  // would ignore a number that is used again.
  std::uint64_t first_transfer_ = 1;
  std::uint32_t first_packet_ = 1;
  std::uint32_t expected_senders_ = 0;  // the number of peers among which credit() is divided
};

}  // namespace sluice::agentlib
