// The way of content rules to a dataplane, which is a fake here: it answers offers and reads the
// commands.
#include "controlplane/delivery/rules/rule_manager.hpp"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <unistd.h>
#include <csignal>

#include <bit>

#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/link/rule_text.hpp"

namespace sluice::controlplane {
namespace {

class FakeLink final : public RuleLink {
 public:
  LinkState state() const override { return now; }
  std::uint32_t features() const override { return has; }
  std::uint64_t instance() const override { return dataplane; }
  Status offer(const link::ObjectId& set, int text) override {
    if (text < 0) {  // as the link does during a sync
      now = LinkState::kDisconnected;
      return fail(ErrorCode::kExhausted, "no file");
    }
    offered.push_back(set);
    std::string buffer(100'000, '\0');
    buffer.resize(static_cast<std::size_t>(::pread(text, buffer.data(), buffer.size(), 0)));
    texts.push_back(*link::read_rules(buffer));
    return {};
  }

  LinkState now = LinkState::kDisconnected;
  std::uint32_t has = link::kContentRules;
  std::uint64_t dataplane = 1;
  std::vector<link::ObjectId> offered;
  std::vector<link::RuleText> texts;
};

class Commands final : public CommandWriter {
 public:
  std::uint32_t write(const link::Command* commands, std::uint32_t n) override {
    for (std::uint32_t i = 0; i < n; ++i) {
      const auto kind = commands[i].header.kind;
      if (kind == link::CommandKind::kObjectCommit) text += "commit ";
      if (kind == link::CommandKind::kObjectDrop) text += "drop ";
      if (kind == link::CommandKind::kRouteSet) text += "route ";
      if (kind == link::CommandKind::kNameMatch)
        text += commands[i].body.name_match.matches != 0 ? "match " : "unmatch ";
    }
    return n;
  }
  std::string text;
};

class RuleManagerTest : public testing::Test {
 protected:
  RuleManagerTest() {
    registry.directory.observe(manager.patterns());
    manager.on_log([this](const std::string& line, bool) { log += line + "\n"; });
  }

  void connect(std::uint32_t features = link::kContentRules) {
    link.now = LinkState::kSyncing;
    link.has = features;
    programmer.feed().start_replay(++sync, features);
    manager.on_state(link.now);
  }
  void disconnect() {
    link.now = LinkState::kDisconnected;
    programmer.feed().stop();
    manager.on_state(link.now);
  }
  void answer(link::EventKind kind) {
    link::Event event{};
    event.kind = kind;
    if (kind == link::EventKind::kObjectLoaded) {
      event.body.object_loaded.segment = link.offered.back();
      event.body.object_loaded.kind = link::ObjectKind::kRules;
    } else {
      event.body.object_refused.segment = link.offered.back();
      event.body.object_refused.kind = link::ObjectKind::kRules;
    }
    manager.on_event(event);
  }
  void count(std::uint32_t rule, std::uint64_t messages) {
    link::Event event{};
    event.kind = link::EventKind::kRuleCounts;
    auto& counts = event.body.rule_counts;
    std::memcpy(&counts.set, link.offered.back().data(), sizeof counts.set);
    counts.rule = rule;
    counts.tenant = 1;
    counts.messages = messages;
    manager.on_event(event);
  }
  std::string commands() {
    Commands written;
    programmer.feed().pump(written, 1000, 0);
    return written.text;
  }
  void add(std::string_view name) {
    ASSERT_TRUE(registry.add({.id = id_of_name(name),
                              .name = name,
                              .tenant = 1,
                              .endpoint = *parse_endpoint("10.0.0.1:7700")},
                             {1, 1}));
  }

  static config::Config with(std::vector<config::ContentRule> rules) {
    config::Config config;
    config.rules = std::move(rules);
    return config;
  }
  static config::ContentRule drop(std::string name) {
    return {.name = std::move(name), .tenant = 1, .match = "secret"};
  }

