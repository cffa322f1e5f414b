// Measures the cycles per message of the whole pipeline: the real worker loop over a null port
// whose receive callback writes the next message into each blank buffer, every message from and to
// agents of the table. The cost of receiving from the null port and making a message is measured
// separately, in the same process and the same way, and subtracted; the stage rx_and_make shows it.
// A second run measures the stages, with time stamps between them; it sends each burst at once, so
// it waits for memory where the worker would send. dpdk-testpmd on the same kind of
// port is the reference; it runs before and after each run.
#include <rte_ethdev.h>
#include <rte_malloc.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <exception>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "dataplane/obs/malloc_watch.hpp"
#include "dataplane/pipeline/run.hpp"
#include "dataplane/worker/worker.hpp"
#include "perf/pipeline/bench_world.hpp"
#include "perf/pipeline/capability_runs.hpp"
#include "perf/pipeline/testpmd.hpp"
#include "perf/pipeline/worker_run.hpp"
#include "perf/support/cpu.hpp"
#include "perf/support/report.hpp"
#include "perf/support/tsc.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {
namespace {

using perf::BenchWorld;
using perf::MessageMaker;

struct Options {
  std::vector<std::uint64_t> routes = {100'000, 1'000'000};
  std::vector<std::string> orders = {"random", "sequential"};
  std::vector<unsigned> bursts = {32};
  std::vector<std::string> guards = {"off", "on"};
  int runs = perf::kRuns;
  std::uint64_t messages = 2'000'000;  // per run
  bool testpmd = true;
  bool smoke = false;
  bool image = false;
  std::uint64_t delta = 10'000;
  std::uint64_t delta_capacity = 1'000'000;
  perf::CapabilityOptions capabilities{.groups = 0};
};

struct Setting {
  std::uint64_t routes;
  std::string order;
  unsigned burst;
  bool guard;
  bool huge_pages;
  std::string tiers = "delta";
};

MessageMaker maker_for(const Setting& setting) {
  return {setting.routes, setting.order == "random" ? MessageMaker::Order::kRandom
                                                    : MessageMaker::Order::kSequential};
}

struct Stages {
  double receive = 0;
  double classify = 0;
  double resolve = 0;
  double police_rewrite = 0;
  double egress = 0;
};

Stages run_stages(BenchWorld& world, const Setting& setting, std::uint64_t messages) {
  auto counters = std::make_unique<link::WorkerCounters>();
  PipelineConfig config{.tsc_hz = cpu::cycles_per_second(),
                        .ports = &world.ports(),
                        .tables = &world.tables(),
                        .mempool = world.pool(),
                        .counters = counters.get()};
  config.egress[0].tx_queue = 0;
  auto memory = LaneMemory::allocate(config);
  auto lane = std::make_unique<Lane>(config, std::move(*memory));
  lane->clock.set(cpu::cycles(), realtime_ns());
  perf::MessageSource source{.maker = maker_for(setting), .left = messages};
  const perf::ReceiveCallback callback(source);
  std::array<rte_mbuf*, kMaxBurst> frames;
  std::array<std::uint64_t, 5> sum{};
  std::uint64_t received = 0;
  while (received < messages) {
    const std::uint64_t t0 = cpu::cycles();
    const unsigned n =
        rte_eth_rx_burst(0, 0, frames.data(), static_cast<std::uint16_t>(setting.burst));
    const std::uint64_t t1 = cpu::cycles();
    const Burst burst = begin_burst(*lane, 0, t1, Arrival::kQueue);
    start_lookups(*lane, burst, frames.data(), n);
    advance_and_classify(*lane, burst);
    const std::uint64_t t2 = cpu::cycles();
    finish_resolve(*lane, burst);
    follow_routes(*lane, burst);
    const std::uint64_t t3 = cpu::cycles();
    police_rewrite_egress(*lane, burst);
    const std::uint64_t t4 = cpu::cycles();
    lane->egress.flush(lane->tally);
    lane->tally.publish(counters->port[0]);
    const std::uint64_t t5 = cpu::cycles();
    const std::array<std::uint64_t, 5> took = {t1 - t0, t2 - t1, t3 - t2, t4 - t3, t5 - t4};
    for (std::size_t i = 0; i < took.size(); ++i)
      sum[i] += took[i];
    received += n;
  }
  const auto per_message = [&](std::size_t i) {
    return static_cast<double>(sum[i]) / static_cast<double>(received);
  };
  return {per_message(0), per_message(1), per_message(2), per_message(3), per_message(4)};
}

// Returns the cycles in which an overloaded worker refuses a message and frees its buffer.
double run_discarding(BenchWorld& world, const Setting& setting, std::uint64_t messages) {
  auto counters = std::make_unique<link::WorkerCounters>();
  const auto pipeline = Pipeline::create({.tsc_hz = cpu::cycles_per_second(),
                                          .ports = &world.ports(),
                                          .tables = &world.tables(),
                                          .mempool = world.pool(),
                                          .counters = counters.get()});
  if (!pipeline) throw std::runtime_error(pipeline.error().message());
  const auto share = std::make_unique<ClassShare>();
  const QueueRoom nearly_full{*share, 64, 1024};
  perf::MessageSource source{.maker = maker_for(setting), .left = messages};
  const perf::ReceiveCallback callback(source);
  std::array<rte_mbuf*, kMaxBurst> frames;
  std::uint64_t cycles = 0;
  for (std::uint64_t received = 0; received < messages;) {
    const unsigned n =
        rte_eth_rx_burst(0, 0, frames.data(), static_cast<std::uint16_t>(setting.burst));
    const std::uint64_t start = cpu::cycles();
    const unsigned kept = (*pipeline)->admit(0, nearly_full, frames.data(), n);
    cycles += cpu::cycles() - start;
    rte_pktmbuf_free_bulk(frames.data(), kept);
    received += n;
  }
  return static_cast<double>(cycles) / static_cast<double>(counters->port[0].messages);
}

perf::Measurement result(const Setting& setting, const char* stage) {
  perf::Measurement m("pipeline_cycles_per_message", "cycles");
  m.param("stage", stage)
      .param("routes", setting.routes)
      .param("order", setting.order)
      .param("burst", setting.burst)
      .param("guard", setting.guard ? "on" : "off")
      .param("tiers", setting.tiers)
      .param("huge_pages", setting.huge_pages);
  return m;
}

// dpdk-testpmd in one mode, and all that was measured of it.
class Reference {
 public:
  explicit Reference(const perf::Testpmd::Setting& setting)
      : testpmd_(perf::Testpmd::start(setting)) {
    cycles_.param("mode", setting.mode)
        .param("burst", setting.burst)
        .param("device", "net_null")
        .param("huge_pages", setting.huge_pages);
    if (!testpmd_)
      perf::progress("testpmd did not run; it needs the package dpdk-dev and two CPUs");
  }

