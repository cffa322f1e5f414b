// The state that one worker needs to process messages: the current batch, egress, limits, caches,
// and the tables it reads. The stages are functions that take a Lane. Each worker has a Lane of its
// own, which is created on the main thread before the worker starts.
#pragma once

#include <rte_mempool.h>

#include <cstdint>
#include <vector>

#include "dataplane/obs/trace_recorder.hpp"
#include "dataplane/pipeline/batch.hpp"
#include "dataplane/pipeline/clock.hpp"
#include "dataplane/pipeline/copies.hpp"
#include "dataplane/pipeline/decide.hpp"
#include "dataplane/pipeline/egress.hpp"
#include "dataplane/pipeline/match_plain.hpp"
#include "dataplane/pipeline/meter.hpp"
#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/pipeline/rewrite_plain.hpp"
#include "dataplane/pipeline/tally.hpp"
#include "dataplane/pipeline/triage.hpp"
#include "dataplane/pipeline/turn.hpp"
#include "dataplane/table/negative_cache.hpp"
#include "dataplane/table/route_cache.hpp"
#include "dataplane/table/router_limits.hpp"
#include "dataplane/table/tables.hpp"
#include "sluice/base/fair_share.hpp"
#include "sluice/hash/siphash.hpp"

namespace sluice::dataplane {

class ActiveRules;

// Where the frames of a burst come from.
enum class Arrival : std::uint8_t {
  kQueue,       // one of this worker's receive queues
  kDispatched,  // another worker, which received and counted them
  kReleased,    // the hold queue, or copies made by content rules; they were counted when received
  kWaited,      // messages to all members that waited for another one (copies.hpp)
};

// The values that stay the same during one burst. Pointers to tables are loaded here, once per
// burst.
struct Burst {
  const ForwardingState* state = nullptr;
  const Routes* routes = nullptr;      // null: no route table yet
  const TraceFilter* trace = nullptr;  // null: off
  const ActiveRules* rules = nullptr;  // null: no content rules, or they do not apply here
  const PortForwarding* port = nullptr;
  std::uint16_t ingress = 0;  // port index
  bool trunk = false;
  bool guard = false;         // source ids must be looked up and checked
  bool metered = false;       // some tenant has a rate limit, which this port enforces
  bool extra_checks = false;  // the port is a trunk or metered
  bool counted = false;       // frames and bytes have already been counted
  bool released = false;      // from the hold queue, so they were already metered
  bool waited = false;        // messages have already been counted, too
  std::uint64_t now_tsc = 0;
  std::uint64_t now_ns = 0;        // since the Unix epoch
  std::uint32_t usable_ports = 0;  // Egress::usable_ports()
  bool hears_routers = false;      // signs of life of other routers are expected on this port
};

// The large arrays of a lane.
struct LaneMemory {
  NodeArray<SharedMeter> tenants;
  NodeArray<Turn> turns;
  NodeArray<RouteCache::Set> routes;
  Copies::Memory copies;
  NodeArray<ClassShare> dispatch_rings;

  // Fails with kExhausted.
  static Result<LaneMemory> allocate(const PipelineConfig& config);
};

// A worker's state for the requests and short heartbeats of agents (requests.cpp).
struct RequestDesk {
  struct Told {
    std::uint16_t tenant = 0;
    std::uint16_t second = 0;  // the low bits of the time; 0: never
  };

  FairShare ring;  // of PipelineExits::to_control
  SipKey ticket_key;
  SipKey report_key;
  bool has_lost = false;  // heartbeats, of which the control plane has not been told
  std::array<Told, link::kBeatClasses> drops{};  // the last that the control plane was told of
};

struct Lane {
  Lane(const PipelineConfig& config, LaneMemory memory);

  // Applies the settings of a new snapshot, including the rate limits.
  // Called only when the snapshot has changed.
  void adopt(const ForwardingState& state) noexcept;

  PipelineConfig config;
  Batch batch{};
  Tally tally;
  Egress egress;
  // The ingress port of the burst whose frames and counts are still in `egress` and `tally`, or
  // kNoPort.
  std::uint16_t kept_port = kNoPort;
  WallClock clock;

  // The snapshot whose settings were applied last. Only compared, never dereferenced, because it
  // may have been freed. Reset regularly, because a new snapshot can get the same address.
  const void* adopted_state = nullptr;
  std::uint32_t ports_with_pattern = 0;  // A port's bit is set while its plain_pattern is valid.
  std::array<PlainPattern, kMaxPorts> plain_pattern;
  NoFrame no_frame;
  NegativeCacheTimes hold_times;
  NodeArray<SharedMeter> tenants;  // indexed by the tenant's dense index
  NegativeCache negative;
  RouteCache route_cache;
  Turns turns;
  QuickRandom candidate_random;  // for the second member of the policy kLeast
  Copies group_copies;
  std::uint32_t slots_left = kMostSearched;  // see Draws
  TraceRecorder trace;

  std::array<rte_mbuf*, kMaxBurst> for_host;
  unsigned for_host_count = 0;
  std::array<rte_mbuf*, kMaxBurst> copies;  // made by content rules; they are sent after the burst
  unsigned copy_count = 0;
  bool manager_has_work = false;
  unsigned quiet_frames = 0;  // see Pipeline::take_quiet()

  // Who has how much of the rings to other threads.
  FairShare host_ring;
  FairShare hold_ring;
  FairShare loads_ring;
  FairShare denied_ring;
  NodeArray<ClassShare> dispatch_rings;  // by worker
  std::uint32_t most_to_hold;            // entries of the ring, each of which keeps a buffer
  RouterLimits& limits;
  // Last, so that they do not lie between the cache lines that every burst uses.
  FairRate dead_letters;
  RequestDesk desk;
  SenderAudit audit;
};

// Returns the index of the port on which a frame was received, or kNoPort if the port table does
// not contain this port.
inline std::uint16_t port_of(const Lane& lane, const rte_mbuf& frame) noexcept {
  return frame.port < kMaxPorts ? load_index(lane.config.ports->index_of_dpdk_port[frame.port])
                                : kNoPort;
}

inline Reception reception_of(const ForwardingState& state, const PortTable& ports,
                              std::uint16_t port, std::uint64_t now_ns) noexcept {
  return {.local = {state.port[port].local.data(), state.port[port].local_count},
          .mac = ports.port[port].mac,
          .message_port = state.message_port,
          .vlan = ports.port[port].vlan,
          .now_ns = now_ns};
}

// Prepares a burst from `port`: loads the pointers to the tables and all other values that stay the
// same.
Burst begin_burst(Lane& lane, std::uint16_t port, std::uint64_t now_tsc, Arrival arrival) noexcept;

}  // namespace sluice::dataplane
