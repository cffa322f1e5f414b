// The small pieces of state that workers need besides routes: the router id, the addresses and
// roles of the ports, the peers, the tenants and the settings. An immutable snapshot: the applier
// (manager thread) fills in a new one, usually a copy of the last, publishes it (tables.hpp) and
// never changes it again. A worker loads the pointer once per burst; any thread may read. Needs no
// EAL.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/table/peer_signs.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/cpu/crc.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/link/status.hpp"
#include "sluice/route/key.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

// The addresses of the other routers, with their signs of life: a hash table with open addressing,
// so sparse that nearly every address is in its first cell, which makes queries predictable. Only
// the signs of life change after creation.
class AddressSet {
 public:
  AddressSet() = default;
  // Copies the signs of life that `before`, if given, has recorded for the same addresses.
  explicit AddressSet(std::span<const IpAddress> addresses, const AddressSet* before = nullptr);
  bool contains(const IpAddress& address) const noexcept { return find(address) != kNone; }
  // Returns null if the address is not in the set.
  const PeerSigns* signs_of(const IpAddress& address) const noexcept {
    const std::size_t at = find(address);
    return at == kNone ? nullptr : &signs_[at];
  }
  std::size_t size() const noexcept { return size_; }

  // A bit for each port on which signs of life of some router are expected. The manager sets it.
  std::uint32_t ports() const noexcept { return ports_.load(std::memory_order_relaxed); }
  void expect_on(std::uint32_t ports) const noexcept {
    if (this->ports() != ports) ports_.store(ports, std::memory_order_relaxed);
  }

 private:
  struct Cell {
    IpAddress address;
    bool used = false;
  };
  static constexpr std::size_t kNone = SIZE_MAX;
  // Needs no key, because the operator chooses the addresses in the set. Others can choose the
  // address in a query, but an unknown address costs no more than the longest run of occupied
  // cells.
  static std::size_t hash(const IpAddress& address) noexcept {
    const auto high = load<std::uint64_t>(address.bytes.data());
    const auto low = load<std::uint64_t>(address.bytes.data() + 8);
    return cpu::crc32c_long(cpu::crc32c_long(0, high), low);
  }
  std::size_t find(const IpAddress& address) const noexcept {
    if (cells_.empty()) return kNone;
    for (std::size_t i = hash(address) & mask_;; i = (i + 1) & mask_) {
      if (!cells_[i].used) return kNone;
      if (cells_[i].address == address) return i;
    }
  }

  std::vector<Cell> cells_;
  std::unique_ptr<PeerSigns[]> signs_;  // by cell
  mutable std::atomic<std::uint32_t> ports_{0};
  std::size_t mask_ = 0;
  std::size_t size_ = 0;
};

struct TenantLimit {
  std::uint64_t rate_per_second = 0;  // messages; 0: no limit
  std::uint32_t burst = 0;            // messages
  bool keeps_dead_letters = false;

  friend bool operator==(const TenantLimit&, const TenantLimit&) = default;
};

// The bucket of a rate limit, which all workers share (SharedMeter in
// dataplane/pipeline/meter.hpp).
struct alignas(kCacheLineBytes) Bucket {
  std::atomic<std::uint64_t> full_tsc{0};       // when it is full again
  std::atomic<std::uint64_t> last_full_tsc{0};  // when a worker last found it full
  // Messages within the limit, for the operator. A worker adds its own when it next takes some.
  std::atomic<std::uint64_t> passed{0};
};

// The tenants that the control plane has configured. Each has a dense index, so that a worker can
// keep its meters in an array. A tenant keeps its index in a changed copy; a free index is reused
// for the next new tenant.
class Tenants {
 public:
  // A tenant, and another one that it may address.
  using Permission = std::pair<std::uint16_t, std::uint16_t>;
  static constexpr std::uint16_t kNoTenant = 0xffff;  // the index of a tenant that was never set

  Tenants();
  // For the applier, before the object is published. A limit that changes begins with a full
  // bucket.
  void set(std::uint16_t tenant, const TenantLimit& limit);
  void erase(std::uint16_t tenant);
  void allow(std::span<const Permission> all);  // these and no others

