// Remembers members that are no longer in the member list: the last incarnation and address of
// each, and the time of the next attempt to reach it. The incarnation keeps stale messages from
// bringing a member back. Failed members are retried for ever, less and less often, so that the
// cluster heals after a partition of any length; members that left are only remembered for a while.
// Also holds the seeds, which have no name. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/membership/codec/messages.hpp"
#include "controlplane/cluster/membership/protocol/intern.hpp"
#include "controlplane/cluster/membership/protocol/random.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::membership {

// Retry interval of a lost peer: a twentieth of the time since it was lost, within these bounds
// (every 30 seconds after ten minutes of partition). Jitter changes the interval by up to a quarter
// in either direction.
inline constexpr std::uint64_t kRetryMinNs = 5 * kNsPerSecond;
inline constexpr std::uint64_t kRetryMaxNs = 600 * kNsPerSecond;
inline constexpr std::uint64_t kRetryShare = 20;
// After a boot, the first attempts fail because the ports are not up yet. A saved peer is therefore
// retried this often without that interval, so that the router finds it before entering service.
inline constexpr std::uint8_t kQuickRetries = 5;
// How long a member that left is remembered. No message about it circulates that long (push/pull
// runs every 180 s at 1000 members).
inline constexpr std::uint64_t kRememberLeftNs = 3600 * kNsPerSecond;
// Retry interval of a seed that did not answer while this member is alone: starts at the first
// value and doubles up to the second.
inline constexpr std::uint64_t kSeedRetryMinNs = 1 * kNsPerSecond;
inline constexpr std::uint64_t kSeedRetryMaxNs = 30 * kNsPerSecond;

struct LostPeer {
  Endpoint address;
  std::uint32_t incarnation = 0;
  std::uint32_t own_word = 0;  // see Member::own_word
  bool left = false;
  bool removed = false;  // an operator declared that it left, after it had failed
  std::uint8_t quick_retries = 0;
  std::uint64_t lost_ns = 0;
  std::uint64_t next_try_ns = 0;
  std::uint64_t told_ns = 0;  // when we last told it that we consider it dead
};

struct Seed {
  Endpoint address;
  std::uint64_t next_try_ns = 0;
  std::uint64_t wait_ns = kSeedRetryMinNs;
};

class AddressBook {
 public:
  AddressBook(InternPool& pool, std::size_t max_peers) noexcept
      : pool_(pool), max_peers_(max_peers) {}
  ~AddressBook();
  AddressBook(const AddressBook&) = delete;
  AddressBook& operator=(const AddressBook&) = delete;

  void put(std::string_view name, const LostPeer& peer);
  // Returns the record of a lost peer, or null. The caller must not change its lost_ns.
  LostPeer* find(std::string_view name) noexcept;
  void erase(std::string_view name);
  // Records that a lost peer will not come back, according to an operator.
  void set_left(std::string_view name, std::uint32_t incarnation, std::uint64_t now_ns);
  std::size_t size() const noexcept { return peers_.size(); }

  // Returns the failed peer that is most overdue, if any is due, and sets its next retry. Also
  // forgets peers that left long ago. Scans all peers, so it is called only about once a second.
  struct Due {
    InternPool::Id name;
    LostPeer peer;
  };
  std::optional<Due> due(std::uint64_t now_ns, Random& random);

  void set_seeds(const std::vector<Endpoint>& addresses, std::uint64_t now_ns);
  std::vector<Seed>& seeds() noexcept { return seeds_; }

  template <class F>
  void for_each(F&& f) const {
    for (const auto& [name, peer] : peers_)
      f(pool_.view(name), peer);
  }

 private:
  InternPool& pool_;
  std::size_t max_peers_;
  using Peers = std::unordered_map<InternPool::Id, LostPeer>;
  Peers::iterator erase(Peers::iterator at);

  Peers peers_;
  std::set<std::pair<std::uint64_t, InternPool::Id>> by_age_;  // lost_ns, name
  std::vector<Seed> seeds_;
};

// Returns base_ns changed at random by up to a quarter in either direction.
std::uint64_t jittered(std::uint64_t base_ns, Random& random) noexcept;

}  // namespace sluice::membership
