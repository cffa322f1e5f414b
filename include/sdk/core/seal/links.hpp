// What an agent keeps to seal its datagrams with one other agent: channels, its own hello, and the
// frames that wait for a channel. Anybody can make it begin a link, so those without an open
// channel are few and short-lived. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "sdk/core/engine/fifo.hpp"
#include "sdk/core/engine/timers.hpp"
#include "sdk/core/seal/channel.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::agentlib {

struct SealLink {
  static constexpr std::uint64_t kUnopenedNs = 5 * kNsPerSecond;  // of anything in a handshake

  // This agent's hello, until it is answered.
  struct PendingHello {
    noise::Party party;
    std::string hello;
    std::uint32_t channel = 0;
    std::uint32_t edition = 0;
    std::uint64_t made_ns = 0;
  };
  // Since when one start of the other agent sends frames that no channel takes.
  struct Wait {
    std::uint64_t incarnation = 0;
    std::uint64_t since_ns = 0;
    std::uint64_t last_ns = 0;
    std::uint32_t hellos = 0;
  };

  // The newest open channel, unless it has ended.
  Channel* sender(std::uint64_t now_ns) noexcept {
    const bool holds =
        !open.empty() && now_ns < open.back().end_ns && open.back().sent < Channel::kMostCount;
    return holds ? &open.back() : nullptr;
  }
  // Finds a channel, open or not, by this agent's number.
  Channel* find(std::uint32_t number, std::uint64_t now_ns) noexcept;
  const Channel* find_by_hello(const Key& ephemeral) const noexcept;
  void add_unopened(Channel channel);
  // Makes it the one that sends. It may be one of `unopened`.
  Channel& add_open(Channel channel);
  // Keeps an offer, or the head of a sealed datagram that cannot be opened.
  void keep(const Datagram::Head& head);
  // Notes such a frame. Returns false once several hellos have been in vain for `patience_ns`.
  bool note_waiting_frame(std::uint64_t incarnation, std::uint64_t patience_ns,
                          std::uint64_t now_ns) noexcept;

  std::vector<Channel> open;  // all receive; the newest is the last
  std::vector<Channel> unopened;
  std::unique_ptr<PendingHello> pending_hello;
  std::vector<Datagram::Head> kept;
  Wait wait;
  std::uint64_t hello_sent_ns = 0;
  std::uint64_t used_ns = 0;
  std::uint64_t heard_ns = 0;  // when the other agent last proved itself
  RateLimit handshakes{16, 20 * kNsPerMs};
};

class SealLinks {
 public:
  static constexpr std::size_t kMostUnopened = 1024;

  bool empty() const noexcept { return links_.empty(); }
  std::size_t size() const noexcept { return links_.size(); }
  SealLink* find(const Id& agent) noexcept;
  // Finds or adds a link, which may end the oldest one without an open channel.
  SealLink& use(const Id& agent, std::uint64_t now_ns);

  std::uint64_t next_ns() const noexcept { return sweep_ns_; }
  // Removes what has ended, and links that were not used for `idle_ns`. Returns how many answered
  // hellos have opened no channel.
  std::size_t sweep(std::uint64_t idle_ns, std::uint64_t now_ns);

 private:
  std::unordered_map<Id, SealLink, IdHash> links_;
  std::pair<const Id, SealLink>* last_ = nullptr;  // the last result of find()
  Fifo<Id> newest_;                                // the links that were added last
  std::uint64_t sweep_ns_ = kNever;
};

}  // namespace sluice::agentlib
