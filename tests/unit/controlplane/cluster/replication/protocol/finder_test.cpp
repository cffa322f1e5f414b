// Agents that are found at other routers: whom a router asks, and what the others answer. The
// frames between two finders are handed over at once.
#include "controlplane/cluster/replication/protocol/finder.hpp"

#include <gtest/gtest.h>

#include <optional>

#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/cluster/replication/scripted_answers.hpp"

namespace sluice::replication::finder_test {
namespace {

using controlplane::AgentKind;
using controlplane::FoundAgents;
using controlplane::Sought;
using Path = ScriptedAnswers::Path;

constexpr std::uint32_t kOther = 0;   // number of the other router at this one
constexpr std::uint32_t kSilent = 1;  // a third router, which never answers
constexpr SipKey kKey{1, 2};

// This router asks; `other` has agents.
class FinderTest : public ::testing::Test {
 protected:
  FinderTest() {
    for (const char* name : {"router/other", "router/silent"})
      claims_.add_origin(id_of_name(name));
  }

  void add(const std::string& name, std::uint16_t tenant, std::vector<std::string> capabilities) {
    const Id id = id_of_name(name);
    ASSERT_TRUE(registry_.add({.id = id,
                               .name = name,
                               .tenant = tenant,
                               .kind = AgentKind::kStatic,
                               .endpoint = *parse_endpoint("10.0.0.2:7601"),
                               .capabilities = capabilities},
                              {}));
    claims_.set(kOther, {.id = id, .tenant = tenant, .kind = ClaimKind::kConfigured});
  }
  FoundAgents find(const Sought& sought) {
    std::optional<FoundAgents> found;
    ours_.find(sought, [&](FoundAgents agents) { found = std::move(agents); });
    if (!found) ours_.tick(UINT64_MAX);
    EXPECT_TRUE(found);
    return found.value_or(FoundAgents{});
  }
  std::vector<KnownRouter> routers(std::uint32_t only) const {
    const auto router = [&](const char* name, std::uint32_t number) {
      return KnownRouter{.id = id_of_name(std::string("router/") + name),
                         .name = name,
                         .number = number,
                         .connected = true,
                         .should_be = true,
                         .is_reached = path_ == Path::kUp,
                         .is_cut_off = path_ == Path::kDown,
                         .agents = claims_.size_of(number)};
    };
    if (only != kNoIndex) return {router(only == kOther ? "other" : "silent", only)};
    return {router("other", kOther), router("silent", kSilent)};
  }

