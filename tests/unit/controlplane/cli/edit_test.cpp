// Changes by command can be repeated, compare values rather than spelling, and place rules.
#include "controlplane/cli/shell/command.hpp"
#include "edited_file.hpp"

namespace sluice::cli::edit_test {
namespace {

const std::string kStart = R"(dataplane: {workers: [1-2], huge-pages: false}
ports:
  - {name: one, device: net_null0, addresses: [10.0.0.1/24, "FD00:0::1/64"]}
routes: [{to: "fd50:0::/32", via: ["fd00::2"]}]
tenants:
  - {id: 1, name: a, rate: 2M, allow: [b]}
  - {id: 2, name: b, allow: [{tenant: a, capabilities: [x]}]}
)";
const std::string kFirst =
    "  # The first.\n  - {name: r1, tenant: a, literal: aaa, action: drop}\n";
const std::string kSecond =
    "  - name: r2  # The second.\n    tenant: 1\n    literal: bbb\n    action: drop\n    # "
    "Inner.\n";
const std::string kThird =
    "  # The third.\n  - {name: r3, tenant: 1, literal: ccc, action: drop}\n";
const std::string kWhole = kStart + "rules:\n" + kFirst + kSecond + kThird;

class Edits : public EditedFile {
 protected:
  Edits() { write(kWhole); }

