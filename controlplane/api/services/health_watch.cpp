#include "controlplane/api/services/health_watch.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/change/named_files.hpp"
#include "controlplane/api/calls/circuit_watch.hpp"
#include "controlplane/api/calls/service_log.hpp"
#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/gateway_reports.hpp"
#include "controlplane/api/health/probe.hpp"
#include "controlplane/api/health/probes.hpp"
#include "controlplane/api/services/calls_service.hpp"
#include "controlplane/api/services/cluster_view.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/health_facts.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/delay_watch.hpp"

namespace sluice::controlplane {
namespace watching {
namespace {

constexpr std::chrono::milliseconds kPatience{300};
constexpr std::int64_t kStepNs = 30 * kNsPerSecond;  // what the clock of an agent may be off

std::string beside(const std::string& file, const char* name) {
  return std::filesystem::path(file).replace_filename(name);
}

std::string log_directory(const config::Config& config) {
  return std::filesystem::path(config.log.file).parent_path();
}

// Changes only when the clock is set.
std::int64_t clock_base_ns() {
  return static_cast<std::int64_t>(realtime_ns() - monotonic_ns());
}

void fill_cluster(const ClusterView& view, api::ClusterStatus& cluster) {
  for (const auto& router : view.fleet.routers) {
    cluster.set_routers(cluster.routers() + (router.router.up ? 1 : 0));
    cluster.set_connected(cluster.connected() + (router.connected ? 1 : 0));
    if (!router.router.left && (!router.router.up || router.silent))
      cluster.add_unreachable(router.router.name);
  }
  for (const auto& finding : view.findings)
    cluster.add_obstacles(finding);
  cluster.set_out_of_service(view.fleet.out_of_service);
}

void fill_gateways(const health::Facts& facts, api::StatusReply& reply) {
  for (const health::GatewayPort& port : facts.gateway_ports) {
    api::GatewayStatus& gateway = *reply.add_gateways();
    gateway.set_port(port.name);
    if (port.attached) gateway.set_attached(*port.attached);
    // Of several gateways at one port, the status shows that of gateway.yaml, or else the first.
    const health::GatewayFacts* shown = nullptr;
    for (const health::GatewayFacts& one : facts.gateways) {
      if (one.port == port.name && (shown == nullptr || one.file == facts.gateway_file.path))
        shown = &one;
    }
    if (shown == nullptr) continue;
    gateway.set_certificate_ends_s(shown->certificate_ends_s);
    for (const health::Use& use : shown->limits) {
      api::GatewayStatus::Limit& limit = *gateway.add_limits();
      limit.set_key(use.name);
      limit.set_used(use.used);
      limit.set_limit(use.limit);
    }
  }
}

}  // namespace
}  // namespace watching

struct HealthWatch::Probes {
  using Disk = health::Probe<std::optional<health::DiskSpace>>;
  Disk store;
  Disk log;
  health::Probe<health::FileVerdict> file;
  health::Probe<std::uint32_t> trial;
  health::Probe<health::GatewayFile> gateway_file;
  std::shared_ptr<health::GatewayReports> reports = std::make_shared<health::GatewayReports>();
  health::Probe<std::vector<health::GatewayFacts>> gateways;  // only its jobs use `reports`
  health::Probe<std::vector<health::AgentUnit>> units;

