#include "tests/unit/controlplane/api/health/alert_rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <regex>
#include <set>
#include <vector>

#include "controlplane/api/health/table.hpp"

namespace sluice::health {
namespace alerting {
namespace {

using Rows = std::vector<Row>;  // the rows that share one alert

// Returns a YAML member whose value is a single-quoted scalar, folded at spaces.
std::string member(std::size_t indent, std::string_view key, const std::string& value) {
  constexpr std::size_t kColumns = 120;
  std::string rest = fmt::format("{:{}}{}: '{}'", "", indent, key,
                                 std::regex_replace(value, std::regex("'"), "''"));
  std::string lines;
  while (rest.size() > kColumns) {
    const std::size_t end = rest.rfind(' ', kColumns);
    lines += rest.substr(0, end) + '\n';
    rest.replace(0, end + 1, indent + 2, ' ');
  }
  return lines + rest + '\n';
}

std::string joined(const Rows& rows, std::string_view Row::* field, std::string_view separator) {
  std::string text(rows[0].*field);
  for (std::size_t i = 1; i < rows.size(); ++i)
    if (rows[i].*field != rows[i - 1].*field) text.append(separator).append(rows[i].*field);
  return text;
}

bool is_about_services(const Row& row) {
  return std::ranges::count(call_rows(), row.name, &Row::name) != 0;
}

// The label `problem` is removed where a change of the row must not restart the alert.
std::string condition(const Rows& rows, std::string_view metric) {
  const Alert& alert = rows[0].alert;
  std::string series = fmt::format("{}{{problem{}\"{}\"}}", metric, rows.size() > 1 ? "=~" : "=",
                                   joined(rows, &Row::name, "|"));
  if (alert.bridges_gaps) series = fmt::format("max_over_time({}[1m])", series);
  if (rows.size() > 1 || !alert.labels.empty())
    series = fmt::format("max without (problem, level) ({})", series);
  return series + " > 0";
}

// The terms with more labels come first. The last one also works for routers of release 0.4.0.
std::string expression(const Rows& rows) {
  const Alert& alert = rows[0].alert;
  if (is_about_services(rows[0]))
    return fmt::format(
        "max by (job, tenant, service) ({} unless ignoring (problem) "
        "sluice_service_problems{{problem=\"service_affected\"}})",
        condition(rows, "sluice_service_problems"));
  std::string terms = alert.labels.empty() ? "" : condition(rows, "sluice_health_problem_details");
  if (!alert.also.empty()) terms += fmt::format("{}({})", terms.empty() ? "" : " or ", alert.also);
  if (!terms.empty()) terms += " or on (job, instance) ";
  terms += condition(rows, "sluice_health_problems");
  return alert.is_cluster_wide ? fmt::format("count by (job, {}) ({})", alert.labels, terms)
                               : terms;
}

std::string subject(const Row& row) {
  if (is_about_services(row)) return "{{ $labels.service }}";
  std::string parts = std::regex_replace(std::string(row.alert.labels), std::regex(R"(\w+)"),
                                         "$& {{ $$labels.$& }}");
  if (row.alert.is_cluster_wide) return parts;
  return "{{ $labels.instance }}" + (parts.empty() ? "" : ", " + parts);
}

// An alert for several problems needs one sentence that covers them all.
std::string summary(const Rows& rows) {
  const std::map<std::string_view, std::string_view> shared = {
      {"SluiceNearAgentLimits",
       "The router is at or near its limit for agents, heartbeats or requests"},
      {"SluiceServiceFailing", "Too many calls to the service fail or hang"},
      {"SluiceServiceDegraded", "A replica is much less reliable or slower than the others"},
      {"SluiceDataplaneNotReady", "The dataplane is not ready"},
      {"SluiceTableNearlyFull", "The table is at least 90 % full"}};
  return std::string(rows.size() == 1 ? rows[0].meaning : shared.at(rows[0].alert.name));
}

std::string rule(const Rows& rows) {
  const Row& first = rows[0];
  const Alert& alert = first.alert;
  std::string description =
      fmt::format("Run `sluice status` on {} router.",
                  alert.is_cluster_wide || is_about_services(first) ? "any" : "the");
  if (joined(rows, &Row::remedy, "") == first.remedy)
    description += fmt::format(" Remedy: {}.", first.remedy);
  if (!alert.also.empty())
    description += fmt::format(" This alert also fires if {}.", alert.also_when);
  return fmt::format(
      "      - alert: {}\n{}        for: {}\n        labels: {{severity: {}}}\n"
      "        annotations:\n{}{}",
      alert.name, member(8, "expr", expression(rows)), alert.after,
      alert.is_critical || first.severity == Severity::kStops ? "critical" : "warning",
      member(10, "summary", subject(first) + ": " + summary(rows)),
      member(10, "description", description));
}

}  // namespace
}  // namespace alerting

std::string alert_rules() {
  std::string rules;
  std::set<std::string_view> names;
  for (const Row& row : all_rows()) {
    if (row.alert.name.empty() || !names.insert(row.alert.name).second) continue;
    alerting::Rows rows = all_rows();
    std::erase_if(rows, [&](const Row& other) { return other.alert.name != row.alert.name; });
    rules += alerting::rule(rows);
  }
  return rules;
}

}  // namespace sluice::health
