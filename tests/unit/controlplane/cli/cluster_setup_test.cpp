// cluster init and cluster join: what they write, and that a failure leaves the files as they were.
#include <sys/stat.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>

#include "config/change/join_token.hpp"
#include "fixture.hpp"

namespace sluice::cli {
namespace {

const std::string kKey = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const std::string kOtherKey = "HxECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

std::string token_with(const std::string& key) {
  return to_text(config::JoinToken{.join = {"192.0.2.1:7946", "10.0.0.1:7946"}, .keys = {key}});
}

class ClusterSetup : public ::testing::Test {
 protected:
  ClusterSetup() {
    std::string folder = (std::filesystem::temp_directory_path() / "sluice-setup-XXXXXX").string();
    EXPECT_NE(::mkdtemp(folder.data()), nullptr);
    folder_ = folder;
    file_ = folder + "/sluice.yaml";
    keys_ = folder + "/state/cluster.keys";
    before_ = "router: {name: r, state-dir: " + folder +
              "/state}  # here\ndataplane: {workers: [1]}\nports:\n  - name: agents\n"
              "    device: net_null0\n    addresses: [10.0.0.9/24]\n";
    write(before_);
    router_.state().status.mutable_control_plane()->set_config_file(file_);
    router_.state().join_token.set_token("sluice1.abc");
    router_.state().try_join.add_join("192.0.2.1:7946");
    router_.state().try_join.set_port("agents");
    router_.state().cluster_check.add_routers()->set_name("a");
  }
  ~ClusterSetup() override { std::filesystem::remove_all(folder_); }

  void write(const std::string& text) const { std::ofstream(file_) << text; }
  static std::string read(const std::string& path) {
    std::ifstream file(path);
    return {std::istreambuf_iterator<char>(file), {}};
  }
  // Without a control plane.
  Ran offline(std::vector<std::string> words) const {
    words.insert(words.begin(), {"--config", file_});
    return run_words(std::move(words));
  }
  void expect_untouched() const {
    EXPECT_EQ(read(file_), before_);
    EXPECT_FALSE(std::filesystem::exists(keys_));
  }

