// What applies to each tenant's messages while compilations fail, hang and succeed. The compiler is
// a fake that obeys the name of a tenant's first rule.
#include "dataplane/apply/rule_intake.hpp"

#include <gtest/gtest.h>

#include <bit>
#include <chrono>
#include <thread>

#include "config/os/memory_file.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "tests/unit/dataplane/apply/applier_fixture.hpp"

namespace sluice::dataplane::rule_intake_test {
namespace {

using link::RuleAction;
using link::RuleLine;
using enum link::RulesEffect;

class RuleIntakeTest : public ::testing::Test {
 protected:
  RuleIntakeTest() {
    status_->workers = 2;
    events_.attach(*region_);
  }

  RuleCompiler::Compiled compile(std::string_view text, const std::atomic<bool>& cancel) {
    const RuleLine rule = link::read_rules(text)->rules.at(0);
    ++attempts_;
    while (rule.name == "hangs" && !cancel)
      // lint: allow sleep: polls a condition
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    if (rule.name == "bad") return std::unexpected(RuleCompiler::Failure{0, "is bad"});
    if (is_program_missing_) return std::unexpected(RuleCompiler::Failure{{}, "is missing"});
    const struct {
      CompiledHeader header{.magic = kCompiledMagic, .tenants = 1, .rules = 1};
      CompiledTenant tenant;
      CompiledRule rule{.every = 1};
    } bytes{.tenant = {.tenant = rule.tenant, .rules = 1}};
    return std::move(
        *RuleSet::create({reinterpret_cast<const std::uint8_t*>(&bytes), sizeof bytes}, 0));
  }

  void offer(std::vector<RuleLine> rules) {
    const std::string text = link::write_rules({.rules = std::move(rules)});
    store(set_.data(), std::hash<std::string>()(text));
    states_.clear();
    intake_.offer(set_, config::memory_file("rules", text));
  }
  void change(std::vector<RuleLine> rules) {
    offer(std::move(rules));
    ASSERT_FALSE(intake_.commit(set_));
  }

