// Completion, help and the manual page: all made from the table, so every command must be in them.
#include <gtest/gtest.h>

#include "controlplane/cli/shell/help.hpp"
#include "controlplane/cli/shell/parse.hpp"
#include "fixture.hpp"

namespace sluice::cli {
namespace {

class Complete : public testing::Test {
 protected:
  Complete() { fill(router_.state()); }
  std::string at(const std::string& line) { return router_.run({"complete", "--", line}).out; }
  FakeControlPlane router_;
};

TEST_F(Complete, Words) {
  EXPECT_EQ(at("sluice po"), "port\n");
  EXPECT_EQ(at("sluice port "), "list\nshow\ndisable\nenable\ncapture\n");
  EXPECT_EQ(at("sluice port s"), "show\n");
  EXPECT_EQ(at("sluice stat"), "status\nstats\n");
  EXPECT_EQ(at("sluice comp"), "completion\n");  // not the hidden one
  EXPECT_EQ(at("sluice"), "");
  EXPECT_EQ(at(""), "");
}

TEST_F(Complete, CommandsAfterHelp) {
  EXPECT_EQ(at("sluice he"), "help\n");
  EXPECT_EQ(at("sluice help comp"), "completion\n");
  EXPECT_EQ(at("sluice help port "), "list\nshow\ndisable\nenable\ncapture\n");
  EXPECT_EQ(at("sluice help port show "), "");
  EXPECT_EQ(at("sluice help status "), "");
  EXPECT_EQ(at("sluice help --a"), "--all\n");
}

TEST_F(Complete, Options) {
  EXPECT_EQ(at("sluice trace --co"), "--count\n--config\n");
  EXPECT_EQ(at("sluice --js"), "--json\n");
  EXPECT_EQ(at("sluice agent list --origin "), "static\nregistered\npeer\nstandby\n");
  EXPECT_EQ(at("sluice agent list --origin=p"), "peer\n");
  EXPECT_EQ(at("sluice completion "), "bash\n");
  EXPECT_EQ(at("sluice config check "), ":files\n");
  EXPECT_EQ(at("sluice --config "), ":files\n");
}

TEST_F(Complete, NamesTheRouterKnows) {
  EXPECT_EQ(at("sluice port show "), "agents\n");
  EXPECT_EQ(at("sluice stats --port a"), "agents\n");
  EXPECT_EQ(at("sluice agent show acme/"), "acme/prod/translate/7\n");
  EXPECT_EQ(router_.state().requests.back(), R"(List limit: 200 name_prefix: "acme/")");
  EXPECT_EQ(at("sluice service show f"), "files\n");
  EXPECT_EQ(at("sluice peer delete "), "r2\n");
  EXPECT_EQ(at("sluice agent list --tenant "), "research\n");
  EXPECT_EQ(at("sluice --socket /nowhere port show "), "");  // that router does not answer
}

TEST_F(Complete, Capabilities) {
  for (const std::string command : {"ask", "send", "ping", "answer", "job submit", "job pause",
                                    "job list --to", "capability show", "agent resolve",
                                    "route lookup", "trace --destination", "pass create --offer"})
    EXPECT_EQ(at("sluice " + command + " @t"), "@translate\n") << command;
  EXPECT_EQ(at("sluice agent list --capability t"), "translate\n");
  EXPECT_EQ(at("sluice capability replicas t"), "translate\n");
  EXPECT_EQ(at("sluice service show @f"), "@files\n");
  EXPECT_EQ(at("sluice ask a"), "acme/prod/translate/7\n");
  EXPECT_EQ(at("sluice ask t"), "") << "a destination needs its @";
}

TEST_F(Complete, PortsAndTenantsInAnyPosition) {
  EXPECT_EQ(at("sluice stats --watch --port "), "agents\n");
  EXPECT_EQ(at("sluice setup --jobs --tenant r"), "research\n");
  EXPECT_EQ(at("sluice job list --tenant 1"), "1\n");
  EXPECT_EQ(at("sluice --config /nowhere port show "), "");
}

TEST_F(Complete, ColonsBreakWordsInBash) {
  router_.state().pages[0].mutable_agents(0)->set_name("acme/prod/a:b/7");
  EXPECT_EQ(at("sluice agent show acme/prod/a:"), "b/7\n");
}

// Names come from others, and bash inserts what it gets into the command line.
TEST_F(Complete, TheShellInterpretsNoName) {
  router_.state().pages[0].mutable_agents(0)->set_name("acme/$(x) *");
  EXPECT_EQ(at("sluice agent show acme/"), "acme/\\$\\(x\\)\\ \\*\n");
  EXPECT_EQ(at("sluice agent show acme/\\$\\(x\\)\\ "), "acme/\\$\\(x\\)\\ \\*\n");
  EXPECT_EQ(at("sluice agent show \"acme/"), "") << "within quotes, backslashes would remain";
}

TEST(Help, NamesEveryCommandAndOption) {
  const auto overview = run_words({"help", "--all"});
  EXPECT_EQ(overview.status, kDone);
  const auto page = run_words({"man"}).out;
  for (const auto& command : commands()) {
    if (command.hidden) continue;
    EXPECT_NE(overview.out.find("  " + name_of(command) + " "), std::string::npos);
    std::string heading = ".SS " + name_of(command);
    for (auto at = heading.find('-'); at != std::string::npos; at = heading.find('-', at + 2))
      heading.insert(at, 1, '\\');
    EXPECT_NE(page.find(heading), std::string::npos) << heading;
    std::vector<std::string> words = {std::string(command.noun)};
    if (!command.verb.empty()) words.emplace_back(command.verb);
    words.emplace_back("--help");
    const auto help = run_words(words);
    EXPECT_EQ(help.status, kDone);
    for (const auto& option : command.options) {
      EXPECT_NE(help.out.find("  --" + std::string(option.name)), std::string::npos) << option.name;
    }
  }
  EXPECT_NE(page.find(".B \\-\\-wait\\-notices SECONDS"), std::string::npos);
  EXPECT_NE(run_words({"agent", "--help"}).out.find("agent token"), std::string::npos);
}

TEST(Help, IsAsTheTableSays) {
  const auto help = run_words({"agent", "token", "--help"}).out;
  EXPECT_TRUE(
      help.starts_with("usage: sluice agent token AGENT [options]\n\n"
                       "print the token that an agent authenticates with\n\n"
                       "Arguments:\n  AGENT  name or id of the agent\n\n"
                       "Options:\n  --tenant N (required)  tenant of the agent\n"))
      << help;
}

TEST(Completion, ScriptAsksTheCommandItself) {
  const auto script = run_words({"completion", "bash"}).out;
  EXPECT_NE(script.find("sluice complete -- \"${COMP_LINE:0:COMP_POINT}\""), std::string::npos);
  EXPECT_NE(script.find("complete -F _sluice sluice\n"), std::string::npos);
  EXPECT_EQ(script.find("=($("), std::string::npos) << "would expand '*' in names";
}

}  // namespace
}  // namespace sluice::cli