  // A gateway's first report can arrive while it is being scraped.
  std::vector<health::GatewayFacts> all_gateways(std::chrono::nanoseconds patience = {}) const {
    auto all = gateways.latest(patience).answer;
    const auto scraped = gateway_file.latest(patience).answer.scraped;
    if (scraped && std::ranges::count(all, scraped->port, &health::GatewayFacts::port) == 0)
      all.push_back(*scraped);
    return all;
  }
};

struct HealthWatch::History {
  health::Trends trends;
  std::uint64_t next_ns = 0;
  std::uint64_t samples = 0;
  // The clock when requests were last accepted, and whether any were refused for their time since.
  std::int64_t trusted_base_ns = watching::clock_base_ns();
  bool has_refused = false;
  std::int64_t sampled_base_ns = trusted_base_ns;
  DelayWatch control_delays;
  DelayWatch store_delays;
  std::uint64_t store_waits_ns = 0;  // at the last tick
};

HealthWatch::HealthWatch(asio::io_context& io, const Subsystems& subsystems)
    : control_(io),
      subsystems_(subsystems),
      probes_(std::make_unique<Probes>()),
      history_(std::make_unique<History>()),
      service_log_(std::make_unique<ServiceLog>(all_routers(control_, subsystems_))),
      circuit_watch_(std::make_unique<CircuitWatch>(
          subsystems_.capabilities.breaker(), all_routers(control_, subsystems_),
          [this](const std::function<void()>& work) { control_.run(work); })) {}

HealthWatch::~HealthWatch() = default;

// The probes also run while nobody asks, so that the first status knows what hangs.
void HealthWatch::tick(std::uint64_t now_ns) {
  measure_delays(now_ns);
  if (now_ns < history_->next_ns) return;
  history_->next_ns = now_ns + kNsPerSecond;
  sample();
  circuit_watch_->tick();
  if (history_->samples++ % 2 != 0) return;
  if (subsystems_.calls != nullptr) service_log_->tick(subsystems_.calls->table().has_suspects());
  ask_probes();
  const std::string& file = subsystems_.runtime.config_file();
  probes_->units.ask([directory = watching::beside(file, "agents")](const auto&) {
    return health::look_at_units(directory);
  });
}

void HealthWatch::stop() {
  service_log_->stop();
  circuit_watch_->stop();
}

// The store tells the age of its running write. If that age falls, the earlier write has ended.
void HealthWatch::measure_delays(std::uint64_t now_ns) {
  History& history = *history_;
  history.control_delays.tick(now_ns, kTickNs);
  const std::uint64_t waits_ns = subsystems_.runtime.store_info().waits_ns;
  if (waits_ns < history.store_waits_ns) history.store_delays.add(now_ns, history.store_waits_ns);
  history.store_waits_ns = waits_ns;
}

void HealthWatch::sample() {
  History& history = *history_;
  const auto before = [&](const char* key) { return history.trends[key].value; };
  auto now = sample_health(subsystems_);
  // If the clock has jumped since the last sample, the accepted requests may have come before that.
  const std::int64_t base_ns = watching::clock_base_ns();
  const bool has_jumped = std::abs(base_ns - history.sampled_base_ns) > watching::kStepNs;
  history.sampled_base_ns = base_ns;
  if (now["wrong_times"] > before("wrong_times")) {
    history.has_refused = true;
  } else if (now["accepted"] > before("accepted")) {
    history.has_refused = false;
    if (!has_jumped) history.trusted_base_ns = base_ns;
  }
  for (const health::GatewayFacts& gateway : probes_->all_gateways())
    now[health::key_of("log_lost", "gateway")] += gateway.log_lost;
  history.trends.add(now);
}

void HealthWatch::ask_probes() {
  const Runtime& runtime = subsystems_.runtime;
  const config::Config& config = runtime.config();
  probes_->store.ask([directory = runtime.store_info().directory](const auto&) {
    return health::look_at_disk("store", directory);
  });
  probes_->log.ask([directory = watching::log_directory(config)](const auto&) {
    return health::look_at_disk("log", directory);
  });
  probes_->file.ask(
      [file = runtime.config_file(), loaded = runtime.config_files()](const auto& before) {
        return health::look_at_files(file, *loaded, before);
      });
  probes_->trial.ask(
      [file = runtime.config_file()](const auto&) { return health::overdue_trial(file); });
  health::GatewaySockets ports;
  for (const config::Port& port : config.ports)
    if (port.gateway) ports[config.router.run_dir + "/local/" + port.name] = port.name;
  probes_->gateway_file.ask([file = watching::beside(runtime.config_file(), "gateway.yaml"), ports,
                             reporting = probes_->gateways.latest().answer](const auto& before) {
    return health::look_at_gateway_file(file, ports, reporting, before);
  });
  probes_->gateways.ask([reports = probes_->reports, ports](const auto&) {
    return reports->collect(ports, monotonic_ns());
  });
}

health::Facts HealthWatch::gather() {
  using watching::kPatience;
  health::Facts facts;
  std::string log_directory;
  const bool has_kernel = control_.run([&] {
    ask_probes();
    fill_status(subsystems_, facts.status);
    fill_facts(subsystems_, facts);
    facts.recent = history_->trends;
    facts.control_delay_ns = history_->control_delays.typical_ns(monotonic_ns());
    facts.store_delay_ns = history_->store_delays.typical_ns(monotonic_ns());
    const std::int64_t step_ns = watching::clock_base_ns() - history_->trusted_base_ns;
    if (history_->has_refused && std::abs(step_ns) > watching::kStepNs)
      facts.refusing_step_ns = step_ns;
    log_directory = watching::log_directory(subsystems_.runtime.config());
    // A disk can report its space while its writes hang.
    const StoreInfo store = subsystems_.runtime.store_info();
    facts.disk_waits.push_back({"store", store.directory, store.waits_ns});
    return subsystems_.runtime.config().router.kernel;
  });
  if (const auto view = view_cluster(control_, subsystems_))
    watching::fill_cluster(*view, *facts.status.mutable_cluster());
  facts.troubled_services = calls::troubled_services(all_routers(control_, subsystems_));
  const auto add_disk = [&](const Probes::Disk& probe, const char* use, const std::string& path) {
    auto [disk, waits_ns] = probe.latest(kPatience);
    facts.disk_waits.push_back({use, path, waits_ns});
    if (!disk) return;
    *facts.status.add_disks() = disk->bytes;
    facts.disks.push_back(std::move(*disk));
  };
  add_disk(probes_->store, "store", facts.status.store().directory());
  add_disk(probes_->log, "log", log_directory);
  // The error itself may quote a secret, and the console gets this text.
  if (probes_->file.latest(kPatience).answer.is_invalid)
    facts.file_error = "`sluice config check` shows its errors";
  facts.overdue_trial = probes_->trial.latest(kPatience).answer;
  facts.gateway_file = probes_->gateway_file.latest(kPatience).answer;
  facts.gateways = probes_->all_gateways(kPatience);
  facts.logs.push_back({"gateway", 0});
  for (const health::GatewayFacts& gateway : facts.gateways)
    facts.logs.back().waits_ns = std::max(facts.logs.back().waits_ns, gateway.log_waits_ns);
  // `sluice dev` has the port also where no gateway is installed.
  if (!has_kernel && facts.gateway_file.path.empty()) facts.gateway_ports.clear();
  facts.agent_units = probes_->units.latest().answer;
  return facts;
}

void HealthWatch::fill(api::StatusReply& reply) {
  health::Facts facts = gather();
  const health::Findings found = health::find_problems(facts);
  reply = std::move(facts.status);
  watching::fill_gateways(facts, reply);
  reply.set_checks(static_cast<std::uint32_t>(health::all_rows().size()));
  health::set_problems(found, reply);
}

health::Findings HealthWatch::problems() {
  return health::find_problems(gather());
}

}  // namespace sluice::controlplane
