// Rows for services, by the calls that their callers report at any router.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/table.hpp"

namespace sluice::health {
namespace called {
namespace {

// Agents choose the name, and an operator pastes the command into a shell.
std::string show_command(const api::ServiceRow& service) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._:=-";
  const std::string& name = service.affected_by().empty() ? service.name() : service.affected_by();
  if (name.starts_with('-') || name.find_first_of("'`") != std::string::npos)
    return fmt::format("sluice service list --tenant {}", service.tenant());
  const bool is_plain = name.find_first_not_of(kPlain) == std::string::npos;
  return fmt::format("sluice service show {0}{1}{0} --tenant {2}", is_plain ? "" : "'", name,
                     service.tenant());
}

constexpr std::string_view kAffected = "service_affected";

std::string_view row_of(const api::ServiceRow& service) {
  return service.affected_by().empty() ? problem_name(service) : kAffected;
}

Finding& add_service(const api::ServiceRow& service, std::string_view text, std::string_view remedy,
                     Found& found) {
  const std::string tenant =
      service.tenant_name().empty() ? std::to_string(service.tenant()) : service.tenant_name();
  Finding& finding =
      found.add("service " + service.name(), fmt::format("{} (tenant {})", text, tenant),
                fmt::format("{}: `{}`", remedy, show_command(service)));
  finding.service = service.name();
  finding.tenant = service.tenant();
  return finding;
}

void add_services(const Facts& facts, std::string_view name, std::string_view remedy,
                  Found& found) {
  const auto& services = facts.troubled_services.services();
  for (const api::ServiceRow& service : services) {
    if (row_of(service) != name) continue;
    const std::string callers = failing_callers(service);
    Finding& finding =
        add_service(service, service.problem() + (callers.empty() ? "" : "; called by ") + callers,
                    remedy, found);
    // A caller's typo says nothing about the health of the router or of any service.
    if (service.never_served() || service.partial()) finding.severity = Severity::kNote;
    if (problem_name(service) == name) continue;
    // An affected service that fails most calls keeps its own problem, which follows all causes.
    finding.name = problem_name(service);
    finding.severity = Severity::kHarms;
    add_service(service, "is affected by " + service.affected_by(), remedy, found);
  }
  if (facts.troubled_services.more() && !services.empty() && row_of(*services.rbegin()) == name) {
    Finding& more = found.add("services", "more services have problems", "sluice service list");
    more.service = "(other)";
    if (std::ranges::all_of(services, &api::ServiceRow::never_served))
      more.severity = Severity::kNote;
  }
}

void service_missing(const Facts& facts, Found& found) {
  add_services(facts, "service_missing",
               "start the service, or correct the name that its callers use", found);
}

void service_failing(const Facts& facts, Found& found) {
  add_services(facts, "service_failing", "check its recent errors", found);
}

void service_degraded(const Facts& facts, Found& found) {
  add_services(facts, "service_degraded", "repair or stop that replica; check its recent errors",
               found);
}

void service_impaired(const Facts& facts, Found& found) {
  add_services(facts, "service_impaired", "check its recent errors", found);
}

void replica_impaired(const Facts& facts, Found& found) {
  add_services(facts, "replica_impaired", "repair or stop that replica", found);
}

void service_affected(const Facts& facts, Found& found) {
  add_services(facts, kAffected, "fix the service that it depends on first", found);
}

void replica_ejected(const Facts& facts, Found& found) {
  constexpr std::size_t kNamed = 3;
  for (const Ejection& ejection : facts.ejections) {
    std::vector<std::string> parts = ejection.replicas;
    if (parts.size() > kNamed) {
      parts[kNamed] = fmt::format("{} more", parts.size() - kNamed);
      parts.resize(kNamed + 1);
    }
    if (ejection.elsewhere != 0)
      parts.push_back(fmt::format("{} at other routers", ejection.elsewhere));
    Finding& finding = found.add(
        "service " + ejection.service,
        fmt::format("the circuit breaker keeps failing replicas out of rotation: {} (tenant {})",
                    fmt::join(parts, ", "), ejection.tenant),
        fmt::format("repair or stop them; see their names and errors: `sluice service show '{}' "
                    "--tenant {}`",
                    ejection.service, ejection.tenant));
    finding.service = ejection.service;
    finding.tenant = ejection.tenant;
  }
}

// clang-format off
constexpr Row kRows[] = {
    {"service_missing", Severity::kHarms, {"SluiceServiceMissing"},
     "A service is being called but has no replica. If it never had one, the level is note",
     "start the service; `sluice service list` names it and its callers", service_missing},
    {"service_failing", Severity::kHarms, {"SluiceServiceFailing"},
     "Most calls to a service fail",
     "`sluice service show NAME` shows its recent errors", service_failing},
    {"service_degraded", Severity::kHarms, {"SluiceServiceDegraded"},
     "One of several replicas of a service fails most of its calls",
     "`sluice service show NAME` names the replica", service_degraded},
    {"service_impaired", Severity::kNote, {"SluiceServiceFailing"},
     "The error rate of a service is above its threshold, or its handlers hang",
     "`sluice service show NAME` shows its recent errors", service_impaired},
    {"replica_impaired", Severity::kNote, {"SluiceServiceDegraded"},
     "A replica hangs, is much slower than the others, or has many more errors",
     "`sluice service show NAME` names the replica", replica_impaired},
    {"replica_ejected", Severity::kNote, {"SluiceReplicaEjected"},
     "The circuit breaker keeps a failing replica out of rotation",
     "`sluice capability members NAME` names the replica or its router", replica_ejected},
    {kAffected, Severity::kNote, {},
     "A service is unhealthy because of a problem of a service that it calls",
     "fix the deeper service, which is listed first", service_affected},
};
// clang-format on

}  // namespace
}  // namespace called

std::string_view problem_name(const api::ServiceRow& service) {
  if (service.health() == api::HEALTH_MISSING) return "service_missing";
  const bool is_failing = service.health() == api::HEALTH_FAILING;
  if (!service.partial()) return is_failing ? "service_failing" : "service_degraded";
  if (!service.affected_by().empty()) return called::kAffected;
  return is_failing ? "service_impaired" : "replica_impaired";
}

bool is_impairment(const Finding& finding) {
  return finding.name == "service_impaired" || finding.name == "replica_impaired";
}

// Posts and cancelled calls are no failures, so all callers count if none has any.
std::string failing_callers(const api::ServiceRow& service) {
  constexpr std::size_t kNamed = 3;
  std::vector<std::string> names;
  const bool takes_all = service.health() == api::HEALTH_MISSING ||
                         std::ranges::none_of(service.callers(), &api::ServiceCaller::errors);
  for (const api::ServiceCaller& caller : service.callers())
    if (caller.errors() != 0 || takes_all) names.push_back(caller.name());
  if (names.size() > kNamed) {
    names[kNamed] = fmt::format("and {} more", names.size() - kNamed);
    names.resize(kNamed + 1);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

std::span<const Row> call_rows() {
  return called::kRows;
}

}  // namespace sluice::health
