// A link is an agent's encryption state for one peer: the channels, the pending hello, and the
// frames that wait for a channel. An unauthenticated datagram can create a link, so links without
// an open channel are limited in number and lifetime. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "sdk/core/engine/common/fifo.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sdk/core/seal/channel.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::agentlib {

struct SealLink {
  // The lifetime of all state of an unfinished handshake.
  static constexpr std::uint64_t kUnopenedNs = 5 * kNsPerSecond;

  // This agent's hello, until it is answered.
  struct PendingHello {
    noise::Party party;
    std::string hello;
    std::uint32_t channel = 0;
    std::uint32_t edition = 0;
    std::uint64_t made_ns = 0;
  };
  // The period in which one incarnation of the peer has sent frames for which there is no channel.
  struct Wait {
    std::uint64_t incarnation = 0;
    std::uint64_t since_ns = 0;
    std::uint64_t last_ns = 0;
    std::uint32_t hellos = 0;  // The number of hellos sent in this period.
  };

  // Returns the channel for sending, which is the newest open one, or null if that has expired.
  Channel* sender(std::uint64_t now_ns) noexcept {
    const bool holds =
        !open.empty() && now_ns < open.back().end_ns && open.back().sent < Channel::kMaxCount;
    return holds ? &open.back() : nullptr;
  }
  // Finds a channel, open or not, by this agent's number.
  Channel* find(std::uint32_t number, std::uint64_t now_ns) noexcept;
  // Finds the channel that was created for the hello with this ephemeral key.
  const Channel* find_by_hello(const Key& ephemeral) const noexcept;
  void add_unopened(Channel channel);
  // Opens the channel and makes it the sender(). It may come from `unopened`.
  Channel& add_open(Channel channel);
  // Queues an offer, or the head of a sealed datagram that cannot be opened, in `kept`.
  void keep(const Datagram::Head& head);
  // Records a frame for which there is no channel. Returns false once several hellos have failed to
  // open one within `patience_ns`.
  bool note_waiting_frame(std::uint64_t incarnation, std::uint64_t patience_ns,
                          std::uint64_t now_ns) noexcept;

  std::vector<Channel> open;      // All of these can receive. The last one is the newest.
  std::vector<Channel> unopened;  // These await the initiator's first sealed datagram.
  std::unique_ptr<PendingHello> pending_hello;
  std::vector<Datagram::Head> kept;  // The frames that wait for a channel.
  Wait wait;
  std::uint64_t hello_sent_ns = 0;
  std::uint64_t used_ns = 0;
  std::uint64_t heard_ns = 0;  // When the last authenticated datagram arrived.
  RateLimit handshakes{16, 20 * kNsPerMs};
};

// The links of one agent, by the id of the peer.
class SealLinks {
 public:
  static constexpr std::size_t kMaxUnopened = 1024;

  bool empty() const noexcept { return links_.empty(); }
  std::size_t size() const noexcept { return links_.size(); }
  SealLink* find(const Id& agent) noexcept;
  // Finds or adds a link, which may end the oldest one without an open channel.
  SealLink& use(const Id& agent, std::uint64_t now_ns);

  std::uint64_t next_ns() const noexcept { return sweep_ns_; }
  // Removes expired channels and handshakes, and links that were not used for `idle_ns`. Call this
  // at next_ns(). Returns how many channels have expired without being opened.
  std::size_t sweep(std::uint64_t idle_ns, std::uint64_t now_ns);

 private:
  std::unordered_map<Id, SealLink, IdHash> links_;
  std::pair<const Id, SealLink>* last_ = nullptr;  // Caches the last result of find().
  Fifo<Id> newest_;                                // The most recently added links, oldest first.
  std::uint64_t sweep_ns_ = kNever;
};

}  // namespace sluice::agentlib
