#include "dataplane/table/adjacency_table.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cstddef>
#include <cstring>
#include <utility>

namespace sluice::dataplane {

namespace {

// Copies everything except the state. Workers may be reading the address, the port and the MTU,
// which they use in any state, for example in source guard.
void copy_but_state(Adjacency& to, const Adjacency& from) noexcept {
  // The address belongs to the key, so it changes only in a slot that no worker can reach.
  if (to.family != from.family) to.family = from.family;
  if (to.destination != from.destination) to.destination = from.destination;
  to.l2 = from.l2;
  to.l2_bytes = from.l2_bytes;
  to.router_port = from.router_port;
  to.address_sum = from.address_sum;
  to.backup = from.backup;
  to.source = from.source;
  std::atomic_ref(to.mtu).store(from.mtu, std::memory_order_relaxed);
  // Release: pairs with the acquire load in port().
  std::atomic_ref(to.port).store(from.port, std::memory_order_release);
}

}  // namespace

std::size_t AdjacencyKeyHash::operator()(const AdjacencyKey& key) const noexcept {
  std::uint64_t high = 0;
  std::uint64_t low = 0;
  std::memcpy(&high, key.destination.data(), 8);
  std::memcpy(&low, key.destination.data() + 8, 8);
  std::uint64_t sum = static_cast<std::uint64_t>(key.port) << 32 |
                      static_cast<std::uint64_t>(key.vlan) << 16 |
                      static_cast<std::uint64_t>(key.family);
  for (const std::uint64_t part : {high, low, std::uint64_t{key.standby}}) {
    sum = (sum ^ part) * 0x9e3779b97f4a7c15ULL;
    sum ^= sum >> 29;
  }
  return sum;
}

AdjacencyTable::AdjacencyTable(NodeArray<Adjacency> lines, std::size_t capacity, Readers& readers)
    : ways_(readers), lines_(std::move(lines)), slots_(capacity, readers), readers_(readers) {
  assert(capacity <= lines_.size());
}

AdjacencyTable::Notes& AdjacencyTable::notes_of(std::uint32_t slot) {
  if (notes_.size() <= slot) notes_.resize(slot + std::size_t{1});
  return notes_[slot];
}

std::span<const std::uint32_t> AdjacencyTable::pairs_of(std::uint32_t first) const {
  if (pairs_of_.empty()) return {};
  const auto found = pairs_of_.find(first);
  return found == pairs_of_.end() ? std::span<const std::uint32_t>() : found->second;
}

void AdjacencyTable::set_state(std::uint32_t slot, AdjacencyState state) {
  notes_of(slot).wanted = state;
  publish_state(slot);
}

void AdjacencyTable::set_silent(std::uint32_t slot, bool silent) {
  notes_of(slot).silent = silent;
  publish_state(slot);
}

// Combines the state that the control plane wants with the router's signs of life. From here on,
// workers use the backups of all pairs whose router has fallen silent.
void AdjacencyTable::publish_state(std::uint32_t slot) {
  const Notes& notes = notes_[slot];
  const bool unusable = notes.silent && notes.wanted == AdjacencyState::kUp;
  const AdjacencyState state = unusable ? AdjacencyState::kDown : notes.wanted;
  const AdjacencyState of_pairs = state == AdjacencyState::kFree ? AdjacencyState::kDown : state;
  for (const std::uint32_t pair : pairs_of(slot))
    if (lines_[pair].state != of_pairs) store_state(pair, of_pairs);
  if (lines_[slot].state != state) store_state(slot, state);
}

void AdjacencyTable::store_state(std::uint32_t slot, AdjacencyState state) noexcept {
  // Release: pairs with the acquire load in state(), so that readers also see everything that was
  // written before the state.
  std::atomic_ref(lines_[slot].state).store(state, std::memory_order_release);
}

void AdjacencyTable::set_router_port(std::uint32_t slot, std::uint16_t udp_port) {
  const auto store = [&](std::uint32_t at) {
    // Workers read this field together with the state, or alone; any value that they see is right.
    std::atomic_ref(lines_[at].router_port).store(udp_port, std::memory_order_relaxed);
  };
  if (lines_[slot].router_port == udp_port) return;
  store(slot);
  std::ranges::for_each(pairs_of(slot), store);
}

// Returns a bit for each port that leads to the host of this slot.
std::uint32_t AdjacencyTable::ports_of(std::uint32_t slot) const {
  const auto pair = first_of_.find(slot);
  const std::uint32_t ports = notes_[pair == first_of_.end() ? slot : pair->second].ports;
  return ports != 0 ? ports : 1U << slots_.key(slot).port;
}

std::uint16_t AdjacencyTable::smallest_mtu(std::uint32_t ports) const {
  std::uint16_t mtu = UINT16_MAX;
  for (; ports != 0; ports &= ports - 1)
    mtu = std::min(mtu, port_mtu_[static_cast<std::size_t>(std::countr_zero(ports))]);
  return mtu;
}

void AdjacencyTable::set_mtu(std::uint16_t port, std::uint16_t mtu) {
  note_mtu(port, mtu);
  for (std::uint32_t slot = 0; slot < notes_.size(); ++slot) {
    if (!slots_.in_use(slot) || (ports_of(slot) >> port & 1) == 0) continue;
    // A worker that is sending a message may use the old or the new MTU; both are right.
    std::atomic_ref(lines_[slot].mtu)
        .store(smallest_mtu(ports_of(slot)), std::memory_order_relaxed);
  }
}

void AdjacencyTable::set_source_mac(std::uint16_t port, const MacAddress& mac) {
  // Returns whether the adjacency or way has changed.
  const auto update = [&](auto& way) {
    std::uint8_t* source = way.l2.data() + offsetof(EthernetHeader, source);
    if (way.port != port || load<MacAddress>(source) == mac) return false;
    store(source, mac);
    return true;
  };
  for (std::uint32_t slot = 0; slot < notes_.size(); ++slot) {
    // Pairs follow their first adjacency.
    if (!slots_.in_use(slot) || slots_.key(slot).standby != kNoIndex) continue;
    Notes& notes = notes_[slot];
    if (notes.set != 0) {
      Ways ways = ways_.content(notes.set);
      for (Ways::Way& way : std::span(ways.way).first(ways.count))
        update(way);
      if (ways == ways_.content(notes.set)) continue;
      const auto set = ways_.acquire(ways);
      if (!set) continue;
      store_port(slot, *set);
      ways_.release(std::exchange(notes.set, *set));
    } else if (Adjacency line = lines_[slot];
               notes.wanted != AdjacencyState::kFree && update(line)) {
      write(slot, line, false);
      publish_state(slot);
    }
  }
}

bool AdjacencyTable::leads_through(std::uint16_t port) const {
  for (std::uint32_t slot = 0; slot < notes_.size(); ++slot) {
    if (!slots_.in_use(slot)) continue;
    if (slots_.key(slot).port == port || (ports_of(slot) >> port & 1) != 0) return true;
  }
  return false;
}

void AdjacencyTable::store_port(std::uint32_t slot, std::uint8_t port) {
  const auto store = [&](std::uint32_t at) {
    // Release: pairs with the acquire load in port().
    std::atomic_ref(lines_[at].port).store(port, std::memory_order_release);
  };
  store(slot);
  std::ranges::for_each(pairs_of(slot), store);
}

// Updates the reference to the backup adjacency. notes_ stores the reference, because an erased
// line keeps its content.
void AdjacencyTable::set_backup(std::uint32_t slot, std::uint32_t backup) {
  const std::uint32_t old = std::exchange(notes_of(slot).backup, backup);
  if (old == backup) return;
  if (backup != kNoIndex) slots_.reference(backup);
  if (old != kNoIndex) slots_.unreference(old);
}

// Writes everything but the state to the line and to those of its pairs, which keep their backups.
// The caller must then publish the state.
void AdjacencyTable::write(std::uint32_t slot, const Adjacency& content, bool fresh) {
  const auto pairs = pairs_of(slot);
  if (!fresh) {
    for (const std::uint32_t pair : pairs)
      store_state(pair, AdjacencyState::kUnresolved);
    store_state(slot, AdjacencyState::kUnresolved);
    readers_.await_responsive();
  }
  copy_but_state(lines_[slot], content);
  for (const std::uint32_t pair : pairs) {
    Adjacency line = content;
    line.backup = lines_[pair].backup;
    copy_but_state(lines_[pair], line);
  }
}

bool AdjacencyTable::set(std::uint32_t slot, const Adjacency& content, std::uint8_t sync_id,
                         const Ways* ways) {
  assert(slots_.in_use(slot) && content.state != AdjacencyState::kFree);
  const Adjacency& line = lines_[slot];
  Adjacency wanted = content;
  if (!slots_.in_use(wanted.backup) || wanted.backup == slot) wanted.backup = kNoIndex;
  wanted.state = line.state;  // a plain load is enough: only this thread writes the state
  const bool fresh = slots_.take_fresh(slot);
  wanted.router_port = fresh ? std::uint16_t{0} : line.router_port;

  const auto leave_by = [&](const auto& way, std::uint8_t port) {
    wanted.l2 = way.l2;
    wanted.l2_bytes = way.l2_bytes;
    wanted.port = port;
  };
  const std::uint8_t set = ways != nullptr ? ways_.acquire(*ways).value_or(0) : std::uint8_t{0};
  if (set != 0) {
    leave_by(fresh ? content : line, set);  // a worker may still be copying the line's own header
  } else if (ways != nullptr && ways->count != 0) {
    leave_by(ways->way[0], ways->way[0].port);
  }
  notes_of(slot).ports = ways != nullptr ? ways->ports : 0;
  const std::uint8_t old_set = std::exchange(notes_of(slot).set, set);

  Adjacency but_ways = wanted;
  if (set != 0 || old_set != 0) but_ways.port = line.port;
  if (fresh || std::memcmp(&but_ways, &line, sizeof line) != 0) {
    write(slot, wanted, fresh);
  } else if (wanted.port != line.port) {
    store_port(slot, wanted.port);
  }
  if (old_set != 0) ways_.release(old_set);
  set_backup(slot, wanted.backup);
  slots_.set_sync_id(slot, sync_id);
  set_state(slot, content.state);
  return ways == nullptr || set != 0;
}

std::optional<std::uint32_t> AdjacencyTable::set_pair(std::uint32_t first, std::uint32_t standby,
                                                      std::uint32_t backup, std::uint8_t sync_id) {
  assert(slots_.in_use(first) && slots_.in_use(standby) && slots_.in_use(backup));
  AdjacencyKey key = slots_.key(first);
  key.standby = standby;
  const auto slot = slots_.find_or_allocate(key);
  if (!slot) return slot;
  Adjacency wanted = lines_[first];
  wanted.backup = backup;
  wanted.state = lines_[*slot].state;
  const bool fresh = slots_.take_fresh(*slot);
  if (fresh || std::memcmp(&wanted, &lines_[*slot], sizeof wanted) != 0)
    write(*slot, wanted, fresh);
  set_backup(*slot, backup);
  slots_.set_sync_id(*slot, sync_id);
  if (first_of_.emplace(*slot, first).second) {
    pairs_of_[first].push_back(*slot);
    slots_.reference(first);
    slots_.reference(standby);
  }
  publish_state(first);
  return slot;
}

void AdjacencyTable::forget_pair(std::uint32_t slot) {
  const auto found = first_of_.find(slot);
  if (found == first_of_.end()) return;
  const std::uint32_t first = found->second;
  first_of_.erase(found);
  std::erase(pairs_of_[first], slot);
  if (pairs_of_[first].empty()) pairs_of_.erase(first);
  slots_.unreference(slots_.key(slot).standby);
  slots_.unreference(first);
}

bool AdjacencyTable::erase(std::uint32_t slot) {
  if (!slots_.in_use(slot)) return false;
  notes_of(slot).silent = false;
  set_state(slot, AdjacencyState::kFree);
  notes_of(slot).ports = 0;
  if (const std::uint8_t set = std::exchange(notes_of(slot).set, 0); set != 0) {
    store_port(slot, static_cast<std::uint8_t>(slots_.key(slot).port));
    ways_.release(set);
  }
  slots_.erase(slot);
  set_backup(slot, kNoIndex);
  forget_pair(slot);
  return true;
}

bool AdjacencyTable::sweep(std::uint8_t sync_id, unsigned max, std::size_t& erased) {
  return slots_.visit_stale(sync_id, max,
                            [&](std::uint32_t slot) { erased += erase(slot) ? 1 : 0; });
}

}  // namespace sluice::dataplane