  Registry registry{SipKey{}};
  Programmer programmer;
  FakeLink link;
  RuleManager manager{registry.agents(), programmer.router(), link};
  std::string log;
  std::uint8_t sync = 0;
};

TEST_F(RuleManagerTest, RulesAreCommittedWhenLoaded) {
  manager.set(with({drop("a")}));
  EXPECT_EQ(manager.state(), RulesState::kWaiting);
  connect();
  EXPECT_EQ(manager.state(), RulesState::kCompiling);
  EXPECT_EQ(commands(), "");
  answer(link::EventKind::kObjectLoaded);
  EXPECT_EQ(manager.state(), RulesState::kInUse);
  EXPECT_EQ(commands(), "commit ");
  manager.set(with({}));
  EXPECT_EQ(manager.state(), RulesState::kNone);
  EXPECT_EQ(commands(), "drop ");
}

TEST_F(RuleManagerTest, ASyncFailsIfTheRulesCannotBeWritten) {
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  rlimit usual{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &usual), 0);
  const rlimit no_bytes{0, usual.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &no_bytes), 0);
  manager.set(with({drop("a")}));
  connect();
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &usual), 0);
  EXPECT_EQ(std::signal(SIGXFSZ, handler), SIG_IGN);
  EXPECT_EQ(link.now, LinkState::kDisconnected);
  disconnect();
  connect();
  EXPECT_EQ(link.offered.size(), 1u);
}

TEST_F(RuleManagerTest, ASyncDoesNotOvertakeTheSearchForAgents) {
  manager.set(with({}));  // the search at the start is never divided into steps
  config::ContentRule rule = drop("a");
  for (unsigned number = 0; number < 520; ++number) {
    add(std::to_string(number) + "/b/c/d");
    rule.from.push_back(std::to_string(number) + "/*/*/*");
  }
  manager.set(with({rule}));
  ASSERT_TRUE(manager.patterns().is_searching());
  connect();
  EXPECT_EQ(link.offered.size(), 1u);
  EXPECT_EQ(commands(), "");
}

TEST_F(RuleManagerTest, EachDataplaneGetsThem) {
  connect();
  manager.set(with({drop("a")}));
  answer(link::EventKind::kObjectLoaded);
  EXPECT_EQ(commands(), "commit ");
  disconnect();
  connect();
  EXPECT_EQ(commands(), "");  // the new dataplane has not loaded them yet
  EXPECT_EQ(link.offered.size(), 2u);
  EXPECT_EQ(link.offered[0], link.offered[1]);
  answer(link::EventKind::kObjectLoaded);
  EXPECT_EQ(commands(), "commit ");
}

TEST_F(RuleManagerTest, DataplaneThatKeptOlderRulesIsToldThatThereAreNone) {
  manager.set(with({}));
  connect();
  EXPECT_EQ(commands(), "drop ");
  disconnect();
  connect(0);
  EXPECT_EQ(commands(), "");  // it would take it for another object
}

TEST_F(RuleManagerTest, RulesThatGotLostAreCommittedAgain) {
  connect();
  manager.set(with({drop("a")}));
  answer(link::EventKind::kObjectLoaded);
  EXPECT_EQ(commands(), "commit ");
  link::Event event{};
  event.kind = link::EventKind::kCommandRefused;
  event.body.refused.kind = link::CommandKind::kObjectCommit;
  event.body.refused.object = link::ObjectKind::kRules;
  manager.on_event(event);
  EXPECT_EQ(manager.state(), RulesState::kWaiting);
  manager.tick(monotonic_ns() + 2 * kNsPerSecond);
  answer(link::EventKind::kObjectLoaded);
  EXPECT_EQ(commands(), "commit ");
}

