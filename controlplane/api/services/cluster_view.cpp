#include "controlplane/api/services/cluster_view.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "config/load/router_endpoints.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/cluster/membership/join_trial.hpp"
#include "controlplane/cluster/membership/seeds.hpp"
#include "controlplane/cluster/replication/audit.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"

namespace sluice::controlplane {
namespace {

using membership::EventKind;
using membership::MemberState;

// Adds the problems that this router itself has.
void add_own_findings(const config::Config& config, bool exchanges, std::vector<std::string>& to) {
  if (config.cluster.sync_port == 0) {
    to.emplace_back("this router does not exchange agents; see cluster.sync-port");
  } else if (!exchanges) {
    to.push_back(
        fmt::format("this router does not exchange agents, because it could not listen on TCP port "
                    "{}; free the port or change cluster.sync-port, then restart "
                    "sluice-controlplane",
                    config.cluster.sync_port));
  } else if (std::ranges::none_of(config.ports, &config::Port::routers)) {
    to.emplace_back(
        "no port of this router is marked for other routers; set 'routers: true' for the port that "
        "leads to them, then run 'sluice config reload'");
  }
}

// Whether an entry of cluster.join is this router: all routers may have the same list.
bool is_self(const std::string& entry, const config::Config& config,
             const std::vector<membership::ClusterMember>& members) {
  const auto target = membership::parse_join_target(entry, membership::kDefaultPort);
  const auto self = std::ranges::find_if(members, &membership::ClusterMember::self);
  if (!target || self == members.end()) return false;
  const auto address = parse_ip(target->host);
  if (!address) return target->host == self->name && target->port == self->address.port;
  const Endpoint endpoint{*address, target->port};
  if (endpoint == self->address || endpoint == config.cluster.bind) return true;
  const auto own =
      config::cluster_endpoints(config.cluster, config.ports, config::host_addresses());
  return std::ranges::find(own, endpoint) != own.end();
}

}  // namespace

std::string why_not_joined(const std::string& endpoint, std::string_view why) {
  if (membership::is_refusal(why)) {
    return fmt::format("{} rejects this router: the two routers have different keys or labels",
                       endpoint);
  }
  return fmt::format("no answer from {}: {}", endpoint, why);
}

std::vector<std::string> why_alone(ControlThread& control, const Subsystems& subsystems,
                                   membership::Membership& cluster) {
  const auto is_other = [](const membership::ClusterMember& member) {
    return !member.self && member.router && member.state == MemberState::kAlive;
  };
  const auto members = cluster.members();
  if (std::ranges::any_of(members, is_other)) return {};
  const auto join = control.run([&] {
    const config::Config& config = subsystems.runtime.config();
    auto others = config.cluster.join;
    std::erase_if(others,
                  [&](const std::string& entry) { return is_self(entry, config, members); });
    return others;
  });
  if (join.empty()) return {};
  std::map<std::string, std::string> failed;  // the latest reason, by endpoint
  for (const auto& [sequence, time_ns, event] : cluster.events_after(0, 0)) {
    if (event.kind == EventKind::kJoinFailed) failed[to_string(event.address)] = event.reason;
    if (event.kind == EventKind::kJoinDone) failed.erase(to_string(event.address));
  }
  std::vector<std::string> reasons;
  for (const auto& [endpoint, why] : failed)
    reasons.push_back(why_not_joined(endpoint, why));
  if (reasons.empty()) {
    reasons.push_back(fmt::format("no other router has answered yet at {}", fmt::join(join, ", ")));
  }
  return reasons;
}

std::optional<ClusterView> view_cluster(ControlThread& control, const Subsystems& subsystems) {
  auto* const cluster = subsystems.cluster.member.load();
  if (cluster == nullptr) return std::nullopt;
  const auto* const exchange = subsystems.cluster.exchange.load();
  ClusterView view;
  view.findings = why_alone(control, subsystems, *cluster);
  control.run([&] {
    add_own_findings(subsystems.runtime.config(), exchange != nullptr, view.findings);
    if (exchange != nullptr) view.fleet = exchange->status();
  });
  const replication::Audit audit(view.fleet);
  for (const auto& finding : audit.findings())
    view.findings.push_back(finding.text);
  view.notes = audit.notes();
  return view;
}

void add_other_routers(ControlThread& control, const Subsystems& subsystems, ClusterView& view) {
  const auto found = find_findings_elsewhere(control, subsystems);
  const auto name = control.run([&] { return subsystems.runtime.config().router.name; });
  for (const auto& text : replication::Audit(view.fleet).only_elsewhere(found.answers, name))
    view.findings.push_back(text);
  for (const std::string& router : found.silent)
    view.notes.push_back(router +
                         ": it is busy or too old to report its findings; run the check there");
}

}  // namespace sluice::controlplane
