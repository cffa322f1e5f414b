// The configuration changed by command: each key of the table, the steps from a candidate to a
// revision and back, and what happens when somebody else changes something meanwhile.
#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "config/change/history.hpp"
#include "config/schema/keys.hpp"
#include "controlplane/cli/config/config_keys.hpp"
#include "fixture.hpp"
#include "tests/support/each_key.hpp"

namespace sluice::cli::config_test {
namespace {

using config::KeyInfo;
using test::for_each_key;
using test::sample;
using Words = std::vector<std::string>;

const std::string kFile =
    "# Ours.\ndataplane: {workers: [1]}\n\nports:\n  - name: one  # left\n    device: net_null0\n"
    "\ntenants:\n  - id: 1\n    name: research\n";

class Configure : public testing::Test {
 protected:
  Configure() {
    std::string folder = (std::filesystem::temp_directory_path() / "sluice-conf-XXXXXX").string();
    EXPECT_NE(::mkdtemp(folder.data()), nullptr);
    folder_ = folder;
    write(kFile);
    router_.state().status.mutable_control_plane()->set_config_file(file());
  }
  ~Configure() override { std::filesystem::remove_all(folder_); }

  std::string file() const { return folder_ + "/sluice.yaml"; }
  void write(const std::string& text) const { std::ofstream(file()) << text; }
  std::string read() const {
    std::ifstream in(file());
    return {std::istreambuf_iterator<char>(in), {}};
  }
  // Without a control plane.
  Ran run(Words words) const {
    words.insert(words.begin(), {"--config", file(), "config"});
    return run_words(std::move(words));
  }
  std::string good(Words words) const {
    const auto ran = run(words);
    EXPECT_EQ(ran.status, kDone) << words.back() << ": " << ran.err;
    return ran.out;
  }
  std::string refused(Words words) const {
    const auto ran = run(std::move(words));
    EXPECT_NE(ran.status, kDone) << ran.out;
    return ran.err;
  }
  nlohmann::json changes() const {
    return nlohmann::json::parse(good({"--json", "diff"}))["changes"];
  }