  void turn() {
    intake_.turn(now_ns_);
    link::Event event{};
    for (bool ok = true; heard_.pop(&event, 1, ok) == 1;) {
      const link::RuleCounts& counts = event.body.rule_counts;
      if (event.kind != link::EventKind::kRuleCounts) {
        answer_ = event.kind;
      } else if (counts.rule == link::kTenantRuleState) {
        states_[counts.tenant] = std::bit_cast<link::TenantRuleState>(counts);
      } else {
        counted_ = counts.messages;
      }
    }
  }
  // Virtual time passes ten times as fast as real time, unless `step_ns` says otherwise.
  void run_until(const auto& condition, std::uint64_t step_ns = 10 * kNsPerMs) {
    for (int i = 0; turn(), !condition(); ++i, now_ns_ += step_ns) {
      ASSERT_LT(i, 30'000);
      // lint: allow sleep: polls a condition that the compiler's threads bring about
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
  bool has_failed(std::uint16_t tenant) {
    return states_[tenant].failure != link::RulesFailure::kNone;
  }

  // What the workers do with the tenant's messages.
  std::string_view treatment(std::uint16_t tenant) const {
    const ActiveRules* rules = tables_->rules.load();
    if (rules == nullptr || rules->set().has_rules(Big16(tenant).raw()) == 0) return "forward";
    return rules->set().tenants()[rules->set().find(tenant)].is_rejected ? "reject" : "scan";
  }
  void count_match(std::size_t rule) {
    ++tables_->rules.load()->set().worker(1).matches[rule].messages;
  }

  std::unique_ptr<Tables> tables_ = std::move(*Tables::create({.routes = 16}));
  std::unique_ptr<link::StatusRegion> status_ = std::make_unique<link::StatusRegion>();
  applier_test::RegionMemory region_ = applier_test::make_region();
  link::RingConsumer<link::Event, link::EventRing::capacity> heard_{region_->events};
  EventSender events_;
  std::atomic<bool> is_program_missing_{false};
  std::atomic<unsigned> attempts_{0};
  std::uint64_t now_ns_ = monotonic_ns();
  link::ObjectId set_{};
  std::map<std::uint16_t, link::TenantRuleState> states_;
  std::optional<link::EventKind> answer_;
  std::uint64_t counted_ = 0;
  RuleIntake intake_{*tables_, *status_, events_, std::bind_front(&RuleIntakeTest::compile, this)};
};

TEST_F(RuleIntakeTest, AfterAStartMessagesAreRejectedUntilARetrySucceeds) {
  is_program_missing_ = true;
  offer({{.name = "a", .tenant = 1}, {.name = "b", .tenant = 2, .action = RuleAction::kCount}});
  EXPECT_EQ(treatment(1), "reject");
  run_until([&] { return attempts_ >= 12 && answer_ == link::EventKind::kObjectRefused; });
  EXPECT_EQ(treatment(1), "reject");
  EXPECT_EQ(states_[1].effect, kRejected);
  EXPECT_EQ(states_[1].failure, link::RulesFailure::kProgram);
  EXPECT_EQ(treatment(2), "forward") << "it has no drop rule";
  EXPECT_EQ(states_[2].effect, kUnchecked);
  EXPECT_EQ(treatment(3), "forward");
  EXPECT_FALSE(intake_.is_complete());

  intake_.forget();  // the retries need no control plane
  is_program_missing_ = false;
  run_until([&] { return intake_.is_complete(); });
  EXPECT_EQ(treatment(1), "scan");
}

using FirstRules = applier_test::ApplierTest;

TEST_F(FirstRules, UnreadableOnesEndTheConnectionBeforeTheSync) {
  const auto offer = [&](std::string_view text) {
    applier->offer(link::ObjectKind::kRules, {1}, config::memory_file("rules", text));
  };
  offer("head\nno tenant\n");
  const std::array commands{testing::command(link::CommandKind::kBeginSync, 1),
                            testing::hash_key(1), testing::command(link::CommandKind::kEndSync, 1)};
  bool ok = true;
  ASSERT_EQ(producer->push(commands.data(), 3, ok), 3U);
  EXPECT_EQ(applier->run(4096), Applier::Progress::kRulesLost);
  EXPECT_FALSE(forwarding().ready);

  disconnect();
  connect();
  offer(link::write_rules({.rules = {{.name = "a", .tenant = 1}}}));
  sync(1, {});
  EXPECT_TRUE(forwarding().ready);
  EXPECT_NE(tables->rules.load(), nullptr);
  offer("head\nno tenant\n");
  EXPECT_NE(applier->run(4096), Applier::Progress::kRulesLost) << "the previous rules stay";
}

TEST_F(RuleIntakeTest, AReplacementWaitsWhileTheOldDataplaneAppliesItsRules) {
  intake_.stand_by(true);
  change({{.name = "bad", .tenant = 1}});
  run_until([&] { return has_failed(1); });
  EXPECT_EQ(states_[1].effect, kPrevious);
  EXPECT_FALSE(intake_.is_complete());
}

TEST_F(RuleIntakeTest, TheFirstRetryComesAfterOneSecond) {
  is_program_missing_ = true;
  change({{.name = "a", .tenant = 1}});
  run_until([&] { return has_failed(1); }, 0);
  is_program_missing_ = false;
  now_ns_ += kNsPerSecond;
  run_until([&] { return answer_ == link::EventKind::kObjectLoaded; }, 0);
  EXPECT_EQ(attempts_, 2U);
}

TEST_F(RuleIntakeTest, NeitherAHungNorABadTenantDelaysAnother) {
  change({{.name = "hangs", .tenant = 1}, {.name = "bad", .tenant = 2}, {.tenant = 3}});
  run_until([&] { return states_[3].effect == kApplied && has_failed(2); });
  EXPECT_EQ(treatment(1), "reject");
  EXPECT_EQ(treatment(2), "reject");
  EXPECT_EQ(states_[2].rule, 1U) << "the position in the whole set";
  EXPECT_EQ(treatment(3), "scan");

  change({{.name = "hangs", .tenant = 1}, {.name = "new", .tenant = 3}});
  EXPECT_EQ(treatment(2), "forward") << "the configuration has dropped its rules";
  run_until([&] { return states_[3].effect == kApplied; });
  EXPECT_EQ(treatment(1), "reject");
  intake_.drop();
  EXPECT_EQ(tables_->rules.load(), nullptr);
}

TEST_F(RuleIntakeTest, AFailedChangeKeepsWhatTheTenantHad) {
  change({{.name = "a", .tenant = 1}, {.name = "b", .tenant = 2}});
  run_until([&] { return intake_.is_complete(); });
  is_program_missing_ = true;
  change({{.name = "c", .tenant = 1}, {.name = "b", .tenant = 2}, {.name = "d", .tenant = 3}});
  run_until([&] { return has_failed(1) && has_failed(3); });
  EXPECT_EQ(states_[1].effect, kPrevious);
  EXPECT_EQ(treatment(1), "scan");
  EXPECT_EQ(states_[2].effect, kApplied) << "unchanged rules are not compiled again";
  EXPECT_EQ(states_[3].effect, kUnchecked);
  EXPECT_EQ(treatment(3), "forward");
}

TEST_F(RuleIntakeTest, AChangeWaitsForItsCommit) {
  intake_.drop();
  offer({{.name = "a", .tenant = 1}});
  run_until([&] { return answer_ == link::EventKind::kObjectLoaded; });
  EXPECT_EQ(treatment(1), "forward");
  EXPECT_EQ(intake_.commit({1}), link::RefusedReason::kNotLoaded);
  EXPECT_FALSE(intake_.commit(set_));
  EXPECT_EQ(treatment(1), "scan");
}

TEST_F(RuleIntakeTest, CountersContinueWhenAnotherTenantGetsItsRules) {
  change({{.name = "a", .tenant = 2}});
  run_until([&] { return intake_.is_complete(); });
  is_program_missing_ = true;
  change({{.name = "b", .tenant = 1}, {.name = "a", .tenant = 2}});
  count_match(0);
  is_program_missing_ = false;
  run_until([&] { return intake_.is_complete(); });
  count_match(1);
  run_until([&] { return counted_ == 2; });
}

// The control plane then adds the new counts to the old ones.
TEST_F(RuleIntakeTest, CountersStartAgainAfterARollback) {
  change({{.name = "a", .tenant = 1}});
  run_until([&] { return intake_.is_complete(); });
  count_match(0);
  count_match(0);
  run_until([&] { return counted_ == 2; });
  change({{.name = "bad", .tenant = 1}});
  change({{.name = "a", .tenant = 1}});
  count_match(0);
  run_until([&] { return counted_ != 2; });
  EXPECT_EQ(counted_, 1U);
}

}  // namespace
}  // namespace sluice::dataplane::rule_intake_test
