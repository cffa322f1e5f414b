// The order of a load test's page, and the explanations of its labels.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "dataplane/loadtest/overload.hpp"
#include "dataplane/loadtest/report.hpp"
#include "dataplane/loadtest/terms.hpp"

namespace sluice::loadtest::page_test {
namespace {

Outcome trial_at(double rate) {
  Outcome trial{.rate = rate, .seconds = 1, .wanted = 1, .sent = 1, .received = 1};
  ClassResult& result = *(trial.of_kind[0][1] = std::make_unique<ClassResult>());
  result.sent = 1;
  result.order.add(0);
  result.latency_ns.add(7000);
  return trial;
}

Report full_report() {
  Report report{.method = {.overload = true}};
  Series& series = report.series.emplace_back();
  series.rates = {{"pdr", 0.005, 1000, 0}, {"ndr", 0, 1000, 0}};
  series.trials.push_back(trial_at(1000));
  series.latencies.push_back(trial_at(100));
  series.overloads.push_back({3, trial_at(3000)});
  series.workers.resize(2);
  return report;
}

TEST(LoadTestPage, TheChartsComeBeforeTheMethod) {
  const std::string page = to_page(full_report());
  ASSERT_TRUE(page.contains("<svg"));
  for (const char* heading : {">Terms</h2>", ">What was tested</h2>", ">How</h2>"}) {
    ASSERT_TRUE(page.contains(heading));
    EXPECT_LT(page.rfind("</svg>"), page.find(heading)) << heading;
  }
}

TEST(LoadTestPage, EveryColumnIsExplained) {
  const Report report = full_report();
  const std::string page = to_page(report);
  const auto terms_at = page.find(">Terms</h2>");
  const std::string terms = page.substr(terms_at, page.find(">What was tested<") - terms_at);
  std::string names = ", ";
  for (const auto& [name, meaning] : terms_in(page))
    if (terms.contains("<th>" + name + "</th>")) names += name + ", ";
  const Series& series = report.series[0];
  for (const Table& table : {rate_table(report), overload_table(report), latency_table(series),
                             trial_table(series, report.method), worker_table(report)}) {
    for (std::string heading : table.headings) {
      if (heading.starts_with('>')) heading.erase(0, 1);
      if (heading.starts_with("Class ")) heading = "Class";
      if (heading == size_text(series)) heading = "Frames";
      EXPECT_TRUE(names.contains(", " + heading + ", ")) << heading;
    }
  }
  EXPECT_FALSE(terms.contains("Pktgen")) << "the page does not use that term";
}

}  // namespace
}  // namespace sluice::loadtest::page_test
