// Commits each key of the configuration to a running control plane, and takes it back: one process,
// without a dataplane, and the command as an operator gives it.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "controlplane/cli/shell/cli.hpp"
#include "tests/integration/controlplane/process.hpp"
#include "tests/support/each_key.hpp"

namespace sluice::test {
namespace {

using Words = std::vector<std::string>;

// One item of each list, so that each key has its place.
std::string items(const std::string& folder) {
  return "router: {name: test, run-dir: " + folder + "/run, state-dir: " + folder + "/state}\n" +
         R"(dataplane: {workers: [7], huge-pages: off, routes: 65536}  # cores
ports:
  - name: x  # left
    device: net_null0
    neighbors: [{hosts: 10.0.0.4/32, mac: "02:00:00:00:00:04"}]
tenants:
- {id: 1, name: x}
- {id: 9, name: y}
- {id: 2, name: z}
capabilities: [{address: a/b}]
agents: [{name: a/b/c/x, tenant: 9, endpoint: "10.0.0.9:7"}]
rules: [{name: x, tenant: 9, literal: xyz, action: count}]

peers:
  - name: x  # far
    address: 10.0.0.8
    agents:
      - {name: a/b/c/y, tenant: 9}
)";
}

// A route is not among the items, because it depends on addresses that are changed, too.
const Words kAddSubnet = {"set", "ports[0].addresses", "10.9.0.2/24"};
const Words kAddRoute = {"add", "routes.10.50.0.0/16", "via=10.9.0.3"};

// What a key needs beside it, or instead of a sample. A new key that can stand alone needs nothing.
const std::map<std::string, std::vector<Words>> kBeside = {
    {"agents[0].id", {{"delete", "agents[0].name"}}},
    {"peers[0].agents[0].id", {{"delete", "peers[0].agents[0].name"}}},
    {"ports[0].members", {{"delete", "ports[0].device"}}},
    {"ports[0].bond", {{"delete", "ports[0].device"}, {"set", "ports[0].members", "abc"}}},
    {"ports[0].lacp-rate", {{"delete", "ports[0].device"}, {"set", "ports[0].members", "abc"}}},
    {"ports[0].gateway", {{"set", "ports[0].device", "local"}, kAddSubnet}},
    {"router.gateways", {kAddSubnet}},
    {"router.kernel", {{"set", "ports[0].device", "local"}, kAddSubnet, {"delete", "peers"}}},
    {"routes[0].to", {kAddSubnet, kAddRoute}},
    {"routes[0].via", {kAddSubnet, kAddRoute}},
    {"routes[0].port", {kAddSubnet, kAddRoute}},
    {"tenants[0].burst", {{"set", "tenants[0].rate", "5"}}},
    {"tenants[0].jobs", {{"set", "tenants[0].seal", "offered"}}},
    {"rules[0].match", {{"delete", "rules[0].literal"}}},
    {"rules[0].unreadable", {{"delete", "rules[0].literal"}}},
    {"rules[0].class", {{"set", "rules[0].action", "class"}}},
    {"rules[0].rate", {{"set", "rules[0].action", "limit"}}},
    {"rules[0].burst", {{"set", "rules[0].action", "limit"}, {"set", "rules[0].rate", "5"}}},
    {"rules[0].address", {{"set", "rules[0].action", "steer"}}},
    {"rules[0].every", {{"set", "rules[0].action", "mirror"}, {"set", "rules[0].address", "a/b"}}},
};
const std::map<std::string, std::string> kValues = {{"ports[0].latency-probes-to", "x"},
                                                    {"ports[0].workers", "7"},
                                                    {"routes[0].to", "10.51.0.0/16"},
                                                    {"routes[0].port", "x"},
                                                    {"tenants[0].id", "3"},
                                                    {"hold.total", "100"},
                                                    {"store.base-delta-max", "999"},
                                                    {"api.group", "root"},
                                                    {"log.file", "/dev/null"}};

class EachKey : public testing::Test {
 protected:
  struct Ran {
    int status = 0;
    std::string out;
    std::string err;
  };
  Ran configure(Words words) const {
    words.insert(words.begin(), {"--config", folder_.path() + "/sluice.yaml", "--socket",
                                 folder_.path() + "/run/api.sock", "config"});
    Ran ran;
    cli::Environment environment;
    environment.out = [&](std::string_view text) { return ran.out += text, 0; };
    environment.err = [&](std::string_view text) { ran.err += text; };
    environment.sleep = [](std::chrono::nanoseconds) {};
    ran.status = cli::run(words, environment);
    return ran;
  }

