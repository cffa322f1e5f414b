#include "dataplane/pipeline/copies.hpp"

#include <algorithm>
#include <optional>

#include "dataplane/pipeline/choose.hpp"
#include "dataplane/pipeline/next_hop.hpp"
#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/verdicts.hpp"

namespace sluice::dataplane {
namespace {

constexpr std::uint64_t kCountAgainTsc = 1 << 17;  // less than 0.1 ms
constexpr std::uint32_t kShareToKeep = 8;  // an eighth of the buffers stays free for reception

std::uint32_t part_of_id(const Id& id) noexcept {
  return load<std::uint32_t>(id.bytes.data() + 8);
}

Surroundings surroundings(const Lane& lane, const Burst& burst) noexcept {
  return {.tables = *lane.config.tables,
          .state = *burst.state,
          .has_routes = burst.routes != nullptr,
          .usable_ports = burst.usable_ports};
}

// Returns where the copy for this member goes; the adjacency is null if it cannot be sent now.
Target target_of(const Lane& lane, const Burst& burst, const Receiver& to,
                 std::uint16_t udp_bytes) noexcept {
  const MemberTable& members = lane.config.tables->members;
  const Action action = members.at(to.member);
  // The number is from an earlier burst. Unless it is usable, the manager may be writing its id.
  if (action.kind() != ActionKind::kAdjacency) return {};
  if (part_of_id(members.id(to.member)) != to.part_of_id) return {};
  const Adjacency* adjacency = next_hop(surroundings(lane, burst), action.index()).adjacency;
  const bool fits = adjacency != nullptr &&
                    ip_bytes(adjacency->family) + udp_bytes <= AdjacencyTable::mtu(*adjacency);
  return {fits ? adjacency : nullptr, action.udp_port()};
}

}  // namespace

Result<Copies::Memory> Copies::allocate(std::uint32_t limit, std::size_t members, int numa_node) {
  auto first = NodeArray<Receiver>::create(limit, numa_node);
  if (!first) return std::unexpected(std::move(first.error()));
  auto second = NodeArray<Receiver>::create(limit, numa_node);
  if (!second) return std::unexpected(std::move(second.error()));
  auto seen = NodeArray<std::uint32_t>::create(members + 1, numa_node);
  if (!seen) return std::unexpected(std::move(seen.error()));
  auto served = NodeArray<std::uint32_t>::create(kMaxAdjacencies, numa_node);
  if (!served) return std::unexpected(std::move(served.error()));
  return Memory{{std::move(*first), std::move(*second)}, std::move(*seen), std::move(*served)};
}

struct Copies::Gathering {
  const Tables& tables;
  const ForwardingState& state;
  const Envelope& envelope;
  NodeArray<Receiver>& receivers;
  std::uint32_t count = 0;
  std::uint32_t refused = 0;  // members that should get the message, but cannot now
};

// Adds a member to the receivers. Returns false if there are too many members.
bool Copies::add(Gathering& into, std::uint32_t member, Action action) noexcept {
  const Id& id = into.tables.members.id(member);
  if (id == into.envelope.source) return true;
  if (action.kind() != ActionKind::kAdjacency ||
      !into.state.tenants->allowed(into.envelope.tenant.get(), action.tenant())) {
    ++into.refused;
    return true;
  }
  if (is_served(into, action)) return true;
  if (into.count == into.receivers.size()) return false;
  into.receivers[into.count++] = {member, part_of_id(id)};
  return true;
}

// Whether the router already gets the message; if not, records that it gets it now. Another router
// is a member for each tenant of its agents, but delivers a message to all of them.
bool Copies::is_served(const Gathering& into, Action action) noexcept {
  if (action.udp_port() != into.state.message_port) return false;
  const Adjacency& next = into.tables.adjacencies.at(action.index());
  const IpAddress address = address_of(next.destination, next.family);
  if (!into.state.peers->contains(address)) return false;
  return std::exchange(memory_.served[action.index()], number_) == number_;
}

// Whether the pool has enough buffers for copies. Counting the free buffers takes longer than a few
// copies, so it is done only now and then.
bool Copies::has_enough_buffers(const rte_mempool& pool, std::uint64_t now_tsc) noexcept {
  if (now_tsc - counted_tsc_ < kCountAgainTsc) return enough_;
  counted_tsc_ = now_tsc;
  enough_ = rte_mempool_avail_count(&pool) >= pool.size / kShareToKeep;
  return enough_;
}

void Copies::deliver(Lane& lane, const Burst& burst, unsigned i, const Message& message,
                     std::uint32_t group) noexcept {
  ++number_;
  const unsigned spare = 1 - in_use_;
  Gathering found{.tables = *lane.config.tables,
                  .state = *burst.state,
                  .envelope = message.envelope,
                  .receivers = memory_.receivers[spare]};
  const auto is_new = [&](std::uint32_t member) {
    return std::exchange(memory_.seen[member], number_) != number_;
  };
  // A new message does not overtake those that wait. Of one that has to wait, only so many members
  // are looked at as show this.
  const bool busy = burst.waited ? large_.from.message != nullptr : !idle();
  const auto add_one = [&](std::uint32_t member, Action action) {
    return add(found, member, action) && !(busy && found.count > kSlice);
  };
  const bool complete = each_member(found.tables, group, is_new, add_one);
  const bool large = found.count > kSlice;
  if (large && busy) return wait(lane, burst, i, message.envelope.tenant.get());
  if (!complete)
    return drop(lane, burst, i, DropReason::kTooManyMembers, link::TraceStage::kResolve);

  ++lane.tally.replicated;
  lane.tally.copies_dropped += found.refused;
  trace_end(lane, burst, i,
            {.stage = link::TraceStage::kEgress,
             .verdict = link::Verdict::kDeliverSeveral,
             .detail = found.count});
  rte_mbuf* frame = lane.batch.frame[i];
  if (found.count == 0) return rte_pktmbuf_free(frame);  // the sender is the only member
  Job job{.from = begin_copying(burst, frame, lane.batch.parsed(i)),
          .tenant = message.envelope.tenant.get(),
          .count = found.count,
          .receivers = &found.receivers[0]};
  send(lane, burst, job);
  if (!large) return;
  large_ = job;
  in_use_ = spare;
}

// Makes up to kSlice copies. The last copy is the message itself, so it needs no buffer.
void Copies::send(Lane& lane, const Burst& burst, Job& job) noexcept {
  const bool enough = job.count == 1 || has_enough_buffers(*lane.config.mempool, burst.now_tsc);
  const std::uint32_t end = std::min(job.count, job.next + kSlice);
  for (; job.next < end; ++job.next) {
    const bool last = job.next + 1 == job.count;
    Target target = target_of(lane, burst, job.receivers[job.next], job.from.parsed.udp_bytes);
    std::optional<Adjacency> way;
    if (target.adjacency != nullptr) {
      way = way_out(lane.config.tables->adjacencies.ways(), target,
                    frame_start(*job.from.message) + job.from.parsed.envelope_offset(),
                    burst.usable_ports);
      target.adjacency = way ? &*way : nullptr;
    }
    // The message itself was already metered.
    const bool allowed =
        job.next == 0 || !burst.metered || within_rate(lane, burst, job.tenant, 1) != 0;
    if (target.adjacency == nullptr || !allowed || (!last && !enough)) {
      ++lane.tally.copies_dropped;
      if (last) rte_pktmbuf_free(job.from.message);
    } else if (last) {
      last_copy(lane, job.from, target);
    } else {
      copy_to(lane, job.from, target);
    }
  }
}

bool Copies::go_on(Lane& lane, std::uint64_t now_tsc) noexcept {
  if (large_.from.message == nullptr) return false;
  const Burst burst = begin_burst(lane, large_.from.ingress, now_tsc, Arrival::kWaited);
  send(lane, burst, large_);
  if (large_.next == large_.count) large_ = {};
  lane.egress.flush(lane.tally);
  lane.tally.publish(lane.config.counters->port[burst.ingress]);
  return true;
}

void Copies::wait(Lane& lane, const Burst& burst, unsigned i, std::uint16_t tenant) noexcept {
  if (waiting_.refuses(0, tenant))
    return drop(lane, burst, i, DropReason::kEgressFull, link::TraceStage::kEgress);
  trace_end(lane, burst, i,
            {.stage = link::TraceStage::kEgress, .verdict = link::Verdict::kDeliverSeveral});
  rte_mbuf* displaced = waiting_.push(lane.batch.frame[i], 0, tenant);
  if (displaced == nullptr) return;
  const std::uint16_t port = port_of(lane, *displaced);
  if (port < kMaxPorts) {
    link::PortCounters& counters = lane.config.counters->port[port];
    link::add(counters.dropped[static_cast<std::size_t>(DropReason::kEgressFull)], 1);
  }
  rte_pktmbuf_free(displaced);
}

rte_mbuf* Copies::take_waiting() noexcept {
  rte_mbuf* frame = nullptr;
  if (large_.from.message == nullptr) waiting_.pop(waiting_.front(&frame, 1));
  return frame;
}

void Copies::stop(Lane& lane) noexcept {
  if (large_.from.message == nullptr) return;
  link::add(lane.config.counters->port[large_.from.ingress].copies_dropped,
            large_.count - large_.next);
  rte_pktmbuf_free(large_.from.message);
  large_ = {};
}

}  // namespace sluice::dataplane