  controlplane::Registry registry_{kKey};  // of the other router
  controlplane::Registry none_{kKey};
  ClaimTable claims_{kKey, 1000};
  ScriptedAnswers answers_;
  Path path_ = Path::kUp;    // to the other router
  bool knows_calls_ = true;  // If this is false, the other router ignores such questions.
  Finder ours_{{.registry = none_,
                .claims = claims_,
                .answers = answers_,
                .send =
                    [this](std::uint32_t router, const Frame& frame) {
                      EXPECT_TRUE(check(frame.find()));
                      questions_ += 1;
                      if (router == kOther) pending_ = frame.find();
                      if (pending_ && !knows_calls_) pending_->clear_calls();
                      return true;
                    },
                .routers = [this](std::uint32_t only) { return routers(only); },
                .wake =
                    [this] {
                      if (pending_) theirs_.receive(0, *std::exchange(pending_, {}));
                    }}};
  Finder theirs_{{.registry = registry_,
                  .claims = claims_,
                  .answers = answers_,
                  .send =
                      [this](std::uint32_t, const Frame& frame) {
                        EXPECT_TRUE(check(frame.found()));
                        ours_.receive(kOther, frame.found());
                        return true;
                      },
                  .routers = {},
                  .wake = {}}};
  std::optional<Find> pending_;
  int questions_ = 0;
};

TEST_F(FinderTest, AnAgentIsAskedForWhereItIs) {
  add("a/b/c/1", 4, {"echo", "translate"});
  claims_.set(kSilent, {.id = id_of_name("a/b/c/2")});
  const auto found = find({.id = id_of_name("a/b/c/1")});
  EXPECT_EQ(questions_, 1);
  ASSERT_EQ(found.agents.size(), 1u);
  const auto& agent = found.agents[0];
  EXPECT_EQ(agent.name, "a/b/c/1");
  EXPECT_EQ(agent.tenant, 4);
  EXPECT_EQ(agent.kind, AgentKind::kStatic);
  EXPECT_EQ(to_string(agent.endpoint), "10.0.0.2:7601");
  EXPECT_EQ(agent.capabilities, (std::vector<std::string>{"echo", "translate"}));
  EXPECT_TRUE(agent.available);
  EXPECT_EQ(agent.router, "other");
  EXPECT_EQ(find({.id = id_of_name("a/b/c/2")}).silent, (std::vector<std::string>{"silent"}));
}

TEST_F(FinderTest, NobodyIsAskedForAnAgentThatNobodyHas) {
  add("a/b/c/1", 4, {});
  EXPECT_TRUE(find({.id = id_of_name("a/b/c/9"), .kind = Sought::Kind::kAgent}).agents.empty());
  EXPECT_EQ(questions_, 0);
}

TEST_F(FinderTest, NamesComeFromAllRoutersAndOlderOnesAreNamed) {
  add("a/b/c/1", 4, {"mcp/a", "mcp/b", "echo"});
  add("a/b/c/2", 5, {"mcp/c"});
  claims_.set(kSilent, {.id = id_of_name("a/b/c/7")});
  controlplane::FoundNames found;
  ours_.find_names({"mcp/*", "mcp/a", {4}},
                   [&](controlplane::FoundNames names) { found = std::move(names); });
  Found older;  // what a router answers to a question that it does not know
  older.set_number(1);
  ours_.receive(kSilent, older);
  ASSERT_EQ(found.names.size(), 1u);
  EXPECT_EQ(found.names[0].name, "mcp/b");
  EXPECT_EQ(found.names[0].members, 1u);
  EXPECT_EQ(found.silent, std::vector<std::string>{"silent"});
}

TEST_F(FinderTest, MembersComeFromAllRoutersThatHaveAgents) {
  add("a/b/c/1", 4, {"echo"});
  add("a/b/c/2", 5, {"echo"});
  add("a/b/c/3", 4, {"translate"});
  Sought echo{.id = id_of_name("echo")};
  EXPECT_EQ(find(echo).agents.size(), 2u);
  EXPECT_EQ(questions_, 1) << "the third router has no agents";
  echo.tenants = {5};
  EXPECT_EQ(find(echo).agents.size(), 1u);
  claims_.set(kSilent, {.id = id_of_name("a/b/c/7")});
  echo = {.id = id_of_name("echo"), .most = 1};
  const auto found = find(echo);
  EXPECT_EQ(found.agents.size(), 1u);
  EXPECT_TRUE(found.more);
  EXPECT_EQ(found.silent, (std::vector<std::string>{"silent"}));
}

TEST_F(FinderTest, AgentsWithASelectorComeInPages) {
  for (int i = 0; i < 5; ++i)
    add("a/b/c/" + std::to_string(i), 1, {});
  const Id selector = id_of_name("customer=4711");
  answers_.on_select = [&](const controlplane::SoughtSelectors& sought) {
    EXPECT_EQ(sought.selectors, std::vector<Id>{selector});
    EXPECT_EQ(sought.tenants, std::vector<std::uint16_t>{1});
    controlplane::SelectedAgents selected;
    std::uint32_t slot = sought.from.owner;
    for (; slot < 5 && selected.agents.size() < sought.most; ++slot)
      selected.agents.push_back(slot);
    if (slot < 5) selected.next = {.tenant = 1, .owner = slot};
    return selected;
  };
  controlplane::SoughtSelectors sought{.selectors = {selector}, .tenants = {1}, .most = 2};
  std::vector<std::string> names;
  std::vector<std::string> silent;
  for (int pages = 0; pages < 5; ++pages) {
    std::optional<controlplane::FoundSelectors> found;
    ours_.find_selectors(sought, [&](auto answer) { found = std::move(answer); });
    if (!found) ours_.tick(UINT64_MAX);
    ASSERT_TRUE(found);
    for (const auto& agent : found->agents)
      names.push_back(agent.name + " at " + agent.router);
    silent.insert(silent.end(), found->silent.begin(), found->silent.end());
    if (!found->next) break;
    sought.router = found->next->router;
    sought.from = found->next->from;
    // A router that does not answer is reported, and does not end the search.
    if (pages == 1) claims_.set(kSilent, {.id = id_of_name("a/b/c/9")});
  }
  EXPECT_EQ(names,
            (std::vector<std::string>{"a/b/c/0 at other", "a/b/c/1 at other", "a/b/c/2 at other",
                                      "a/b/c/3 at other", "a/b/c/4 at other"}));
  const bool comes_later = id_of_name("router/silent") > id_of_name("router/other");
  EXPECT_EQ(silent, std::vector<std::string>(comes_later ? 1 : 0, "silent"));
}

TEST_F(FinderTest, AStandInWithASelectorIsListedAsItsAgent) {
  add("a/b/c/1.stand-in-0123456789abcdef", 1, {});
  answers_.on_select = [](const controlplane::SoughtSelectors& /*sought*/) {
    controlplane::SelectedAgents selected;
    selected.agents.push_back(0);
    selected.matches.emplace_back();
    return selected;
  };
  controlplane::FoundSelectors found;
  ours_.find_selectors({.selectors = {id_of_name("a=1")}, .tenants = {1}, .most = 2},
                       [&](auto answer) { found = std::move(answer); });
  ours_.tick(UINT64_MAX);
  ASSERT_EQ(found.agents.size(), 1U);
  EXPECT_EQ(found.agents[0].id, id_of_name("a/b/c/1"));
}

// Paths are unknown for a moment after a control plane has started, but the dataplane forwards.
TEST_F(FinderTest, ASubscriberIsUnavailableOnlyIfAPathIsKnownToBeDown) {
  add("a/b/c/1", 1, {});
  Path path_later = Path::kUp;
  answers_.on_select = [&](const controlplane::SoughtSelectors& /*sought*/) {
    path_ = path_later;
    controlplane::SelectedAgents selected;
    selected.agents.push_back(0);
    return selected;
  };
  const auto is_available = [&](Path when_asked, Path when_answered, Path from_there) {
    path_ = when_asked;
    path_later = when_answered;
    answers_.path = from_there;
    controlplane::FoundSelectors found;
    ours_.find_selectors({.selectors = {id_of_name("a=1")}, .tenants = {1}, .most = 2},
                         [&](auto answer) { found = std::move(answer); });
    ours_.tick(UINT64_MAX);
    return found.agents.at(0).available;
  };
  EXPECT_TRUE(is_available(Path::kUnknown, Path::kUnknown, Path::kUp));
  EXPECT_TRUE(is_available(Path::kUp, Path::kUp, Path::kUnknown));
  EXPECT_TRUE(is_available(Path::kDown, Path::kUnknown, Path::kUp));
  EXPECT_FALSE(is_available(Path::kUp, Path::kDown, Path::kUp));
  EXPECT_FALSE(is_available(Path::kUp, Path::kUp, Path::kDown));
}

TEST_F(FinderTest, AnAgentIsShownAsAvailableOnlyIfItsPathsAreUp) {
  add("a/b/c/1", 1, {});
  path_ = Path::kUnknown;
  EXPECT_FALSE(find({.id = id_of_name("a/b/c/1")}).agents.at(0).available);
  path_ = Path::kUp;
  answers_.path = Path::kUnknown;
  EXPECT_FALSE(find({.id = id_of_name("a/b/c/1")}).agents.at(0).available);
}

TEST_F(FinderTest, RecordsOfAMessageComeFromAllRouters) {
  answers_.on_traces = [](const Id& source, std::uint32_t sequence) {
    const bool is_known = source == id_of_name("a/b/c/1") && sequence == 7;
    return OwnTraces{
        .records = is_known ? std::vector<std::string>{"record"} : std::vector<std::string>{},
        .possible = sequence != 9};
  };
  const auto find = [&](std::uint32_t sequence) {
    FoundTraces found;
    ours_.find_traces({.source = id_of_name("a/b/c/1"), .sequence = sequence},
                      [&](FoundTraces traces) { found = std::move(traces); });
    ours_.tick(UINT64_MAX);
    return found;
  };
  const auto found = find(7);
  EXPECT_EQ(found.records, (std::vector<std::string>{"record"}));
  EXPECT_EQ(found.silent, (std::vector<std::string>{"silent"}));
  EXPECT_TRUE(found.unable.empty());
  EXPECT_TRUE(find(8).records.empty());
  EXPECT_EQ(find(9).unable, (std::vector<std::string>{"other"})) << "its dataplane is too old";
}

TEST_F(FinderTest, CallsComeFromAllRoutersThatKnowTheQuestion) {
  const auto find = [&](const SoughtCalls& sought) {
    std::optional<FoundCalls> found;
    ours_.find_calls(sought, [&](FoundCalls calls) { found = std::move(calls); });
    EXPECT_EQ(found.has_value(), sought.without.contains("silent"));
    ours_.tick(monotonic_ns() + sought.patience_ns);
    return found.value_or(FoundCalls{});
  };
  knows_calls_ = false;
  const FoundCalls old = find({.question = "q", .without = {}, .patience_ns = 1});
  EXPECT_EQ(old.unable, (std::vector<std::string>{"other"}));
  EXPECT_EQ(old.silent, (std::vector<std::string>{"silent"}));
  knows_calls_ = true;
  answers_.on_calls = [](const std::string& question) { return question.substr(1); };
  for (const std::string question : {"q", "qa"}) {
    const FoundCalls found = find({.question = question, .without = {"silent"}});
    ASSERT_EQ(found.answers.size(), 1U);
    EXPECT_EQ(found.answers[0].first + " q" + found.answers[0].second, "other " + question);
  }
}

}  // namespace
}  // namespace sluice::replication::finder_test
