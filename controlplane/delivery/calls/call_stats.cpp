#include "controlplane/delivery/calls/call_stats.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "config/config.hpp"
#include "controlplane/delivery/calls/job_backlogs.hpp"
#include "controlplane/delivery/calls/stats_messages.hpp"
#include "controlplane/registry/name_list.hpp"
#include "controlplane/routing/tables/router_members.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/expression.hpp"

namespace sluice::calls {
namespace {

using controlplane::Agent;
using controlplane::AgentKind;
using controlplane::Reporting;

constexpr std::size_t kMostDeparted = 1024;
// For one answer.
constexpr std::size_t kMostCapabilitiesSeen = 4096;
constexpr std::size_t kMostMembersSeen = 256;  // of each service
constexpr std::uint32_t kMostSlotsSeen = 131'072;
constexpr std::size_t kMostQuietSeen = 4096;

constexpr std::size_t kServedBits = std::size_t{1} << 22;

std::size_t served_bit(std::string_view name) {
  return std::hash<std::string_view>()(name) % kServedBits;
}

std::string_view service_of(const Agent& agent) {
  const std::string_view name = agent.name_view();
  return name.empty() ? kUnnamed : name.substr(0, name.rfind('/'));
}

bool is_of(const stats::Question::Ranking& wanted, std::uint16_t tenant) {
  return !wanted.has_tenant() || wanted.tenant() == tenant;
}

bool has_name(const stats::Question::Ranking& wanted, const std::string& name) {
  return wanted.exact() ? name == wanted.prefix() : name.starts_with(wanted.prefix());
}

}  // namespace

CallStats::CallStats(const Parts& parts, controlplane::Time start)
    : parts_(parts),
      table_(
          {.has_members = [this](std::uint16_t tenant, std::string_view name,
                                 const Id& id) { return count_members(tenant, name, id) != 0; },
           .interval_s = [this](std::uint16_t tenant) { return parts_.reports.interval_s(tenant); },
           .thresholds = std::bind_front(&CallStats::thresholds_of, this)},
          start),
      departed_(kMostDeparted),
      served_(kServedBits) {
  parts_.registry.directory.observe(*this);
  parts_.reports.observe(&table_);
}

void CallStats::tick(std::uint64_t now_ns) {
  if (now_ns < next_review_ns_) return;
  next_review_ns_ = now_ns + kNsPerSecond;
  table_.review(now_ns);
}

void CallStats::agent_added(std::uint32_t slot) {
  served_[served_bit(service_of(parts_.registry.agents().at(slot)))] = true;
}

void CallStats::member_added(std::uint32_t capability, std::uint32_t /*slot*/) {
  served_[served_bit(parts_.registry.agents().capabilities().at(capability).name)] = true;
}

void CallStats::member_removed(std::uint32_t /*capability*/, std::uint32_t slot) {
  const Agent& agent = parts_.registry.agents().at(slot);
  if (departed_[last_departed_].id == agent.id) return;
  last_departed_ = (last_departed_ + 1) % kMostDeparted;
  departed_[last_departed_].id = agent.id;
  departed_[last_departed_].name = agent.name_view();
}

std::uint64_t CallStats::count_members(std::uint16_t tenant, std::string_view name, const Id& id,
                                       Scope scope) const {
  const auto serving = controlplane::serving_tenants(parts_.tenants, tenant, name);
  const auto& capabilities = parts_.registry.agents().capabilities();
  std::uint64_t elsewhere = 0;
  if (routers_ != nullptr) {
    routers_->visit(id, [&](const controlplane::RouterMember& far) {
      if (std::ranges::count(serving, far.tenant) != 0) elsewhere += far.agents;
    });
  }
  std::uint64_t here = 0;
  std::uint64_t behind_peers = 0;
  if (const std::uint32_t known = capabilities.find(id); known != kNoIndex) {
    for (const std::uint16_t owner : serving) {
      if (const auto* list = capabilities.at(known).find(false, owner)) here += list->agents;
      if (const auto* list = capabilities.at(known).find(true, owner)) behind_peers += list->agents;
    }
  }
  if (scope == Scope::kOtherRouters) here = 0;
  return here + std::max(elsewhere, behind_peers);  // a configured peer may be in the cluster, too
}

// An entry for the tenant overrides one for all tenants.
Thresholds CallStats::thresholds_of(std::uint16_t tenant, std::string_view capability) const {
  Thresholds found;
  if (parts_.configured == nullptr) return found;
  for (const config::Capability& entry : *parts_.configured) {
    if (entry.address != capability || entry.tenant.value_or(tenant) != tenant) continue;
    found = {entry.error_percent, entry.slow_factor};
    if (entry.tenant) break;
  }
  return found;
}

void CallStats::store_incidents(const stats::Question& question, std::uint32_t now_s) {
  for (const stats::Incident& incident : question.incidents()) {
    const auto key = read(incident.key());
    if (ServiceCalls* calls = key ? table_.find(key->tenant, key->kind, key->name) : nullptr) {
      Incident told = read(incident);
      // A router of an earlier release can neither set a cause nor remove that of a lasting
      // problem.
      if (!incident.knows_parents() && told.health != Health::kIdle)
        told.cause = calls->incident.cause;
      calls->incident = std::move(told);
      calls->incident_s = now_s;
    }
  }
}

std::string CallStats::answer(const std::string& question, std::uint64_t now_ns) {
  stats::Question asked;
  if (!asked.ParseFromString(question)) return {};
  const std::uint32_t now_s = table_.seconds(now_ns);
  stats::Reply reply;
  store_incidents(asked, now_s);
  // Each status and each scrape, at any router, asks for suspects.
  if (asked.has_ranking() && (!asked.ranking().suspects() || table_.has_suspects())) {
    table_.review(now_ns);
    rank(asked.ranking(), now_s, reply);
  }
  if (asked.coverage()) describe_coverage(asked.ranking(), *reply.mutable_coverage());
  const std::size_t most = asked.deep() ? 1 : kMostServicesAsked;
  for (const stats::Key& told : asked.services()) {
    if (static_cast<std::size_t>(reply.services_size()) == most) break;
    stats::Service& service = *reply.add_services();
    const auto key = read(told);
    if (!key) continue;
    if (const auto tenant = parts_.tenants.find(key->tenant); tenant != parts_.tenants.end())
      service.set_tenant_name(tenant->second.name);
    const ServiceCalls* calls = table_.find(key->tenant, key->kind, key->name);
    if (calls != nullptr) write(*calls, now_s, asked.deep(), service);
    service.set_never_served(!served_[served_bit(key->name)] &&
                             (calls == nullptr || !calls->was_served));
    service.set_is_job_daemon(controlplane::reserves(parts_.tenants, key->tenant, key->name));
    if (jobs_ != nullptr && jobs_->services.contains(*key))
      *service.mutable_jobs() = jobs_->services.at(*key);
    if (key->kind != ServiceKind::kCapability) continue;
    describe_members(*key, asked.deep(), service, reply);
    if (asked.circuits() && parts_.census) {
      if (const auto address = Expression::parse(key->name))
        write(parts_.census({address->id(), key->tenant}), *service.mutable_circuits());
    }
    const Thresholds own = thresholds_of(key->tenant, key->name);
    if (own.error_percent != Thresholds().error_percent)
      service.set_error_percent(own.error_percent);
    if (own.slow_factor != Thresholds().slow_factor) service.set_slow_factor(own.slow_factor);
  }
  name_agents(asked, reply);
  return reply.SerializeAsString();
}

void CallStats::rank(const stats::Question::Ranking& wanted, std::uint32_t now_s,
                     stats::Reply& to) const {
  std::vector<Rank> ranks;
  table_.for_each([&](std::uint16_t tenant, ServiceKind kind, const std::string& name,
                      const ServiceCalls& calls) {
    if (!is_of(wanted, tenant) || !has_name(wanted, name)) return;
    if (calls.is_suspect(now_s)) {
      // Failures that are over must not push present ones, or incidents, out of a full list.
      constexpr std::uint64_t kIncidentWeight = 1000;
      const RecentOutcomes recent = calls.recent(calls.judged(), now_s);
      const std::uint64_t weight =
          (recent.is_fresh ? recent.minute.errors() + recent.minute.abandoned : 0) +
          (calls.incident.health == Health::kIdle ? 0 : kIncidentWeight);
      ranks.push_back({{tenant, kind, name}, true, weight});
    } else if (!wanted.suspects()) {
      ranks.push_back({{tenant, kind, name}, false, calls.counts().recent_calls(now_s)});
    }
  });
  const bool has_unseen = !wanted.suspects() && add_uncalled(wanted, ranks);
  if (!wanted.suspects() && jobs_ != nullptr) add_job_destinations(wanted, ranks);
  to.set_more(keep_first(ranks, std::min<std::size_t>(wanted.most(), kMostRanks)) || has_unseen);
  for (const Rank& rank : ranks) {
    stats::Rank& told = *to.add_ranks();
    write(rank.key, *told.mutable_key());
    told.set_suspect(rank.is_suspect);
    told.set_calls(rank.calls);
  }
}

// Adds the capabilities with members here that have no row. Returns whether there are more.
bool CallStats::add_uncalled(const stats::Question::Ranking& wanted,
                             std::vector<Rank>& ranks) const {
  const std::size_t askers = wanted.has_tenant() ? 1 : parts_.tenants.size() + 1;
  const std::size_t most_seen = std::max<std::size_t>(kMostCapabilitiesSeen / askers, 1);
  bool has_more = false;
  for (const auto& entry : parts_.tenants) {
    const std::uint16_t tenant = entry.first;
    if (!is_of(wanted, tenant)) continue;
    std::size_t seen = 0;
    const auto visit = [&](const controlplane::Capability& capability) {
      const std::string& name = capability.name;
      if (!has_name(wanted, name)) return false;
      has_more = has_more || seen == most_seen;
      if (seen++ == most_seen) return false;
      if (!controlplane::is_trait(name) &&
          !controlplane::hides(parts_.tenants, tenant, name, wanted.prefix()) &&
          table_.find(tenant, ServiceKind::kCapability, name) == nullptr) {
        ranks.push_back({{tenant, ServiceKind::kCapability, name}, false, 0});
      }
      return true;
    };
    parts_.registry.agents().capabilities().for_each_of_tenant(tenant, wanted.prefix(), visit);
  }
  return has_more;
}

void CallStats::add_job_destinations(const stats::Question::Ranking& wanted,
                                     std::vector<Rank>& ranks) const {
  std::set<ServiceKey> missing;
  for (const auto& [key, backlog] : jobs_->services)
    if (is_of(wanted, key.tenant) && has_name(wanted, key.name)) missing.insert(key);
  for (const Rank& rank : ranks)
    missing.erase(rank.key);
  for (const ServiceKey& key : missing)
    ranks.push_back({key, false, 0});
}

void CallStats::describe_members(const ServiceKey& key, bool deep, stats::Service& service,
                                 stats::Reply& to) const {
  const auto expression = Expression::parse(key.name);
  if (!expression) return;
  const controlplane::AgentTable& agents = parts_.registry.agents();
  std::set<std::string_view> services;
  std::size_t seen = 0;
  const auto visit = [&](std::uint32_t slot) {
    if (services.size() < kMostServedBy) services.insert(service_of(agents.at(slot)));
    if (deep && seen < kMostMembers) add_agent(slot, to);
    return ++seen < kMostMembersSeen;
  };
  const bool is_single = check_capability_name(key.name).has_value();
  if (is_single && parts_.tenants.contains(key.tenant))
    service.set_members(count_members(key.tenant, key.name, expression->id()));
  const auto serving =
      controlplane::serving_tenants(parts_.tenants, key.tenant, expression->text());
  if (serving.empty()) return;
  if (!is_single) {
    if (parts_.expressions != nullptr)
      parts_.expressions->for_each_agent(expression->id(), serving, visit);
  } else if (const auto known = agents.capabilities().find(expression->id()); known != kNoIndex) {
    agents.for_each_member(known, serving, visit);
  }
  for (const std::string_view name : services)
    service.add_served_by(std::string(name));
}

void CallStats::add_agent(std::uint32_t slot, stats::Reply& to) const {
  const Agent& agent = parts_.registry.agents().at(slot);
  if (agent.waits) return;  // its first router tells of it
  stats::Agent& told = *to.add_agents();
  told.set_id(bytes_of(agent.id));
  told.set_name(std::string(agent.name_view()));
  const Reporting reporting = parts_.reports.reporting(slot);
  if (agent.kind != AgentKind::kPeer && reporting != Reporting::kUnknown)
    told.set_reporting(reporting == Reporting::kYes);
}

void CallStats::name_agents(const stats::Question& question, stats::Reply& to) const {
  std::set<Id> unknown;
  std::size_t seen = 0;
  for (const std::string& bytes : question.agents()) {
    if (seen++ == kMostAgentsAsked) break;
    if (bytes.size() != sizeof(Id)) continue;
    const Id id = load<Id>(bytes.data());
    if (const std::uint32_t slot = parts_.registry.agents().find(id); slot != kNoIndex) {
      add_agent(slot, to);
    } else {
      unknown.insert(id);
    }
  }
  if (unknown.empty()) return;
  for (const Departed& departed : departed_) {
    if (departed.name.empty() || unknown.erase(departed.id) == 0) continue;
    stats::Agent& told = *to.add_agents();
    told.set_id(bytes_of(departed.id));
    told.set_name(departed.name);
    told.set_gone(true);
  }
}

// In a large fleet, the services that do not report are those of its first agents.
void CallStats::describe_coverage(const stats::Question::Ranking& wanted,
                                  stats::Coverage& to) const {
  to.set_reports_refused(parts_.reports.counters().malformed);
  std::uint64_t quiet_agents = 0;
  for (const auto& [tenant, info] : parts_.tenants) {
    if (!is_of(wanted, tenant)) continue;
    to.set_calls_without_row(to.calls_without_row() + table_.calls_without_row().of(tenant));
    quiet_agents += parts_.reports.count(tenant, Reporting::kNo);
  }
  const controlplane::AgentTable& agents = parts_.registry.agents();
  std::map<std::pair<std::uint16_t, std::string_view>, std::uint64_t> quiet;
  const std::uint32_t end = std::min(agents.slots_end(), kMostSlotsSeen);
  std::uint64_t left = std::min<std::uint64_t>(quiet_agents, kMostQuietSeen);
  for (std::uint32_t slot = 0; slot < end && left != 0; ++slot) {
    const Agent& agent = agents.at(slot);
    if (agent.kind != AgentKind::kRegistered || !is_of(wanted, agent.tenant)) continue;
    if (parts_.reports.reporting(slot) != Reporting::kNo) continue;
    --left;
    if (agent.waits) {
      --quiet_agents;  // its first router counts it
    } else {
      ++quiet[{agent.tenant, service_of(agent)}];
    }
  }
  to.set_not_reporting(quiet_agents);
  std::vector<std::pair<std::pair<std::uint16_t, std::string_view>, std::uint64_t>> largest(
      quiet.begin(), quiet.end());
  std::ranges::stable_sort(largest, std::greater(), [](const auto& one) { return one.second; });
  largest.resize(std::min(largest.size(), kMostQuiet));
  for (const auto& [service, count] : largest) {
    auto& told = *to.add_quiet();
    told.set_tenant(service.first);
    told.set_name(std::string(service.second));
    told.set_agents(count);
  }
}

}  // namespace sluice::calls
