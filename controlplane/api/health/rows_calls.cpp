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
  const std::string& name = service.name();
  if (name.starts_with('-') || name.find_first_of("'`") != std::string::npos)
    return fmt::format("sluice service list --tenant {}", service.tenant());
  const bool is_plain = name.find_first_not_of(kPlain) == std::string::npos;
  return fmt::format("sluice service show {0}{1}{0} --tenant {2}", is_plain ? "" : "'", name,
                     service.tenant());
}

void add_services(const Facts& facts, api::ServiceHealth health, std::string_view remedy,
                  Found& found) {
  const auto& services = facts.troubled_services.services();
  for (const api::ServiceRow& service : services) {
    if (service.health() != health) continue;
    const std::string tenant =
        service.tenant_name().empty() ? std::to_string(service.tenant()) : service.tenant_name();
    const std::string callers = failing_callers(service);
    Finding& finding =
        found.add("service " + service.name(),
                  fmt::format("{}{}{} (tenant {})", service.problem(),
                              callers.empty() ? "" : "; called by ", callers, tenant),
                  fmt::format("{}: `{}`", remedy, show_command(service)));
    finding.service = service.name();
    finding.tenant = service.tenant();
    // A caller's typo says nothing about the health of the router or of any service.
    if (service.never_served()) finding.severity = Severity::kNote;
  }
  if (facts.troubled_services.more() && !services.empty() &&
      services.rbegin()->health() == health) {
    Finding& more = found.add("services", "more services have problems", "sluice service list");
    more.service = "(other)";
    if (std::ranges::all_of(services, &api::ServiceRow::never_served))
      more.severity = Severity::kNote;
  }
}

void service_missing(const Facts& facts, Found& found) {
  add_services(facts, api::HEALTH_MISSING,
               "start the service, or correct the name that its callers use", found);
}

void service_failing(const Facts& facts, Found& found) {
  add_services(facts, api::HEALTH_FAILING, "check its recent errors", found);
}

void service_degraded(const Facts& facts, Found& found) {
  add_services(facts, api::HEALTH_DEGRADED, "repair or stop that replica; check its recent errors",
               found);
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
};
// clang-format on

}  // namespace
}  // namespace called

// Posts and cancelled calls are no failures, so all callers count if none has any.
std::string failing_callers(const api::ServiceRow& service) {
  constexpr std::size_t kNamed = 3;
  std::vector<std::string> names;
  const bool takes_all = service.health() == api::HEALTH_MISSING ||
                         std::ranges::none_of(service.callers(), &api::ServiceCaller::failed);
  for (const api::ServiceCaller& caller : service.callers())
    if (caller.failed() != 0 || takes_all) names.push_back(caller.name());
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
