#include "controlplane/api/jobs/job_monitor.hpp"

#include <algorithm>
#include <map>
#include <string>

#include "sluice/agent/job_protocol.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/expression.hpp"

namespace sluice::controlplane {
namespace job_monitor {
namespace {

constexpr std::uint64_t kSilenceNs = 8 * kNsPerSecond;
constexpr std::uint64_t kGraceNs = 20 * kNsPerSecond;  // for a start, or a standby's takeover

// Returns the service under which calls to this destination are counted.
calls::ServiceKey service_of(const jobs::link::Backlog& backlog) {
  const auto tenant = static_cast<std::uint16_t>(backlog.tenant());
  const std::string& to = backlog.destination();
  if (to.starts_with('@')) {
    if (const auto expression = Expression::parse(to.substr(1)))
      return {tenant, calls::ServiceKind::kCapability, expression->text()};
  }
  if (check_agent_name(to)) return {tenant, calls::ServiceKind::kName, to.substr(0, to.rfind('/'))};
  return {tenant, calls::ServiceKind::kId, std::string(calls::kByIdName)};
}

}  // namespace
}  // namespace job_monitor

void JobMonitor::take(std::uint64_t connection, const jobs::link::Report& report,
                      std::uint64_t now_ns) {
  if (connection_.value_or(connection) != connection && report.role() != jobs::link::Report::ACTIVE)
    return;
  connection_ = connection;
  report_ = report;
  reported_ns_ = now_ns;
  if (!attached_ns_ || report.port_error().empty()) attached_ns_ = now_ns;
  backlogs_.services.clear();
  for (const jobs::link::Backlog& backlog : report.destinations())
    calls::add_jobs(backlog, backlogs_.services[job_monitor::service_of(backlog)]);
}

void JobMonitor::disconnected(std::uint64_t connection) {
  if (connection_ != connection) return;
  connection_.reset();
  report_.Clear();
  backlogs_.services.clear();
}

void JobMonitor::tick(std::uint64_t now_ns) {
  if (now_ns < next_tick_ns_) return;
  next_tick_ns_ = now_ns + kNsPerSecond;
  if (connection_ && now_ns > reported_ns_ + job_monitor::kSilenceNs) disconnected(*connection_);
  std::erase_if(served_ns_,
                [this](const auto& one) { return !has_jobs(calls_.tenants(), one.first); });
  for (const auto& [id, tenant] : calls_.tenants()) {
    if (!tenant.jobs) continue;
    if (!served_ns_.contains(id) || is_served(id)) served_ns_[id] = now_ns;
  }
  if (served_ns_.empty()) attached_ns_.reset();
}

bool JobMonitor::is_served(std::uint16_t tenant, Scope scope) const {
  return calls_.count_members(tenant, jobs::kCapability, id_of_name(jobs::kCapability), scope) != 0;
}

// A daemon that has crashed on this router stays registered until its lease expires.
bool JobMonitor::is_served_elsewhere() const {
  return !connection_ && std::ranges::all_of(calls_.tenants(), [this](const auto& tenant) {
    return !tenant.second.jobs || is_served(tenant.first, Scope::kOtherRouters);
  });
}

health::JobFacts JobMonitor::facts(std::uint64_t now_ns) const {
  health::JobFacts facts;
  if (served_ns_.empty()) return facts;
  if (attached_ns_ && now_ns > *attached_ns_ + job_monitor::kSilenceNs) {
    facts.port_error = report_.port_error();
    facts.has_vanished = facts.port_error.empty();
  }
  for (const auto& [id, served_ns] : served_ns_) {
    if (now_ns > served_ns + job_monitor::kGraceNs && has_jobs(calls_.tenants(), id))
      facts.unserved_tenants.push_back(calls_.tenants().at(id).name);
  }
  facts.store_error = report_.store_error();
  facts.blockage = report_.blockage();
  facts.database_delay_ns = report_.database_delay_ns();
  facts.lost_transactions = report_.lost_transactions();
  facts.is_split = report_.role() == jobs::link::Report::SPLIT;
  facts.nearly_full = report_.nearly_full();
  facts.is_full = report_.is_full();
  for (const jobs::link::Backlog& backlog : report_.tenants()) {
    const auto tenant = calls_.tenants().find(static_cast<std::uint16_t>(backlog.tenant()));
    if (tenant == calls_.tenants().end() || tenant->second.previous_token_key.empty()) continue;
    const std::string& key = tenant->second.previous_token_key;
    const auto open = backlog.open_by_key().find(
        agent::key_id({reinterpret_cast<const std::uint8_t*>(key.data()), key.size()}));
    if (open != backlog.open_by_key().end())
      facts.with_previous_key[tenant->second.name] = open->second;
  }
  std::map<calls::ServiceKey, std::string> obstacles;
  for (const jobs::link::Backlog& backlog : report_.destinations())
    if (backlog.stalled()) obstacles[job_monitor::service_of(backlog)] = backlog.obstacle();
  for (const auto& [key, backlog] : backlogs_.services) {
    if (!served_ns_.contains(key.tenant)) continue;
    facts.services.push_back({key.tenant, key.name, backlog.failed(),
                              backlog.stalled() ? backlog.waiting() : 0, obstacles[key]});
  }
  return facts;
}

}  // namespace sluice::controlplane
