// Aliases mean the same as the original words, and each class of mistake leads to its remedy.
#include "controlplane/cli/shell/guide/hints.hpp"

#include <gtest/gtest.h>

#include "controlplane/cli/shell/guide/guide.hpp"
#include "fixture.hpp"

namespace sluice::cli::hints_test {
namespace {

using Rows = std::vector<std::pair<std::string_view, std::string_view>>;

std::vector<std::string> typed(std::string_view line) {
  const auto words = list_items(line, " ");
  return {words.begin(), words.end()};
}

TEST(Aliases, MeanTheSame) {
  const Rows rows = {{"capability show @echo", "capability show echo"},
                     {"capability replicas @web/*", "capability members web/*"},
                     {"agent resolve @echo", "agent resolve echo"},
                     {"answer @echo", "answer echo"},
                     {"agent list --capability=@echo --cannot-encrypt",
                      "agent list --capability echo --cannot-seal"},
                     {"pass create a/b/c --tenant 1 --offer @x --subscribe y --expires-in 1h",
                      "pass create a/b/c --tenant 1 --offer x --want y --lasts 1h"}};
  for (const auto& [alias, original] : rows) {
    const auto one = parse(typed(alias));
    const auto other = parse(typed(original));
    ASSERT_TRUE(one && other) << alias;
    EXPECT_EQ(one->command, other->command);
    EXPECT_EQ(one->values, other->values);
  }
  EXPECT_EQ(parse(typed("ask @echo"))->text("DESTINATION"), "@echo");
}

TEST(Hints, LeadToTheRemedy) {
  const Rows rows = {{"tenant add lab", "sluice config add tenants.NAME"},
                     {"create tenant lab", "sluice config add tenants.NAME"},
                     {"pass revoke x", "sluice revoke SERVICE"},
                     {"commit", "sluice config commit"},
                     {"agents ls", "sluice agent list"},
                     {"agent-list", "sluice agent list"},
                     {"agent rm x", "sluice agent delete"},
                     {"agent ping x", "sluice ping"},
                     {"show interfaces", "sluice port list"},
                     {"STATUS", "sluice status"},
                     {"logs", "journalctl"},
                     {"port lab", "sluice port show"},
                     {"backup restore x", "sluice restore FILE"},
                     {"stats clear", "--clear"},
                     {"job list failed", "--state failed"},
                     {"job list --failed", "--state failed"},
                     {"ask @echo hello", "--data"},
                     {"ask @echo --text hello", "'--data'"},
                     {"send @echo --text a --data b", "either --data or --text"},
                     {"status -o json", "'--json'"},
                     {"agent list -tenant 1", "'--tenant'"},
                     {"--tenant 1 agent list", "follow its name"},
                     {"port show --name x", "usage: sluice port show PORT"},
                     {"capability add x --policy round-robin", "turn: round robin"},
                     {"agent show @echo", "sluice agent resolve @NAME"},
                     {"pass create a/b/c", "sluice tenant list"},
                     {"job show 7", "sluice job list"}};
  for (const auto& [line, remedy] : rows) {
    const auto ran = run_words(typed(line));
    EXPECT_EQ(ran.status, kWrongUsage) << line;
    EXPECT_TRUE(ran.err.contains(remedy)) << line << '\n' << ran.err;
  }
}

TEST(Hints, ExplainAValueThatOnlyTheHandlerRejects) {
  EXPECT_TRUE(run_words(typed("pass show a/b/c")).err.contains("FILE: an agent's credentials"));
  EXPECT_TRUE(run_words(typed("selector affected --record {}")).err.contains("order.json"));
  EXPECT_TRUE(run_words(typed("revoke web.agent")).err.contains("put --file before"));
}

TEST(Hints, NameOnlyCommandsAndOptionsThatExist) {
  for (const Redirection& row : redirections()) {
    for (const auto quoted : list_items(row.advice, "'")) {
      if (!quoted.starts_with("sluice ")) continue;
      auto words = typed(quoted);
      words.front() = "--help";
      const auto parsed = parse(words);
      EXPECT_TRUE(parsed) << quoted << ": " << parsed.error().message;
    }
  }
}

TEST(Hints, AnUnknownNameLeadsToTheListAndAnIpAddressToTheKernel) {
  FakeControlPlane router;
  router.state().error = {grpc::NOT_FOUND, "no route to 'orders'"};
  const Rows rows = {{"route lookup orders", "'sluice capability list'"},
                     {"route lookup 10.50.0.1", "ip route get 10.50.0.1\n"},
                     {"route lookup 10.50.0.0/16", "ip route get 10.50.0.0\n"},
                     {"route lookup fd00::1", "ip route get fd00::1\n"}};
  for (const auto& [line, remedy] : rows) {
    const auto ran = router.run(typed(line));
    EXPECT_EQ(ran.status, kFailed) << line;
    EXPECT_TRUE(ran.err.contains(remedy)) << ran.err;
  }
}

}  // namespace
}  // namespace sluice::cli::hints_test
