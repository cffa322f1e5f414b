// Equal-cost multipath (ECMP): the ways, or next hops, to hosts to which equal routes lead. All
// hosts behind the same neighbours share one set, which never changes: an adjacency gets another
// set by one store. A set divides the flows among its ways by weight, and knows the ports on which
// the hosts' own messages may arrive. Sets are numbered behind the ports, so one byte of an
// adjacency names a port or a set. Workers read; the applier is the only writer. A number is reused
// only after every worker has been quiescent. Needs no EAL.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "dataplane/table/readers.hpp"
#include "dataplane/table/slot_map.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/route/adjacency.hpp"

namespace sluice::dataplane {

// The content of a set, by which a restarted control plane gets the same one.
struct Ways {
  struct Way {
    std::array<std::uint8_t, kMaxL2Bytes> l2{};  // as in Adjacency
    std::uint8_t l2_bytes = 0;
    std::uint8_t port = 0;
    std::uint8_t weight = 0;  // not 0

    friend bool operator==(const Way&, const Way&) = default;
  };

  std::uint32_t ports = 0;  // see link::AdjacencyWays
  std::uint32_t count = 0;
  std::array<Way, link::kMaxWays> way{};

  friend bool operator==(const Ways&, const Ways&) = default;
};

class WaySets {
 public:
  static constexpr unsigned kNumbers = 256;                  // of ports and sets together
  static constexpr unsigned kBuckets = 256;                  // each flow belongs to one
  using Numbers = std::array<std::uint32_t, kNumbers / 32>;  // a bit for each

  explicit WaySets(Readers& readers);

  // For readers. `number` is a value of Adjacency::port. Of a way, only l2, l2_bytes and port are
  // set.
  static constexpr bool is_set(unsigned number) noexcept { return number >= kMaxPorts; }
  // Relaxed: a worker that sees a set too early leaves its messages to the general path.
  bool any() const noexcept { return any_.load(std::memory_order_relaxed); }
  // A bit for each port that leads to the hosts, and for each one through which messages leave.
  std::uint32_t ports(unsigned number) const noexcept { return memory_->ports[number]; }
  std::uint32_t exits(unsigned number) const noexcept { return memory_->exits[number]; }
  // The numbers whose ports() have this port.
  const Numbers& behind(unsigned port) const noexcept { return memory_->behind[port]; }
  std::span<const Adjacency> ways(unsigned set) const noexcept {
    return std::span(memory_->way).subspan(set * link::kMaxWays, memory_->count[set]);
  }
  // `place` is number * kBuckets + bucket. If there is no way, the result's port is no port.
  const Adjacency& way_at(std::size_t place) const noexcept {
    return memory_->way[memory_->bucket[place]];
  }
  // Returns the way of the bucket or, if its port is not usable, another one; null: there is none.
  const Adjacency* choose(unsigned set, unsigned bucket, std::uint32_t usable_ports) const noexcept;

  // For the writer. Returns the number of the set, which exists until release() has been called
  // once for each acquire(); nullopt: all numbers are in use.
  std::optional<std::uint8_t> acquire(const Ways& ways);
  void release(std::uint8_t set);  // after the adjacency has stopped naming it
  const Ways& content(std::uint8_t set) const { return slots_.key(set - kMaxPorts); }
  std::size_t size() const { return slots_.size(); }

 private:
  struct Hash {
    std::size_t operator()(const Ways& ways) const noexcept;
  };
  struct Memory {
    std::array<Adjacency, kNumbers * link::kMaxWays> way;  // the first stands for "no way"
    std::array<std::uint16_t, std::size_t{kNumbers} * kBuckets> bucket;  // index in `way`
    std::array<Numbers, kMaxPorts> behind;
    std::array<std::uint32_t, kNumbers> ports;
    std::array<std::uint32_t, kNumbers> exits;
    std::array<std::uint8_t, kNumbers> count;
  };

  void write(unsigned set, const Ways& ways);

  alignas(kCacheLineBytes) std::unique_ptr<Memory> memory_;
  std::atomic<bool> any_{false};
  alignas(kCacheLineBytes) SlotMap<Ways, Hash> slots_;
  std::array<std::uint32_t, kNumbers> users_{};
};

}  // namespace sluice::dataplane
