#include "controlplane/api/metrics/calls.hpp"

#include <limits>
#include <string>
#include <utility>

namespace sluice::controlplane {
namespace called {
namespace {

// Bounds are the powers of two from 64 us to 36 min, which are also bounds of the reports' buckets.
constexpr std::size_t kFirstBound = time_bucket(64);
constexpr std::size_t kLastBound = time_bucket(std::uint64_t{1} << 31);
constexpr std::size_t kBucketsPerBound = 4;
constexpr std::array<const char*, calls::kServiceKinds> kKinds = {"capability", "name", "id",
                                                                  "other"};

prometheus::MetricFamily histograms(const char* name, const char* help) {
  return {name, help, prometheus::MetricType::Histogram, {}};
}

void add_times(const Histogram<std::uint64_t>& times, const Labels& labels,
               prometheus::MetricFamily& to) {
  prometheus::ClientMetric& metric = to.metric.emplace_back();
  metric.label = labels;
  std::uint64_t count = 0;
  std::size_t next = 0;
  const auto add_below = [&](std::size_t bound, double seconds) {
    for (; next < times.counts.size() && times.first + next < bound; ++next)
      count += times.counts[next];
    metric.histogram.bucket.push_back({count, seconds});
  };
  for (std::size_t bound = kFirstBound; bound <= kLastBound; bound += kBucketsPerBound)
    add_below(bound, static_cast<double>(bucket_begin_us(bound)) / 1e6);
  add_below(kTimeBuckets, std::numeric_limits<double>::infinity());
  metric.histogram.sample_count = count;
  metric.histogram.sample_sum = static_cast<double>(times.sum_us) / 1e6;
}

template <class Label, std::size_t Size>
void add_counts(const std::array<std::uint64_t, Size>& counts, const char* label, Labels labels,
                Family& to) {
  labels.push_back({label, {}});
  for (std::size_t index = 0; index < Size; ++index) {
    labels.back().value = to_string(static_cast<Label>(index));
    to.add(static_cast<double>(counts[index]), labels);
  }
}

void collect_services(const CallMetrics& figures, Families& families) {
  Family all("sluice_service_calls_total", "Finished calls made by this router's agents",
             Kind::kCounter);
  Family failed("sluice_service_failed_calls_total", "Calls that failed or were cancelled",
                Kind::kCounter);
  Family errors(
      "sluice_service_errors_total",
      "Failures that are the service's fault, including those of handlers of one-way messages",
      Kind::kCounter);
  Family caller_faults(
      "sluice_service_caller_faults_total",
      "Failures that are the caller's fault: codes 400 to 499, denied and too large",
      Kind::kCounter);
  auto waited = histograms("sluice_service_waited_seconds", "Time until a replica accepted a call");
  auto taken = histograms("sluice_service_taken_seconds", "Duration of a call");
  for (const calls::Exported& row : figures.rows) {
    if (!row.tool.empty()) continue;
    const Labels labels{{"tenant", std::to_string(row.tenant)},
                        {"service", row.name},
                        {"kind", kKinds[static_cast<std::size_t>(row.kind)]}};
    add_counts<CallKind>(row.total.calls, "call", labels, all);
    add_counts<CallFailure>(row.total.failed, "reason", labels, failed);
    errors.add(static_cast<double>(row.total.errors()), labels);
    caller_faults.add(static_cast<double>(row.total.caller_faults), labels);
    add_times(row.total.waited, labels, waited);
    add_times(row.total.taken, labels, taken);
  }
  all.into(families);
  failed.into(families);
  errors.into(families);
  caller_faults.into(families);
  families.push_back(std::move(waited));
  families.push_back(std::move(taken));
}

void collect_tools(const CallMetrics& figures, Families& families) {
  Family all("sluice_service_tool_calls_total",
             "Calls of MCP tools, which also count for their service", Kind::kCounter);
  Family failed("sluice_service_tool_failed_calls_total", "Calls that failed or were cancelled",
                Kind::kCounter);
  auto taken = histograms("sluice_service_tool_taken_seconds", "Duration of a tool call");
  for (const calls::Exported& row : figures.rows) {
    if (row.tool.empty()) continue;
    const Labels labels{{"tenant", std::to_string(row.tenant)},
                        {"service", row.name},
                        {"kind", kKinds[static_cast<std::size_t>(row.kind)]},
                        {"tool", row.tool}};
    all.add(static_cast<double>(row.total.all_calls()), labels);
    add_counts<CallFailure>(row.total.failed, "reason", labels, failed);
    add_times(row.total.taken, labels, taken);
  }
  all.into(families);
  failed.into(families);
  families.push_back(std::move(taken));
}

void collect_reports(const CallMetrics& figures, Families& families) {
  Family agents("sluice_service_caller_agents",
                "Registered agents by whether they report their calls", Kind::kGauge);
  Family without_row("sluice_service_calls_without_row_total",
                     "Calls that are not tracked by destination because a table was full",
                     Kind::kCounter);
  for (const auto& [number, own] : figures.tenants) {
    const std::string tenant = std::to_string(number);
    agents.add(static_cast<double>(own.reporting), {{"tenant", tenant}, {"reports", "yes"}});
    agents.add(static_cast<double>(own.not_reporting), {{"tenant", tenant}, {"reports", "no"}});
    without_row.add(static_cast<double>(own.calls_without_row), {{"tenant", tenant}});
  }
  agents.into(families);
  without_row.into(families);
  Family reports("sluice_service_reports_total", "Call reports received from callers, by outcome",
                 Kind::kCounter);
  const ReportCounters& counters = figures.reports;
  for (const auto& [result, count] :
       {std::pair("taken", counters.taken), std::pair("repeated", counters.repeated),
        std::pair("malformed", counters.malformed), std::pair("limited", counters.limited),
        std::pair("unregistered", counters.unregistered)}) {
    reports.add(static_cast<double>(count), {{"result", result}});
  }
  reports.into(families);
}

void collect_circuits(const CallMetrics& figures, Families& families) {
  Family ejected("sluice_service_ejected_replicas",
                 "Replicas of this router that the circuit breaker keeps out of rotation",
                 Kind::kGauge);
  Family ejections("sluice_service_ejections_total",
                   "Ejections of this router's replicas, including those after a failed trial",
                   Kind::kCounter);
  for (const GuardedService& service : figures.guarded) {
    const Labels labels{{"tenant", std::to_string(service.tenant)}, {"service", service.address}};
    ejected.add(static_cast<double>(service.ejected.size()), labels);
    ejections.add(static_cast<double>(service.ejections), labels);
  }
  ejected.into(families);
  ejections.into(families);
}

}  // namespace
}  // namespace called

CallMetrics copy_calls(const calls::CallStats& stats) {
  CallMetrics figures{stats.table().exported(), {}, stats.reports().counters()};
  for (const auto& [tenant, info] : stats.tenants()) {
    figures.tenants[tenant] = {stats.reports().count(tenant, Reporting::kYes),
                               stats.reports().count(tenant, Reporting::kNo),
                               stats.table().calls_without_row().of(tenant)};
  }
  return figures;
}

void NewSeries::start_at_zero(CallMetrics& figures) {
  constexpr unsigned kZeroScrapes = 2;  // Prometheus servers often run in pairs.
  std::map<Key, unsigned> present;
  for (calls::Exported& row : figures.rows) {
    Key key{row.tenant, row.kind, row.name, row.tool};
    const unsigned scrapes = was_scraped_ ? scrapes_[key] : kZeroScrapes;
    if (scrapes < kZeroScrapes) row.total = {};
    present.emplace(std::move(key), std::min(scrapes + 1, kZeroScrapes));
  }
  scrapes_ = std::move(present);
  was_scraped_ = true;
}

Families collect_calls(const CallMetrics& figures) {
  Families families;
  called::collect_services(figures, families);
  called::collect_tools(figures, families);
  called::collect_reports(figures, families);
  called::collect_circuits(figures, families);
  return families;
}

}  // namespace sluice::controlplane
