#include "dataplane/pipeline/lane.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "dataplane/pipeline/dead_letter.hpp"
#include "sluice/route/ticket.hpp"

namespace sluice::dataplane {
namespace {

constexpr std::size_t kUsualTenants = 1024;

// A flood of messages to unknown ids fills the rings of all workers to the manager. Together they
// keep an eighth of the buffers, so that reception goes on, but each has room for some bursts.
std::uint32_t room_to_hold(const PipelineConfig& config) noexcept {
  constexpr std::uint32_t kLeast = 1024;
  return std::max(config.mempool->size / (8U * config.workers), kLeast);
}

HashKey key_of(std::uint64_t seed) noexcept {
  HashKey key{};
  std::memcpy(key.bytes.data(), &seed, sizeof seed);
  return key;
}

}  // namespace

Result<LaneMemory> LaneMemory::allocate(const PipelineConfig& config) {
  auto meters = NodeArray<SharedMeter>::create(std::size_t{1} << 16, config.socket);
  if (!meters) return fail(std::move(meters.error()), "tenant meters of a worker");
  auto turns = Turns::allocate(config.socket);
  if (!turns) return fail(std::move(turns.error()), "a worker's next members in all groups");
  auto routes = RouteCache::allocate(config.socket);
  if (!routes) return fail(std::move(routes.error()), "a worker's route cache");
  auto copies = Copies::allocate(config.copies, config.tables->members.capacity(), config.socket);
  if (!copies) return fail(std::move(copies.error()), "a worker's lists of receivers");
  auto shares = NodeArray<ClassShare>::create(kMaxWorkers, config.socket);
  if (!shares) return fail(std::move(shares.error()), "a worker's shares of its rings");
  shares->populate(config.workers);
  routes->populate(routes->size());
  turns->populate(kTurnCacheBytes / sizeof(Turn));
  meters->populate(kUsualTenants);
  return LaneMemory{std::move(*meters), std::move(*turns), std::move(*routes), std::move(*copies),
                    std::move(*shares)};
}

Lane::Lane(const PipelineConfig& lane_config, LaneMemory memory)
    : config(lane_config),
      egress(*config.ports, config.egress, *config.counters),
      clock(config.tsc_hz),
      tenants(std::move(memory.tenants)),
      negative(NegativeCache::kDefaultEntries, key_of(config.seed)),
      route_cache(std::move(memory.routes), config.seed),
      turns(std::move(memory.turns), config.tables->group_slots, config.worker),
      candidate_random(config.seed + config.worker),
      group_copies(std::move(memory.copies)),
      trace(config.exits.trace),
      dispatch_rings(std::move(memory.dispatch_rings)),
      most_to_hold(room_to_hold(config)),
      limits(config.tables->rate_limits()),
      audit(~config.seed) {
  dead_letters.set(kDeadLetterLimit.rate_per_second, kDeadLetterLimit.burst, config.tsc_hz);
}

void Lane::adopt(const ForwardingState& state) noexcept {
  adopted_state = &state;
  const link::Settings& settings = state.settings;
  ports_with_pattern = 0;
  const std::uint64_t tsc_per_ms = config.tsc_hz / 1000;
  hold_times = {.hold_tsc = settings.hold_ms * tsc_per_ms,
                .negative_tsc = settings.negative_cache_ms * tsc_per_ms,
                .hold_per_id = settings.hold_per_id};
  limits.configure(settings, config.tsc_hz);
  desk.ticket_key = ticket_key(state.secrets);
  desk.report_key = report_key(desk.ticket_key);
}

Burst begin_burst(Lane& lane, std::uint16_t port, std::uint64_t now_tsc, Arrival arrival) noexcept {
  const Tables& tables = *lane.config.tables;
  lane.slots_left = kMostSearched;
  lane.route_cache.follow(tables.changes);  // before the routes are loaded
  Burst burst;
  // Each load pairs with the release store with which the applier published the object.
  burst.state = tables.forwarding.load(std::memory_order_acquire);
  burst.routes = tables.routes.load(std::memory_order_acquire);
  burst.trace = tables.trace.load(std::memory_order_acquire);
  if (burst.state != lane.adopted_state) [[unlikely]]
    lane.adopt(*burst.state);
  // The manager may be describing any port that the workers have not been given yet.
  if (const std::uint32_t bit = std::uint32_t{1} << port; (lane.ports_with_pattern & bit) == 0)
      [[unlikely]] {
    lane.plain_pattern[port] =
        PlainPattern(reception_of(*burst.state, *lane.config.ports, port, 0));
    lane.ports_with_pattern |= bit;
  }
  burst.port = &burst.state->port[port];
  burst.ingress = port;
  burst.trunk = burst.port->role == link::PortRole::kTrunk;
  burst.guard = !burst.trunk && burst.port->source_guard;
  burst.counted = arrival != Arrival::kQueue;
  burst.released = arrival == Arrival::kReleased;
  burst.waited = arrival == Arrival::kWaited;
  burst.metered = !burst.trunk && !burst.released && burst.state->tenants->limited();
  burst.extra_checks = burst.trunk || burst.metered;
  if (!burst.trunk && !burst.waited) burst.rules = tables.rules.load(std::memory_order_acquire);
  burst.now_tsc = now_tsc;
  burst.now_ns = lane.clock.ns(now_tsc);
  burst.usable_ports = lane.egress.usable_ports();
  burst.hears_routers = !burst.released && (burst.state->peers->ports() >> port & 1) != 0;
  return burst;
}

}  // namespace sluice::dataplane
