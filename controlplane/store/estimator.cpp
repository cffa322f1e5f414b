#include "controlplane/store/estimator.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sluice/cpu/memory.hpp"
#include "sluice/route/agent_rates.hpp"
#include "sluice/route/capacity.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/route/worker_caches.hpp"

namespace sluice::controlplane::store {
namespace {

// Perfect hash function: slots per key, and one byte of pilots per 3.5 keys.
constexpr double kSlotsPerKey = 1 / 0.98;
constexpr double kPilotsPerKey = 1 / 3.5;
constexpr double kFilterPerKey = 1.5;
constexpr double kCompactRecord = 12;
constexpr double kExactRecord = 32;
// With levelled compaction, the share of keys above the bottom level, including old copies of
// changed keys.
constexpr double kUpperLevels = 0.15;

// Bytes of one agent in the log and in segments: the fields before the key, the id, and the record
// without names.
constexpr double kColdEntry = 26;
constexpr double kIdBytes = 16;
constexpr double kAgentRecord = 52;
constexpr double kCapabilityInRecord = 1;  // its length

constexpr double kAgentInMemory = 64;
constexpr double kLeaseInMemory = 40 + 8;    // and its entry in the index of endpoints
constexpr double kIndexOfIds = 8;            // between 5 and 11
constexpr double kNameInMemory = 2;          // in addition to its characters
constexpr double kCapabilityInMemory = 256;  // in addition to the characters of its name
constexpr double kMembership = 8;            // for each agent, in the registry
constexpr double kRoute = 28;

// Bytes of a route in rte_hash with the least favourable number of buckets. Doubled, because a
// table with a new hash key is built while the old one is still in use.
constexpr double kRoutePlace = 2 * (42 + (cpu::kDpdkLineBytes / 4.0));
constexpr double kAdjacency = 64 + 16;
constexpr double kGroup = 192 + 16;
constexpr double kGroupMember = 24;
constexpr double kReplica = 25 + 32 + 56;  // action, load and id; slot; entry of the index
constexpr double kMbuf = 2176 + 128 + (2 * cpu::kDpdkLineBytes);  // for an MTU of at most 2018
constexpr double kRingsAndDpdk = 44.0 * (1 << 20);  // including the rings of 16 workers
constexpr std::uint64_t kHugePageBytes = std::uint64_t{2} << 20;
constexpr std::uint64_t kMemoryStepMb = 64;
constexpr std::uint64_t kLeastDelta = 100'000;
constexpr std::uint64_t kLeastRoutes = 1024;
constexpr std::uint64_t kLeastGroups = 16;
constexpr std::uint64_t kLeastAdjacencies = 64;
constexpr std::uint64_t kUsualMembers = 131'072;  // the default of dataplane.members
constexpr std::uint64_t kRoutesOfGroup = 2;       // for messages from agents and from routers
// The largest values that the configuration allows.
constexpr std::uint64_t kMostAgents = std::uint64_t{1} << 30;
constexpr std::uint64_t kMostIndex = std::uint64_t{1} << 20;  // for adjacencies and groups
constexpr std::uint64_t kMostLease = 86'400;
constexpr std::uint64_t kLeastMbufs = 1024;
constexpr std::uint64_t kMostMbufs = 16'777'216;
constexpr std::uint64_t kMembersOfGroup = 64;
// Number of packet buffers in each queue of a port, in the cache of each worker, and in the ring
// from each worker to the kernel.
constexpr std::uint64_t kDescriptors = 1024;
constexpr std::uint64_t kMbufCache = 256 * 3 / 2;
constexpr std::uint64_t kToHostRing = 1024;
constexpr std::uint64_t kMostHeld = 65536;
// Memory that must stay free when a route image is loaded without huge pages. Also the disk space
// that must stay free when one is built.
constexpr double kLeftBesideImage = 64.0 * (1 << 20);
constexpr double kMostCapabilities = 1000;  // for one agent

constexpr std::uint64_t kLeastLease = 5;
constexpr std::uint64_t kUsualLease = 30;
constexpr std::uint64_t kMostHeartbeats = 2'000'000;  // per second

std::uint64_t bytes(double value) {
  return static_cast<std::uint64_t>(value + 0.5);
}

Status check(const FleetSize& fleet) {
  const auto refuse = [](std::string_view what) {
    return fail(ErrorCode::kInvalidArgument, std::string(what));
  };
  if (fleet.agents > kMaxEstimateAgents || fleet.capabilities > kMaxEstimateAgents) {
    return refuse(fmt::format("the numbers of agents and capabilities must not exceed {}",
                              kMaxEstimateAgents));
  }
  if (!(fleet.capabilities_per_agent >= 0) || fleet.capabilities_per_agent > kMostCapabilities) {
    return refuse(
        fmt::format("the number of capabilities per agent must be 0 to {}", kMostCapabilities));
  }
  if (fleet.name_bytes > 1024) return refuse("names must not be longer than 1024 bytes");
  if (fleet.lanes == 0 || fleet.lanes > 64)
    return refuse("the number of lanes (store shards) must be 1 to 64");
  if (fleet.mbufs < kLeastMbufs || fleet.mbufs > kMostMbufs) {
    return refuse(
        fmt::format("the number of packet buffers must be {} to {}", kLeastMbufs, kMostMbufs));
  }
  if (fleet.ports == 0 || fleet.ports > kMaxPorts || fleet.workers == 0 ||
      fleet.workers > kMaxWorkers) {
    return refuse(
        fmt::format("the number of ports must be 1 to {}, and the number of workers 1 to {}",
                    kMaxPorts, kMaxWorkers));
  }
  if (fleet.hosts > kMaxEstimateAgents) {
    return refuse(fmt::format("the number of hosts must not exceed {}", kMaxEstimateAgents));
  }
  return {};
}

std::uint64_t with_margin(std::uint64_t number) {
  return number + number / 16;
}

// `sluice status` warns of a table that is 80 % full. The number then takes 75 %, and stays below
// 80 % even with_margin().
std::uint64_t with_headroom(std::uint64_t number) {
  return number + number / 3;
}

double base_bytes(const FleetSize& fleet) {
  return static_cast<double>(fleet.agents) * (kCompactRecord * kSlotsPerKey + kPilotsPerKey);
}

double memberships(const FleetSize& fleet) {
  return fleet.capabilities == 0 ? 0
                                 : static_cast<double>(fleet.agents) * fleet.capabilities_per_agent;
}

// Returns how many agents serve a capability.
std::uint64_t replicas(const FleetSize& fleet) {
  return std::min(fleet.agents, static_cast<std::uint64_t>(memberships(fleet)));
}

// Returns the part of dataplane.memory-mb that packet buffers, routes, adjacencies and DPDK need.
double reserved_bytes(const FleetSize& fleet, const RouterSizes& sizes) {
  return static_cast<double>(fleet.mbufs) * kMbuf +
         static_cast<double>(sizes.routes) * kRoutePlace +
         static_cast<double>(sizes.adjacencies) * kAdjacency + kRingsAndDpdk;
}

// Returns how many packet buffers can be in use at the same time. Each worker has one receive queue
// and one transmit queue on each port. Held messages may use a quarter of all buffers, rounded
// down, up to a limit.
std::uint64_t mbufs_least(const FleetSize& fleet) {
  const std::uint64_t queues = fleet.ports * 2 * fleet.workers;
  const std::uint64_t fixed =
      queues * kDescriptors + (fleet.workers + 1) * kMbufCache + fleet.workers * kToHostRing;
  return std::min((4 * fixed - 1) / 3, fixed + kMostHeld);
}

void at_most(std::uint64_t wanted, std::uint64_t most, std::string_view what,
             std::vector<std::string>& beyond) {
  if (wanted > most) beyond.push_back(fmt::format("the limit is {} {}", most, what));
}

// Chooses the shortest lease whose short heartbeats leave the control thread most of its time.
void plan_leases(RouterSizes& sizes) {
  const std::uint64_t renewals = sizes.agents * kHeartbeatsPerLease;
  sizes.lease_s =
      std::clamp((renewals + kMostHeartbeats - 1) / kMostHeartbeats, kLeastLease, kMostLease);
  sizes.default_lease_s = std::max(kUsualLease, sizes.lease_s);
  sizes.punts_per_second = request_limit_for(sizes.agents);
  sizes.heartbeats_per_second = heartbeat_limit_for(sizes.agents, sizes.default_lease_s);
  // The limit also holds if all agents ask for the shortest lease.
  sizes.lease_s = std::max(sizes.lease_s, renewals / sizes.heartbeats_per_second + 1);
}

}  // namespace

std::string_view to_string(Place place) noexcept {
  switch (place) {
    case Place::kControlPlane:
      return "control plane";
    case Place::kDataplane:
      return "dataplane";
    case Place::kDisk:
      return "disk";
  }
  return "unknown";
}

std::string_view to_string(Cache cache) noexcept {
  switch (cache) {
    case Cache::kPositive:
      return "positive";
    case Cache::kNegative:
      return "negative";
    case Cache::kCapability:
      return "capability";
  }
  return "unknown";
}

std::uint64_t Estimate::total(Place place) const noexcept {
  std::uint64_t sum = 0;
  for (const auto& item : items)
    if (item.place == place) sum += item.bytes;
  return sum;
}

RouterSizes router_sizes(const FleetSize& fleet) {
  RouterSizes sizes;
  auto& beyond = sizes.beyond;
  // Leaves room for some more agents, even in a small fleet.
  sizes.agents = std::min(with_headroom(fleet.agents) + kLeastRoutes, kMostAgents);
  at_most(fleet.agents, kMostAgents, "agents", beyond);
  sizes.groups = std::min(with_headroom(fleet.capabilities) + kLeastGroups, kMostIndex);
  at_most(fleet.capabilities, kMostIndex, "different capabilities", beyond);
  const std::uint64_t hosts = fleet.hosts != 0 ? fleet.hosts : std::min(fleet.agents, kMostIndex);
  sizes.adjacencies = std::min(with_headroom(hosts) + kLeastAdjacencies, kMostIndex);
  at_most(hosts, kMostIndex, "hosts", beyond);
  sizes.members =
      std::clamp<std::uint64_t>(with_headroom(replicas(fleet)), kUsualMembers, kMaxMembers - 1);

  // Half of the table is for changes while a route image is built. Capabilities and the router
  // itself are never in a route image. A thirty-second part of the table is reserved for routes
  // that must not be refused.
  const std::uint64_t others = kRoutesOfGroup * sizes.groups + 1;
  const std::uint64_t delta =
      fleet.delta_routes != 0 ? fleet.delta_routes : std::max(kLeastDelta, fleet.agents / 10);
  const std::uint64_t in_table = fleet.base ? std::min(sizes.agents, 2 * delta) : sizes.agents;
  const std::uint64_t wanted = (with_margin(in_table + others) + kLeastRoutes) / 1024 * 1024;
  sizes.routes = std::min(wanted, kMaxRoutes);
  const std::uint64_t needed =
      with_margin(with_margin(fleet.agents) + kRoutesOfGroup * fleet.capabilities);
  if (!fleet.base && needed > kMaxRoutes) {
    beyond.push_back(
        fmt::format("the limit is {} routes without base segments, but this fleet needs {} "
                    "including the margin",
                    kMaxRoutes, needed));
  }
  if (fleet.base) sizes.base_delta_max = std::min(delta, (sizes.routes - others) / 2);

  const double reserved = reserved_bytes(fleet, sizes);
  sizes.memory_mb =
      (with_margin(bytes(reserved)) / (1 << 20) + kMemoryStepMb) / kMemoryStepMb * kMemoryStepMb;
  const std::uint64_t base_pages = fleet.base ? bytes(base_bytes(fleet)) / kHugePageBytes + 1 : 0;
  sizes.huge_pages = (sizes.memory_mb << 20) / kHugePageBytes + 2 * base_pages;
  plan_leases(sizes);
  sizes.mbufs_least = mbufs_least(fleet);
  sizes.neighbors_kept =
      std::clamp(with_margin(hosts) + kLeastAdjacencies, kNeighborsKept, kMostIndex);
  sizes.neighbors_most = std::max(kNeighborsMost, 2 * sizes.neighbors_kept);
  return sizes;
}

namespace {

// Adds the parts of dataplane.memory-mb, which is allocated at startup, and the memory that is
// needed in addition.
void add_dataplane(const FleetSize& fleet, const auto& add) {
  const RouterSizes sizes = router_sizes(fleet);
  const auto put = [&](std::string_view what, double size, std::string_view why) {
    add(what, Place::kDataplane, size, why);
  };
  put("packet buffers", static_cast<double>(fleet.mbufs) * kMbuf, "dataplane.mbufs");
  put("route table", static_cast<double>(sizes.routes) * kRoutePlace,
      fleet.base ? "route changes since the last base segment (dataplane.routes); counted twice, "
                   "because changing the hash key needs a second table"
                 : "dataplane.routes: all routes; doubled, because changing the hash key needs a "
                   "second table");
  put("adjacencies", static_cast<double>(sizes.adjacencies) * kAdjacency, "dataplane.adjacencies");
  put("DPDK and rings", kRingsAndDpdk, "for 16 workers");
  put("reserve", static_cast<double>(sizes.memory_mb << 20) - reserved_bytes(fleet, sizes),
      "a sixteenth of dataplane.memory-mb, and rounding");
  put("caches",
      static_cast<double>(fleet.workers *
                          (kRouteCacheBytes + kUnknownCacheBytes + kTurnCacheBytes)),
      "for the workers: routes, ids without a route, next members of capabilities");
  const double members =
      std::min(memberships(fleet), static_cast<double>(fleet.capabilities * kMembersOfGroup));
  put("groups", static_cast<double>(sizes.groups) * kGroup + members * kGroupMember,
      "capabilities, and up to 64 members of each; larger ones need more");
  put("replicas", static_cast<double>(replicas(fleet)) * kReplica, "agents with a capability");
  if (fleet.base) {
    put("base segments", 2 * base_bytes(fleet),
        "12-byte records and hash function of the current base segment and of the next one");
    put("kept free", kLeftBesideImage,
        "must remain free to load a base segment without huge pages");
  }
}

}  // namespace

Result<Estimate> estimate(const FleetSize& fleet) {
  if (auto good = check(fleet); !good) return std::unexpected(std::move(good.error()));
  const auto agents = static_cast<double>(fleet.agents);
  const auto capabilities = static_cast<double>(fleet.capabilities);
  const double members = memberships(fleet);
  const double name = fleet.name_bytes;

  const double hot = agents * (1 + kUpperLevels) * (kExactRecord * kSlotsPerKey + kPilotsPerKey) +
                     agents * kUpperLevels * kFilterPerKey;
  const double record = kAgentRecord + name;
  const double cold = (1 + kUpperLevels) * (agents * (kColdEntry + kIdBytes + record) +
                                            members * (kCapabilityInRecord + name));
  const auto overlay = static_cast<double>(fleet.overlay_bytes);
  const double base = base_bytes(fleet);

  Estimate result;
  const auto add = [&](std::string_view what, Place place, double size, std::string_view why) {
    result.items.push_back({what, place, bytes(size), why});
  };
  add("index, hot part", Place::kControlPlane, hot,
      "32-byte records, hash function, filters; mapped files, so the kernel can reclaim it");
  add("index, overlays", Place::kControlPlane, 2 * overlay,
      "one being filled, one being written to disk");
  add("agents", Place::kControlPlane,
      agents * (kAgentInMemory + kLeaseInMemory + kIndexOfIds + kNameInMemory + name),
      "registry: endpoint, lease, name, index of ids");
  add("capabilities", Place::kControlPlane,
      capabilities * (kCapabilityInMemory + name) + members * kMembership,
      "registry: names and members");
  add("routes", Place::kControlPlane, agents * (kRoute + kIndexOfIds),
      "the routes that the dataplane should have");
  add_dataplane(fleet, add);
  add("segments", Place::kDisk, hot + cold, "every entry once, and newer versions in upper levels");
  add("log", Place::kDisk, 2 * overlay, "changes that are not in segments yet");
  add("room for compaction", Place::kDisk, (hot + cold) / fleet.lanes,
      "for rewriting the largest lane while its old files still exist");
  if (fleet.base) {
    add("base segments", Place::kDisk, 2 * (base + agents * kIdBytes),
        "records and ids of the current base segment and of the next one");
    add("kept free", Place::kDisk, kLeftBesideImage, "must remain free to build a base segment");
  }
  return result;
}

namespace {

// Returns the exponent t for which the model (s/n)^t yields the measured hit ratio. Only values
// between 0 and 1 are meaningful.
double exponent(const CacheUse& use) {
  const double ratio = std::clamp(use.hits / use.lookups, 1e-6, 1 - 1e-6);
  const double part =
      std::clamp(static_cast<double>(use.entries) / static_cast<double>(use.keys), 1e-9, 1 - 1e-6);
  return std::clamp(std::log(ratio) / std::log(part), 1e-3, 0.999);
}

bool measured(const CacheUse& use) {
  return use.lookups > 0 && use.hits >= 0 && use.hits <= use.lookups && use.entries > 0 &&
         use.keys > 0;
}

}  // namespace

std::array<CacheSize, kCaches> worker_caches(const std::array<CacheUse, kCaches>& uses) {
  const std::uint64_t turns =
      std::max<std::uint64_t>(uses[2].keys, kTurnCacheBytes / kCachedTurnBytes);
  std::array<CacheSize, kCaches> caches = {{
      {.bytes = kRouteCacheBytes, .entries = kRouteCacheBytes / kCachedRouteBytes},
      {.bytes = kUnknownCacheBytes, .entries = kUnknownCacheBytes / kCachedUnknownBytes},
      {.bytes = turns * kCachedTurnBytes, .entries = turns},
  }};
  const std::uint64_t total = caches[0].bytes + caches[1].bytes + caches[2].bytes;
  for (std::size_t i = 0; i < kCaches; ++i) {
    CacheSize& cache = caches[i];
    cache.share = static_cast<double>(cache.bytes) / static_cast<double>(total);
    if (!measured(uses[i])) continue;
    const double part = static_cast<double>(cache.entries) / static_cast<double>(uses[i].keys);
    cache.expected_ratio = std::pow(std::min(1.0, part), exponent(uses[i]));
  }
  return caches;
}

}  // namespace sluice::controlplane::store
