// Measures how soon messages reach the agents of a dead router through their standbys: the time
// from the moment when the prober considers the router dead until the first message has left on the
// new path. All agents are registered at one router, and each has one of many other routers as
// standby.
#include <rte_ethdev.h>

#include <CLI/CLI.hpp>
#include <array>
#include <cstdint>
#include <exception>
#include <memory>
#include <stdexcept>
#include <vector>

#include "dataplane/pipeline/pipeline.hpp"
#include "dataplane/table/tables.hpp"
#include "perf/pipeline/bench_world.hpp"
#include "perf/support/cpu.hpp"
#include "perf/support/report.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {
namespace {

using perf::BenchWorld;

struct Options {
  std::uint64_t agents = 1'000'000;
  std::uint32_t standbys = 500;  // routers
  int runs = perf::kRuns;
};

// The IPv4 destination of the last frame that was sent.
std::uint32_t sent_to = 0;
std::uint16_t note(std::uint16_t, std::uint16_t, rte_mbuf** frames, std::uint16_t n, void*) {
  if (n > 0)
    sent_to = load<Big32>(rte_pktmbuf_mtod(frames[n - 1], const std::uint8_t*) +
                          sizeof(EthernetHeader) + offsetof(Ipv4Header, destination))
                  .get();
  return n;
}

AdjacencyKey key_of(std::uint32_t host) {
  AdjacencyKey key{.port = 0, .vlan = 0, .family = Family::kIpv4, .destination = {}};
  store(key.destination.data(), Big32(perf::host_address(host)));
  return key;
}

// Gives every agent a route to the first host, with one of the others as standby.
void add_standbys(Tables& tables, const Options& options) {
  const std::uint32_t first = tables.adjacencies.find(key_of(0)).value();
  std::vector<std::uint32_t> pairs;
  for (std::uint32_t other = 1; other <= options.standbys; ++other) {
    const std::uint32_t standby = tables.adjacencies.find(key_of(other)).value();
    pairs.push_back(tables.adjacencies.set_pair(first, standby, standby, 1).value());
  }
  for (std::uint64_t agent = 0; agent < options.agents; ++agent) {
    const Id id = perf::id_of(agent);
    const Action action(ActionKind::kAdjacency, pairs[agent % pairs.size()],
                        perf::agent_port(agent), perf::kTenant, 1);
    RouteChange change;
    tables.set_routes(&id, &action, 1, &change);
  }
}

void measure(const Options& options) {
  const int cpu = perf::pin_to_last_cpu();
  if (cpu < 0) throw std::runtime_error("cannot pin to a CPU");
  perf::start_eal(cpu, 1, RouteTable::memory_needed(options.agents) * 3 / 2, true);
  BenchWorld world(1, options.agents, false);
  add_standbys(world.tables(), options);
  auto counters = std::make_unique<link::WorkerCounters>();
  PipelineConfig config{.tsc_hz = cpu::cycles_per_second(),
                        .ports = &world.ports(),
                        .tables = &world.tables(),
                        .mempool = world.pool(),
                        .counters = counters.get()};
  config.egress[0].tx_queue = 0;
  auto pipeline = Pipeline::create(config);
  if (!pipeline) throw std::runtime_error("cannot create the pipeline");
  (*pipeline)->set_clock(cpu::cycles(), realtime_ns());
  const auto* callback = rte_eth_add_tx_callback(0, 0, note, nullptr);
  perf::MessageMaker maker(options.agents, perf::MessageMaker::Order::kRandom);
  const auto send_one = [&] {
    rte_mbuf* frame = rte_pktmbuf_alloc(world.pool());
    maker.make(reinterpret_cast<std::uint8_t*>(rte_pktmbuf_append(frame, perf::kFrameBytes)));
    (*pipeline)->receive(0, &frame, 1, cpu::cycles());
    return sent_to != perf::host_address(0);
  };
  const std::uint32_t router = world.tables().adjacencies.find(key_of(0)).value();
  perf::Measurement m("reroute_microseconds", "us");
  m.param("agents", options.agents).param("standbys", options.standbys);
  for (int run = 0; run < options.runs; ++run) {
    world.tables().adjacencies.set_silent(router, false);
    if (send_one()) throw std::runtime_error("a message did not go to the router that is up");
    const std::uint64_t begin = monotonic_ns();
    world.tables().adjacencies.set_silent(router, true);
    if (!send_one()) throw std::runtime_error("a message still went to the dead router");
    m.add(static_cast<double>(monotonic_ns() - begin) / 1000);
  }
  m.print();
  rte_eth_remove_tx_callback(0, 0, callback);
  (*pipeline)->stop();
}

}  // namespace
}  // namespace sluice::dataplane

int main(int argc, char** argv) {
  sluice::dataplane::Options options;
  bool smoke = false;
  CLI::App app("Time from the verdict about a router to the first message through a standby");
  app.add_option("--agents", options.agents)->capture_default_str();
  app.add_option("--standbys", options.standbys, "routers that have some of them as standby")
      ->check(CLI::Range(1u, sluice::perf::kHosts - 1))
      ->capture_default_str();
  app.add_option("--runs", options.runs)->check(CLI::Range(1, 1000));
  app.add_flag("--smoke", smoke, "a quick run; its figures are meaningless");
  CLI11_PARSE(app, argc, argv);
  if (smoke) options.agents = 10'000;
  try {
    sluice::dataplane::measure(options);
  } catch (const std::exception& error) {
    sluice::perf::progress("reroute_bench: {}", error.what());
    return 1;
  }
  return 0;
}
