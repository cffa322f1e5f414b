// The status segment: the counters and other status values that the dataplane publishes while it
// runs. It is a separate memfd, mapped read-only by the control plane, so that the counters
// continue when the control plane restarts. Each counter has one writer (its worker; the last block
// belongs to the manager thread) and is updated with relaxed 64-bit stores; readers may see a
// slightly old value, never a torn one.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "sluice/base/cacheline.hpp"
#include "sluice/link/drop_reason.hpp"
#include "sluice/route/limits.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::link {

// Counters of one port. Messages are counted at their ingress port, except in the fields marked
// "egress". Whenever no frame waits in an egress queue:
//   messages + released == forwarded + replicated + held + punted + answered + sum(dropped)
// where `released` counts messages that came back from the hold queue into the pipeline. This holds
// for the sum over all workers. It may not hold for a single worker that sends through another
// worker's transmit queue, because the worker that passes a message to the driver counts it as
// forwarded.
struct alignas(kCacheLineBytes) PortCounters {
  std::uint64_t frames;  // received from the port
  std::uint64_t bytes;
  std::uint64_t messages;         // sent to the message port, or malformed before the port is known
  std::uint64_t to_host;          // frames passed to the kernel
  std::uint64_t to_host_dropped;  // frames lost because the queue to the kernel was full
  std::uint64_t released;
  std::uint64_t forwarded;   // messages sent to one destination
  std::uint64_t replicated;  // messages sent to several members, or to none (no other member)
  std::uint64_t copies;      // copies of replicated messages that were passed to a driver
  std::uint64_t held;
  std::uint64_t punted;
  std::uint64_t answered;
  std::uint64_t notices;          // notices sent to senders
  std::uint64_t notices_limited;  // notices not sent because of the rate limit
  std::uint64_t egress_frames;    // egress: frames of any kind passed to this port's driver
  std::uint64_t egress_bytes;
  std::uint64_t egress_queued;  // egress: messages that waited in a class queue
  std::array<std::uint64_t, kMaxDropReasons> dropped;  // by DropReason
  std::uint64_t copies_dropped;  // copies not sent: member not reachable, or no free buffer
  std::uint64_t egress_dropped;  // egress: frames of any kind dropped after they were ready to send
  std::uint64_t probes;          // link probes from other routers; they do not count as messages
  std::uint64_t load_reports;    // agents told how busy they are; these do not count as messages
  // Dead letters that were not passed to the control plane: first, because there were too many at
  // once or the control plane was not connected; second, because they are larger than a slot.
  std::uint64_t dead_letters_missed;
  std::uint64_t dead_letters_too_big;
  // The beginning of the last message that was dropped as kBadVersion: seven bytes in memory order,
  // then a byte that is not 0. 0: no such message.
  std::uint64_t wrong_start;
  // Those of `messages` that took the general path instead of the vector path. Valid only if
  // StatusRegion::counts_general is 1.
  std::uint64_t general;
  std::array<std::uint64_t, 7> reserved;
};
static_assert(sizeof(PortCounters) == 96 * 8);

struct alignas(kCacheLineBytes) WorkerCounters {
  std::uint64_t loops;
  std::uint64_t busy_loops;  // loops that found work
  std::uint64_t busy_tsc;    // cycles spent in busy loops
  std::uint64_t sleeps;
  std::uint64_t slept_ns;
  std::uint64_t longest_loop_tsc;
  std::uint64_t negative_hits;  // lookups of unknown ids that the negative cache answered
  std::uint64_t traced;
  std::uint64_t discoveries_limited;
  // The only field that another thread writes: the manager increments it to request that all
  // counters of this block be set to zero. The owner does so in its housekeeping when the value has
  // changed.
  std::uint64_t clear_requests;
  std::array<std::uint64_t, 4> chosen;  // messages for one member of a group, by GroupPolicy
  // Messages in `chosen` whose first choice of a member could not be used.
  std::uint64_t drawn_again;
  std::uint64_t bursts;  // received from queues; frames / bursts is the average size of a burst
  std::array<PortCounters, kMaxPorts> port;
};

