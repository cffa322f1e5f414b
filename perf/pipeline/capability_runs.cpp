#include "perf/pipeline/capability_runs.hpp"

#include <rte_ethdev.h>

#include <algorithm>
#include <array>
#include <bit>
#include <memory>
#include <optional>
#include <stdexcept>
#include <vector>

#include "dataplane/pipeline/active_rules.hpp"
#include "dataplane/pipeline/batch.hpp"
#include "dataplane/pipeline/pipeline.hpp"
#include "perf/pipeline/worker_run.hpp"
#include "perf/support/report.hpp"
#include "perf/support/stretches.hpp"
#include "perf/support/tsc.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::perf {
namespace {

constexpr int kWarmUp = 20;
constexpr int kMostRuns = 100'000;
constexpr int kPairsPerRun = 10;  // most of them may be disturbed
constexpr std::array<const char*, 4> kNames = {"turn", "hash", "least", "range"};

// As many slots as the control plane gives to sticky groups: 16 for each member.
std::uint32_t slots_of(GroupPolicy policy, std::uint32_t members) {
  if (policy == GroupPolicy::kRoundRobin || policy == GroupPolicy::kLeast) return members;
  return std::max(std::bit_ceil(members * 16), 2048U);
}

// Passes messages from the null port through one pipeline, which is warm after the first run.
class Runner {
 public:
  Runner(BenchWorld& world, const MessageMaker& maker, unsigned burst)
      : burst_(burst), source_{.maker = maker, .left = UINT64_MAX}, callback_(source_) {
    dataplane::PipelineConfig config{.tsc_hz = cpu::cycles_per_second(),
                                     .ports = &world.ports(),
                                     .tables = &world.tables(),
                                     .mempool = world.pool(),
                                     .counters = counters_.get()};
    config.egress[0].tx_queue = 0;
    auto pipeline = dataplane::Pipeline::create(config);
    if (!pipeline) throw std::runtime_error("cannot create the pipeline");
    pipeline_ = std::move(*pipeline);
    pipeline_->set_clock(cpu::cycles(), realtime_ns());
  }

  // Returns the cycles per message, including its creation; nullopt if another thread ran on this
  // CPU in the meantime.
  std::optional<double> run(const MessageMaker& maker, std::uint64_t messages) {
    source_.maker = maker;
    std::array<rte_mbuf*, dataplane::kMaxBurst> frames;
    const long switches = interruptions();
    const std::uint64_t begin = tsc_begin();
    for (std::uint64_t done = 0; done < messages;) {
      const unsigned n = rte_eth_rx_burst(0, 0, frames.data(), static_cast<std::uint16_t>(burst_));
      pipeline_->receive_and_keep(0, frames.data(), n, cpu::cycles());
      pipeline_->drain_egress();
      done += n;
    }
    pipeline_->send_kept();
    const auto cycles = static_cast<double>(tsc_end() - begin);
    if (interruptions() != switches) return std::nullopt;
    return cycles / static_cast<double>(messages);
  }

  void check() const {
    const link::PortCounters& port = counters_->port[0];
    if (port.forwarded != port.frames) throw std::runtime_error("not every message was forwarded");
  }

