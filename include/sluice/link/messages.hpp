// Commands (control plane to dataplane) and events (back): 64 bytes each, one ring element each,
// fixed layout, no pointers. The receiver validates every field; it answers an invalid command with
// an error event.
//
// Handles: the control plane refers to adjacencies and groups by handles of its own choosing (below
// kMaxAdjacencies / kMaxGroups), which are valid within one sync. The applier maps a handle to a
// slot of its tables by content (port, vlan, destination address; capability id). So a restarted
// control plane that assigns new handles gets the same slots, and routes of the old sync stay valid
// until they are swept.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "sluice/base/ids.hpp"
#include "sluice/link/dead_letter.hpp"
#include "sluice/link/gauge_messages.hpp"
#include "sluice/link/group_messages.hpp"
#include "sluice/link/heartbeat_messages.hpp"
#include "sluice/link/object_messages.hpp"
#include "sluice/link/report_messages.hpp"
#include "sluice/link/rule_messages.hpp"
#include "sluice/route/action.hpp"
#include "sluice/route/adjacency.hpp"
#include "sluice/route/group.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::link {

enum class CommandKind : std::uint8_t {
  kBeginSync = 1,  // starts the sync header.sync_id
  kEndSync = 2,    // the sync is complete: the dataplane is ready
  kSweep = 3,      // removes everything that has another sync id
  kHashKey = 4,    // sets the key of the route table; required before the first route
  kRouterId = 5,
  kRouteSet = 6,
  kRouteDelete = 7,
  kAdjacencySet = 8,
  kAdjacencyState = 9,
  kAdjacencyDelete = 10,
  kGroupBegin = 11,  // redefines a group; followed by n kGroupMember and kGroupCommit
  kGroupMember = 12,
  kGroupCommit = 13,
  kGroupDelete = 14,
  kLocalAddress = 15,  // an address of the router itself
  kPeerAddress = 16,   // an address from which trunk messages are accepted
  kTenantSet = 17,
  kTenantAllow = 18,  // allows or forbids a tenant to address one other tenant
  kTenantDelete = 19,
  kPortSettings = 20,
  kSettings = 21,
  kTraceStart = 22,
  kTraceStop = 23,
  kCountersClear = 24,
  kImageBegin = 25,  // followed by n kImageAdjacency and kObjectCommit (object_messages.hpp)
  kImageAdjacency = 26,
  kObjectCommit = 27,
  kObjectDrop = 28,      // removes the object; for a route image, also all routes that only it has
  kAdjacencyProbe = 29,  // the adjacency leads to a router, which is probed; requires kLinkProbes
  // Groups of any size (group_messages.hpp), if the dataplane has kMemberGroups. They replace
  // kGroupBegin, kGroupMember and kGroupCommit, which an older dataplane needs.
  kMemberSet = 30,
  kMemberState = 31,
  kMemberDelete = 32,
  kGroupDefine = 33,
  kGroupSlots = 34,
  kGroupCount = 35,
  kExplain = 36,        // answered by the event kExplained
  kAdjacencyPair = 37,  // requires kAdjacencyPairs
  kReadGauges = 38,     // answered by the event kGauges; requires kHasGauges
  kAdjacencyWays = 39,  // requires kSeveralWays
  kNameMatch = 40,      // requires kNameMatches
};
inline constexpr std::uint8_t kMaxCommandKind = 40;

struct CommandHeader {
  CommandKind kind;
  std::uint8_t sync_id;
  std::uint16_t reserved;
  std::uint32_t reserved2;
};

