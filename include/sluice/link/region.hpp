// The shared region of one connection between control plane and dataplane: a memfd that the
// dataplane creates for that connection only and passes by SCM_RIGHTS. The layout is fixed at
// compile time: both sides compare magic, version and size, and the region contains no offsets or
// pointers.
//
// Socket: SEQPACKET at <run-dir>/dataplane.sock. The control plane connects and sends Hello. The
// dataplane answers with Welcome and four descriptors in this order: region memfd (read-write),
// status memfd (read-only), eventfd that wakes the dataplane, eventfd that wakes the control plane;
// or, if it refuses the connection, with a Welcome without descriptors. Closing the socket ends the
// connection for both sides, and the region is never used again. After Welcome the control plane
// sends only ObjectOffer on the socket. A fifth descriptor is optional (nics.hpp).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "sluice/base/cacheline.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/link/ring.hpp"

namespace sluice::link {

inline constexpr std::uint64_t kRegionMagic = 0x31474552434c53ULL;  // "SLCREG1"
inline constexpr std::uint32_t kLayoutVersion = 2;

using CommandRing = Ring<Command, 65536>;
using EventRing = Ring<Event, 8192>;
using PuntRing = Ring<Slot, 1024>;
using InjectRing = Ring<Slot, 1024>;

struct alignas(4096) Region {
  std::uint64_t magic;
  std::uint32_t layout_version;
  std::uint32_t features;  // optional features of the dataplane (messages.hpp); 0 in release 0.1.0
  std::uint64_t bytes;
  std::uint64_t dataplane_instance;  // StatusRegion::instance
  std::uint64_t connection;          // number of the connection since the dataplane started
  std::uint8_t last_sync_id;  // of the dataplane's tables when the connection began; 0: no sync yet
  std::array<std::uint8_t, 7> reserved2;

  // Written by the dataplane.
  alignas(kCacheLineBytes) std::uint64_t dataplane_heartbeat_ns;  // monotonic
  std::uint64_t applied_sequence;  // commands of this connection that were applied or refused
  std::uint64_t events_lost;       // events dropped because the event ring was full
  std::uint64_t punts_lost;

  // Written by the control plane.
  alignas(kCacheLineBytes) std::uint64_t controlplane_heartbeat_ns;  // monotonic

  CommandRing commands;
  EventRing events;
  PuntRing punts;
  InjectRing injects;
};
static_assert(std::is_trivially_copyable_v<Region>);

inline constexpr std::uint64_t kHeartbeatPeriodNs = 100'000'000;
// If the heartbeat of a connected process does not change for this time, the process is reported as
// stalled. It stays connected.
inline constexpr std::uint64_t kHeartbeatStalledNs = 2'000'000'000;

struct Hello {
  std::uint64_t magic;
  std::uint32_t layout_version;
  std::uint32_t pid;
  std::uint64_t region_bytes;
  std::uint64_t status_bytes;
};
static_assert(sizeof(Hello) == 32);

enum class WelcomeResult : std::uint32_t {
  kAccepted = 0,
  kWrongVersion = 1,  // layout version or sizes differ: the programs come from different builds
  kBusy = 2,          // another control plane is connected
  kBadHello = 3,
  kNoMemory = 4,
};
struct Welcome {
  std::uint64_t magic;
  std::uint32_t layout_version;
  WelcomeResult result;
  std::uint32_t other_pid;  // kBusy: pid of the connected control plane
  std::uint32_t reserved;
};
static_assert(sizeof(Welcome) == 24);

}  // namespace sluice::link