TEST_F(RuleManagerTest, OldDataplaneIsToldOfOnce) {
  manager.set(with({drop("a")}));
  connect(0);
  manager.set(with({drop("b")}));
  EXPECT_EQ(manager.state(), RulesState::kNotSupported);
  EXPECT_TRUE(link.offered.empty());
  EXPECT_EQ(log.find("event=rules_not_supported"), log.rfind("event=rules_not_supported"));
  EXPECT_NE(log.find("restart sluice-dataplane"), std::string::npos);
}

TEST_F(RuleManagerTest, RefusedRulesLeaveThePreviousOnes) {
  connect();
  manager.set(with({drop("a")}));
  answer(link::EventKind::kObjectLoaded);
  EXPECT_EQ(commands(), "commit ");
  manager.set(with({drop("b")}));
  answer(link::EventKind::kObjectRefused);
  EXPECT_EQ(manager.state(), RulesState::kRefused);
  EXPECT_EQ(commands(), "");
}

TEST_F(RuleManagerTest, RefusedRulesAreOfferedAgain) {
  connect();
  manager.set(with({drop("a")}));
  answer(link::EventKind::kObjectRefused);
  manager.set(with({drop("a")}));
  EXPECT_EQ(link.offered.size(), 2u) << "after a reload at once";
  const auto offered_after = [&](std::uint64_t seconds) {
    answer(link::EventKind::kObjectRefused);
    link.offered.resize(1);
    manager.tick(monotonic_ns() + seconds * kNsPerSecond);
    return link.offered.size() == 2;
  };
  EXPECT_FALSE(offered_after(1)) << "the second pause takes two seconds";
  manager.tick(monotonic_ns() + 2 * kNsPerSecond);
  EXPECT_EQ(link.offered.size(), 2u);
  EXPECT_TRUE(offered_after(4));
  answer(link::EventKind::kObjectLoaded);
  EXPECT_EQ(manager.state(), RulesState::kInUse);
  EXPECT_EQ(commands(), "commit ");
}

TEST_F(RuleManagerTest, EachTenantHasItsOwnState) {
  using enum link::RulesEffect;
  config::ContentRule other = drop("b");
  other.tenant = 2;
  connect();
  manager.set(with({drop("a"), other}));
  const auto report = [&](link::TenantRuleState state) {
    std::memcpy(&state.set, link.offered.back().data(), sizeof state.set);
    link::Event event{};
    event.kind = link::EventKind::kRuleCounts;
    event.body.rule_counts = std::bit_cast<link::RuleCounts>(state);
    manager.on_event(event);
  };
  report({.tenant = 1, .effect = kApplied});
  EXPECT_EQ(commands(), "commit ") << "tenant 1 does not wait for tenant 2";
  report({.tenant = 2, .effect = kRejected, .failure = link::RulesFailure::kRule, .rule = 1});
  EXPECT_EQ(manager.state(), RulesState::kRefused);
  ASSERT_EQ(manager.pending_tenants().size(), 1u);
  EXPECT_EQ(describe(manager.pending_tenants()[0]),
            "tenant 2: the dataplane could not compile the rule b; all its messages are rejected");
  manager.tick(monotonic_ns() + 100 * kNsPerSecond);
  EXPECT_EQ(link.offered.size(), 1u) << "this dataplane retries by itself";
  answer(link::EventKind::kObjectLoaded);
  EXPECT_TRUE(manager.pending_tenants().empty());
}

TEST_F(RuleManagerTest, AnOlderDataplaneFailsForAllTenants) {
  connect();
  manager.set(with({drop("a")}));
  answer(link::EventKind::kObjectRefused);
  ASSERT_EQ(manager.pending_tenants().size(), 1u);
  EXPECT_EQ(manager.pending_tenants()[0].effect, link::RulesEffect::kUnknown);
}

