#include "tests/unit/controlplane/api/metrics/every_metric.hpp"

#include <gtest/gtest.h>

#include <asio/io_context.hpp>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "controlplane/api/metrics/calls.hpp"
#include "controlplane/api/metrics/cluster.hpp"
#include "controlplane/api/metrics/dataplane.hpp"
#include "controlplane/api/metrics/exchange.hpp"
#include "controlplane/api/metrics/jobs.hpp"
#include "controlplane/api/metrics/metrics.hpp"
#include "controlplane/api/metrics/nics.hpp"
#include "controlplane/api/services/capacities.hpp"
#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/routing/host/kernel.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/delivery/calls/reporting_router.hpp"
#include "tests/unit/controlplane/registry/wired_inband.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::uint16_t kTenant = 1;

class SilentKernel final : public Kernel {
 public:
  void find_route(const IpAddress& /*address*/) override {}
  void ask_neighbor(std::uint32_t /*interface*/, const IpAddress& /*address*/) override {}
  void probe_neighbor(std::uint32_t /*interface*/, const IpAddress& /*address*/,
                      const MacAddress& /*mac*/) override {}
  void set_up(std::uint32_t /*interface*/) override {}
  void add_address(std::uint32_t /*interface*/, const InterfaceAddress& /*address*/) override {}
  void remove_address(std::uint32_t /*interface*/, const InterfaceAddress& /*address*/) override {}
  void add_route(const OwnRoute& /*route*/) override {}
  void remove_route(const InterfaceAddress& /*to*/) override {}
  void read_own_routes() override {}
  void read_again() override {}
};

// Takes any rules, and reports that they have scanned a message.
class ScanningLink final : public RuleLink {
 public:
  LinkState state() const override { return LinkState::kReady; }
  std::uint32_t features() const override { return link::kContentRules; }
  std::uint64_t instance() const override { return 1; }
  Status offer(const link::ObjectId& set, int /*text*/) override {
    set_ = set;
    return {};
  }

  link::Event scanned() const {
    link::Event event{};
    event.kind = link::EventKind::kRuleCounts;
    link::RuleCounts& counts = event.body.rule_counts;
    std::memcpy(&counts.set, set_.data(), sizeof counts.set);
    counts.rule = kNoIndex;
    counts.tenant = kTenant;
    counts.messages = 1;
    return event;
  }

 private:
  link::ObjectId set_{};
};

void write_nowhere(const store::WriteBatch& /*batch*/, const std::function<void(Status)>& done) {
  done({});
}
void run_at_once(const std::function<void()>& work) {
  work();
}

// A control plane of which only the metrics matter.
class MeasuredControlPlane {
 public:
  MeasuredControlPlane() {
    add_rule();
    add_selector();
    dead_letters_.set_limits({{kTenant, {.messages = 1, .bytes = 1}}});
  }

  std::vector<prometheus::MetricFamily> collect() const {
    return collect_metrics({.registry = registry_,
                            .forwarding = forwarding_,
                            .next_hops = next_hops_,
                            .inband = wired_.inband,
                            .link = link_,
                            .programmer = programmer_,
                            .ports = {},
                            .logs_lost = [] { return 0; },
                            .store = [] { return StoreInfo{}; },
                            .image = [] { return ImageManagerInfo{}; },
                            .cluster = cluster_,
                            .rules = rules_,
                            .selectors = &selectors_,
                            .dead_letters = &dead_letters_,
                            .capacities =
                                [this] {
                                  return measure_capacities(
                                      {registry_, tenants_, {}, selectors_, name_matches_});
                                }});
  }

 private:
  void add_rule() {
    config::Config config;
    config.rules.push_back({.name = "rule", .tenant = kTenant, .match = "secret"});
    rules_.set(config);
    rules_.on_event(rule_link_.scanned());
  }

  void add_selector() {
    const Id agent = id_of_name("a/b/c/1");
    ASSERT_TRUE(registry_.add({.id = agent,
                               .name = "a/b/c/1",
                               .tenant = kTenant,
                               .endpoint = parse_endpoint("10.0.0.2:7600").value_or(Endpoint{})},
                              {}));
    selectors_.edit({.add = {{agent, id_of_name("a=1"), "a=1"}}},
                    [](const SelectorEdited& edited) { EXPECT_EQ(edited.added, 1U); });
  }

  SilentKernel kernel_;
  asio::io_context io_;
  Programmer programmer_;
  const NameMatchTable& name_matches_ = programmer_.name_matches();
  Tenants tenants_{{kTenant, {.name = "one", .selectors = 1}}};
  Registry registry_{SipKey{1, 2}};
  Host host_{kernel_, {}};
  NextHopTable next_hops_{programmer_, host_, registry_.contacts, {}};
  Peers peers_{next_hops_, programmer_.router()};
  Forwarding forwarding_{registry_.agents(), registry_.directory.admission().shares().hosts,
                         next_hops_,         peers_,
                         programmer_,        {}};
  WiredInBand wired_{registry_, tenants_};
  Link link_{io_, "/nonexistent", programmer_};
  ScanningLink rule_link_;
  RuleManager rules_{registry_.agents(), programmer_.router(), rule_link_};
  Selectors& selectors_ = wired_.selectors;
  DeadLetters dead_letters_{write_nowhere, run_at_once};
  replication::ClusterParts cluster_;
};

}  // namespace

std::vector<prometheus::MetricFamily> every_metric() {
  auto all = MeasuredControlPlane().collect();
  const auto add = [&all](const std::vector<prometheus::MetricFamily>& more) {
    all.insert(all.end(), more.begin(), more.end());
  };
  const auto status = std::make_unique<link::StatusRegion>();
  status->worker[0].used = 1;
  status->counts_general = 1;
  status->bond_member[0].state = link::BondState::kActive;
  status->lookups = link::Lookups::kDirect;
  add(collect_dataplane(*status, std::vector<std::string>{"p1"}, true));
  const auto nics = std::make_unique<link::NicRegion>();
  status->port[0].rx_queues = 1;
  nics->nic[0].info = {.used = 1, .counters = 1, .details = {.transceiver = {.lanes = 1}}};
  nics->nic[0].info.transmitter.state = link::Transmitter::kWorking;
  collect_nics(*nics, *status, std::vector<std::string>{"p1"}, true, all);
  jobs::link::Report report;
  report.add_tenants()->set_tenant(kTenant);
  collect_jobs(report, all);
  add(collect_cluster({}));
  health::Findings problems;
  for (const health::Row& row : health::call_rows())
    problems.push_back({row.severity, "service files", {}, {}, std::string(row.name), "files", 1});
  for (const health::Row& row : health::all_rows()) {
    if (row.alert.labels.empty()) continue;
    problems.emplace_back().name = row.name;
    for (const char* label : {"core", "member", "port", "reason", "router", "table", "worker"})
      problems.back().labels[label] = "1";
  }
  add(collect_problems(problems));
  calls::ReportingRouter router;
  for (const auto reason : {CallFailure::kToolError, CallFailure::kCancelled})
    router.report({.to = "files", .failed = 1, .reason = reason, .tool = "read"});
  CallMetrics call_figures = copy_calls(router.call_stats);
  call_figures.guarded.push_back({.tenant = kTenant, .address = "files"});
  add(collect_calls(call_figures));
  replication::FleetStatus fleet;
  fleet.routers.resize(1);
  add(collect_exchange(fleet, {}));
  return all;
}

}  // namespace sluice::controlplane
