// The adjacencies that routes and groups refer to by index. Each is one cache line ("line").
// Workers read lines; the applier (manager thread) is the only writer. To change a line, the writer
// first sets a state that forbids using it, waits until the workers have seen that state, and then
// changes the content. Only a worker that hangs in the middle of a burst can therefore combine old
// and new fields, which at worst loses that burst's messages to this next hop. A slot is reused for
// another next hop only when nothing refers to it (slot_map.hpp). An adjacency is up only if the
// control plane has set it to up and, if it leads to a router, that router is not silent. A pair is
// a copy of an adjacency with a different backup; it follows all changes of the original. Needs no
// EAL.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "dataplane/table/node_array.hpp"
#include "dataplane/table/readers.hpp"
#include "dataplane/table/slot_map.hpp"
#include "dataplane/table/way_sets.hpp"
#include "sluice/route/adjacency.hpp"

namespace sluice::dataplane {

// Reads an address as adjacencies contain it.
inline IpAddress address_of(const std::array<std::uint8_t, 16>& bytes, Family family) noexcept {
  return family == Family::kIpv4 ? IpAddress::v4(load<Big32>(bytes.data())) : IpAddress::v6(bytes);
}

// The key of an adjacency, which stays the same when the control plane restarts.
struct AdjacencyKey {
  std::uint16_t port = 0;
  std::uint16_t vlan = 0;  // 0: untagged
  Family family = Family::kIpv4;
  std::array<std::uint8_t, 16> destination{};  // IPv4: in the first 4 bytes
  std::array<std::uint8_t, 16> source{};       // set only for a variant (link::AdjacencySet)
  std::uint32_t standby = kNoIndex;            // set only for a pair: slot of its standby

  friend bool operator==(const AdjacencyKey&, const AdjacencyKey&) = default;
};
struct AdjacencyKeyHash {
  std::size_t operator()(const AdjacencyKey& key) const noexcept;
};

class AdjacencyTable {
 public:
  // Allocates kMaxAdjacencies lines. Fails with kExhausted if there is not enough address space or
  // memory.
  static Result<NodeArray<Adjacency>> allocate(int numa_node) {
    return NodeArray<Adjacency>::create(kMaxAdjacencies, numa_node);
  }
  AdjacencyTable(NodeArray<Adjacency> lines, std::size_t capacity, Readers& readers);

  // For readers. Returns the line of any 20-bit index; an adjacency that was never set has state
  // kFree. Read the state first, because it determines which fields may be used to send: all if
  // kUp; only `backup` if kDown (an index or kNoIndex); none if kUnresolved or kFree. The family,
  // the destination, port() and mtu() may be read in any state.
  const Adjacency& at(std::uint32_t index) const noexcept { return lines_[index]; }
  static AdjacencyState state(const Adjacency& line) noexcept {
    // Acquire: pairs with the release store of kUp after the content was written.
    return std::atomic_ref(const_cast<AdjacencyState&>(line.state)).load(std::memory_order_acquire);
  }

  // Returns Adjacency::port, which may change while the line is up: read it once for a message.
  static unsigned port(const Adjacency& line) noexcept {
    // Acquire: pairs with the release store in store_port(), after the set of ways was written.
    return std::atomic_ref(const_cast<std::uint8_t&>(line.port)).load(std::memory_order_acquire);
  }
  // The MTU may also change while the line is up. Relaxed, because no other data depends on it.
  static std::uint16_t mtu(const Adjacency& line) noexcept {
    return __atomic_load_n(&line.mtu, __ATOMIC_RELAXED);
  }
  const WaySets& ways() const noexcept { return ways_; }

