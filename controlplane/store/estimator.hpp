// Estimates how much memory and disk a fleet needs and how large the limits of a router must be for
// it. Also computes the sizes of the workers' caches. Pure arithmetic without a store: `sluice
// store estimate` uses it without a daemon. Any thread.
//
// The constants are averages, or sizes of structures in this version. estimator_test.cpp and, for
// the dataplane, fleet_test.cpp compare them with the real sizes. Expect the result to be within
// about 15 %. Code, stacks and the kernel's own memory are not included.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/result.hpp"

namespace sluice::controlplane::store {

inline constexpr std::uint64_t kMaxEstimateAgents = 1'000'000'000'000;

// Defaults of the kernel's neighbour tables: gc_thresh2 and gc_thresh3.
inline constexpr std::uint64_t kNeighborsKept = 512;
inline constexpr std::uint64_t kNeighborsMost = 1024;

struct FleetSize {
  std::uint64_t agents = 0;
  std::uint64_t capabilities = 0;  // number of distinct names
  double capabilities_per_agent = 1;
  std::uint32_t name_bytes = 40;  // average length of the names of agents and capabilities
  std::uint32_t lanes = 4;
  std::uint64_t overlay_bytes = std::uint64_t{64} << 20;
  bool base = true;  // whether the dataplane gets a route image
  // Number of routes that may differ from the route image; 0 means a tenth of the agents, but at
  // least 100 000.
  std::uint64_t delta_routes = 0;
  // Number of different host addresses of the agents; 0 means one for each agent, up to the limit
  // of a router.
  std::uint64_t hosts = 0;
  // Packet buffers, whose number depends on ports and workers, not on the fleet.
  std::uint64_t mbufs = 32768;
  std::uint64_t ports = 1;
  std::uint64_t workers = 1;
};

// Limits of a router for a fleet, with margins. There is room for a third more agents, hosts and
// capabilities than the fleet has, because the router keeps those that left until their leases end,
// and warns of a table that is 80 % full.
struct RouterSizes {
  std::uint64_t agents = 0;  // max number of agents, including those that left
  std::uint64_t routes = 0;  // size of the dataplane's route table
  // Number of routes that may differ from the route image; 0 if there is no route image.
  std::uint64_t base_delta_max = 0;
  std::uint64_t adjacencies = 0;
  std::uint64_t groups = 0;
  std::uint64_t members = 0;
  std::uint64_t memory_mb = 0;   // memory of the dataplane, without route images
  std::uint64_t huge_pages = 0;  // number of huge pages of 2 MiB, including route images
  std::uint64_t punts_per_second = 0;
  std::uint64_t heartbeats_per_second = 0;
  std::uint64_t lease_s = 0;  // the shortest whose short heartbeats the control plane takes well
  std::uint64_t default_lease_s = 0;
  // Packet buffers that can be in use at the same time with the default number of descriptors. A
  // router with fewer buffers does not start.
  std::uint64_t mbufs_least = 0;
  // Sizes of the kernel's neighbour table for one address family.
  std::uint64_t neighbors_kept = kNeighborsKept;  // up to this size, only old entries are removed
  std::uint64_t neighbors_most = kNeighborsMost;  // above this size, new entries are refused
  // The limits of a router that the fleet exceeds, as text, for example "the limit is 1048576
  // hosts". The fleet then needs several routers, and the numbers above are the largest possible.
  std::vector<std::string> beyond;
};

// Returns the limits of a router for the fleet, which must be one that estimate() accepts.
RouterSizes router_sizes(const FleetSize& fleet);

enum class Place : std::uint8_t { kControlPlane, kDataplane, kDisk };
std::string_view to_string(Place place) noexcept;  // "control plane"

struct EstimateItem {
  std::string_view name;  // "index, hot part"
  Place place = Place::kControlPlane;
  std::uint64_t bytes = 0;
  std::string_view why;  // what the bytes consist of
};

struct Estimate {
  std::vector<EstimateItem> items;

  std::uint64_t total(Place place) const noexcept;
};

// Returns the memory and disk that the fleet needs. kInvalidArgument: a value is out of range.
Result<Estimate> estimate(const FleetSize& fleet);

// --- the workers' caches ------------------------------------------------------------------------

enum class Cache : std::uint8_t { kPositive, kNegative, kCapability };
inline constexpr std::size_t kCaches = 3;
std::string_view to_string(Cache cache) noexcept;  // "positive"

// Observations of one cache. Without measurements, `keys` is enough.
struct CacheUse {
  std::uint64_t keys = 0;     // distinct keys that are looked up
  double lookups = 0;         // in any unit
  double hits = 0;            // how many of the lookups were hits
  std::uint64_t entries = 0;  // entries in the cache during the measurement
};

struct CacheSize {
  std::uint64_t bytes = 0;
  std::uint64_t entries = 0;
  double share = 0;                      // of all caches of a worker, from 0 to 1
  std::optional<double> expected_ratio;  // hits per lookup; nothing without measurements
};

// Returns the sizes of the caches that each worker has (sluice/route/worker_caches.hpp). The model
// for measured ones is that a cache with s of n keys has a hit ratio of (s/n)^t, as for keys whose
// popularity follows a power law (Zipf); t follows from the measured point.
std::array<CacheSize, kCaches> worker_caches(const std::array<CacheUse, kCaches>& uses);

}  // namespace sluice::controlplane::store