  bool changes(Words words) const {
    words.insert(words.end(), {"--idempotent", "--json"});
    return nlohmann::json::parse(good(words)).at("changed");
  }
  void expect_error(const Words& words, std::string_view text) const {
    const std::string said = refused(words);
    EXPECT_TRUE(said.contains(text)) << said;
  }
};

TEST(Idempotent, EveryCommandThatAddsOrDeletesHasTheOption) {
  for (const Command& command : commands()) {
    if (command.verb != "add" && command.verb != "delete") continue;
    EXPECT_EQ(std::ranges::count(command.options, "idempotent", &Option::name), 1) << command.noun;
  }
}

TEST_F(Edits, ARepetitionFailsOnlyWithoutTheOption) {
  for (const Words& words : std::vector<Words>{
           {"add", "tenants.lab", "seal=off", "rate=1k"},
           {"add", "routes.10.50.0.0/16", "via=10.0.0.2"},
           {"add", "rules.r0", "tenant=b", "literal=zzz", "action=count", "--before", "r2"},
           {"add", "agents.a/b/c/1", "tenant=a", "endpoint=10.0.0.5:1"},
           {"add", "peers.b", "address=10.0.0.6", "agents={name: a/b/c/2, tenant: a}"},
           {"add", "tenants.lab.allow.a", "capabilities=x,y"},
           {"add", "capabilities.x", "tenant=1"},
           {"add", "capabilities.x#2", "tenant=2"},
           {"delete", "routes.fd50::/32"},
           {"delete", "ports.one.addresses", "fd00::1/64"},
           {"delete", "tenants.a.rate", "2000000"},
           {"delete", "tenants.b.allow", "{tenant: 1, capabilities: [x]}"},
           {"delete", "tenants.a.allow.2"}}) {
    SCOPED_TRACE(words[1]);
    EXPECT_TRUE(changes(words));
    EXPECT_FALSE(changes(words));
    expect_error(words, "with --idempotent");
  }
  good({"commit"});
}

TEST_F(Edits, AnItemThatDiffersIsStillAnError) {
  expect_error({"add", "tenants.a", "rate=3M", "--idempotent"}, "rate differs");
  expect_error({"add", "tenants.a", "rate=3M"}, "rate differs; `sluice config set");
  expect_error({"add", "tenants.a", "seal=offered", "--idempotent"}, "seal differs");
  expect_error({"add", "rules.r3", "tenant=1", "--first"}, "another position");
  expect_error({"add", "rules.r3", "tenant=2", "--first", "--idempotent"}, "tenant differs");
  expect_error({"add", "tenants.b.allow", "1", "--idempotent"}, "another entry");
  expect_error({"delete", "tenants.b.allow", "{tenant: 1, capabilities: []}", "--idempotent"},
               "another entry");
  expect_error({"delete", "tenants.a.rate", "5", "--idempotent"}, "another value");
  const auto same = run({"add", "tenants.a", "rate=2000k", "seal=off", "--idempotent"});
  EXPECT_EQ(same.out, "nothing changed\n");
  EXPECT_TRUE(same.err.contains("tenants.a keeps its other keys: allow")) << same.err;
}

TEST_F(Edits, AnAllowEntryOfADeletedTenantIsAlreadyGone) {
  EXPECT_TRUE(run({"delete", "tenants.b"}).err.contains("config delete tenants.a.allow.b`"));
  EXPECT_TRUE(changes({"delete", "tenants.a.allow.b"}));
  good({"commit"});
  for (const Words& words :
       std::vector<Words>{{"delete", "tenants.a.allow.b"},
                          {"delete", "tenants.a.allow", "b"},
                          {"delete", "tenants.a.allow", "{tenant: b, capabilities: [x]}"},
                          {"delete", "tenants.gone.allow.b"}}) {
    EXPECT_FALSE(changes(words));
    expect_error(words, "with --idempotent");
  }
  expect_error({"delete", "tenants.a.allow", "{tenant: a, capab: []}", "--idempotent"}, "allow");
  expect_error({"set", "tenants.a.allow.b.capabilities", "x"}, "'b'");
}

TEST_F(Edits, DeletingATenantNamesTheAllowEntriesWithItsNumber) {
  good({"add", "tenants.c", "allow=b"});
  EXPECT_TRUE(run({"delete", "tenants.b"}).err.contains("config delete tenants.c.allow.2`"));
}

TEST_F(Edits, ARepeatedScriptEndsWithTheSameOrderOfRules) {
  std::vector<std::string> texts;
  for (int round = 0; round < 2; ++round) {
    for (const char* rule : {"rules.x", "rules.y"})
      changes({"add", rule, "tenant=1", "literal=xxx", "action=count", "--first"});
    EXPECT_EQ(changes({"add", "rules.r3", "tenant=1", "--before", "r2"}), round == 0);
    EXPECT_EQ(changes({"commit"}), round == 0);
    texts.push_back(read());
  }
  EXPECT_EQ(texts[0], texts[1]);
  EXPECT_LT(texts[1].find("name: y"), texts[1].find("name: x"));
  EXPECT_TRUE(texts[1].ends_with(kFirst + kThird + kSecond)) << texts[1];
  EXPECT_FALSE(changes({"commit"}));
}

TEST_F(Edits, APositionCannotNameARuleOfTheRulesFile) {
  std::ofstream(folder_ + "/more.yaml")
      << "rules: [{name: late, tenant: 2, literal: lll, action: count}]\n";
  write(kWhole + "rules-file: more.yaml\n");
  expect_error({"add", "rules.x", "tenant=2", "literal=xxx", "action=drop", "--before", "late"},
               "'late' is in the rules file more.yaml");
  expect_error({"move", "rules.r1", "--after", "rules.late"}, "is in the rules file");
}

TEST_F(Edits, TheOptionHidesNoTypingError) {
  expect_error({"delete", "tenants.gone.rat", "--idempotent"}, "there is no tenant 'gone'");
  expect_error({"delete", "routes.10.3.0.0", "--idempotent"}, "there is no route '10.3.0.0'");
  expect_error({"delete", "ports.one.addresses", "10.0.0.1", "--idempotent"}, "prefix length");
  expect_error({"delete", "ports.one.workers", "1", "--idempotent"}, "has its default");
  expect_error({"delete", "rules", "1", "--idempotent"}, "delete rules.NAME");
}

TEST_F(Edits, ARepetitionSeesAFileThatWasReplaced) {
  EXPECT_FALSE(changes({"delete", "log.level"}));
  write(kWhole + "log: {level: debug}\n");
  EXPECT_TRUE(changes({"delete", "log.level"}));
  good({"commit"});
}

TEST_F(Edits, NoPartOfAKeyIsIgnored) {
  expect_error({"add", "tenants.c", "rate.burst=5"}, "is a single value, so it has no key 'burst'");
  expect_error({"add", "peers.b", "address=10.0.0.6", "agents=a/b/c/1"}, "in YAML");
  expect_error({"add", "tenants.new.allow", "1"}, "sluice config add tenants.new`");
  expect_error({"delete", "routes.10.3.0.0/16"}, "there is no route '10.3.0.0/16'");
  expect_error({"set", "routes.10.3.0.0/16.via", "10.0.0.2"}, "config add routes.10.3.0.0/16`");
  EXPECT_TRUE(run({"help", "ports.mtuu"}).err.contains("has no key 'mtuu'"));
}

TEST_F(Edits, AnotherSpellingIsNoChange) {
  EXPECT_FALSE(
      changes({"set", "dataplane.huge-pages=off", "dataplane.workers=1,2", "tenants.a.rate=2000000",
               "rules.r1.tenant=1", "routes.fd50::/32.via=fd00:0::2"}));
  EXPECT_FALSE(changes({"add", "ports.one.addresses", "fd00::1/64"}));
  good({"commit"});
  EXPECT_EQ(read(), kWhole);
  write(kWhole + "log: {level: WARNING}\n");
  EXPECT_FALSE(changes({"set", "log.level", "warn"}));
}

TEST_F(Edits, AnotherTenantMaySpellAnExpressionDifferently) {
  good({"add", "capabilities.x and y", "tenant=1"});
  EXPECT_FALSE(changes({"add", "capabilities.y and x", "tenant=a"}));
  good({"add", "capabilities.y and x", "tenant=2"});
  EXPECT_FALSE(changes({"add", "capabilities.y and x", "tenant=2"}));
  good({"commit"});
  EXPECT_TRUE(read().contains("x and y") && read().contains("y and x")) << read();
}

TEST_F(Edits, ARespelledFileHasNoDifferences) {
  good({"set", "hold.time-ms", "2s"});
  good({"commit"});
  std::string text = read();
  for (const auto& [from, to] : {std::pair<std::string, std::string>{"false", "off"},
                                 {"2M", "2000000"},
                                 {"fd50:0::", "fd50::"},
                                 {"tenant: a, cap", "tenant: 1, cap"},
                                 {"time-ms: 2000", "time-ms: 2s"}})
    text.replace(text.find(from), from.size(), to);
  write(text);
  EXPECT_TRUE(nlohmann::json::parse(good({"--json", "history", "2"})).at("changes").empty());
}

TEST_F(Edits, WritingOutADefaultNeedsNoRestart) {
  EXPECT_FALSE(good({"set", "dataplane.burst", "32"}).contains("restart"));
  EXPECT_TRUE(good({"set", "dataplane.burst", "16"}).contains("restart"));
}

TEST_F(Edits, TheKeysOfAnAllowEntryCanBeSet) {
  EXPECT_FALSE(good({"set", "tenants.b.allow.1.capabilities", "y"}).contains("indirect"));
  EXPECT_EQ(diff(), "tenants.b.allow.a.capabilities [x] [y]\n");
  good({"add", "tenants.a.allow.b.capabilities", "z"});
  EXPECT_TRUE(diff().contains(R"(capabilities: ["**", z])")) << diff();
}

TEST_F(Edits, ARuleMovesWithItsComments) {
  const auto expect_order = [&](const Words& words, const std::string& rules) {
    EXPECT_TRUE(changes(words));
    EXPECT_FALSE(changes(words));
    good({"commit"});
    EXPECT_EQ(read(), kStart + "rules:\n" + rules);
  };
  expect_order({"move", "rules.r3", "--first"}, kThird + kFirst + kSecond);
  expect_order({"move", "rules.r3", "--last"}, kFirst + kSecond + kThird);
  expect_order({"move", "rules.r2", "--after", "rules.r3"}, kFirst + kThird + kSecond);
  expect_order({"move", "rules.r2", "--before", "r1"}, kSecond + kFirst + kThird);
  expect_order({"set", "rules", "r1", "r2", "r3"}, kFirst + kSecond + kThird);
  EXPECT_FALSE(changes({"move", "rules.r1", "--before", "r3"}));
  expect_error({"move", "rules.r1", "--before", "r9"}, "there is no rule 'r9'");
  expect_error({"move", "tenants.b", "--first"}, "is not a rule");
  expect_error({"set", "rules", "r1", "r2"}, "name each rule once");
}

TEST_F(Edits, APositionSurvivesOtherChangesAndAMerge) {
  good({"add", "rules.new", "tenant=1", "literal=nnn", "action=count", "--before", "r2"});
  good({"add", "tenants.c"});
  good({"set", "rules.r1.name", "one"});
  EXPECT_TRUE(diff().ends_with("rules [r1, r2, r3] [one, new, r2, r3]\n")) << diff();
  write(kWhole + "log: {level: debug}\n");
  good({"merge"});
  good({"add", "tenants.d"});
  EXPECT_TRUE(diff().ends_with("rules [r1, r2, r3] [one, new, r2, r3]\n")) << diff();
}

TEST_F(Edits, TheDiffWarnsOfAHiddenRuleInTheRulesFile) {
  std::ofstream(folder_ + "/more.yaml")
      << "rules: [{name: late, tenant: 2, from: [a/b/c/1], action: count}]\n";
  write(kWhole + "rules-file: more.yaml\n");
  good({"add", "rules.early", "tenant=2", "from=a/*/*/*", "action=drop"});
  EXPECT_TRUE(good({"diff"}).contains("'late' never applies"));
}

TEST_F(Edits, AddingToAnAnchoredListNamesItsAliases) {
  write(kStart + R"(agents:
  - {name: a/b/c/1, tenant: 1, endpoint: "10.0.0.5:1", capabilities: &all [x]}
  - {name: a/b/c/2, tenant: 1, endpoint: "10.0.0.5:2", capabilities: *all}
)");
  EXPECT_TRUE(run({"add", "agents.a/b/c/1.capabilities", "y"})
                  .err.contains("also sets agents.a/b/c/2.capabilities"));
  good({"add", "agents.a/b/c/2.capabilities", "z"});
  EXPECT_EQ(diff(),
            "agents.a/b/c/1.capabilities [x] [x, y]\nagents.a/b/c/2.capabilities [x] [x, y, z]\n");
}

}  // namespace
}  // namespace sluice::cli::edit_test