struct RouteSet {
  Id id;
  ActionKind kind;  // `handle` is used with kAdjacency and kGroup, not with kUnreachable and kLocal
  std::uint8_t reserved;
  std::uint16_t tenant;
  std::uint32_t handle;
  std::uint16_t udp_port;
};
struct RouteDelete {
  Id id;
};
// Bits of Region::features.
//
// A host may have several adjacencies with different source addresses.
inline constexpr std::uint32_t kSourceVariants = 1;
inline constexpr std::uint32_t kFlagTraces = 2;  // Settings::flagged_per_second has an effect
// The dataplane sends link probes to other routers, and stops using an adjacency whose router no
// longer answers (kAdjacencyProbe, kPeerLink).
inline constexpr std::uint32_t kLinkProbes = 4;
// The dataplane looks groups up under keys of their own (sluice/route/key.hpp), and takes the
// commands of group_messages.hpp.
inline constexpr std::uint32_t kMemberGroups = 8;
// The dataplane takes content rules (ObjectKind::kRules).
inline constexpr std::uint32_t kContentRules = 16;
// The dataplane hands over undelivered messages of tenants with kKeepsDeadLetters, and sends them
// again (dead_letter.hpp).
inline constexpr std::uint32_t kDeadLetters = 32;
// The dataplane takes kAdjacencyPair, and follows up to three backups. It sends messages to other
// routers from flow ports if AdjacencyProbe::flows says so, and accepts such messages.
inline constexpr std::uint32_t kAdjacencyPairs = 64;
// The dataplane takes kAdjacencyWays, and accepts messages to the addresses of all ports on each.
inline constexpr std::uint32_t kSeveralWays = 1024;
// The dataplane tests flow ports, reports the results in PeerLink, and accepts them in
// AdjacencyProbe.
inline constexpr std::uint32_t kFlowTests = 65536;

// Whether messages from all flow ports reach another router.
enum class FlowTest : std::uint8_t { kUnknown, kOpen, kBlocked };

struct AdjacencySet {
  std::uint32_t handle;
  std::uint16_t port;
  std::uint16_t vlan;    // 0: untagged
  AdjacencyState state;  // kUnresolved, kUp or kDown
  Family family;
  MacAddress mac;     // of the next hop; the source MAC is the port's own
  std::uint16_t mtu;  // largest IP packet in bytes; 0: the port's MTU
  // 1: an additional adjacency of the same host with another source address; requires
  // kSourceVariants.
  std::uint16_t variant;
  std::uint32_t backup;                 // handle or kNoIndex
  std::array<std::uint8_t, 16> source;  // IPv4: in the first 4 bytes
  std::array<std::uint8_t, 16> destination;
};
// A neighbour through which a host is reached. The VLAN is that of the port.
struct Way {
  MacAddress mac;
  std::uint8_t port;
  std::uint8_t weight;  // 0: this entry is unused, and so are all after it

  friend bool operator==(const Way&, const Way&) = default;
};
inline constexpr std::size_t kMaxWays = 6;

// For a host to which equal routes lead. Applies to the kAdjacencySet that must follow at once,
// whose port then only identifies the adjacency; without this command, an adjacency has one way.
struct AdjacencyWays {
  std::uint32_t handle;
  std::uint32_t ports;            // bit per port that leads to the host, for source guard; not 0
  std::array<Way, kMaxWays> way;  // those that can be used now, all on these ports
};