// As after `sluice config rollback`.
TEST_F(RuleManagerTest, CountersGoOnWhenEarlierRulesReturn) {
  connect();
  const auto use = [&](std::vector<config::ContentRule> rules, std::uint64_t messages) {
    manager.set(with(std::move(rules)));
    answer(link::EventKind::kObjectLoaded);
    count(0, messages);
  };
  use({drop("a")}, 10);
  use({drop("a"), drop("b")}, 5);
  use({drop("a")}, 1);
  EXPECT_EQ(manager.rules()[0].matched.messages, 16u);
  manager.set(with({}));
  use({drop("a")}, 2);
  EXPECT_EQ(manager.rules()[0].matched.messages, 18u);
}

TEST_F(RuleManagerTest, CountersGoOnOverRestarts) {
  connect();
  manager.set(with({drop("a"), drop("b")}));
  answer(link::EventKind::kObjectLoaded);
  count(1, 10);
  count(kNoIndex, 100);
  disconnect();
  connect();  // the same dataplane reports its totals again
  answer(link::EventKind::kObjectLoaded);
  count(1, 10);
  EXPECT_EQ(manager.rules()[1].matched.messages, 10u);
  disconnect();
  ++link.dataplane;
  connect();
  answer(link::EventKind::kObjectLoaded);
  count(1, 14);
  count(7, 4);  // no such rule
  const auto rules = manager.rules();
  EXPECT_EQ(rules[0].matched.messages, 0u);
  EXPECT_EQ(rules[1].matched.messages, 24u);
  EXPECT_EQ(manager.scans().at(1).total().messages, 100u);
}

TEST_F(RuleManagerTest, RulesInUseCountWhileOthersAreCompiled) {
  connect();
  manager.set(with({drop("a")}));
  answer(link::EventKind::kObjectLoaded);
  const link::ObjectId first = link.offered.back();
  count(0, 3);
  manager.set(with({drop("b"), drop("a")}));
  link.offered.push_back(first);
  count(0, 5);  // of the first set, in which "a" is the first rule
  EXPECT_EQ(manager.rules()[1].matched.messages, 5u);
  EXPECT_EQ(manager.rules()[0].matched.messages, 0u);
}

TEST_F(RuleManagerTest, PatternsForNamesFollowTheAgents) {
  add("acme/prod/a/1");
  add("acme/test/a/1");
  connect();
  config::ContentRule rule = drop("a");
  rule.from = {"acme/prod/*/*", "acme/other/b/2"};
  manager.set(with({rule}));
  const auto other = id_of_name("acme/other/b/2");
  ASSERT_EQ(link.texts.size(), 1u);
  EXPECT_EQ(*link.texts[0].rules[0].from, (std::vector{id_of_name("acme/prod/a/1"), other}));
  answer(link::EventKind::kObjectLoaded);
  add("acme/prod/c/3");
  manager.tick(monotonic_ns());
  EXPECT_EQ(link.texts.size(), 1u);  // not at once, so that many changes are one
  manager.tick(monotonic_ns() + 2 * kNsPerSecond);
  ASSERT_EQ(link.texts.size(), 2u);
  EXPECT_EQ(link.texts[1].rules[0].from->size(), 3u);
}

TEST_F(RuleManagerTest, ANewAgentNeedsNoCompilationIfTheDataplaneHasANameTable) {
  config::ContentRule rule = drop("a");
  rule.from = {"acme/*/*/*"};
  manager.set(with({rule}));
  connect(link::kContentRules | link::kNameMatches);
  answer(link::EventKind::kObjectLoaded);
  add("acme/prod/a/1");
  manager.tick(monotonic_ns() + 2 * kNsPerSecond);
  ASSERT_EQ(link.texts.size(), 1u);
  EXPECT_EQ(link.texts[0].rules[0].from, std::vector{name_pattern_id("acme/*/*/*")});
  disconnect();
  connect();
  EXPECT_EQ(link.texts.back().rules[0].from, std::vector{id_of_name("acme/prod/a/1")});

  manager.set(with({drop("b")}));
  EXPECT_EQ(manager.patterns().find("acme/*/*/*").size(), 1u) << "the old rules are still in use";
  answer(link::EventKind::kObjectLoaded);
  EXPECT_TRUE(manager.patterns().find("acme/*/*/*").empty());
}

