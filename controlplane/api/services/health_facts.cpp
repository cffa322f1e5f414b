#include "controlplane/api/services/health_facts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/api/jobs/job_link.hpp"
#include "controlplane/api/services/capacities.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/passes_service.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/delivery/rules/rule_manager.hpp"
#include "controlplane/registry/inband.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/next_hop_table.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "controlplane/routing/tables/shared_addresses.hpp"
#include "sluice/link/bond_state.hpp"
#include "sluice/link/nics.hpp"

namespace sluice::controlplane {
namespace facts_of {
namespace {

using health::key_of;
using Sample = health::Trends::Sample;

// Null unless a dataplane runs.
const link::StatusRegion* live_status(const Subsystems& subsystems) {
  return subsystems.link.info().is_live() ? subsystems.link.status() : nullptr;
}

// Calls `visit` with each configured port that has an index, and that index.
void for_each_port(const Subsystems& subsystems, const auto& visit) {
  for (const config::Port& port : subsystems.runtime.config().ports) {
    const std::uint16_t index = subsystems.host.find_port(port.host_interface);
    if (index < kMaxPorts) visit(port, index);
  }
}

bool is_intended(DropReason reason) {
  return reason == DropReason::kForeignMac || reason == DropReason::kShutdown ||
         reason == DropReason::kRule || reason == DropReason::kRuleLimit;
}

std::vector<health::PortAddress> interfaces_down(const Subsystems& subsystems) {
  std::vector<health::PortAddress> down;
  if (!subsystems.runtime.config().router.kernel) return down;
  for_each_port(subsystems, [&](const config::Port& port, std::uint16_t index) {
    if (subsystems.host.ifindex(index) != 0 && !subsystems.host.is_up(index))
      down.push_back({port.name, port.host_interface, {}});
  });
  return down;
}

std::vector<health::PortAddress> missing_addresses(const Subsystems& subsystems) {
  std::vector<health::PortAddress> missing;
  if (!subsystems.runtime.config().router.kernel) return missing;
  for_each_port(subsystems, [&](const config::Port& port, std::uint16_t index) {
    if (!subsystems.host.is_up(index)) return;
    for (const auto& own : port.addresses) {
      if (subsystems.host.addresses(index).contains({own.address, own.length})) continue;
      missing.push_back({port.name, port.host_interface,
                         fmt::format("{}/{}", to_string(own.address), own.length)});
    }
  });
  return missing;
}

std::vector<std::string> missing_members(const Subsystems& subsystems,
                                         const link::StatusRegion& status) {
  std::vector<std::string> missing;
  for_each_port(subsystems, [&](const config::Port& port, std::uint16_t index) {
    for (const link::BondMemberInfo member : status.bond_member) {  // a copy: it may change
      if ((member.flags & link::kMemberMissing) == 0 || member.port != index) continue;
      if (member.position < port.members.size()) missing.push_back(port.members[member.position]);
    }
  });
  return missing;
}

// Leaves out the workers that have never discarded a message of the port.
void sample_overload(const link::StatusRegion& status, const config::Port& port,
                     std::uint16_t index, Sample& to) {
  for (std::uint32_t worker = 0; worker < kMaxWorkers; ++worker) {
    if (status.worker[worker].used == 0) continue;
    const link::PortCounters& own = status.counters[worker].port[index];
    const auto discarded = link::read(own.dropped[std::to_underlying(DropReason::kOverload)]);
    if (discarded == 0) continue;
    const std::string queue = key_of(port.name, std::to_string(status.worker[worker].core));
    to[key_of("discarded", queue)] = discarded;
    to[key_of("frames", queue)] = link::read(own.frames);
  }
}

void sample_port(const link::StatusRegion& status, const config::Port& port, std::uint16_t index,
                 Sample& to) {
  const auto sum = [&](const auto& counter_of) {
    std::uint64_t all = 0;
    for (std::uint32_t block = 0; block <= link::kManagerCounters; ++block) {
      if (block == link::kManagerCounters || status.worker[block].used != 0)
        all += link::read(counter_of(status.counters[block].port[index]));
    }
    return all;
  };
  to["messages"] += sum([](const auto& of) -> auto& { return of.messages; });
  to[key_of("frames", port.name)] = sum([](const auto& of) -> auto& { return of.frames; });
  to[key_of("to_host_dropped", port.name)] =
      sum([](const auto& of) -> auto& { return of.to_host_dropped; });
  to[key_of("missed", port.name)] = link::read(status.port[index].missed);
  to[key_of("sent", port.name)] = sum([](const auto& of) -> auto& { return of.egress_frames; });
  to[key_of("queued", port.name)] = sum([](const auto& of) -> auto& { return of.egress_queued; });
  for (std::uint32_t worker = 0; worker < kMaxWorkers; ++worker) {
    if (status.worker[worker].used == 0) continue;
    const link::PortCounters& own = status.counters[worker].port[index];
    // A worker that has never sent a frame itself may have no transmit queue.
    if (link::read(own.egress_queued) == 0 || link::read(own.egress_frames) == 0) continue;
    const std::string queue = key_of(port.name, std::to_string(status.worker[worker].core));
    to[key_of("sent", queue)] = link::read(own.egress_frames);
    to[key_of("queued", queue)] = link::read(own.egress_queued);
  }
  sample_overload(status, port, index, to);
  for (std::size_t reason = 0; reason < kDropReasons; ++reason) {
    to[key_of("dropped", kDropReasonInfo[reason].label)] +=
        sum([&](const auto& of) -> auto& { return of.dropped[reason]; });
  }
  for (const link::BondMemberInfo member : status.bond_member) {  // a copy: it may change
    if (member.state == link::BondState::kNone || member.port != index) continue;
    if (member.position >= port.members.size()) continue;
    const std::string& device = port.members[member.position];
    to[key_of("failures", device)] = member.failures;
    to[key_of("member_overflows", device)] = member.flags & link::kMemberOverflows;
    to[key_of("member_damaged", device)] = member.flags & link::kMemberReceivesDamaged;
  }
}

void sample_transmitters(const link::NicRegion& nics, const config::Port& port, std::uint16_t index,
                         Sample& to) {
  for (const link::NicSlot& slot : nics.nic) {
    const auto report = link::read_nic(slot, /*with_counters=*/false);
    if (!report || report->info.port != index) continue;
    const link::TransmitterInfo& transmitter = report->info.transmitter;
    const std::string device = key_of(port.name, std::to_string(report->info.position));
    to[key_of("transmitter", device)] = static_cast<std::uint64_t>(transmitter.state);
    to[key_of("stalled_queues", device)] = transmitter.stalled_queues;
    to[key_of("unsent", device)] = transmitter.dropped();
  }
}

void sample_buffers(const link::StatusRegion& status, Sample& to) {
  std::uint64_t mbufs = link::read(status.tables.mbufs);
  std::uint64_t free = link::read(status.tables.mbufs_free);
  if (const auto in_pool = link::read(status.scarcest_pool.mbufs);
      in_pool != 0 && in_pool < mbufs) {
    mbufs = to["pool_mbufs"] = in_pool;
    free = to["pool_mbufs_free"] = link::read(status.scarcest_pool.mbufs_free);
  }
  to["few_buffers"] = free * 20 < mbufs ? 1 : 0;
}

void sample_workers(const link::StatusRegion& status, Sample& to) {
  for (std::uint32_t index = 0; index < kMaxWorkers; ++index) {
    const link::WorkerInfo worker = status.worker[index];
    if (worker.used == 0) continue;
    const std::string core = std::to_string(worker.core);
    // A sleeping worker also wakes up to poll, at least every 100 ms.
    to[key_of("loops", core)] = link::read(status.counters[index].loops);
    to[key_of("waited_ns", core)] = link::read(status.core_time[index].waited_ns);
  }
}

void fill_local_ports(const Subsystems& subsystems, const link::StatusRegion& status,
                      health::Facts& facts) {
  for_each_port(subsystems, [&](const config::Port& port, std::uint16_t index) {
    const link::LocalPrograms programs = status.local_programs[index];
    if (!port.gateway) {
      facts.local_ports.push_back({port.name, programs.attached, programs.most});
      return;
    }
    facts.gateway_ports.push_back({port.name, std::nullopt});
    if (programs.most != 0) facts.gateway_ports.back().attached = programs.attached;
  });
}

// A compilation that is still running is a problem only if messages are rejected in the meantime.
std::string rules_fault(const RuleManager& rules) {
  constexpr unsigned kMostNamed = 5;
  std::string text;
  unsigned count = 0;
  for (const PendingTenant& pending : rules.pending_tenants()) {
    if (pending.failure.empty() && pending.effect != link::RulesEffect::kRejected) continue;
    if (++count <= kMostNamed) text += (text.empty() ? "" : ". ") + describe(pending);
  }
  if (count > kMostNamed)
    text += ". `sluice rule list` shows " + std::to_string(count - kMostNamed) + " more";
  return text;
}

// A standby's first router reports it.
std::vector<std::string> inherited_drains(const Registry& registry) {
  std::vector<std::string> names;
  for (const Id& id : registry.inherited_drains.all()) {
    const Agent& agent = registry.agents().at(registry.agents().find(id));
    if (!agent.waits)
      names.push_back(agent.name_view().empty() ? to_string(id) : std::string(agent.name_view()));
  }
  return names;
}

}  // namespace
}  // namespace facts_of

health::Trends::Sample sample_health(const Subsystems& subsystems) {
  using health::key_of;
  const CredentialCheck& credentials = subsystems.inband.credentials();
  health::Trends::Sample sample;
  sample[key_of("log_lost", "control plane")] = subsystems.runtime.logs_lost();
  sample["accepted"] = subsystems.inband.counters().accepted;
  sample["wrong_times"] = credentials.wrong_times().count;
  sample["ended_passes"] = credentials.refused()[Denial::kPassEnded];
  sample["unsealed"] = credentials.refused()[Denial::kSealNeeded];
  const link::StatusRegion* status = facts_of::live_status(subsystems);
  if (status == nullptr) return sample;
  sample[key_of("log_lost", "dataplane")] = link::read(status->log.lost);
  sample["interface_down"] = facts_of::interfaces_down(subsystems).empty() ? 0 : 1;
  sample["address_missing"] = facts_of::missing_addresses(subsystems).empty() ? 0 : 1;
  sample["no_route"] = subsystems.forwarding.unreachable() == 0 ? 0 : 1;
  facts_of::sample_buffers(*status, sample);
  facts_of::for_each_port(subsystems, [&](const config::Port& port, std::uint16_t index) {
    facts_of::sample_port(*status, port, index, sample);
    if (const link::NicRegion* nics = subsystems.link.nics()) {
      sample[key_of("damaged", port.name)] = link::read(nics->port[index].rx_errors);
      facts_of::sample_transmitters(*nics, port, index, sample);
    }
  });
  facts_of::sample_workers(*status, sample);
  return sample;
}

std::vector<health::Capacity> capacities_of(const Subsystems& subsystems) {
  if (subsystems.selectors == nullptr) return {};
  CapacitySources sources{subsystems.registry, subsystems.tenants, subsystems.capabilities.book(),
                          *subsystems.selectors, subsystems.programmer.name_matches()};
  if (const replication::Replication* exchange = subsystems.cluster.exchange.load()) {
    sources.expression_limit = kMaxSharedExpressions;
    sources.claims = &exchange->claims();
    sources.offers = &exchange->offers();
  }
  return measure_capacities(sources);
}

void fill_facts(const Subsystems& subsystems, health::Facts& facts) {
  facts.agents_ahead_ns = subsystems.inband.credentials().wrong_times().ahead_ns;
  facts.logs.push_back({"control plane", subsystems.runtime.log_waits_ns()});
  list_ending_passes(subsystems.registry, subsystems.tenants, realtime_ns() / kNsPerSecond,
                     facts.ending_passes);
  facts.capacities = capacities_of(subsystems);
  facts.inherited_drains = facts_of::inherited_drains(subsystems.registry);
  for (const config::Tenant& tenant : subsystems.runtime.config().tenants)
    if (tenant.readable_for_rules) facts.readable_for_rules.push_back(tenant.name);
  for (const auto& service : subsystems.capabilities.breaker().services()) {
    if (service.ejected.empty() && service.ejected_elsewhere == 0) continue;
    facts.ejections.push_back(
        {service.tenant, service.address, service.ejected, service.ejected_elsewhere});
  }
  // Without a dataplane, all that follows is only an effect of that.
  const link::StatusRegion* status = facts_of::live_status(subsystems);
  if (status == nullptr) return;
  facts.logs.push_back({"dataplane", link::read(status->log.waits_ns)});
  if (subsystems.jobs != nullptr) facts.jobs = subsystems.jobs->monitor().facts(monotonic_ns());
  facts.missing_members = facts_of::missing_members(subsystems, *status);
  facts.interfaces_down = facts_of::interfaces_down(subsystems);
  facts.missing_addresses = facts_of::missing_addresses(subsystems);
  for (const auto& [port, address] : subsystems.host.failed_gateways())
    facts.dead_next_hops.push_back({port_name(subsystems, port), {}, to_string(address)});
  facts.agents_without_route = subsystems.forwarding.unreachable();
  facts.silent_links = subsystems.next_hops.counts().silent;
  facts_of::fill_local_ports(subsystems, *status, facts);
  facts.members = {"members", link::read(status->members.members),
                   link::read(status->members.members_capacity)};
  facts.rules_fault = facts_of::rules_fault(subsystems.rules);
  for (std::size_t number = 0; number < kDropReasons; ++number) {
    const auto reason = static_cast<DropReason>(number);
    if (facts_of::is_intended(reason)) continue;
    facts.drop_kinds.push_back({std::string(info(reason).label), std::string(info(reason).text),
                                std::string(remedy_for(reason))});
  }
}

}  // namespace sluice::controlplane