  // The functions below are for the writer.
  std::optional<std::uint32_t> find(const AdjacencyKey& key) const { return slots_.find(key); }
  // Returns the slot of the key, or a new one, which is kFree until set(). Returns nullopt if the
  // table is full.
  std::optional<std::uint32_t> find_or_allocate(const AdjacencyKey& key) {
    return slots_.find_or_allocate(key);
  }
  // Writes `content` to the line, the state last; `content.state` must not be kFree. Waits for the
  // workers (about one burst) if the content of a line in use changes; changing only the state or
  // the sync id never waits. Takes a reference to the backup; a backup that is not in use becomes
  // kNoIndex. The router port stays as it is.
  // `ways`, if given, are used instead of the content's port and link-layer header; changing only
  // them never waits either. Returns false if there was no room for them, so that only the first
  // is used.
  bool set(std::uint32_t slot, const Adjacency& content, std::uint8_t sync_id,
           const Ways* ways = nullptr);
  // Returns the slot of the pair (link::AdjacencyPair), which from now on follows all changes of
  // `first`, or nullopt if the table is full. All slots must be in use. While `first` is erased,
  // the pair is down.
  std::optional<std::uint32_t> set_pair(std::uint32_t first, std::uint32_t standby,
                                        std::uint32_t backup, std::uint8_t sync_id);
  // See Adjacency::router_port.
  void set_router_port(std::uint32_t slot, std::uint16_t udp_port);
  // Sets the state that the control plane wants.
  void set_state(std::uint32_t slot, AdjacencyState state);
  // Sets whether the router at this adjacency is silent. While it is, the adjacency is not used.
  void set_silent(std::uint32_t slot, bool silent);
  bool is_wanted_up(std::uint32_t slot) const {
    return slot < notes_.size() && notes_[slot].wanted == AdjacencyState::kUp;
  }
  // Call this when the MTU of a port has changed: updates all adjacencies on this port.
  // Those with several ways get the smallest MTU of their ports, which note_mtu() tells before they
  // are set.
  void set_mtu(std::uint16_t port, std::uint16_t mtu);
  void note_mtu(std::uint16_t port, std::uint16_t mtu) { port_mtu_[port] = mtu; }
  std::uint16_t smallest_mtu(std::uint32_t ports) const;
  // Call this when the MAC address of a port may have changed. Waits for the workers, like set().
  void set_source_mac(std::uint16_t port, const MacAddress& mac);
  bool leads_through(std::uint16_t port) const;  // whether any adjacency does
  // Returns false if the slot is not in use. Routes that still refer to the slot become
  // unreachable.
  bool erase(std::uint32_t slot);
  void reference(std::uint32_t slot) { slots_.reference(slot); }
  void unreference(std::uint32_t slot) { slots_.unreference(slot); }
  bool in_use(std::uint32_t slot) const { return slots_.in_use(slot); }
  const AdjacencyKey& key(std::uint32_t slot) const { return slots_.key(slot); }

  // Erases adjacencies with another sync id. Checks up to `max` slots, and adds the number of
  // erased adjacencies to `erased`. Returns true when the whole table has been checked.
  bool sweep(std::uint8_t sync_id, unsigned max, std::size_t& erased);
  void reclaim(unsigned max) { slots_.reclaim(max); }

  std::size_t size() const { return slots_.size(); }
  std::size_t capacity() const { return slots_.capacity(); }
  std::size_t pending() const { return slots_.pending(); }

 private:
  struct Notes {
    std::uint32_t backup = kNoIndex;  // the slot refers to it
    std::uint32_t ports = 0;          // of its ways; 0: only the port of its key
    std::uint8_t set = 0;             // of ways, to which the slot refers; 0: none
    AdjacencyState wanted = AdjacencyState::kFree;
    bool silent = false;
  };

  Notes& notes_of(std::uint32_t slot);
  std::span<const std::uint32_t> pairs_of(std::uint32_t first) const;
  void write(std::uint32_t slot, const Adjacency& content, bool fresh);
  std::uint32_t ports_of(std::uint32_t slot) const;
  void store_port(std::uint32_t slot, std::uint8_t port);
  void forget_pair(std::uint32_t slot);
  void set_backup(std::uint32_t slot, std::uint32_t backup);
  void publish_state(std::uint32_t slot);
  void store_state(std::uint32_t slot, AdjacencyState state) noexcept;

  WaySets ways_;
  NodeArray<Adjacency> lines_;
  SlotMap<AdjacencyKey, AdjacencyKeyHash> slots_;
  std::vector<Notes> notes_;                                                // by slot
  std::unordered_map<std::uint32_t, std::uint32_t> first_of_;               // by slot of a pair
  std::unordered_map<std::uint32_t, std::vector<std::uint32_t>> pairs_of_;  // by their first slot
  std::array<std::uint16_t, kMaxPorts> port_mtu_{};
  Readers& readers_;
};

}  // namespace sluice::dataplane