struct AdjacencyStateSet {
  std::uint32_t handle;
  AdjacencyState state;
};
struct AdjacencyDelete {
  std::uint32_t handle;
};
// The adjacency is probed until it is deleted. A sweep also ends the probing, unless the current
// sync has sent this command.
struct AdjacencyProbe {
  std::uint32_t handle;
  std::uint32_t dead_after_ms;  // kMinDeadAfterMs .. kMaxDeadAfterMs
  std::uint16_t udp_port;       // the router's message port
  std::uint8_t flows;  // 1: the router accepts messages from any flow port; release 0.1.0: always 0
  FlowTest flow_test;  // as last reported, perhaps by an earlier dataplane; requires kFlowTests
};
// An adjacency for agents that are registered at two routers, or at this one and another. It is
// like `first`, also in its state, but has a backup of its own: `standby`, or another pair with the
// same standby. If `first` leads to a router that falls silent, all messages of such agents take
// the backup at once, and no route has to change.
struct AdjacencyPair {
  std::uint32_t handle;
  std::uint32_t first;  // handles; `first` and `standby` identify the pair
  std::uint32_t standby;
  std::uint32_t backup;
};
inline constexpr std::uint32_t kMinDeadAfterMs = 30;
inline constexpr std::uint32_t kMaxDeadAfterMs = 10'000;
struct GroupBegin {
  Id capability;
  std::uint32_t handle;
  std::uint16_t members;  // number of kGroupMember that follow, at most kMaxGroupMembers
  GroupPolicy policy;
};
struct GroupMember {
  Id id;                    // used for rendezvous hashing, and to exclude the sender itself
  std::uint32_t group;      // handle
  std::uint32_t adjacency;  // handle
  std::uint16_t position;   // 0 .. members-1
  std::uint16_t udp_port;
  std::uint16_t tenant;
  std::uint16_t weight;  // 1 .. 1000
};
struct GroupRef {  // kGroupCommit, kGroupDelete
  std::uint32_t handle;
};
struct LocalAddress {
  IpAddress address;
  std::uint16_t port;
  std::uint8_t present;  // 1: add, 0: remove
};
struct PeerAddress {
  IpAddress address;
  std::uint8_t present;
};
inline constexpr std::uint16_t kKeepsDeadLetters = 1;  // requires kDeadLetters
struct TenantSet {
  std::uint16_t tenant;
  std::uint16_t flags;            // kKeepsDeadLetters
  std::uint32_t burst;            // messages
  std::uint64_t rate_per_second;  // messages; 0: no limit
};
struct TenantAllow {
  std::uint16_t tenant;
  std::uint16_t destination;
  std::uint8_t present;
};
struct TenantRef {
  std::uint16_t tenant;
};
struct PortSettings {
  std::uint16_t port;
  std::uint8_t source_guard;  // 0 or 1
  std::uint8_t routers;  // 1: other routers may be connected to this port; release 0.1.0: always 0
};
struct Settings {
  std::uint32_t hold_per_id;
  std::uint32_t hold_total;
  std::uint32_t hold_ms;
  std::uint32_t negative_cache_ms;
  std::uint32_t notices_per_second;
  std::uint32_t punts_per_second;
  std::uint32_t discoveries_per_second;
  std::uint16_t message_port;
  // Maximum number of messages with the trace flag that are recorded per second and tenant; release
  // 0.1.0: always 0.
  std::uint16_t flagged_per_second;
  HeartbeatSettings heartbeats;  // requires kShortHeartbeats
};
struct TraceStart {
  Id source;            // nil: any
  Id destination;       // nil: any
  std::uint32_t count;  // 1 .. 10000
  std::uint32_t token;  // repeated in every record of this trace
};

struct alignas(8) Command {
  CommandHeader header;
  union Body {
    std::array<std::uint8_t, 56> bytes;
    std::array<std::uint8_t, 16> hash_key;
    Id router_id;
    RouteSet route_set;
    RouteDelete route_delete;
    AdjacencySet adjacency_set;
    AdjacencyStateSet adjacency_state;
    AdjacencyDelete adjacency_delete;
    AdjacencyProbe adjacency_probe;
    AdjacencyPair adjacency_pair;
    AdjacencyWays adjacency_ways;
    GroupBegin group_begin;
    GroupMember group_member;
    GroupRef group;
    LocalAddress local_address;
    PeerAddress peer_address;
    TenantSet tenant_set;
    TenantAllow tenant_allow;
    TenantRef tenant;
    PortSettings port_settings;
    Settings settings;
    TraceStart trace_start;
    ImageBegin image_begin;
    ImageAdjacency image_adjacency;
    ObjectRef image;
    MemberSet member_set;
    MemberStateSet member_state;
    MemberRef member;
    GroupDefine group_define;
    GroupSlots group_slots;
    GroupCount group_count;
    Explain explain;
    ReadGauges read_gauges;
    NameMatch name_match;
  } body;
};
static_assert(sizeof(Command) == 64 && std::is_trivially_copyable_v<Command>);
static_assert(offsetof(Command, body) == 8);
static_assert(sizeof(RouteSet) == 28 && offsetof(RouteSet, handle) == 20);
static_assert(sizeof(AdjacencySet) == 56 && offsetof(AdjacencySet, source) == 24);
static_assert(sizeof(GroupMember) == 32 && offsetof(GroupMember, group) == 16);
static_assert(sizeof(AdjacencyProbe) == 12 && sizeof(AdjacencyPair) == 16);
static_assert(sizeof(TenantSet) == 16 && sizeof(Settings) == 44 && sizeof(TraceStart) == 40);
static_assert(sizeof(PortSettings) == 4 && sizeof(AdjacencyWays) == 56);