TEST_F(RuleManagerTest, AMatchPrecedesTheRouteAndOutlastsItsLastHolder) {
  NameMatchTable& table = programmer.name_matches();
  const Id pattern = name_pattern_id("a/*/*/*");
  const Id id = id_of_name("a/b/c/d");
  connect(link::kNameMatches);
  EXPECT_EQ(commands(), "");
  ASSERT_TRUE(programmer.routes().set(id, {ActionKind::kLocal, kNoIndex, 0, 0}));
  table.hold(pattern, id);
  table.hold(pattern, id);
  EXPECT_EQ(commands(), "match route ");
  connect(0);
  EXPECT_EQ(commands(), "route ") << "an older dataplane would refuse the command";
  connect(link::kNameMatches);
  EXPECT_EQ(commands(), "match route ");
  table.release(pattern, id);
  table.tick(NameMatchTable::kLingerNs);
  table.release(pattern, id);
  table.tick(2 * NameMatchTable::kLingerNs - 1);
  EXPECT_EQ(commands(), "");
  table.tick(2 * NameMatchTable::kLingerNs);
  EXPECT_EQ(commands(), "unmatch ");
}

TEST(NameMatchTable, RejectedMatchesAreSentAgainWhenTheyFit) {
  Connection connection;
  connection.open(link::kNameMatches);
  NameMatchTable table(connection, 2);
  const auto sent = [&] {
    Stage stage;
    while (table.stage_next(stage)) {
    }
    return stage.waiting();
  };
  for (const char* name : {"a", "b", "c"})
    table.hold(Id{}, id_of_name(name));
  EXPECT_EQ(sent(), 3u);
  table.release(Id{}, id_of_name("a"));
  table.tick(1);
  EXPECT_EQ(sent(), 0u) << "the table is still full";
  table.tick(NameMatchTable::kLingerNs);
  table.tick(NameMatchTable::kLingerNs + 1);
  EXPECT_EQ(sent(), 3u) << "one removal and two matches";
}

TEST(AgentPatterns, ALongSearchGoesOnInSteps) {
  Registry registry{SipKey{1, 2}};
  AgentPatterns patterns(registry.agents());
  patterns.set({});
  constexpr unsigned kCount = 520;
  std::set<std::string> wanted;
  for (unsigned number = 0; number < kCount; ++number) {
    const std::string name = std::to_string(number) + "/b/c/d";
    wanted.insert(std::to_string(number) + "/*/*/*");
    ASSERT_TRUE(registry.add(
        {.id = id_of_name(name), .name = name, .tenant = 1, .endpoint = {*parse_ip("10.0.0.2"), 1}},
        {}));
  }
  patterns.set(wanted);
  EXPECT_TRUE(patterns.is_searching());
  EXPECT_TRUE(patterns.find("519/*/*/*").empty());
  patterns.search_on();
  EXPECT_FALSE(patterns.is_searching());
  for (const std::string& pattern : wanted)
    EXPECT_EQ(patterns.find(pattern).size(), 1u) << pattern;
}

TEST(AgentPatterns, StarIsOnePart) {
  EXPECT_TRUE(fits_pattern("acme/prod/a/1", "acme/*/a/*"));
  EXPECT_TRUE(fits_pattern("acme/prod/a/1", "*/*/*/*"));
  EXPECT_FALSE(fits_pattern("acme/prod/a/1", "acme/*/b/*"));
  EXPECT_FALSE(fits_pattern("acme/prod/a/1", "acme/*"));
  EXPECT_FALSE(fits_pattern("", "*/*/*/*"));
}

}  // namespace
}  // namespace sluice::controlplane
