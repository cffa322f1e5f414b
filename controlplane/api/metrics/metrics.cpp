#include "controlplane/api/metrics/metrics.hpp"

#include <fmt/format.h>
#include <prometheus/collectable.h>
#include <prometheus/exposer.h>
#include <prometheus/metric_family.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <exception>
#include <iterator>
#include <map>
#include <tuple>

#include "config/os/missing_address.hpp"
#include "controlplane/api/jobs/job_monitor.hpp"
#include "controlplane/api/metrics/calls.hpp"
#include "controlplane/api/metrics/cluster.hpp"
#include "controlplane/api/metrics/credentials.hpp"
#include "controlplane/api/metrics/dataplane.hpp"
#include "controlplane/api/metrics/dead_letters.hpp"
#include "controlplane/api/metrics/exchange.hpp"
#include "controlplane/api/metrics/family.hpp"
#include "controlplane/api/metrics/jobs.hpp"
#include "controlplane/api/metrics/nics.hpp"
#include "controlplane/api/metrics/rules.hpp"
#include "controlplane/api/metrics/selectors.hpp"
#include "controlplane/api/metrics/table.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

Family capacity_ratios(const std::vector<health::Capacity>& capacities) {
  std::map<std::string_view, double> highest;
  for (const health::Capacity& one : capacities)
    highest[one.table] = std::max(highest[one.table], one.ratio());
  Family ratios(
      "sluice_capacity_used_ratio",
      "Part of a quota or of a table that is needed, for the router or its fullest tenant",
      Kind::kGauge);
  for (const auto& [table, ratio] : highest)
    ratios.add(ratio, {{"table", std::string(table)}});
  return ratios;
}

}  // namespace

std::vector<prometheus::MetricFamily> collect_metrics(const MetricSources& sources) {
  Families families;
  for (const auto& row : kOwnRows) {
    Family family(row.name, row.help, row.kind);
    family.add(row.value(sources));
    family.into(families);
  }
  Family agents("sluice_registry_agents", "Known agents, by origin", Kind::kGauge);
  for (const auto kind : {AgentKind::kStatic, AgentKind::kRegistered, AgentKind::kPeer}) {
    const auto count = sources.registry.agents().counts().of(kind);
    agents.add(static_cast<double>(count), {{"origin", std::string(to_string(kind))}});
  }
  agents.into(families);
  if (sources.capacities) capacity_ratios(sources.capacities()).into(families);
  collect_credentials(sources, families);
  collect_rules(sources.rules, families);
  if (sources.jobs != nullptr) collect_jobs(sources.jobs->report(), families);
  if (sources.selectors != nullptr) collect_selectors(*sources.selectors, families);
  if (const auto* status = sources.link.status()) {
    auto more = collect_dataplane(*status, sources.ports, sources.link.info().is_live());
    std::move(more.begin(), more.end(), std::back_inserter(families));
    if (const auto* nics = sources.link.nics())
      collect_nics(*nics, *status, sources.ports, sources.link.info().is_live(), families);
  }
  if (sources.dead_letters != nullptr) {
    auto more = collect_dead_letters(*sources.dead_letters);
    std::move(more.begin(), more.end(), std::back_inserter(families));
  }
  return families;
}

namespace {

Family problem_details(const health::Findings& problems) {
  Family details(
      "sluice_health_problem_details",
      "Current problems by the part that they concern; each has only the labels that apply",
      Kind::kGauge);
  std::map<Labels, double> counts;
  for (const health::Finding& problem : problems) {
    if (problem.labels.empty()) continue;
    Labels labels{{"problem", problem.name}};
    for (const auto& [name, value] : problem.labels)
      labels.push_back({name, value});
    ++counts[labels];
  }
  for (const auto& [labels, count] : counts)
    details.add(count, labels);
  return details;
}

}  // namespace

std::vector<prometheus::MetricFamily> collect_problems(const health::Findings& problems) {
  Family family("sluice_health_problems", "Problems that `sluice status` shows, by their name",
                Kind::kGauge);
  for (const health::Row& row : health::all_rows()) {
    family.add(static_cast<double>(std::ranges::count(problems, row.name, &health::Finding::name)),
               {{"problem", std::string(row.name)}, {"level", std::string(word_of(row.severity))}});
  }
  Family services(
      "sluice_service_problems",
      "Problems of services, by service name; identical on all routers, except for jobs",
      Kind::kGauge);
  // A capability and a service that is called by name can have one name.
  std::map<std::tuple<std::string, std::uint32_t, std::string>, double> by_service;
  for (const health::Finding& problem : problems)
    if (!problem.service.empty()) ++by_service[{problem.name, problem.tenant, problem.service}];
  for (const auto& [labels, count] : by_service) {
    const auto& [name, tenant, service] = labels;
    services.add(count,
                 {{"problem", name}, {"tenant", std::to_string(tenant)}, {"service", service}});
  }
  Families families;
  family.into(families);
  services.into(families);
  problem_details(problems).into(families);
  return families;
}

