#include "controlplane/api/calls/call_sums.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/base/names.hpp"

namespace sluice::calls {
namespace {

constexpr std::size_t kMostSummed = 1024;  // entries of a list, from all routers

// Null if the map is full.
template <class Map>
typename Map::mapped_type* entry_of(Map& map, const typename Map::key_type& key) {
  return map.size() < kMostSummed || map.contains(key) ? &map[key] : nullptr;
}

auto severity_of(const Incident& incident) {
  return std::tuple(incident.health, incident.episodes, !incident.cause.empty());
}

}  // namespace

void KnownAgents::add(const std::string& router, const stats::Reply& reply) {
  std::size_t seen = 0;
  for (const stats::Agent& told : reply.agents()) {
    if (seen++ == kMostAgentsAsked) break;
    if (told.id().size() != sizeof(Id)) continue;
    Agent& agent = agents[load<Id>(told.id().data())];
    if (!agent.router.empty()) continue;
    agent.name = safe_text(told.name());
    if (!told.gone()) agent.router = router;
    if (told.has_reporting()) agent.reporting = told.reporting();
  }
}

std::string KnownAgents::name_of(const Id& id) const {
  const auto agent = agents.find(id);
  return agent == agents.end() || agent->second.name.empty() ? to_string(id) : agent->second.name;
}

bool KnownAgents::has_gone(const Id& id) const {
  const auto agent = agents.find(id);
  return agent == agents.end() ? is_complete : agent->second.router.empty();
}

ServiceSums::ServiceSums(ServiceKey service) : key(std::move(service)) {
  if (key.kind == ServiceKind::kName) served_by.insert(key.name);
  if (key.kind == ServiceKind::kCapability && check_capability_name(key.name))
    address = load<Big64>(id_of_name(key.name).bytes.data()).get() >> 8;
}

bool ServiceSums::add(const stats::Service& from) {
  const std::string its_tenant = safe_text(from.tenant_name());
  if (tenant_name.empty()) tenant_name = its_tenant;
  if (!its_tenant.empty() && its_tenant != tenant_name) return false;
  if (!member_count && from.has_members()) member_count = from.members();
  for (const std::string& name : from.served_by())
    if (served_by.size() < kMostServedBy) served_by.insert(safe_text(name));
  calls::add(from.calls_per_second(), rates.calls);
  calls::add(from.failed_per_second(), rates.failed);
  calls::add(from.recent(), recent);
  calls::add(from.total(), total);
  calls::add(from.judged(), judged);
  calls::add(from.absences(), absences);
  for (const auto& caller : from.callers())
    if (auto* to = entry_of(callers, safe_text(caller.name()))) calls::add(caller.outcomes(), *to);
  for (const auto& parent : from.parents()) {
    if (auto* to = entry_of(parents, {safe_text(parent.program()), parent.address()}))
      calls::add(parent.outcomes(), *to);
  }
  for (const auto& member : from.called_members()) {
    if (member.id().size() != sizeof(Id)) continue;
    if (auto* to = entry_of(members, load<Id>(member.id().data()))) {
      calls::add(member.outcomes(), *to);
      to->open = std::max<std::uint64_t>(to->open, member.open());
    }
  }
  if (from.has_error_percent())
    error_percent = std::max(error_percent.value_or(0), from.error_percent());
  if (from.has_slow_factor()) slow_factor = std::max(slow_factor.value_or(0), from.slow_factor());
  if (from.has_incident()) {
    stored.push_back({read(from.incident()), from.incident().knows_parents()});
    if (severity_of(stored.back().incident) > severity_of(before)) before = stored.back().incident;
  }
  incident_changed = incident_changed || from.incident_changed();
  reached += from.reached();
  never_served =
      never_served && from.never_served() && from.members() == 0 && from.served_by().empty();
  tool_count = std::max(tool_count, from.tool_count());
  is_job_daemon = is_job_daemon || from.is_job_daemon();
  calls::add(from.circuits(), census);
  details.add(from);
  return true;
}

void ServiceSums::Details::add(const stats::Service& from) {
  if (from.has_jobs() && !jobs) jobs = from.jobs();
  for (const auto& tool : from.tools()) {
    Tool* to = entry_of(tools, safe_text(tool.name()));
    if (to == nullptr) continue;
    calls::add(tool.recent(), to->recent);
    calls::add(tool.total(), to->total);
  }
  const int count = std::min(from.errors_size(), static_cast<int>(kMostErrors));
  errors.insert(errors.end(), from.errors().begin(), from.errors().begin() + count);
  std::ranges::stable_sort(errors, {}, &stats::Service::Error::age_s);
  errors.resize(std::min(errors.size(), kMostErrors));
  for (const auto& step : from.history()) {
    if (step.age() == 0 || step.age() > kHistorySteps) continue;
    Step& to = history[step.age()];
    calls::add(step.calls(), to.sums.calls);
    calls::add(step.failed(), to.sums.failed);
    calls::add(step.taken(), to.taken);
  }
}

bool ServiceSums::has_stored(const Incident& incident) const {
  Incident without_cause = incident;
  without_cause.cause.clear();
  return std::ranges::all_of(stored, [&](const Stored& one) {
    return one.incident == (one.has_cause ? incident : without_cause);
  });
}

void ServiceSums::add_member(const Id& id) {
  entry_of(members, id);
}

}  // namespace sluice::calls
