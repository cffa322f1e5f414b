// Runs many short tasks in virtual time, ten per second. Each has its own name, pass and
// expression, and every other pass is revoked by its id afterwards. SLUICE_CHURN_TASKS sets their
// number. No bound in this test depends on it.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include <cstdlib>
#include <filesystem>
#include <map>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/table.hpp"
#include "controlplane/api/services/capacities.hpp"
#include "controlplane/api/services/passes_service.hpp"
#include "controlplane/cluster/replication/protocol/claim_table.hpp"
#include "controlplane/cluster/replication/protocol/offer_table.hpp"
#include "controlplane/store/maintenance.hpp"
#include "tests/unit/controlplane/app/churn_router.hpp"

namespace sluice::controlplane::churn_test {
namespace {

constexpr std::string_view kTenantKey = "0123456789abcdef0123456789abcdef";
constexpr std::uint32_t kHourS = 3600;
constexpr std::uint32_t kDayS = 24 * kHourS;
constexpr std::uint64_t kStepS = 10;
constexpr std::uint64_t kTasksPerStep = 100;
constexpr std::uint64_t kMb = 1'000'000;

std::uint64_t heap_bytes() {
  const auto heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

std::string nearly_full(const CapacitySources& sources) {
  health::Facts facts;
  facts.capacities = measure_capacities(sources);
  std::string tables;
  for (const health::Finding& finding : health::find_problems(facts))
    if (finding.name == "near_capacity") tables += finding.check + " ";
  return tables;
}

class ChurnTest : public ::testing::Test {
 protected:
  ChurnTest() {
    folder_ = ::testing::TempDir() + "churn-XXXXXX";
    EXPECT_NE(::mkdtemp(folder_.data()), nullptr);
    config_ = config::parse("router: {name: test, state-dir: " + folder_ +
                                "}\ndataplane: {workers: [1]}\n"
                                "ports: [{name: one, device: net_null0}]\n",
                            "test.yaml")
                  .value();
    restart();
  }
  ~ChurnTest() override {
    router_.reset();
    std::filesystem::remove_all(folder_);
  }

  // Returns the CPU time of the start in milliseconds.
  std::uint64_t restart() {
    router_.reset();
    const std::uint64_t began_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    const std::string key(kTenantKey);
    router_ = std::make_unique<ChurnRouter>(
        config_,
        Tenants{{1, {.name = "one", .token_key = key, .addresses = 1000}},
                {2, {.name = "two", .token_key = key}}},
        now_);
    router_->tick();
    return (clock_ns(CLOCK_PROCESS_CPUTIME_ID) - began_ns) / kNsPerMs;
  }
  CapacitySources sources() const {
    return {router_->registry, router_->tenants, router_->groups.book(), router_->wired.selectors,
            router_->programmer.name_matches()};
  }
  std::uint32_t now_s() const {
    return static_cast<std::uint32_t>(now_.realtime_ns / kNsPerSecond);
  }
  agent::Pass pass(std::string service, std::uint16_t tenant, std::uint32_t age_s,
                   std::uint32_t left_s) {
    const std::span key(reinterpret_cast<const std::uint8_t*>(kTenantKey.data()),
                        kTenantKey.size());
    const auto text = agent::make_pass(key, {.tenant = tenant,
                                             .service = std::move(service),
                                             .id = ++passes_,
                                             .issued_s = now_s() - age_s,
                                             .expires_s = now_s() + left_s,
                                             .offer = {"render"}});
    return agent::parse_pass(text.value()).value();
  }
  void join(const agent::Pass& with, const std::string& expression) {
    agent::Register registration;
    registration.set_name(with.claims.service + "/1");
    registration.set_lease_s(kHourS);
    if (&with == &web_) registration.add_capabilities("render");
    ASSERT_EQ(router_->request(with, MessageType::kRegister, registration.SerializeAsString()),
              agent::OK);
    agent::Resolve question;
    question.set_capability(expression);
    ASSERT_EQ(router_->request(with, MessageType::kResolve, question.SerializeAsString()),
              agent::OK);
  }
  void leave(const agent::Pass& with) {
    ASSERT_EQ(router_->request(with, MessageType::kUnregister, {}), agent::OK);
  }
  // The service keeps its lease and its expression meanwhile.
  void wait(std::uint64_t seconds, std::uint64_t step_s = 100) {
    for (std::uint64_t waited_s = 0; waited_s < seconds; waited_s += step_s) {
      join(web_, "render or paint");
      now_.monotonic_ns += step_s * kNsPerSecond;
      now_.realtime_ns += step_s * kNsPerSecond;
      router_->tick();
    }
  }
  void run_tasks(std::uint64_t first) {
    std::vector<agent::Pass> running;
    for (std::uint64_t task = first; task < first + kTasksPerStep; ++task) {
      running.push_back(pass(fmt::format("ci/job/run{}", task), 1, 0, kHourS));
      join(running.back(), fmt::format("render and not task:{}", task));
    }
    wait(kStepS, kStepS);
    std::vector<Revoked> finished;
    for (const agent::Pass& one : running) {
      leave(one);
      if (one.claims.id % 2 == 0)
        finished.push_back(Revoked::parse(agent::pass_id_text(one.claims.id)).value());
    }
    ASSERT_TRUE(router_->registry.revocations.revoke(
        finished, {.tenant = 1, .user = "ci", .now_ns = now_.realtime_ns}));
    ASSERT_NE(router_->groups.book().find(Expression::parse("render or paint")->id()), nullptr);
  }

  void expect_warnings() const {
    health::Facts facts;
    list_ending_passes(router_->registry, router_->tenants, now_s(), facts.ending_passes);
    facts.capacities = measure_capacities(sources());
    std::map<std::string, std::string> messages;
    for (const health::Finding& finding : health::find_problems(facts))
      messages[finding.name] += finding.message + "\n";
    for (const char* service : {"acme/prod/web", "acme/prod/nightly", "other/prod/once"})
      EXPECT_TRUE(messages["pass_ends"].contains(service)) << messages["pass_ends"];
    EXPECT_EQ(messages["near_capacity"], "");
  }
  std::uint64_t disk_bytes() const {
    std::uint64_t bytes = 0;
    std::error_code gone;  // The store's threads delete files meanwhile.
    for (const auto& file : std::filesystem::recursive_directory_iterator(folder_)) {
      const std::uintmax_t size = file.is_regular_file(gone) ? file.file_size(gone) : 0;
      if (!gone) bytes += size;
    }
    return bytes;
  }
  std::uint64_t stored_keys() const {
    std::uint64_t keys = 0;
    const auto usage = router_->persistence->index().maintenance().usage(std::nullopt, {}).value();
    for (const auto& [tenant, tables] : usage)
      for (const auto& [table, used] : tables)
        keys += used.keys;
    return keys;
  }
  struct Figures {
    std::uint64_t heap_bytes, restarted_heap_bytes, disk_bytes, keys;
  };
  Figures restart_and_measure(std::string_view when) {
    expect_warnings();
    const std::uint64_t heap = heap_bytes();
    const std::uint64_t restart_ms = restart();
    const Figures figures{heap, heap_bytes(), disk_bytes(), stored_keys()};
    expect_warnings();
    fmt::print("{}: heap {} kB, {} kB after a restart of {} ms; disk {} kB for {} records\n", when,
               figures.heap_bytes / 1000, figures.restarted_heap_bytes / 1000, restart_ms,
               figures.disk_bytes / 1000, figures.keys);
    return figures;
  }

  std::string folder_;
  config::Config config_;
  Time now_{monotonic_ns(), realtime_ns()};
  std::uint64_t passes_ = 0;
  std::unique_ptr<ChurnRouter> router_;
  const agent::Pass web_ = pass("acme/prod/web", 1, 80 * kDayS, 13 * kDayS);
};

TEST_F(ChurnTest, StateFollowsTheLiveDataAndWarningsRemain) {
  const char* const wanted = std::getenv("SLUICE_CHURN_TASKS");
  const std::uint64_t tasks = wanted == nullptr ? 12'000 : std::strtoull(wanted, nullptr, 10);
  for (const auto& idle : {pass("acme/prod/nightly", 1, 80 * kDayS, 13 * kDayS),
                           pass("other/prod/once", 2, 80 * kDayS, 13 * kDayS)}) {
    join(idle, "render/*");
    leave(idle);
  }
  wait(kHourS);
  const Figures before = restart_and_measure("before");

  for (std::uint64_t first = 0; first < tasks && !HasFailure(); first += kTasksPerStep)
    run_tasks(first);
  router_->tick();
  const Figures busy = restart_and_measure(fmt::format("after {} tasks", tasks));
  EXPECT_LT(busy.heap_bytes, before.heap_bytes + 100 * kMb);
  EXPECT_LT(busy.disk_bytes, before.disk_bytes + 100 * kMb);
  // A revocation lasts for an hour and at most 20 minutes, a departure for one minute.
  EXPECT_LE(busy.keys, before.keys + 5 * 4800 + 10 * 70);

  // The idle passes of the last tasks now expire soon.
  wait(3000);
  expect_warnings();
  wait(kDayS + kHourS);
  ASSERT_TRUE(router_->persistence->index().maintenance().compact({}));
  const Figures quiet = restart_and_measure("a day later, compacted");
  EXPECT_EQ(quiet.keys, before.keys);
  EXPECT_EQ(router_->registry.leases.credentials().history().entries().size(), 3U);
  EXPECT_LT(quiet.restarted_heap_bytes, before.restarted_heap_bytes + 5 * kMb);
  EXPECT_LT(quiet.disk_bytes, before.disk_bytes + 2 * kMb);
}

TEST_F(ChurnTest, TheStatusReportsQuotasThatLiveEntriesFill) {
  const auto reported = [this] { return nearly_full(sources()); };
  for (int number = 1; number < 800; ++number)
    join(web_, fmt::format("render and not task:{}", number));
  EXPECT_EQ(reported(), "");
  join(web_, "render/*");
  EXPECT_EQ(reported(), "addresses ");
  leave(web_);
  EXPECT_EQ(reported(), "");

  for (std::uint32_t number = 0; number < PassHistory::kCapacity * 8 / 10; ++number) {
    const std::string service = fmt::format("ci/job/run{}", number);
    router_->registry.leases.credentials().history().restore(
        {1, service, now_s() + 90 * kDayS, number}, {.issued_s = now_s(), .used_s = now_s()});
  }
  EXPECT_EQ(reported(), "pass-history ");
  const Revocations::Order order{.tenant = 1, .user = "ci", .now_ns = now_.realtime_ns};
  ASSERT_TRUE(router_->registry.revocations.revoke({Revoked::parse("ci/**").value()}, order));
  wait(100);
  EXPECT_EQ(reported(), "");

  std::vector<Revoked> ids;
  for (std::uint64_t id = 1000; ids.size() < Revocations::kMostInForce * 8 / 10; ++id)
    ids.push_back({.text = fmt::format("{:016x}", id), .pass = id, .agent = {}});
  ASSERT_TRUE(router_->registry.revocations.revoke(ids, order));
  EXPECT_EQ(reported(), "revocations ");
}

TEST_F(ChurnTest, AFullHistoryOfPassesCanBeEnlarged) {
  const auto restart_with = [this](std::uint32_t passes) {
    config_.store.passes = passes;
    restart();
    return router_->registry.leases.credentials().history().needed(1);
  };
  const auto add_clients = [this](int count) {
    for (int number = 0; number < count; ++number) {
      const std::string service = fmt::format("acme/client/n{}", ++passes_);
      router_->registry.leases.credentials().history().begin_use(
          {CredentialKind::kPass, 1, 1, passes_, now_s(), now_s() + 90 * kDayS, service});
    }
  };
  restart_with(100);
  add_clients(120);
  EXPECT_EQ(nearly_full(sources()), "pass-history ");
  EXPECT_EQ(restart_with(1000), 100U);
  add_clients(50);
  EXPECT_EQ(nearly_full(sources()), "");
  EXPECT_EQ(restart_with(1000), 150U);
  EXPECT_EQ(restart_with(100), 100U);
}

TEST_F(ChurnTest, TheStatusReportsTheTablesOfACluster) {
  const replication::ClaimTable claims(SipKey{1, 2}, 10);
  replication::OfferTable offers(10);
  AddressBook book;
  const auto use_expressions = [&](int count) {
    for (int number = 0; number < count; ++number) {
      const auto expression = Expression::parse(fmt::format("render and not task:{}", number));
      for (const auto& [id, tenant] : router_->tenants)
        ASSERT_TRUE(book.lease(*expression, id, now_.monotonic_ns));
    }
  };
  CapacitySources in_cluster{router_->registry,
                             router_->tenants,
                             book,
                             router_->wired.selectors,
                             router_->programmer.name_matches(),
                             100,
                             &claims,
                             &offers};
  use_expressions(56);
  EXPECT_EQ(nearly_full(in_cluster), "");
  use_expressions(57);
  EXPECT_EQ(nearly_full(in_cluster), "cluster-expressions cluster-expressions ")
      << "each tenant has room for only 71 beside the other";
  in_cluster.expression_limit = 0;
  EXPECT_EQ(nearly_full(in_cluster), "") << "a single router has no such limit";

  for (int number = 0; number < 8; ++number)
    offers.set(0, {id_of_name(std::to_string(number)), 1}, 1);
  EXPECT_EQ(nearly_full(in_cluster), "cluster-capabilities ");
}

}  // namespace
}  // namespace sluice::controlplane::churn_test