 private:
  unsigned burst_;
  MessageSource source_;
  ReceiveCallback callback_;
  std::unique_ptr<link::WorkerCounters> counters_ = std::make_unique<link::WorkerCounters>();
  std::unique_ptr<dataplane::Pipeline> pipeline_;
};

// Cycles of usual messages, and how many more cycles the other kind took, which was measured
// between two runs of usual messages.
struct Pair {
  double usual;
  double above;
};

// Removes the runs that other programs have slowed down, on the same physical core or through the
// shared cache. Usual messages take longer then, so only runs are kept in which these took at most
// 5 % more than the minimum. The lowest hundredth is removed first, because it can be a measuring
// error.
void keep_undisturbed(std::vector<Pair>& pairs) {
  std::ranges::sort(pairs, {}, &Pair::usual);
  pairs.erase(pairs.begin(), pairs.begin() + std::ssize(pairs) / 100);
  const double most = pairs.front().usual * 1.05;
  pairs.erase(std::ranges::upper_bound(pairs, most, {}, &Pair::usual), pairs.end());
}

// Measures both kinds in turn: usual(i) and other(i) are short runs, because other programs may use
// the machine.
template <class Usual, class Other>
void measure_above(Measurement& above, const Runner& runner, const CapabilityOptions& options,
                   Usual&& usual, Other&& other) {
  std::vector<Pair> pairs;
  for (int i = 0; std::ssize(pairs) < kPairsPerRun * options.runs && i < kMostRuns; ++i) {
    const auto before = usual(2 * i);
    const auto cost = other(i);
    const auto after = usual(2 * i + 1);
    if (before && cost && after)
      pairs.push_back({std::max(*before, *after), *cost - (*before + *after) / 2});
  }
  runner.check();
  const std::size_t all = pairs.size();
  keep_undisturbed(pairs);
  progress("usual messages: {:.1f} cycles, with making them; {} of {} runs were undisturbed",
           pairs.front().usual, pairs.size(), all);
  for (const Pair& pair : pairs)
    above.add(pair.above);
  above.print();
}

}  // namespace

GroupPolicy policy_of(const std::string& name) {
  const auto found = std::ranges::find(kNames, name);
  if (found == kNames.end()) throw std::runtime_error("unknown policy " + name);
  return static_cast<GroupPolicy>(found - kNames.begin());
}

void measure_capabilities(BenchWorld& world, std::uint64_t agents,
                          const CapabilityOptions& options) {
  const MessageMaker to_agents(agents, MessageMaker::Order::kRandom);
  const MessageMaker to_groups =
      MessageMaker(agents, MessageMaker::Order::kRandom).to_groups(options.groups);
  for (const std::string& name : options.policies) {
    const GroupPolicy policy = policy_of(name);
    world.add_groups({.groups = options.groups,
                      .members = options.members,
                      .policy = policy,
                      .slots = slots_of(policy, options.members)});
    Measurement above("capability_cycles_above_unicast", "cycles");
    above.param("policy", name)
        .param("groups", options.groups)
        .param("members", options.members)
        .param("burst", options.burst)
        .param("huge_pages", options.huge_pages);
    progress("{} groups of {}, {}", options.groups, options.members, name);
    Runner runner(world, to_agents, options.burst);
    for (int i = 0; i < kWarmUp; ++i)
      runner.run(to_groups.seeded(i), options.messages);
    measure_above(
        above, runner, options,
        [&](int i) { return runner.run(to_agents.seeded(i), options.messages); },
        [&](int i) { return runner.run(to_groups.seeded(i), options.messages); });
  }
}

void measure_rules_of_others(BenchWorld& world, std::uint64_t agents,
                             const CapabilityOptions& options) {
  const MessageMaker to_agents(agents, MessageMaker::Order::kRandom);
  const std::uint16_t other_tenant = kTenant + 1;
  const dataplane::RuleSet::Part rejected{.tenant = other_tenant};
  const dataplane::ActiveRules rules(
      std::move(*dataplane::RuleSet::join({&rejected, 1}, kMaxWorkers)));
  Measurement above("rules_of_others_cycles", "cycles");
  above.param("burst", options.burst).param("huge_pages", options.huge_pages);
  Runner runner(world, to_agents, options.burst);
  // The difference is a cycle or two. So there are many runs, and each is so short that its
  // neighbours meet the same conditions.
  CapabilityOptions many = options;
  many.runs *= 10;
  many.messages /= 10;
  const auto run = [&](int i, const dataplane::ActiveRules* in_use) {
    world.tables().rules.store(in_use);
    return runner.run(to_agents.seeded(i), many.messages);
  };
  measure_above(
      above, runner, many, [&](int i) { return run(i, nullptr); },
      [&](int i) { return run(i, &rules); });
  world.tables().rules.store(nullptr);
}

}  // namespace sluice::perf