  // Returns the cycles per packet at this moment; 0 without testpmd.
  double measure() {
    if (!testpmd_) return 0;
    cycles_.add(testpmd_->cycles_per_packet(std::chrono::milliseconds(40)));
    return cycles_.samples().back();
  }
  void print() const {
    if (!cycles_.samples().empty()) cycles_.print();
  }

 private:
  std::unique_ptr<perf::Testpmd> testpmd_;
  perf::Measurement cycles_{"testpmd_cycles_per_packet", "cycles"};
};
using References = std::map<unsigned, Reference>;  // mode 5tswap, by burst

void measure_total(BenchWorld& world, const Setting& setting, const Options& options,
                   References& references) {
  auto total = result(setting, "total");
  auto making = result(setting, "making");
  perf::Measurement ratios("", "");
  const auto reference = [&] {
    const auto found = references.find(setting.burst);
    return found == references.end() ? 0 : found->second.measure();
  };
  std::uint64_t allocations = 0;
  const MessageMaker maker = maker_for(setting);
  perf::run_worker(world, maker, setting.burst, options.messages / 4);  // warms the caches
  double before = reference();
  for (int run = 0; run < options.runs; ++run) {
    const double made = perf::run_making(maker, setting.burst, options.messages / 2);
    const perf::Cycles all = perf::run_worker(world, maker, setting.burst, options.messages);
    making.add(made);
    total.add(all.per_message - made);
    allocations += all.allocations;
    const double after = reference();
    if (after != 0) ratios.add((all.per_message - made) * 2 / (before + after));
    before = after;
  }
  total.param("heap_allocations", allocations);
  if (!ratios.samples().empty())
    total.param("against_5tswap", std::round(ratios.median() * 100) / 100);
  total.print();
  making.print();
  if (allocations != 0) throw std::runtime_error("the worker allocated memory");
}

void measure_stages(BenchWorld& world, const Setting& setting, const Options& options) {
  const std::array names = {"rx_and_make",    "classify", "resolve",
                            "police_rewrite", "egress",   "discard"};
  std::vector<perf::Measurement> stages;
  for (const char* name : names)
    stages.push_back(result(setting, name));
  for (int run = 0; run < options.runs; ++run) {
    const Stages s = run_stages(world, setting, options.messages / 4);
    const double discard = run_discarding(world, setting, options.messages / 4);
    const std::array samples = {s.receive,        s.classify, s.resolve,
                                s.police_rewrite, s.egress,   discard};
    for (std::size_t i = 0; i < samples.size(); ++i)
      stages[i].add(samples[i]);
  }
  for (const auto& stage : stages)
    stage.print();
}

// Starts 5tswap for each burst. Measures macswap at once, because nothing is compared with it.
References start_references(const Options& options, bool huge_pages, const std::vector<int>& cpus) {
  References references;
  for (const unsigned burst : options.bursts) {
    perf::progress("starting testpmd, burst {}", burst);
    perf::Testpmd::Setting setting{"macswap", burst, perf::kFrameBytes, huge_pages, cpus};
    Reference macswap(setting);
    for (int run = 0; run < options.runs; ++run)
      macswap.measure();
    macswap.print();
    setting.mode = "5tswap";
    references.try_emplace(burst, setting);
  }
  return references;
}

// With --groups: only messages to capabilities, against messages to agents.
void measure_groups(const Options& options, bool huge) {
  perf::CapabilityOptions wanted = options.capabilities;
  wanted.huge_pages = huge;
  for (const std::uint64_t agents : options.routes) {
    for (const std::string& guard : options.guards) {
      BenchWorld world(1, agents, guard == "on", wanted.groups);
      for (const unsigned burst : options.bursts) {
        wanted.burst = burst;
        perf::measure_capabilities(world, agents, wanted);
      }
    }
  }
}

void measure(const Options& options) {
  const std::vector<int> cpus = perf::allowed_cpus();
  const int cpu = perf::pin_to_last_cpu();
  if (cpu < 0) throw std::runtime_error("cannot pin to a CPU");
  const std::uint64_t most = *std::ranges::max_element(options.routes);
  const std::uint64_t capacity = options.image
                                     ? options.delta_capacity
                                     : BenchWorld::capacity_for(most, options.capabilities.groups);
  const bool huge = perf::start_eal(cpu, 1, RouteTable::memory_needed(capacity) * 3 / 2, true);
  if (options.capabilities.groups != 0) return measure_groups(options, huge);
  References references = options.testpmd ? start_references(options, huge, cpus) : References();
  for (const std::uint64_t routes : options.routes) {
    const auto made = options.image ? std::make_unique<BenchWorld>(
                                          1, routes, BenchWorld::ImageTier{options.delta, capacity})
                                    : std::make_unique<BenchWorld>(1, routes, false);
    BenchWorld& world = *made;
    const std::string tiers = options.image ? "base and delta" : "delta";
    for (const bool guard : {false, true}) {
      if (std::ranges::find(options.guards, guard ? "on" : "off") == options.guards.end()) continue;
      world.set_guard(guard);
      for (const std::string& order : options.orders) {
        for (const unsigned burst : options.bursts) {
          const Setting setting{routes, order, burst, guard, huge, tiers};
          perf::progress("{} routes, {}, burst {}, guard {}", routes, order, burst,
                         guard ? "on" : "off");
          measure_total(world, setting, options, references);
          measure_stages(world, setting, options);
        }
      }
    }
  }
  for (const auto& [burst, reference] : references)
    reference.print();
}

}  // namespace
}  // namespace sluice::dataplane

