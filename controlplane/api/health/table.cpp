#include "controlplane/api/health/table.hpp"

#include <algorithm>
#include <array>
#include <cstddef>

#include "sluice.pb.h"
#include "sluice/base/utf8.hpp"

namespace sluice::health {
namespace {

constexpr std::array<std::string_view, 4> kSeverityWords = {"fail", "warn", "note", "pass"};

}  // namespace

std::string_view word_of(Severity severity) noexcept {
  return kSeverityWords[static_cast<std::size_t>(severity)];
}

// Of equally severe findings, causes should come before their effects.
const std::vector<Row>& all_rows() {
  static const std::vector<Row> kAll = [] {
    std::vector<Row> rows;
    for (const auto part : {machine_rows(), network_rows(), service_rows(), agent_rows(),
                            call_rows(), job_rows(), dataplane_rows()})
      rows.insert(rows.end(), part.begin(), part.end());
    return rows;
  }();
  return kAll;
}

Findings find_problems(const Facts& facts) {
  Findings all;
  for (const Row& row : all_rows()) {
    Found found(row, all);
    row.find(facts, found);
  }
  std::ranges::stable_sort(all, {}, &Finding::severity);
  return all;
}

void set_problems(const Findings& findings, api::StatusReply& status) {
  status.clear_problems();
  for (const Finding& finding : findings) {
    api::Problem& problem = *status.add_problems();
    problem.set_severity(std::string(word_of(finding.severity)));
    problem.set_check(finding.check);
    problem.set_message(without_controls(finding.message));  // a field must be UTF-8
    problem.set_remedy(without_controls(finding.remedy));
    problem.set_name(finding.name);
    problem.set_service(finding.service);
    problem.set_tenant(finding.tenant);
  }
}

Findings problems_in(const api::StatusReply& status) {
  Findings found;
  for (const api::Problem& problem : status.problems()) {
    Severity severity = Severity::kHarms;  // also for a word of a later release
    for (const Severity other : {Severity::kStops, Severity::kNote})
      if (problem.severity() == word_of(other)) severity = other;
    found.push_back({severity, problem.check(), problem.message(), problem.remedy(), problem.name(),
                     problem.service(), problem.tenant()});
  }
  return found;
}

}  // namespace sluice::health