enum class EventKind : std::uint8_t {
  kSyncDone = 1,        // count: entries in the route table
  kSweepDone = 2,       // count: entries that were removed
  kCommandRefused = 3,  // a command failed validation or its table is full
  kUnknownDestination = 4,
  kPortCarrier = 5,
  kTraceDone = 6,
  kTableFull = 7,     // rate-limited; not sent for each refused command
  kSourceDenied = 8,  // a source id that is not registered at the sender's address; rate-limited
  kObjectLoaded = 9,  // see object_messages.hpp
  kObjectRefused = 10,
  kObjectDone = 11,
  kPeerLink = 12,  // another router answers again, or does not
  kExplained = 13,
  kRuleCounts = 14,
  kReplayed = 15,  // the answer to a slot of kind kReplay
  kGauges = 16,
};

enum class RefusedReason : std::uint8_t {
  kBadKind = 1,
  kBadField = 2,
  kBadHandle = 3,  // out of range, or not set in this sync
  kWrongSyncId = 4,
  kTableFull = 5,
  kNoHashKey = 6,
  kNotLoaded = 7,  // kImageBegin, kObjectCommit: the dataplane has not loaded the object
};

struct CommandRefused {
  std::uint64_t sequence;  // number of the refused command on this connection, starting at 1
  CommandKind kind;
  RefusedReason reason;
  ObjectKind object;  // of kObjectCommit and kObjectDrop
  std::uint8_t reserved;
  std::uint32_t handle;  // or kNoIndex
  Id id;                 // or nil
};
struct UnknownDestination {
  Id destination;
  Id source;
  std::uint16_t tenant;
  std::uint16_t port;       // ingress
  std::uint8_t capability;  // 1: the destination is a capability id
};
struct PortCarrier {
  std::uint16_t port;
  std::uint8_t up;
  std::uint8_t reserved;
  std::uint32_t speed_mbps;
};
struct SourceDenied {
  Id source;
  IpAddress address;
  std::uint16_t udp_port;
  std::uint16_t port;
  std::uint16_t tenant;
};
enum class PeerLinkState : std::uint8_t {
  kUp = 1,
  kStopping = 2,  // it said that it stops in order, and is not used until its next probe
  kSilent = 3,    // messages do not get through, in one direction at least
};
struct PeerLink {
  IpAddress address;  // of the router
  std::uint16_t port;
  PeerLinkState state;
  std::uint8_t repeated;    // 1: the state has not changed, although `flow_test` may have
  std::uint32_t silent_ms;  // time since the last message from it
  FlowTest flow_test;
  std::array<std::uint8_t, 3> reserved;
};
struct Counted {  // kSyncDone, kSweepDone, kTableFull, kTraceDone (sync_id_or_token is the token)
  std::uint64_t count;
  std::uint32_t sync_id_or_token;
};

struct alignas(8) Event {
  EventKind kind;
  std::array<std::uint8_t, 7> reserved;
  union Body {
    std::array<std::uint8_t, 56> bytes;
    CommandRefused refused;
    UnknownDestination unknown_destination;
    PortCarrier port_carrier;
    SourceDenied source_denied;
    PeerLink peer_link;
    Counted counted;
    ObjectLoaded object_loaded;
    ObjectRefused object_refused;
    ObjectDone object_done;
    Explained explained;
    RuleCounts rule_counts;
    Replayed replayed;
    Gauges gauges;
  } body;
};
static_assert(sizeof(Event) == 64 && std::is_trivially_copyable_v<Event>);
static_assert(sizeof(CommandRefused) == 32 && offsetof(CommandRefused, object) == 10 &&
              sizeof(UnknownDestination) == 38);
static_assert(sizeof(SourceDenied) == 38 && sizeof(Counted) == 16 && sizeof(PeerLink) == 28);

// Slots of 2 KiB that carry messages to the control plane (punt), messages from the control plane
// (inject), and trace records.
enum class SlotKind : std::uint8_t {
  kMessage = 1,
  kTrace = 2,       // TraceRecord; only if Settings::flagged_per_second is 0
  kTimedTrace = 3,  // TimedTrace
  kDeadLetter = 4,  // see dead_letter.hpp
  kReplay = 5,
  kBeats = 6,    // see heartbeat_messages.hpp
  kReports = 7,  // see report_messages.hpp
};