// The index of the manager thread's counters, which cover the hold queue, host interfaces and
// injected messages.
inline constexpr std::uint32_t kManagerCounters = kMaxWorkers;

enum class PortRole : std::uint8_t { kEdge = 0, kTrunk = 1 };

struct PortInfo {
  std::array<char, 16> name;
  std::array<char, 16> host_interface;
  std::array<char, 32> driver;
  std::array<char, 128> device;
  MacAddress mac;
  PortRole role;
  std::uint8_t source_guard;
  std::uint8_t link_up;
  std::uint8_t dispatch;  // 1: software dispatch, because the port has fewer queues than workers
  std::uint16_t rx_queues;
  std::uint16_t tx_queues;
  std::uint16_t mtu;
  std::uint16_t vlan;
  std::int32_t socket;  // NUMA node; -1: unknown
  std::uint32_t speed_mbps;
  std::uint32_t host_ifindex;  // in the dataplane's network namespace
  std::uint64_t workers;       // bit i is set if worker i serves the port
  std::uint64_t missed;        // received frames that the card or its driver has lost
};

// More about a port, for which PortInfo has no room. All zero in releases up to 0.2.0.
struct PortHealth {
  std::uint64_t rx_nombuf;  // buffers that the driver wanted for its receive queues and did not get
  std::uint64_t resets;     // times that the device asked to be reset
};

// The programs at a local port. All zero for other ports, and in releases up to 0.3.0.
struct LocalPrograms {
  std::uint8_t attached;
  std::uint8_t most;
};

// The dataplane's log. All zero in releases up to 0.3.0.
struct LogInfo {
  std::uint64_t lost;      // lines
  std::uint64_t waits_ns;  // for the line that is being written
};

// The pool of packet buffers that has the fewest free ones. Each NUMA node has a pool, and cannot
// use another's. All zero in releases up to 0.6.0.
struct ScarcestPool {
  std::uint64_t mbufs;
  std::uint64_t mbufs_free;
};

// What a member of a bond does. Only kActive carries frames.
enum class BondState : std::uint8_t {
  kNone = 0,          // there is no such member
  kActive = 1,        // sends and receives
  kStandby = 2,       // active-backup: has a link, and takes over if the active member fails
  kDown = 3,          // has no link
  kNoPartner = 4,     // LACP: has a link, but the other end sends no LACP frames
  kNegotiating = 5,   // LACP: the partner is known, but does not use the link
  kOtherPartner = 6,  // LACP: leads to another switch or group than the bond's other members
  kLooped = 7,        // LACP: receives the bond's own frames
};

// A member of a bond. The partner is the other end of its cable; all zero while LACP knows none.
struct BondMemberInfo {
  BondState state;
  std::uint8_t port;           // index of the bond in StatusRegion::port
  std::uint8_t position;       // in ports[].members
  std::uint8_t partner_state;  // the bits of IEEE 802.1AX
  MacAddress partner_system;
  std::uint16_t partner_priority;
  std::uint16_t partner_key;
  std::uint16_t partner_port;
  std::uint32_t speed_mbps;
  std::uint32_t flags;     // kMemberMissing
  std::uint64_t failures;  // times that it has ceased to be active or on standby
  std::uint64_t received_frames;
  std::uint64_t sent_frames;
};
static_assert(sizeof(BondMemberInfo) == 48);

struct WorkerInfo {
  std::uint16_t core;
  std::uint8_t used;
  std::uint8_t sleeping;
  std::int32_t socket;
  std::uint32_t tid;
};