int main(int argc, char** argv) {
  sluice::dataplane::Options options;
  CLI::App app("Cycles per message of the dataplane's pipeline over a null port");
  app.add_option("--routes", options.routes, "agents in the table")->delimiter(',');
  app.add_option("--order", options.orders, "random, sequential")
      ->delimiter(',')
      ->check(CLI::IsMember({"random", "sequential"}));
  app.add_option("--burst", options.bursts, "messages per burst")
      ->delimiter(',')
      ->check(CLI::Range(1, 64));
  app.add_option("--guard", options.guards, "source guard: on, off")
      ->delimiter(',')
      ->check(CLI::IsMember({"on", "off"}));
  app.add_option("--runs", options.runs)->check(CLI::Range(1, 1000));
  app.add_flag("!--no-testpmd", options.testpmd, "do not run the reference, dpdk-testpmd");
  app.add_flag("--base", options.image, "two tiers: all agents in a base segment under a delta");
  app.add_option("--delta", options.delta, "with --base: agents that are also in the delta")
      ->capture_default_str();
  app.add_option("--delta-capacity", options.delta_capacity,
                 "with --base: capacity of the delta, in routes")
      ->capture_default_str();
  app.add_option("--groups", options.capabilities.groups,
                 "measure messages to this many capabilities instead");
  app.add_option("--members", options.capabilities.members, "with --groups: agents of each")
      ->capture_default_str();
  app.add_option("--policy", options.capabilities.policies,
                 "with --groups: turn, least, hash, range")
      ->delimiter(',');
  app.add_flag("--smoke", options.smoke, "a quick run; its figures are meaningless");
  CLI11_PARSE(app, argc, argv);
  if (options.smoke) {
    options.routes = {10'000};
    options.orders = {"random"};
    options.runs = sluice::perf::kSmokeRuns;
    options.messages = 100'000;
  }
  try {
    sluice::dataplane::measure(options);
  } catch (const std::exception& error) {
    sluice::perf::progress("pipeline_bench: {}", error.what());
    return 1;
  }
  return 0;
}