  FakeControlPlane router_;
  std::string folder_;
};

// ---- every key of the table --------------------------------------------------------------------

TEST_F(Configure, EachKeyIsSetShownAndTakenBack) {
  const std::string items =
      "dataplane: {workers: [7]}  # y\nports: [{name: x, device: d, neighbors: [{hosts: "
      "x}]}]\ntenants:\n- {id: 1, name: "
      "x}\n"
      "capabilities: [{address: x}]\nagents: [{name: x}]\nrules: [{name: x}]\nroutes: [{to: x}]\n"
      "peers:\n  - name: x  # z\n    agents:\n      - name: x\n";
  write(items);
  int keys = 0;
  for_each_key(config::all_keys(), "", [&](const std::string& name, const KeyInfo& key) {
    // The name of an item is its place.
    if (name.ends_with(".x.name") || name.ends_with("ities.x.address") ||
        name.ends_with(".x.hosts") || name.ends_with(".x.to"))
      return;
    ++keys;
    good({"set", name, "--", sample(key)});
    const auto changed = changes();
    ASSERT_EQ(changed.size(), 1u) << name << changed;
    EXPECT_EQ(changed[0]["key"], name);
    EXPECT_EQ(changed[0]["live"],
              key.change == config::Change::kLive || name.starts_with("cluster."))
        << name;
    EXPECT_EQ(changed[0]["after"] == "***", key.secret) << name;
    const auto before = changed[0]["before"].get<std::string>();
    const bool given = before != "-" && !before.ends_with("(default)");
    good(given ? Words{"discard"} : Words{"delete", name});
    EXPECT_EQ(changes().size(), 0u) << name;
    // Of another type, out of range, with another unit.
    if (!key.number) return;
    for (const char* wrong : {"-1", "99999999999", "x1", "1.000,5", "1 km"})
      EXPECT_NE(refused({"set", name, "--", wrong}).find("must be"), std::string::npos) << name;
  });
  EXPECT_GT(keys, 120);
  EXPECT_EQ(read(), items);
}

// ---- paths and values --------------------------------------------------------------------------

TEST_F(Configure, NamesAndUnits) {
  good({"set", "tenants.research.rate", "1M"});
  good({"set", "tenants.1.burst", "10k"});
  good({"set", "hold.time-ms", "2s"});
  good({"set", "dataplane.memory-mb", "2G"});
  good({"add", "ports.one.addresses", "10.0.0.1/24", "fd00::1/64"});
  good({"add", "tenants.tools", "allow=research"});
  const auto text = good({"diff"});
  for (const char* part : {"tenants.research.rate", "1000000", "10000", "2000", "2048",
                           "[10.0.0.1/24, \"fd00::1/64\"]", "{id: 2, name: tools, allow: [1]}"})
    EXPECT_NE(text.find(part), std::string::npos) << part << "\n" << text;
  good({"delete", "ports.one.addresses", "10.0.0.1/24"});
  good({"set", "ports[0].mtu", "9000"});
  EXPECT_NE(good({"diff"}).find("[\"fd00::1/64\"]"), std::string::npos);
  EXPECT_EQ(read(), kFile) << "nothing is in effect yet";
}

TEST_F(Configure, ListsOfCoresAcceptRanges) {
  good({"set", "dataplane.workers", "2-5,8"});
  good({"add", "dataplane.workers", "10-11"});
  good({"delete", "dataplane.workers", "3-4"});
  EXPECT_NE(good({"diff"}).find("[2, 5, 8, 10, 11]"), std::string::npos);
}

TEST_F(Configure, OtherTenantsAreAllowedByCapability) {
  good({"add", "tenants.tools"});
  good({"add", "tenants.lab"});
  good({"add", "tenants.research.allow", "lab"});
  good({"add", "tenants.research.allow", "{tenant: 2, capabilities: ['translate/**']}"});
  EXPECT_NE(good({"diff"}).find("translate/**"), std::string::npos);
  EXPECT_NE(refused({"set", "tenants.research.allow", "{tenant: 2"}).find("write an entry"),
            std::string::npos);
  good({"delete", "tenants.research.allow", "2"});
  EXPECT_EQ(good({"diff"}).find("translate/**"), std::string::npos);
}

TEST_F(Configure, WrongNamesAndValuesAreExplained) {
  const auto says = [&](Words words, const char* text) {
    const auto said = refused(std::move(words));
    EXPECT_NE(said.find(text), std::string::npos) << said;
  };
  says({"set", "prots.one.mtu", "9"}, "did you mean 'ports'?");
  says({"set", "ports.one.mtuu", "9"}, "did you mean 'mtu'?");
  says({"set", "ports.on.mtu", "9000"}, "Did you mean 'one'?");
  says({"set", "ports.lab.mtu", "9000"}, "sluice config add ports.lab");
  says({"set", "ports.one.mtu", "-5"}, "a whole number from 576 to 9600");
  says({"set", "ports.one.mtu", "9"}, "a whole number from 576 to 9600");
  says({"set", "ports.one.mtu.x", "9"}, "is a single value");
  says({"set", "ports.one", "9"}, "has keys of its own");
  says({"add", "ports.one", "device=x"}, "already exists");
  says({"add", "ports.lab"}, "device is missing");
  says({"add", "ports.lab", "device=x", "mut=1"}, "did you mean 'mtu'?");
  says({"set", "dataplane.workers", "5-2"}, "'5-2' is not allowed");
  says({"set", "dataplane.workers", "1-65"}, "at most 64");
  says({"add", "hold.total", "1"}, "use `sluice config set`");
  says({"delete", "ports.nix"}, "there is no port 'nix'; there are one");
  says({"delete", "ports.one.mtu"}, "has its default");
  says({"delete", "ports.one.addresses", "10.0.0.1/24"}, "does not contain");
  EXPECT_NE(good({"help", "ports.mtu"}).find("576 to 9600"), std::string::npos);
  EXPECT_NE(good({"help", "hold"}).find("hold.time-ms"), std::string::npos);
}

// ---- from a candidate to a revision ------------------------------------------------------------

TEST_F(Configure, CommitHistoryRollback) {
  good({"set", "ports.one.mtu", "9000"});
  good({"commit", "--comment", "bigger"});
  const std::string with_mtu = "device: net_null0\n    mtu: 9000\n";
  EXPECT_NE(read().find(with_mtu), std::string::npos) << read();
  EXPECT_NE(refused({"commit"}).find("nothing to commit"), std::string::npos);
  const auto history = nlohmann::json::parse(good({"--json", "history"}))["revisions"];
  ASSERT_EQ(history.size(), 2u);
  EXPECT_EQ(history[0]["comment"], "bigger");
  EXPECT_EQ(history[0]["in_file"], true);
  EXPECT_NE(good({"history", "1"}).find("ports.one.mtu"), std::string::npos);
  EXPECT_NE(good({"history", "2", "--changes"}).find("ports.one.mtu"), std::string::npos);
  good({"rollback"});
  EXPECT_EQ(read(), kFile);
  good({"rollback", "2"});
  EXPECT_NE(read().find(with_mtu), std::string::npos);
  EXPECT_NE(refused({"rollback", "77"}).find("there is no revision 77"), std::string::npos);
}

TEST_F(Configure, ErrorsNameTheFileThatIsToBeApplied) {
  const std::string given = folder_ + "/new.yaml";
  std::ofstream(given) << kFile << "portz: 1\n";
  const auto said = refused({"apply", given});
  EXPECT_NE(said.find(given + ":11:1: portz"), std::string::npos) << said;
  EXPECT_EQ(said.find(file() + ":"), std::string::npos) << said;
  // The name of the other file can end with that of the file in effect.
  const std::string staged = folder_ + "/staged" + file();
  std::filesystem::create_directories(std::filesystem::path(staged).parent_path());
  std::ofstream(staged) << kFile << "portz: 1\n";
  EXPECT_NE(refused({"apply", staged}).find(staged + ":11:1: portz"), std::string::npos);
}

TEST_F(Configure, AnEmptyCommitNamesTheRevisionThatWaits) {
  EXPECT_NE(refused({"confirm"}).find("`sluice config history` shows it"), std::string::npos);
  config::History history(file());
  {
    const auto lock = history.lock();
    ASSERT_TRUE(history.replace(
        {.revision = {.text = kFile + "# new\n"}, .confirm_within = std::chrono::hours(1)}));
  }
  EXPECT_NE(refused({"commit"}).find("`sluice config confirm` keeps it"), std::string::npos);
  EXPECT_NE(refused({"rollback", "--confirm", "5m"}).find("running control plane"),
            std::string::npos);
  EXPECT_TRUE(history.trial()) << "it still ends by itself";
}

TEST_F(Configure, ACommitNamesPorts) {
  auto& reply = router_.state().committed;
  reply.set_revision(7);
  reply.set_file(file());
  auto& difference = *reply.add_differences();
  difference.set_key("ports[0].addresses");
  difference.set_live(true);
  const auto ran = router_.run({"config", "rollback"});
  EXPECT_EQ(ran.out, "revision 7 is in effect\n  ports.one.addresses: no restart needed\n")
      << ran.err;
}

TEST_F(Configure, ANewRouterWithoutAnEditor) {
  std::filesystem::remove(file());
  good({"set", "dataplane.workers", "1"});
  EXPECT_NE(refused({"commit"}).find("ports"), std::string::npos) << "what is missing is named";
  good({"add", "ports.left", "device=net_tap0,iface=wire0", "addresses=10.0.1.1/24"});
  good({"add", "ports.right", "device=net_tap1,iface=wire1", "addresses=10.0.2.1/24"});
  good({"add", "tenants.research", "rate=1M"});
  EXPECT_NE(good({"commit"}).find("systemctl enable --now"), std::string::npos);
  const auto config = config::load(file(), config::Files::kSkip);
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_EQ(config->ports.size(), 2u);
  EXPECT_EQ(config->tenants.at(0).rate, 1'000'000u);
}

TEST_F(Configure, AFileThatWasEditedMeanwhile) {
  good({"set", "ports.one.mtu", "9000"});
  write(kFile + "log: {level: warn}  # by hand\n");
  EXPECT_NE(refused({"commit"}).find("sluice config merge"), std::string::npos);
  EXPECT_NE(good({"diff"}).find("has changed since"), std::string::npos);
  write(kFile + "log: {level: warn  # by hand\n");
  EXPECT_NE(refused({"merge"}).find(file() + ":"), std::string::npos) << "what is wrong, and where";
  EXPECT_NE(good({"diff"}).find("sluice config rollback"), std::string::npos);
  write(kFile + "log: {level: warn}  # by hand\n");
  good({"merge"});
  good({"commit"});
  EXPECT_NE(read().find("mtu: 9000"), std::string::npos);
  EXPECT_TRUE(read().ends_with("log: {level: warn}  # by hand\n"));
}

TEST_F(Configure, SomebodyElseIsToldAndLosesNothing) {
  ::setenv("SUDO_USER", "alice", 1);
  good({"set", "ports.one.mtu", "9000"});
  ::setenv("SUDO_USER", "bob", 1);
  EXPECT_NE(run({"set", "hold.time-ms", "7"}).err.find("changes by alice"), std::string::npos);
  EXPECT_NE(refused({"commit"}).find("changes by alice"), std::string::npos);
  good({"commit", "--all"});
  ::unsetenv("SUDO_USER");
  EXPECT_NE(read().find("mtu: 9000"), std::string::npos);
  EXPECT_NE(read().find("time-ms: 7"), std::string::npos);
}

TEST_F(Configure, EditorApplyAndDiscard) {
  EXPECT_NE(good({"edit"}).find("log.level"), std::string::npos);
  good({"set", "ports.one.mtu", "9000"});
  EXPECT_EQ(good({"--json", "discard"}), "{\n  \"discarded\": true\n}\n");
  EXPECT_EQ(good({"--json", "discard"}), "{\n  \"discarded\": false\n}\n");
  EXPECT_EQ(changes().size(), 0u);
  std::ofstream(folder_ + "/new.yaml") << kFile + "hold: {time-ms: 9}\n";
  good({"apply", folder_ + "/new.yaml"});
  EXPECT_EQ(read(), kFile + "hold: {time-ms: 9}\n");
  const auto again = nlohmann::json::parse(good({"--json", "apply", folder_ + "/new.yaml"}));
  EXPECT_EQ(again["revision"], 0) << "nothing has changed";
  EXPECT_EQ(again["file"], file());
  std::ofstream(folder_ + "/new.yaml") << "hold: {time-ms: 0}\n";
  EXPECT_NE(refused({"apply", folder_ + "/new.yaml"}).find("hold.time-ms"), std::string::npos);
  EXPECT_NE(
      refused({"apply", folder_ + "/new.yaml", "--confirm", "5m"}).find("running control plane"),
      std::string::npos);
}

// ---- with a control plane ----------------------------------------------------------------------

TEST_F(Configure, ARunningControlPlaneCommits) {
  router_.state().committed.set_revision(3);
  ASSERT_EQ(router_.run({"config", "set", "ports.one.mtu", "9000"}).status, kDone);
  const auto ran = router_.run({"config", "commit", "--confirm", "10m"});
  EXPECT_NE(ran.out.find("revision 3"), std::string::npos) << ran.err;
  const std::string request = router_.state().requests.back();
  EXPECT_NE(request.find("candidate: \"candidate\""), std::string::npos) << request;
  EXPECT_NE(request.find("confirm_within_ns: 600000000000"), std::string::npos);
  EXPECT_EQ(router_.run({"config", "confirm"}).out, "revision 7 remains in effect\n");
  router_.state().config_state.set_file_changed(true);
  EXPECT_NE(router_.run({"status"}).out.find("sluice config reload"), std::string::npos);
}

TEST_F(Configure, TenantsByNameAndManyAgents) {
  fill(router_.state());
  EXPECT_EQ(router_.run({"agent", "list", "--tenant", "research"}).status, kDone);
  EXPECT_NE(router_.state().requests.back().find("tenant: 1"), std::string::npos);
  EXPECT_NE(router_.run({"agent", "list", "--tenant", "reserch"}).err.find("'research'"),
            std::string::npos);
  const auto listen = router_.run({"listen", "--tenant", "research", "--name", "a/b/c/1",
                                   "--router", "127.0.0.1", "--token-file", "/none"});
  EXPECT_NE(listen.err.find("/none"), std::string::npos) << listen.err;
  std::ofstream(folder_ + "/agents")
      << "# name tenant endpoint\na/b/c/1 research 10.0.0.1:7 x,y\n\na/b/c/2 1 10.0.0.1:8 -\nbad\n";
  router_.state().agents_added.set_added(1);
  auto& refused = *router_.state().agents_added.add_refused();
  refused.set_index(1);
  refused.set_reason("no room");
  const auto ran = router_.run({"agent", "add", "--from", folder_ + "/agents"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_EQ(ran.out, "added 1 agent\n");
  EXPECT_NE(ran.err.find("line 4: no room"), std::string::npos) << ran.err;
  EXPECT_NE(ran.err.find("line 5: expected"), std::string::npos) << ran.err;
  EXPECT_NE(router_.state().requests.back().find(
                R"(agents { agent: "a/b/c/1" tenant: 1 endpoint: "10.0.0.1:7" capabilities: "x" )"),
            std::string::npos);
}

TEST_F(Configure, SeveralAddressesInBrackets) {
  const auto joins = [&](const Words& values) {
    Words words{"set", "cluster.join"};
    words.insert(words.end(), values.begin(), values.end());
    good(words);
    std::string all;
    for (const auto& change : changes())
      all += change.dump();
    return all;
  };
  for (const Words& values : {Words{"[fd00::1]", "[fd00::2]"}, Words{"[fd00::1]:7946", "[fd00::2]"},
                              Words{"[[fd00::1], [fd00::2]]"}}) {
    const auto all = joins(values);
    EXPECT_NE(all.find("[fd00::1]"), std::string::npos) << all;
    EXPECT_NE(all.find("[fd00::2]"), std::string::npos) << all;
  }
}

TEST_F(Configure, Completion) {
  const auto at = [&](const std::string& rest) {
    return run_words({"--config", file(), "complete", "--", "sluice config " + rest}).out;
  };
  EXPECT_EQ(at("set por"), "ports.\n");
  EXPECT_EQ(at("set ports."), "ports.one.\n");
  EXPECT_EQ(at("set ports.one.m"), "ports.one.members\nports.one.mtu\n");
  EXPECT_EQ(at("set ports.one.role "), "edge\ntrunk\n");
  EXPECT_EQ(at("set tenants.research.r"), "tenants.research.rate\n");
  EXPECT_EQ(at("add ports.lab dev"), "device=\n");
  EXPECT_EQ(at("add ports.lab device=x role=t"), "trunk\n");
}

// The terminal sends the signal to all its programs; $PPID is this one.
TEST_F(Configure, CtrlCInTheEditorEndsOnlyTheEditor) {
  ::setenv("VISUAL", "kill -INT $PPID; echo changed >", 1);
  EXPECT_EQ(edit_file(file()), 0);
  EXPECT_EQ(read(), "changed\n");
  ::setenv("VISUAL", "kill -INT $$; true", 1);
  EXPECT_EQ(edit_file(file()), 128 + SIGINT);
  ::unsetenv("VISUAL");
}

}  // namespace
}  // namespace sluice::cli::config_test