struct SlotHeader {
  std::uint32_t bytes;  // of data
  SlotKind kind;
  Family family;
  std::uint16_t port;  // ingress port of a punt, egress port of an inject
  std::uint16_t vlan;
  MacAddress mac;  // of the neighbour that sent the message (punt) or receives it (inject)
  std::uint16_t local_udp_port;
  std::uint16_t remote_udp_port;
  std::uint32_t detail;       // see dead_letter.hpp and heartbeat_messages.hpp; otherwise 0
  std::uint64_t received_ns;  // wall-clock time; punt only
  IpAddress local;            // the router's address
  IpAddress remote;
};
static_assert(sizeof(SlotHeader) == 64 && offsetof(SlotHeader, local) == 32);

inline constexpr std::size_t kSlotBytes = 2048;
struct alignas(kCacheLineBytes) Slot {
  SlotHeader header;
  std::array<std::uint8_t, kSlotBytes - sizeof(SlotHeader)> data;  // starts with the envelope
};
static_assert(sizeof(Slot) == kSlotBytes && std::is_trivially_copyable_v<Slot>);
static_assert(kBeatsPerSlot * sizeof(Beat) == sizeof(Slot::data));

// The record of one traced message, in Slot::data of a slot of kind kTrace.
enum class TraceStage : std::uint8_t {
  kClassify = 1,
  kResolve = 2,
  kPolice = 3,
  kRewrite = 4,
  kEgress = 5,
  kRules = 6,  // a content rule matched; comes before kResolve
};
inline constexpr std::uint8_t kMaxTraceStage = 6;
enum class Verdict : std::uint8_t {
  kForward = 0,
  kDeliverSeveral = 1,
  kHold = 2,
  kPunt = 3,
  kAnswer = 4,  // answered by this router with an echo reply
  kHost = 5,    // not a message; passed to the kernel
  kDrop = 6,
};
inline constexpr std::uint8_t kMaxVerdict = 6;

struct TraceStep {
  TraceStage stage;
  Verdict verdict;
  std::uint8_t drop_reason;  // a DropReason, if verdict is kDrop
  std::uint8_t reserved;
  // Its meaning depends on the stage. Classify: offset of the header; resolve: index of the
  // adjacency or group; egress: port; rules: position of the rule in its set.
  std::uint32_t detail;
  std::uint64_t action;  // resolve: the bits of the Action
};
static_assert(sizeof(TraceStep) == 16);

inline constexpr std::size_t kTraceBytes = 192;
inline constexpr std::size_t kMaxTraceSteps = 8;
struct TraceRecord {
  std::uint64_t received_ns;  // realtime
  std::uint32_t token;
  std::uint16_t ingress_port;
  std::uint16_t egress_port;  // 0xffff: none
  std::uint16_t worker;
  std::uint16_t frame_bytes;
  std::uint16_t before_bytes;  // number of valid bytes in `before`
  std::uint16_t after_bytes;   // number of valid bytes in `after`; 0 if not forwarded
  std::uint8_t steps;
  std::uint8_t final_verdict;
  std::uint8_t final_reason;
  std::uint8_t reserved[5];
  std::array<TraceStep, kMaxTraceSteps> step;
  std::array<std::uint8_t, kTraceBytes> before;
  std::array<std::uint8_t, kTraceBytes> after;
};
static_assert(sizeof(TraceRecord) == 32 + 128 + 2 * kTraceBytes);
static_assert(std::is_trivially_copyable_v<TraceRecord>);

struct TimedTrace {
  TraceRecord record;  // token 0: recorded only because of the message's trace flag
  // TSC cycles from when the worker received the message's burst to the end of each step.
  std::array<std::uint32_t, kMaxTraceSteps> cycles;
  std::uint16_t tenant;
  std::uint16_t flagged;  // 1: the message has the trace flag, and is within its tenant's limit
};
static_assert(sizeof(TimedTrace) == sizeof(TraceRecord) + 40);  // with 4 bytes of padding
static_assert(std::is_trivially_copyable_v<TimedTrace>);

}  // namespace sluice::link