  FakeControlPlane router_;
  std::string folder_;
  std::string file_;
  std::string keys_;
  std::string before_;
};

TEST_F(ClusterSetup, TheFirstRouterBeforeItsStart) {
  ::chmod(file_.c_str(), 0640);
  const auto ran = offline({"cluster", "init"});
  ASSERT_EQ(ran.status, kDone) << ran.err;
  EXPECT_EQ(read(file_), before_ + "    routers: true\ncluster:\n  bind: 0.0.0.0\n");
  EXPECT_EQ(std::filesystem::status(file_).permissions(), std::filesystem::perms(0640));
  EXPECT_NE(ran.out.find("systemctl enable --now sluice-dataplane sluice-controlplane"),
            std::string::npos);
  const auto at = ran.out.find("sluice1.");
  ASSERT_NE(at, std::string::npos) << ran.out;
  const auto token = config::parse_join_token(ran.out.substr(at, ran.out.find('\n', at) - at));
  ASSERT_TRUE(token) << token.error().message();
  EXPECT_EQ(token->join.at(0), "10.0.0.9:7946");
  EXPECT_NE(read(keys_).find(token->keys.at(0)), std::string::npos);
  // Again: the same command for the others, and nothing changes.
  const auto again = offline({"cluster", "init"});
  EXPECT_EQ(again.status, kDone);
  EXPECT_NE(again.out.find(ran.out.substr(at, ran.out.find('\n', at) - at)), std::string::npos);
  EXPECT_NE(again.out.find("already in a cluster"), std::string::npos) << again.out;
}

TEST_F(ClusterSetup, JoiningBeforeTheStart) {
  const auto ran = offline({"cluster", "join", token_with(kKey)});
  ASSERT_EQ(ran.status, kDone) << ran.err;
  EXPECT_EQ(read(file_), before_ +
                             "    routers: true\ncluster:\n  bind: 0.0.0.0\n"
                             "  join: [\"192.0.2.1:7946\", \"10.0.0.1:7946\"]\n");
  EXPECT_NE(read(keys_).find(kKey), std::string::npos);
  const auto history = offline({"config", "history"}).out;
  EXPECT_NE(history.find("  cluster join  "), std::string::npos) << history;
  EXPECT_EQ(history.find("by hand"), std::string::npos) << history;
  EXPECT_EQ(offline({"cluster", "join", token_with(kKey)}).status, kDone);
  const auto other = offline({"cluster", "join", token_with(kOtherKey)});
  EXPECT_EQ(other.status, kFailed);
  EXPECT_NE(other.err.find("is a member of another cluster. To leave that cluster: move " + keys_),
            std::string::npos)
      << other.err;
  // Without its keys, the router is in no cluster; new ones would not let it join.
  std::filesystem::remove(keys_);
  EXPECT_EQ(offline({"cluster", "init"}).status, kFailed);
  EXPECT_EQ(offline({"cluster", "join", token_with(kOtherKey)}).status, kDone);
  EXPECT_NE(read(keys_).find(kOtherKey), std::string::npos);
}

TEST_F(ClusterSetup, JoiningWithARunningControlPlane) {
  const auto token = token_with(kKey);
  const auto ran = router_.run(
      {"cluster", "join", token.substr(0, 30), token.substr(30) + "\n", "--port=agents"});
  ASSERT_EQ(ran.status, kDone) << ran.err;
  EXPECT_EQ(read(file_), before_ +
                             "    routers: true\ncluster:\n  bind: 0.0.0.0\n"
                             "  join: [\"192.0.2.1:7946\"]\n");
  EXPECT_NE(ran.out.find("This router has joined; other routers: a\n"), std::string::npos);
  EXPECT_EQ(std::ranges::count(router_.state().requests, "ReloadConfig"), 1);
}

TEST_F(ClusterSetup, JoiningPrintsTheSameKeysWithAndWithoutAControlPlane) {
  const auto keys = [](const Ran& ran) {
    const auto reply = nlohmann::json::parse(ran.out);  // items() refers to it
    std::vector<std::string> names;
    for (const auto& [name, value] : reply.items())
      names.push_back(name);
    return names;
  };
  const auto before = keys(offline({"cluster", "join", token_with(kKey), "--json"}));
  EXPECT_EQ(before, keys(router_.run({"cluster", "join", token_with(kKey), "--json"})));
  EXPECT_NE(std::ranges::find(before, "keys_file"), before.end());
}

TEST_F(ClusterSetup, WhatTheControlPlaneRefusesIsUndone) {
  router_.state().reload_error = {grpc::UNAVAILABLE, "cannot listen on TCP 0.0.0.0:7946"};
  for (const auto& words :
       {std::vector<std::string>{"cluster", "init"}, {"cluster", "join", token_with(kKey)}}) {
    const auto ran = router_.run(words);
    EXPECT_EQ(ran.status, kFailed);
    EXPECT_NE(ran.err.find("nothing was changed"), std::string::npos) << ran.err;
    EXPECT_NE(ran.err.find("cannot listen on TCP"), std::string::npos) << ran.err;
    expect_untouched();
  }
}

TEST_F(ClusterSetup, AnUnusableTokenChangesNothing) {
  const auto token = token_with(kKey);
  EXPECT_EQ(offline({"cluster", "join", token.substr(0, 50)}).status, kWrongUsage);
  EXPECT_EQ(offline({"cluster", "join"}).status, kWrongUsage);
  expect_untouched();
}

TEST_F(ClusterSetup, KeysOfAnUnfinishedCommandAreUsed) {
  std::filesystem::create_directory(folder_ + "/state");
  std::ofstream(keys_) << kKey << "\n";
  EXPECT_EQ(offline({"cluster", "join", token_with(kOtherKey)}).status, kFailed);
  EXPECT_EQ(read(file_), before_);
  ASSERT_EQ(offline({"cluster", "init"}).status, kDone);
  EXPECT_EQ(read(keys_), kKey + "\n");
}

TEST_F(ClusterSetup, OneOfSeveralPorts) {
  before_ += "  - {name: more, device: net_null1}\n";
  write(before_);
  const auto ran = offline({"cluster", "init"});
  EXPECT_EQ(ran.status, kWrongUsage);
  EXPECT_NE(ran.err.find("--port agents or --port more"), std::string::npos) << ran.err;
  expect_untouched();
  EXPECT_EQ(offline({"cluster", "init", "--port", "none"}).status, kWrongUsage);
  ASSERT_EQ(offline({"cluster", "init", "--port", "more"}).status, kDone);
  EXPECT_NE(read(file_).find("{name: more, device: net_null1, routers: true}"), std::string::npos);
}

TEST_F(ClusterSetup, SymbolicLinksStay) {
  std::filesystem::rename(file_, folder_ + "/real.yaml");
  std::filesystem::create_symlink("real.yaml", file_);
  ASSERT_EQ(offline({"cluster", "init"}).status, kDone);
  EXPECT_TRUE(std::filesystem::is_symlink(file_));
  EXPECT_TRUE(read(folder_ + "/real.yaml").ends_with("bind: 0.0.0.0\n"));
}

TEST_F(ClusterSetup, AFileThatCannotBeChangedGetsItsLinesNamed) {
  write(before_ + "cluster: ~\n");
  const auto ran = offline({"cluster", "init"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_NE(ran.err.find("cluster:\n  bind: 0.0.0.0\n"), std::string::npos) << ran.err;
  EXPECT_EQ(read(file_), before_ + "cluster: ~\n");
  EXPECT_FALSE(std::filesystem::exists(keys_));
}

}  // namespace
}  // namespace sluice::cli