  // Sets what the key needs beside it, and returns a value for it.
  std::string prepare(const std::string& key, const config::KeyInfo& info) const {
    const auto beside = kBeside.find(key);
    if (beside != kBeside.end()) {
      for (const Words& words : beside->second)
        EXPECT_EQ(configure(words).status, cli::kDone);
    }
    if (key.starts_with("cluster.") && key != "cluster.encryption") {
      EXPECT_EQ(configure({"set", "cluster.encryption", "false"}).status, cli::kDone);
    }
    if (key == "tenants[0].jobs") {
      const std::string file = "tenants[0].token-key-file";
      EXPECT_EQ(configure({"set", file, prepare(file, info)}).status, cli::kDone);
    }
    if (const auto known = kValues.find(key); known != kValues.end()) return known->second;
    if (!key.ends_with("-file")) return sample(info);
    const std::string name = key.substr(key.rfind('.') + 1);
    std::string content;
    if (name.ends_with("key-file")) content = std::string(64, 'a') + "\n";
    if (name == "rules-file") content = "rules: [{name: f, tenant: 9, literal: xyz, action: drop}]";
    folder_.write(name, content);
    return folder_.path() + "/" + name;
  }

  Folder folder_{"/dev/shm"};  // each step waits for the disk
};

TEST_F(EachKey, IsCommittedAndRolledBack) {
  ASSERT_TRUE(enter_own_network()) << "needs the permission to create a network namespace (root)";
  const std::string before = items(folder_.path());
  ControlPlaneProcess process(folder_, before);
  ASSERT_TRUE(process.wait_ready()) << folder_.read("log");
  int keys = 0;
  for_each_key(config::all_keys(), "", [&](std::string key, const config::KeyInfo& info) {
    for (std::size_t at; (at = key.find(".x.")) != std::string::npos;)
      key.replace(at, 3, "[0].");
    SCOPED_TRACE(key);
    const Ran set = configure({"set", key, "--", prepare(key, info)});
    EXPECT_EQ(set.status, cli::kDone) << set.err;
    const Ran committed = configure({"commit"});
    EXPECT_EQ(committed.status, cli::kDone) << committed.err;
    if (committed.status != cli::kDone) {
      configure({"discard"});
      return;
    }
    EXPECT_NE(folder_.read("sluice.yaml"), before);
    const Ran back = configure({"rollback"});
    EXPECT_EQ(back.status, cli::kDone) << back.err;
    EXPECT_EQ(folder_.read("sluice.yaml"), before);
    ++keys;
  });
  EXPECT_GT(keys, 130);
}

std::uint64_t bytes_read(const std::filesystem::path& task) {
  std::string name;
  std::uint64_t bytes = 0;
  std::ifstream(task / "io") >> name >> bytes;
  return bytes;
}

// A health probe also reads changed files, at a time that the test cannot choose.
std::uint64_t bytes_read_without_probes(pid_t pid) {
  const std::filesystem::path process = "/proc/" + std::to_string(pid);
  const auto by_probes = [&process] {
    std::uint64_t bytes = 0;
    for (const auto& task : std::filesystem::directory_iterator(process / "task")) {
      std::string name;
      std::ifstream(task.path() / "comm") >> name;
      if (name == "health-probe") bytes += bytes_read(task.path());
    }
    return bytes;
  };
  for (;;) {
    const std::uint64_t probes = by_probes();
    const std::uint64_t total = bytes_read(process);
    if (by_probes() == probes) return total - probes;
  }
}

// The control plane's counter of bytes read shows how often it reads a large file: once to parse
// it, and once for the copy with which a trial is undone.
TEST_F(EachKey, ACommitParsesAnAgentsFileOnce) {
  ASSERT_TRUE(enter_own_network()) << "needs the permission to create a network namespace (root)";
  ControlPlaneProcess process(folder_, items(folder_.path()));
  ASSERT_TRUE(process.wait_ready()) << folder_.read("log");
  std::string fleet = "a/b/c/z 9 10.0.0.10:7\n";
  while (fleet.size() < 8U << 20)
    fleet += "#" + std::string(4096, '-') + "\n";
  folder_.write("fleet.agents", fleet);
  ASSERT_EQ(configure({"set", "agents-file", "fleet.agents"}).status, cli::kDone);
  const auto times_read = [&](const std::string& verb) {
    const std::uint64_t before = bytes_read_without_probes(process.pid());
    const Ran ran = configure({verb});
    EXPECT_EQ(ran.status, cli::kDone) << ran.err;
    return (bytes_read_without_probes(process.pid()) - before) / fleet.size();
  };
  EXPECT_EQ(times_read("commit"), 2U);
  api::ShowAgentRequest request;
  request.set_agent("a/b/c/z");
  api::Agent agent;
  EXPECT_TRUE(call(process.agents(), &api::Agents::Stub::Show, request, agent).ok());
  EXPECT_EQ(times_read("reload"), 2U) << "a reload does not use what the commit has read";
}

}  // namespace
}  // namespace sluice::test