  std::uint16_t index_of(std::uint16_t tenant) const noexcept { return index_[tenant]; }
  const TenantLimit& limit(std::uint16_t index) const noexcept { return limits_[index]; }
  Bucket& bucket(std::uint16_t index) const noexcept {
    return *buckets_[index];
  }  // if it has a rate
  // Whether any tenant has a rate limit.
  bool limited() const noexcept { return limited_ != 0; }
  // Whether any tenant keeps dead letters, and whether a certain tenant does.
  bool keep_dead_letters() const noexcept { return keep_dead_letters_ != 0; }
  bool keeps_dead_letters(std::uint16_t tenant) const noexcept {
    const std::uint16_t index = index_of(tenant);
    return index != kNoTenant && limits_[index].keeps_dead_letters;
  }
  // Returns whether the tenant may address the destination tenant. It may always address itself.
  bool allowed(std::uint16_t tenant, std::uint16_t destination) const noexcept {
    if (tenant == destination) return true;
    if (pairs_.empty()) return false;
    const std::uint32_t pair = pack(tenant, destination);
    for (std::size_t i = pair_hash(pair) & pair_mask_;; i = (i + 1) & pair_mask_) {
      if (pairs_[i] == pair) return true;
      if (pairs_[i] == kNoPair) return false;
    }
  }

 private:
  static constexpr std::uint32_t kNoPair = 0;  // free cell; (0, 0) is always allowed, not stored
  static std::uint32_t pack(std::uint16_t tenant, std::uint16_t destination) noexcept {
    return static_cast<std::uint32_t>(tenant) << 16 | destination;
  }
  static std::size_t pair_hash(std::uint32_t pair) noexcept {
    return pair * 0x9e3779b97f4a7c15ULL >> 32;
  }
  void replace(std::uint16_t index, const TenantLimit& limit);

  std::vector<std::uint16_t> index_;              // by tenant number; 65 536 elements
  std::vector<TenantLimit> limits_;               // by index
  std::vector<std::shared_ptr<Bucket>> buckets_;  // by index; null: the tenant has no rate
  std::vector<std::uint16_t> free_;
  unsigned limited_ = 0;            // number of tenants with a rate
  unsigned keep_dead_letters_ = 0;  // number of tenants that do
  std::vector<std::uint32_t> pairs_;
  std::size_t pair_mask_ = 0;
};

// The most addresses to which messages are accepted on one port: its own, then those of the others.
inline constexpr std::size_t kMaxAcceptedAddresses = 64;

struct PortForwarding {
  link::PortRole role = link::PortRole::kEdge;
  bool source_guard = true;
  bool routers = false;  // other routers may be connected to this port, which may be an edge port
  std::uint8_t local_count = 0;
  std::array<IpAddress, kMaxAcceptedAddresses> local{};

  bool is_local(const IpAddress& address) const noexcept {
    for (std::size_t i = 0; i < local_count; ++i)
      if (local[i] == address) return true;
    return false;
  }
  // Adds an address of the port. Returns false if the address was already there or there is no
  // room.
  bool add_local(const IpAddress& address) noexcept;
  // The same for an address of another port. Call it after the port's own have been added.
  bool add_other(const IpAddress& address) noexcept;
};

struct ForwardingState {
  Id router_id;
  std::uint16_t message_port = 7600;  // UDP, host order
  bool ready = false;                 // a sync has been completed
  bool control_plane_connected = false;
  bool control_plane_synced = false;   // the settings are those of the connected one
  bool control_plane_stalled = false;  // it is connected, but shows no sign of life
  std::uint8_t sync_id = 0;
  // Whether the sync has defined a group. The keys of groups are derived from these secrets.
  bool keyed_groups = false;
  CapabilitySecrets secrets;
  link::Settings settings{};
  std::array<PortForwarding, kMaxPorts> port{};
  // Snapshots share these objects if they have not changed. Only the manager thread copies the
  // pointers.
  std::shared_ptr<const AddressSet> peers = std::make_shared<const AddressSet>();
  std::shared_ptr<const Tenants> tenants = std::make_shared<const Tenants>();
};

}  // namespace sluice::dataplane
