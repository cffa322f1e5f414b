// Configuration from scripts: apply and its dry run, repeated commits, and the gateway's grants.
#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "fixture.hpp"

namespace sluice::cli::apply_test {
namespace {

using Words = std::vector<std::string>;

const std::string kMachine = "dataplane: {workers: [1]}\nports: [{name: one, device: net_null0}]\n";
const std::string kRouter =
    kMachine + "tenants: [{id: 1, name: main, token-key-file: main.key}, {id: 2, name: lab}]\n";
const std::string kGateway =
    "gateway:\n  sign-in:\n    issuer: https://id.example.com\n    pass-file: people.pass\n";

class Apply : public testing::Test {
 protected:
  Apply() {
    std::string folder = (std::filesystem::temp_directory_path() / "sluice-apply-XXXXXX").string();
    EXPECT_NE(::mkdtemp(folder.data()), nullptr);
    folder_ = folder;
    std::filesystem::create_directory(folder_ + "/new");
    std::filesystem::permissions(write("main.key", std::string(32, 'a')),
                                 std::filesystem::perms::owner_read);
    write("sluice.yaml", kRouter);
    write("gateway.yaml", kGateway);
  }
  ~Apply() override { std::filesystem::remove_all(folder_); }

  std::string write(const std::string& name, const std::string& text) const {
    std::ofstream(folder_ + "/" + name) << text;
    return folder_ + "/" + name;
  }
  std::string read(const std::string& name) const {
    std::ifstream in(folder_ + "/" + name);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  Ran run(Words words) const { return run_words_with(folder_ + "/sluice.yaml", std::move(words)); }
  std::string good(const Words& words) const {
    const Ran ran = run(words);
    EXPECT_EQ(ran.status, kDone) << words.back() << ": " << ran.err;
    return ran.out;
  }
  nlohmann::json json(Words words) const {
    words.emplace_back("--json");
    return nlohmann::json::parse(good(words), nullptr, false);
  }
  bool changes_grants(const char* verb, Words words) const {
    words.insert(words.begin(), {"gateway", verb, "sign-in.grants"});
    return json(words).at("changed");
  }
  std::string grants() const {
    std::string text;
    for (const auto& grant : json({"gateway", "show"}).value("sign-in.grants", nlohmann::json()))
      text += grant["has"].get<std::string>() + grant["call"].dump() + grant["tools"].dump() + ' ';
    return text;
  }

  std::string folder_;
};

TEST_F(Apply, ADryRunPrintsTheTableAndWarningsOfTheApply) {
  const std::string given = write("new/a.yaml", kMachine + "tenants: [{id: 1, name: main}]\n");
  const std::string preview = good({"config", "apply", given, "--dry-run"});
  EXPECT_EQ(read("sluice.yaml"), kRouter);
  EXPECT_FALSE(std::filesystem::exists(folder_ + "/sluice.yaml.history"));
  const std::string applied = good({"config", "apply", given});
  EXPECT_TRUE(applied.starts_with(preview.substr(0, preview.find(folder_)))) << applied;
  for (const char* part : {"tenants.main.token-key-file", "warning: tenant main loses its key",
                           "warning: all agents and passes of tenant lab"}) {
    EXPECT_TRUE(preview.contains(part)) << preview;
    EXPECT_TRUE(applied.contains(part)) << applied;
  }
}

TEST_F(Apply, TheJsonSaysWhetherAnythingChanges) {
  for (const char* noun : {"config", "gateway"}) {
    const std::string given =
        write("new/a.yaml", (noun[0] == 'c' ? kRouter : kGateway) + "# only a comment\n");
    for (const bool changed : {true, false}) {
      EXPECT_EQ(json({noun, "apply", given, "--dry-run"})["changed"], changed) << noun;
      EXPECT_EQ(json({noun, "apply", given})["changed"], changed) << noun;
    }
  }
  for (const bool changed : {true, false}) {
    good({"config", "set", "hold.time-ms", "7"});
    EXPECT_EQ(json({"config", "commit"})["changed"], changed);
  }
}

TEST_F(Apply, AWrongFileIsRejectedUnderItsOwnName) {
  const std::string given = write("new/a.yaml", "nonsense: 1\n");
  for (const char* noun : {"config", "gateway"}) {
    for (const char* option : {"--dry-run", "--no-color"}) {
      const Ran ran = run({noun, "apply", given, option});
      EXPECT_EQ(ran.status, kFailed);
      EXPECT_TRUE(ran.err.contains(given + ":1:1: nonsense")) << ran.err;
    }
  }
  EXPECT_EQ(read("sluice.yaml") + read("gateway.yaml"), kRouter + kGateway);
}

TEST_F(Apply, AnEmptyFileIsRejectedUnderItsOwnName) {
  const std::string given = write("new/a.yaml", "");
  const Ran ran = run({"config", "apply", given});
  EXPECT_TRUE(ran.err.contains(given + ": ports: is missing")) << ran.err;
  EXPECT_FALSE(ran.err.contains("sluice.yaml")) << ran.err;
}

TEST_F(Apply, ItSaysThatItRepairsOrCreatesTheFile) {
  const std::string given = write("new/a.yaml", kRouter);
  const std::string file = write("sluice.yaml", kRouter + "  oops: [\n");
  EXPECT_TRUE(good({"config", "apply", given, "--dry-run"}).contains("this repairs " + file));
  std::filesystem::remove(file);
  EXPECT_TRUE(good({"config", "apply", given}).contains("this creates " + file));
}

TEST_F(Apply, AReplacedKeyCausesAWarningUnlessItStaysAsThePreviousOne) {
  const auto warns = [&](const std::string& more) {
    const std::string given =
        write("new/a.yaml", kMachine + "tenants: [{id: 1, name: main, token-key: " +
                                std::string(32, 'b') + more + "}]\n");
    return good({"config", "apply", given, "--dry-run"}).contains("of tenant main stop working");
  };
  EXPECT_TRUE(warns(""));
  EXPECT_TRUE(warns(", previous-token-key: " + std::string(32, 'c')));
  EXPECT_FALSE(warns(", previous-token-key-file: main.key"));
}

TEST_F(Apply, ARevisionCanBeRequired) {
  const std::string given = write("new/a.yaml", kRouter + "# new\n");
  const std::string latest =
      json({"config", "apply", given, "--if-revision", "0"})["revision"].dump();
  write("new/a.yaml", kRouter);
  const auto expect_refusal = [&](const std::string& revision, std::string_view reason) {
    for (const char* option : {"--dry-run", "--no-color"}) {
      const Ran ran = run({"config", "apply", given, "--if-revision", revision, option});
      EXPECT_EQ(ran.status, kFailed);
      EXPECT_TRUE(ran.err.contains(reason)) << ran.err;
    }
    EXPECT_NE(read("sluice.yaml"), kRouter);
  };
  expect_refusal("0", "the latest revision is " + latest);
  write("sluice.yaml", kRouter + "# by hand\n");
  expect_refusal(latest, "has been edited since");
  write("sluice.yaml", kRouter + "# new\n");
  good({"config", "apply", given, "--if-revision", latest});
  EXPECT_EQ(read("sluice.yaml"), kRouter);
}

TEST_F(Apply, TheGatewayAcceptsTheOptionForEveryEdit) {
  for (const Words& words : {Words{"gateway", "set", "limits.agents", "7", "--idempotent"},
                             Words{"gateway", "unset", "limits.agents", "--idempotent"}}) {
    EXPECT_EQ(json(words)["changed"], true);
    EXPECT_EQ(good(words), "nothing changed\n");
  }
}

TEST_F(Apply, AnEmptyFileDoesNotResetTheGateway) {
  good({"gateway", "set", "limits.agents", "7"});
  EXPECT_EQ(json({"gateway", "set", "limits.agents", "8"})["needs_reload"], true);
  for (const char* text : {"", "\r\n", "---\n# generated\n"})
    EXPECT_TRUE(run({"gateway", "apply", write("new/g.yaml", text)}).err.contains("is empty"));
  EXPECT_EQ(good({"gateway", "show", "limits.agents"}), "8\n");
  EXPECT_EQ(json({"gateway", "apply", write("new/g.yaml", "gateway: {}\n")})["changed"], true);
}

TEST_F(Apply, RelativePathsStartBesideALink) {
  std::filesystem::rename(folder_ + "/sluice.yaml", folder_ + "/new/target.yaml");
  std::filesystem::create_symlink("new/target.yaml", folder_ + "/sluice.yaml");
  EXPECT_EQ(run({"config", "set", "hold.time-ms", "7"}).err, "");
  const std::string target = std::filesystem::canonical(folder_ + "/new/target.yaml");
  for (const char* verb : {"diff", "commit", "history"})
    EXPECT_EQ(json({"config", verb})["file"], target) << verb;
  EXPECT_TRUE(read("new/target.yaml").contains("time-ms: 7"));
}

TEST_F(Apply, OnlyTheRouterOfABrokenFileGetsTheRepair) {
  FakeControlPlane router;
  router.state().committed.set_revision(3);
  const std::string api = "api: {socket: " + router.socket() + "}\n";
  const std::string given = write("new/a.yaml", kRouter);
  for (const bool is_ours : {false, true}) {
    const std::string file = write("sluice.yaml", api + kRouter + "  oops: [\n");
    router.state().status.mutable_control_plane()->set_config_file(is_ours ? file : given);
    EXPECT_EQ(json({"config", "apply", given, "--config", file})["router_running"], is_ours);
  }
}

TEST_F(Apply, TheSecondCommitOfOneTaskFails) {
  good({"config", "set", "hold.time-ms", "1"});
  good({"config", "set", "hold.time-ms", "2"});
  good({"config", "commit"});
  const Ran again = run({"config", "commit"});
  EXPECT_EQ(again.status, kFailed);
  EXPECT_TRUE(again.err.contains("nothing to commit")) << again.err;
}

TEST_F(Apply, AValueThatBlocksTheCommitIsPointedOut) {
  const Ran set = run({"config", "set", "tenants.lab.token-key-file", "absent.key"});
  EXPECT_EQ(set.status, kDone);
  EXPECT_TRUE(set.err.starts_with("fix before a commit: ")) << set.err;
  const Ran commit = run({"config", "commit"});
  EXPECT_EQ(commit.status, kFailed);
  EXPECT_TRUE(commit.err.contains("the candidate:3:")) << commit.err;
  EXPECT_TRUE(commit.err.contains("`sluice config discard`")) << commit.err;
}

TEST_F(Apply, GrantsAreAddedAndDeletedByTheirContent) {
  for (const bool changed : {true, false}) {
    EXPECT_EQ(changes_grants("add", {"claim=groups", "has=a b", "call=mcp/x,mcp/*"}), changed);
    EXPECT_EQ(changes_grants("add", {"{tools: [demo/echo]}"}), changed);
    EXPECT_EQ(changes_grants("add", {"claim=groups", "has=a b", "tools=y/z"}), changed);
  }
  EXPECT_EQ(grants(), R"(a b["mcp/x","mcp/*"]["y/z"] []["demo/echo"] )");
  for (const bool changed : {true, false})
    EXPECT_EQ(changes_grants("delete", {"claim=groups", "has=a b", "call=mcp/*", "--idempotent"}),
              changed);
  EXPECT_EQ(grants(), R"(a b["mcp/x"]["y/z"] []["demo/echo"] )");
  const Words whole{"gateway", "delete", "sign-in.grants", "claim=groups", "has=a b"};
  const auto changes = json(whole)["changes"];
  ASSERT_EQ(changes.size(), 1U) << changes;
  EXPECT_EQ(changes[0]["key"], "sign-in.grants");
  EXPECT_EQ(changes[0]["after"], "-");
  EXPECT_EQ(run(whole).status, kWrongUsage);
  EXPECT_TRUE(changes_grants("delete", {"tools=demo/echo"}));
  EXPECT_EQ(read("gateway.yaml"), kGateway);
  for (const bool changed : {true, false})
    EXPECT_EQ(changes_grants("set", {"[{call: [a]}, {claim: c, has: h, call: [b]}]"}), changed);
  EXPECT_EQ(grants(), R"(["a"][] h["b"][] )");
  good({"gateway", "unset", "sign-in.grants"});
  EXPECT_EQ(read("gateway.yaml"), kGateway);
}

TEST_F(Apply, AMistypedGrantChangesNothing) {
  EXPECT_TRUE(changes_grants("add", {"call=a"}));
  for (const char* verb : {"add", "delete"}) {
    for (const char* wrong :
         {"{clam: x, call: [a]}", "{has: x, call: [a]}", "{call: []}", "{call",
          "{claim: [x], has: y}", "{call: [[a]]}", "[a]", "cal=a", "call=", "a"}) {
      EXPECT_NE(run({"gateway", verb, "sign-in.grants", wrong, "--idempotent"}).status, kDone)
          << verb << ' ' << wrong;
    }
  }
  EXPECT_EQ(grants(), R"(["a"][] )");
}

TEST_F(Apply, AnAbsentItemIsDeletedOnlyWithTheOption) {
  good({"gateway", "add", "sign-in.blocked", "ann", "bob", "--idempotent"});
  EXPECT_EQ(run({"gateway", "delete", "sign-in.blocked", "eve", "ann"}).status, kWrongUsage);
  const Words repeated{"gateway", "delete", "sign-in.blocked", "eve", "ann", "--idempotent"};
  EXPECT_EQ(json(repeated)["changed"], true);
  EXPECT_EQ(good(repeated), "nothing changed\n");
  EXPECT_EQ(good({"gateway", "show", "sign-in.blocked"}), "bob\n");
}

}  // namespace
}  // namespace sluice::cli::apply_test