namespace {

class Collector final : public prometheus::Collectable {
 public:
  Collector(MetricSources sources, MetricsServer::RunOnControl run)
      : sources_(std::move(sources)), run_(std::move(run)) {}

  Families Collect() const override {
    Families families;
    replication::FleetStatus fleet;
    CallMetrics call_figures;
    auto* const member = sources_.cluster.member.load();
    const auto* const exchange = sources_.cluster.exchange.load();
    run_([&] {
      families = collect_metrics(sources_);
      if (sources_.calls != nullptr) call_figures = copy_calls(*sources_.calls);
      if (sources_.breaker != nullptr) call_figures.guarded = sources_.breaker->services();
      new_series_.start_at_zero(call_figures);
      if (exchange != nullptr) fleet = exchange->status();
    });
    const auto add = [&families](Families more) {
      std::move(more.begin(), more.end(), std::back_inserter(families));
    };
    add(collect_calls(call_figures));
    // The cluster member and the connections to other routers have threads of their own, and the
    // control thread must not wait for them.
    if (member != nullptr) add(collect_cluster(member->status()));
    if (exchange != nullptr) add(collect_exchange(fleet, exchange->stream_counters()));
    if (sources_.problems) add(collect_problems(sources_.problems()));
    return families;
  }

 private:
  MetricSources sources_;
  MetricsServer::RunOnControl run_;
  mutable NewSeries new_series_;
};

}  // namespace

struct MetricsServer::Impl {
  Endpoint listen;
  std::shared_ptr<Collector> collector;
  // Null while this machine does not have the address. Destroyed first: its threads use the
  // collector.
  std::unique_ptr<prometheus::Exposer> exposer;
  std::uint64_t next_try_ns = 0;

  Status open();
};

// Starts to listen. The timeout is needed because a client that connects and sends nothing occupies
// a thread until then.
Status MetricsServer::Impl::open() {
  // CivetWeb listens only on IPv6 for "[::]", and on both address families for "+".
  const bool all = !listen.address.is_v4() && listen.address.is_unspecified();
  const std::string at = all ? fmt::format("+{}", listen.port) : to_string(listen);
  try {
    exposer = std::make_unique<prometheus::Exposer>(std::vector<std::string>{
        "listening_ports", at, "num_threads", "4", "request_timeout_ms", "5000"});
  } catch (const std::exception& error) {
    return fail(
        ErrorCode::kUnavailable,
        fmt::format("cannot listen on {} (metrics.listen): {}; check whether the port is in use",
                    to_string(listen), error.what()));
  }
  return {};
}

MetricsServer::MetricsServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
MetricsServer::~MetricsServer() = default;

Result<std::unique_ptr<MetricsServer>> MetricsServer::create(const Endpoint& listen,
                                                             MetricSources sources,
                                                             RunOnControl run) {
  auto impl = std::make_unique<Impl>();
  impl->listen = listen;
  impl->collector = std::make_shared<Collector>(std::move(sources), std::move(run));
  if (!config::is_own_address(listen.address)) {
    spdlog::warn(
        "event=metrics_address_missing listen={} effect=\"there are no metrics until the machine "
        "has the address\" remedy=\"add it to an interface, or change metrics.listen\"",
        to_string(listen));
  } else if (auto ok = impl->open(); !ok) {
    return std::unexpected(ok.error());
  }
  return std::unique_ptr<MetricsServer>(new MetricsServer(std::move(impl)));
}

void MetricsServer::start() {
  if (impl_->exposer) impl_->exposer->RegisterCollectable(impl_->collector);
}

void MetricsServer::retry(std::uint64_t now_ns) {
  if (impl_->exposer || now_ns < impl_->next_try_ns) return;
  impl_->next_try_ns = now_ns + kNsPerSecond;
  if (!config::is_own_address(impl_->listen.address)) return;
  if (auto ok = impl_->open(); !ok) {
    spdlog::error("event=metrics_failed error=\"{}\"", ok.error().message());
    impl_->next_try_ns = now_ns + 60 * kNsPerSecond;
    return;
  }
  spdlog::info("event=metrics_started listen={}", to_string(impl_->listen));
  start();
}

}  // namespace sluice::controlplane