struct TableInfo {
  std::uint64_t routes;
  std::uint64_t routes_capacity;
  std::uint64_t route_table_bytes;
  std::uint64_t adjacencies;
  std::uint64_t adjacencies_capacity;
  std::uint64_t groups;
  std::uint64_t groups_capacity;
  std::uint64_t grace_pending;  // deleted entries whose slots workers may still be using
  std::uint64_t held;           // messages in the hold queue now
  std::uint64_t hold_capacity;
  std::uint64_t hold_expired;
  std::uint64_t hold_released;
  std::uint64_t commands_applied;  // total of all connections
  std::uint64_t commands_refused;
  std::uint64_t mbufs;  // all pools
  std::uint64_t mbufs_free;
  // The route image. `routes` above is the number of entries in the delta, deletion marks included.
  std::uint64_t image_entries;
  std::uint64_t image_bytes;
  std::uint64_t image_number;   // 0: there is no image
  std::uint64_t image_loading;  // 1: a segment is being copied and checked
  std::uint64_t image_commits;
  std::uint64_t object_refused;  // segments
  std::uint64_t routes_deleted;  // deletion marks in the delta
};

// Members of groups, and the memory of the groups' slots. All zero in release 0.1.0.
struct MemberInfo {
  std::uint64_t members;
  std::uint64_t members_capacity;
  std::uint64_t slot_bytes;
  std::uint64_t slot_bytes_capacity;
};

// How long a worker's thread ran, and how long it could not run because other threads had its core.
// From the kernel, read every second. All zero in release 0.1.0.
struct CoreTime {
  std::uint64_t ran_ns;
  std::uint64_t waited_ns;
};

// How the workers look up routes in the route table.
enum class Lookups : std::uint8_t {
  kUnknown = 0,  // there is no route table yet, or the dataplane is of release 0.1.0 or 0.2.0
  kDirect = 1,   // they read the buckets of rte_hash
  kLibrary = 2,  // they call rte_hash, because its layout is not the expected one; this is slower
};

inline constexpr std::uint64_t kStatusMagic = 0x3154415453434c53;  // "SLCSTAT1"
inline constexpr std::uint32_t kStatusVersion = 2;

struct alignas(4096) StatusRegion {
  std::uint64_t magic;
  std::uint32_t version;
  std::uint32_t bytes;
  std::uint64_t instance;    // random, different for each start of the dataplane
  std::uint64_t started_ns;  // monotonic
  std::uint64_t tsc_hz;
  std::uint32_t pid;
  std::uint16_t ports;
  std::uint16_t workers;
  std::uint8_t huge_pages;
  std::uint8_t adaptive;
  std::uint8_t counts_general;  // 1: PortCounters::general is counted; 0 in releases up to 0.2.0
  Lookups lookups;              // written by the manager with a relaxed store
  std::array<std::uint8_t, 4> reserved;
  std::array<char, 16> hash_implementation;
  TableInfo tables;
  std::array<PortInfo, kMaxPorts> port;
  std::array<WorkerInfo, kMaxWorkers> worker;
  std::array<WorkerCounters, kMaxWorkers + 1> counters;
  // This field replaces padding of release 0.1.0, so the size of the segment has not changed.
  MemberInfo members;
  std::array<CoreTime, kMaxWorkers> core_time;
  std::array<PortHealth, kMaxPorts> port_health;        // by port
  std::array<BondMemberInfo, kMaxPorts> bond_member;    // of all bonds, in no order, with gaps
  std::array<LocalPrograms, kMaxPorts> local_programs;  // by port
  LogInfo log;
  ScarcestPool scarcest_pool;
};
static_assert(sizeof(StatusRegion) == 1'617'920);
static_assert(std::is_trivially_copyable_v<StatusRegion>);

// All code uses add() to write a counter, which only the counter's owner may do, and read() to read
// one.
inline void add(std::uint64_t& counter, std::uint64_t n) noexcept {
  std::atomic_ref ref(counter);
  ref.store(ref.load(std::memory_order_relaxed) + n, std::memory_order_relaxed);
}
inline std::uint64_t read(const std::uint64_t& counter) noexcept {
  return std::atomic_ref(const_cast<std::uint64_t&>(counter)).load(std::memory_order_relaxed);
}

}  // namespace sluice::link
