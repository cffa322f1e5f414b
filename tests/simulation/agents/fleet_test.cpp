// The library's real sessions and engines under faults, in virtual time.
#include "tests/simulation/agents/fleet.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "sluice/base/names.hpp"
#include "tests/simulation/agents/seeds.hpp"
#include "tests/support/rounds.hpp"

namespace sluice::agentlib::fleet {
namespace {

constexpr std::size_t kFaults = std::to_underlying(Fault::kCount);
constexpr std::size_t kMixtures = 8;  // runs with several faults, after one with each

// What the errors must say if there is only this fault; nullptr: anything.
const char* cause_in_errors(Fault fault) {
  if (fault == Fault::kNoRate) return "rate";
  if (fault == Fault::kNoRouter) return "no router answer";
  return fault == Fault::kCallersFreeze ? "was stalled" : nullptr;
}

void check_failures(const Ledger& ledger, Fault only) {
  for (const Task& task : ledger.tasks()) {
    if (task.failure.reason == SLUICE_OK) continue;
    // A message to all members is not repeated for those that miss it, or have no room.
    if (task.kind == Kind::kAll && (only == Fault::kBadWeather || only == Fault::kRate)) continue;
    ASSERT_GE(only, Fault::kNoRate) << "it failed: " << to_string(task);
    if (const char* cause = cause_in_errors(only)) {
      ASSERT_THAT(to_string(task), testing::HasSubstr(cause));
    }
  }
}

// Reports are lost only with a program, or if their sender changes its router.
void check_reports(const Site& site, bool are_whole) {
  const std::vector<Task>& tasks = site.ledger.tasks();
  const Routers::Reported& reported = site.routers.reported;
  EXPECT_LE(reported.calls, tasks.size());
  if (!are_whole) return;
  EXPECT_EQ(reported.calls, tasks.size());
  EXPECT_EQ(reported.failed,
            tasks.size() - std::ranges::count(tasks, SLUICE_OK, [](const Task& task) {
              return task.failure.reason;
            }));
  EXPECT_EQ(reported.timed, tasks.size() - std::ranges::count(tasks, Kind::kAll, &Task::kind));
}

void run_seed(std::uint64_t seed, Seal seal) {
  Fleet fleet(seed, seal);
  Site& site = fleet.site();
  const std::size_t plan = seed % (kFaults + kMixtures);
  std::vector<Fault> faults;
  for (std::size_t fault = 0; fault < kFaults; ++fault) {
    const bool stops_all = cause_in_errors(static_cast<Fault>(fault)) != nullptr;
    if (plan < kFaults ? fault == plan : site.agenda.percent(stops_all ? 5 : 50))
      faults.push_back(static_cast<Fault>(fault));
  }
  fleet.run(10 * kNsPerSecond, faults);
  site.agenda.run(90 * kNsPerSecond);
  site.ledger.check();
  if (plan < kFaults) check_failures(site.ledger, faults.front());

  const std::size_t before = site.ledger.tasks().size();
  EXPECT_GT(before, 0u);
  fleet.run(2 * kNsPerSecond, {});
  site.agenda.run(40 * kNsPerSecond);
  site.ledger.check();
  EXPECT_GT(site.ledger.tasks().size(), before + 20);
  // A program learns only from a call that it had a double, and then ends its other ones.
  const bool had_double = std::ranges::count(faults, Fault::kDouble) != 0;
  for (const Task& task : std::span(site.ledger.tasks()).subspan(before)) {
    if (had_double && task.failure.reason == SLUICE_RESTARTED) continue;
    ASSERT_EQ(task.failure.reason, SLUICE_OK) << "after the faults: " << to_string(task);
  }
  EXPECT_EQ(fleet.memory(), 0u);
  check_reports(site,
                site.routers.reported.moves == 0 && std::ranges::count(faults, Fault::kCrash) == 0);
}

TEST(AgentFleet, EveryPromiseHoldsUnderFaults) {
  for_each_seed(kFaults + test::rounds(kMixtures), [](auto seed) { run_seed(seed, Seal::kOff); });
}

// Channels are renewed every three seconds.
TEST(AgentFleet, EveryPromiseHoldsUnderFaultsWhereSealingIsRequired) {
  for_each_seed(kFaults + test::rounds(kMixtures),
                [](auto seed) { run_seed(seed, Seal::kRequired); });
}

TEST(AgentFleet, EveryPromiseHoldsUnderFaultsWhereSealingIsOffered) {
  for_each_seed(kFaults, [](auto seed) { run_seed(seed, Seal::kOffered); });
}

// Program checks each datagram that it sends, and each message that it handles.
TEST(AgentFleet, AgentsThatCanEncryptNeverUsePlaintextWhereSealingIsOffered) {
  for_each_seed(6, [](auto seed) {
    Fleet fleet(seed, Seal::kOffered);
    Site& site = fleet.site();
    std::vector faults{Fault::kOneWayLoss, Fault::kControlPlaneRestart};
    for (const Fault fault :
         {Fault::kBadWeather, Fault::kStall, Fault::kFreeze, Fault::kCrash, Fault::kSleep})
      if (site.agenda.percent(50)) faults.push_back(fault);
    fleet.run(12 * kNsPerSecond, faults);
    site.agenda.run(60 * kNsPerSecond);
    const std::size_t before = site.ledger.tasks().size();
    fleet.run(kNsPerSecond, {});
    site.agenda.run(30 * kNsPerSecond);
    site.ledger.check();
    EXPECT_GT(site.ledger.tasks().size(), before + 10);
    for (const Task& task : std::span(site.ledger.tasks()).subspan(before))
      ASSERT_EQ(task.failure.reason, SLUICE_OK) << "after the faults: " << to_string(task);
  });
}

// In these runs, two programs take a registration from each other while calls are on their way.
TEST(AgentFleet, TwoProgramsWithOneFileDoNotBothHandleACall) {
  for (const std::uint64_t seed : {298, 972}) {
    SCOPED_TRACE("SLUICE_SIM_SEED=" + std::to_string(seed) + " SLUICE_SIM_SEEDS=1");
    run_seed(seed, Seal::kOff);
  }
}

TEST(AgentFleet, OnlyADuplicatedDatagramRunsARepeatableRequestAThirdTime) {
  run_seed(497, Seal::kOff);
}

TEST(AgentFleet, ATimeoutNamesAnOutageThatEndedBeforeTheLastAttempt) {
  run_seed(511, Seal::kRequired);
}

TEST(AgentFleet, AReportOutlastsAnOutageOfAllRouters) {
  run_seed(711, Seal::kRequired);
}

TEST(AgentFleet, EachKindOfCallGoesOnSoonAfterTheFirstRouterHasDied) {
  for (std::uint8_t kind = 0; kind < std::to_underlying(Kind::kCount); ++kind) {
    for (const std::uint64_t after_us : {0, 150, 350, 20'000}) {
      Fleet fleet(kind);
      Site& site = fleet.site();
      fleet.call(static_cast<Kind>(kind), 5000);
      site.agenda.run(after_us * 1000);
      site.routers.set_up(0, false);
      site.agenda.run(500 * kNsPerMs);
      const Task& task = site.ledger[0];
      EXPECT_EQ(task.handlers.size(), task.kind == Kind::kAll ? 3u : 1u) << to_string(task);
      if (task.kind != Kind::kAll) {
        EXPECT_NE(task.ended_ns, 0u) << after_us << " us: " << to_string(task);
      }
      EXPECT_EQ(task.failure.reason, SLUICE_OK) << to_string(task);
    }
  }
}

TEST(AgentFleet, CallsAreCountedExactlyUnderHeavyLossAlsoByAProgramThatCloses) {
  for_each_seed(4, [](auto seed) {
    Site site(seed);
    Host near;
    Host host;
    Program member(site, near, "sim/fleet/agent/1", 0, {"work"});
    Program caller(site, host, "sim/fleet/agent/0", 0, {});
    site.agenda.run(100 * kNsPerMs);
    host = {.loss = 15, .twice = 30, .late = 30};
    for (int i = 0; i < 300; ++i) {
      const Target to{.id = id_of_name(i % 10 == 0 ? "gone" : "work"), .capability = true};
      caller.call({.kind = Kind::kAny, .bytes = 100}, to, kNsPerSecond);
      site.agenda.run(100 * kNsPerMs);
    }
    site.agenda.run(kNsPerSecond);
    caller.close();
    site.agenda.run(2 * kNsPerSecond);
    EXPECT_FALSE(caller.is_alive());
    // The loss can make the caller change routers. It then discards one report at most.
    const auto& numbers = site.routers.reported.numbers.at(caller.id());
    const std::size_t missing = *numbers.rbegin() - numbers.size();
    EXPECT_LE(missing, site.routers.reported.moves);
    check_reports(site, missing == 0);
  });
}

TEST(AgentFleet, AProgramThatOnlyPostsLeavesADeadRouter) {
  Site site(1);
  Host host;
  Program program(site, host, "sim/fleet/agent/0", 0, {});
  site.agenda.run(100 * kNsPerMs);
  site.routers.set_up(0, false);
  program.post({.id = id_of_name("sim/fleet/agent/1")});
  site.agenda.run(300 * kNsPerMs);
  EXPECT_EQ(site.routers.first_router(program.id()), 1u);
}

TEST(AgentFleet, ALostMappingIsSoonRepaired) {
  for (std::uint8_t kind = 0; kind < std::to_underlying(Kind::kCount); ++kind) {
    Fleet fleet(kind);
    fleet.caller().lose_mappings();
    fleet.call(static_cast<Kind>(kind), 5000);
    fleet.site().agenda.run(500 * kNsPerMs);
    EXPECT_FALSE(fleet.site().ledger[0].handlers.empty()) << to_string(fleet.site().ledger[0]);
  }
}

TEST(AgentFleet, NeitherAFarRouterNorASilentAgentIsAReasonToLeave) {
  for (const std::uint64_t delay_ms : {1, 260}) {
    Site site(1);
    Host near;
    Host host{.delay_ns = delay_ms * kNsPerMs};
    Program silent(site, near, "sim/fleet/agent/1", 0, {});
    Program program(site, host, "sim/fleet/agent/0", 0, {"a", "b", "c", "d", "e"});
    site.agenda.run(2 * kNsPerSecond);
    silent.kill();
    program.call({.bytes = 100}, {.id = silent.id()}, 0);
    for (int i = 0; i < 100; ++i) {
      site.agenda.run(100 * kNsPerMs);
      ASSERT_EQ(site.routers.first_router(program.id()), 0u) << delay_ms;
    }
  }
}

// A caller and two replicas that have registered while all links were fast.
struct TwoReplicas {
  explicit TwoReplicas(Seal seal) {
    site.routers.vouching.seal = seal;
    first = std::make_unique<Program>(site, first_host, "sim/fleet/agent/0", 1,
                                      std::vector<std::string>{"work"});
    second = std::make_unique<Program>(site, host, "sim/fleet/agent/1", 0,
                                       std::vector<std::string>{"work"});
    caller =
        std::make_unique<Program>(site, host, "sim/fleet/agent/2", 0, std::vector<std::string>{});
    site.agenda.run(kNsPerSecond);
  }
  // Makes one call a second, and returns the tasks.
  std::vector<Task> call(std::ptrdiff_t count, Kind kind = Kind::kAny) {
    for (std::ptrdiff_t i = 0; i < count; ++i) {
      caller->call({.kind = kind, .bytes = 100}, {.id = id_of_name("work"), .capability = true}, 0);
      site.agenda.run(kNsPerSecond);
    }
    return {site.ledger.tasks().end() - count, site.ledger.tasks().end()};
  }

  Site site{1};
  Host first_host;
  Host host;
  std::unique_ptr<Program> first;
  std::unique_ptr<Program> second;
  std::unique_ptr<Program> caller;
};

TEST(AgentFleet, AReplicaKeepsItsTurnsWhenItsLinkBecomesSlow) {
  for (const Seal seal : {Seal::kOff, Seal::kRequired}) {
    for (const Kind kind : {Kind::kAny, Kind::kRepeatable}) {
      TwoReplicas world(seal);
      world.first_host.delay_ns = 80 * kNsPerMs;
      world.call(4, kind);
      std::map<std::multiset<std::size_t>, int> shares;
      for (const Task& task : world.call(20, kind))
        ++shares[task.handlers];
      EXPECT_THAT(shares, testing::Each(testing::Pair(testing::SizeIs(1), 10)));
    }
  }
}

TEST(AgentFleet, NeitherAPastStallNorARecoveredLinkDelaysFailover) {
  for (const bool was_stalled : {false, true}) {
    TwoReplicas world(Seal::kOff);
    if (was_stalled) {
      world.first->freeze(3500 * kNsPerMs);
      world.call(4);
    } else {
      world.first_host.delay_ns = 80 * kNsPerMs;
      world.call(2);
      world.first_host = {};
      world.call(30);
    }
    world.first->kill();
    for (const Task& task : world.call(2))
      EXPECT_LT(task.handled_ns - task.begun_ns, 100 * kNsPerMs) << was_stalled;
  }
}

}  // namespace
}  // namespace sluice::agentlib::fleet
