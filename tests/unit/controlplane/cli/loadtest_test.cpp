// The files that `sluice loadtest` writes for a configuration, and the options that it refuses.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "controlplane/cli/loadtest/router_counts.hpp"
#include "fixture.hpp"
#include "sluice/loadtest/fleet.hpp"
#include "sluice/loadtest/loss_places.hpp"
#include "sluice/loadtest/packet.hpp"
#include "sluice/wire/arp.hpp"

namespace sluice::cli {
namespace {

class LoadFiles : public testing::Test {
 protected:
  using Bytes = std::vector<std::uint8_t>;

  LoadFiles() {
    std::filesystem::create_directories(folder_);
    std::ofstream(folder_ / "sluice.yaml") << R"(dataplane: {workers: [0]}
ports:
  - {name: in, device: net_null0, vlan: 7, addresses: [10.1.0.1/24, 10.1.0.3/24, "fd00:1::1/64"]}
  - {name: out, device: net_null1, addresses: [10.2.0.1/24, "fd00:2::1/64"]}
  - {name: four, device: net_null2, addresses: [10.4.0.1/24]}
  - {name: six, device: net_null3, addresses: ["fd00:6::1/64"]}
tenants: [{id: 1, name: one}]
)";
  }
  ~LoadFiles() override { std::filesystem::remove_all(folder_); }

  Ran run(const std::string& line) const {
    std::istringstream text("loadtest " + line + " --mac 02:00:00:00:00:05");
    std::vector<std::string> words{std::istream_iterator<std::string>(text), {}};
    if (line.starts_with("pcap")) words.insert(words.end(), {"--output", folder_ / "capture"});
    return run_words_with(folder_ / "sluice.yaml", words);
  }
  std::vector<Bytes> frames(const std::string& options) const {
    const Ran ran = run("pcap " + options);
    EXPECT_EQ(ran.status, kDone) << ran.err;
    std::ifstream file(folder_ / "capture", std::ios::binary);
    const Bytes all{std::istreambuf_iterator<char>(file), {}};
    std::vector<Bytes> found;
    for (std::size_t at = 24; at < all.size(); at += 16 + found.back().size()) {
      const std::uint8_t* frame = all.data() + at + 16;
      found.emplace_back(frame, frame + load<std::uint32_t>(frame - 8));
    }
    return found;
  }
  // Returns the endpoints in an agents-file, by id.
  std::map<std::string, std::string> places(const std::string& options) const {
    std::istringstream lines(run("agents " + options).out);
    std::map<std::string, std::string> found;
    for (std::string id, tenant, place; lines >> id >> tenant >> place;)
      found[id] = place;
    return found;
  }

 private:
  std::filesystem::path folder_ =
      std::filesystem::temp_directory_path() / ("sluice-load-files-" + std::to_string(::getpid()));
};

TEST_F(LoadFiles, EachSideHasTheFamilyOfItsPort) {
  const auto first = [&](const std::string& options) {
    auto all = places("--agents 1 " + options);
    return all[to_string(loadtest::sender_id(0))] + ' ' + all[to_string(loadtest::agent_id(0))];
  };
  EXPECT_EQ(first(""), "10.1.0.2:9000 10.2.0.2:1024");
  EXPECT_EQ(first("--from six"), "[fd00:6::2]:9000 10.2.0.2:1024");
  EXPECT_EQ(first("--to six"), "10.1.0.2:9000 [fd00:6::2]:1024");
  EXPECT_EQ(first("--family ipv6"), "[fd00:1::2]:9000 [fd00:2::2]:1024");
  EXPECT_EQ(first("--family ipv4-to-ipv6"), "10.1.0.2:9000 [fd00:2::2]:1024");
  EXPECT_EQ(first("--family ipv6-to-ipv4"), "[fd00:1::2]:9000 10.2.0.2:1024");
}

TEST_F(LoadFiles, NeighborsAreTheHostsOfBothFamilies) {
  EXPECT_EQ(run("neighbors --family both --agents 9 --hosts 2 --senders 9 --sender-hosts 2").out,
            "neigh replace 10.1.0.2 lladdr 02:51:0a:01:00:02 dev sl-in nud permanent\n"
            "neigh replace fd00:1::2 lladdr 02:56:00:00:00:02 dev sl-in nud permanent\n"
            "neigh replace 10.2.0.2 lladdr 02:51:0a:02:00:02 dev sl-out nud permanent\n"
            "neigh replace fd00:2::2 lladdr 02:56:00:00:00:02 dev sl-out nud permanent\n");
}

TEST_F(LoadFiles, MessagesOfBothFamiliesFitTheAgents) {
  // More senders than the IPv4 subnet has hosts.
  const std::string fleet = "--family both --agents 1001 --senders 701";
  auto agents = places(fleet);
  std::set<std::string> senders;
  int ipv6 = 0;
  for (Bytes& frame : frames(fleet + " --checksums")) {
    const auto at =
        loadtest::find_message(frame.data(), frame.size()).value_or(loadtest::Offsets{});
    ASSERT_EQ(at.ip, 18U);
    EXPECT_EQ(load<VlanHeader>(frame.data() + 14).control.get(), 7);
    EXPECT_EQ(loadtest::udp_sum(frame.data(), at), 0xffff);
    const auto envelope = load<Envelope>(frame.data() + at.envelope());
    loadtest::swap_addresses(frame.data(), at);
    EXPECT_EQ(to_string(loadtest::destination_of(frame.data(), at)),
              agents.at(to_string(envelope.source)));
    EXPECT_EQ(agents.at(to_string(envelope.destination)).starts_with('['),
              at.family == Family::kIpv6);
    senders.insert(to_string(envelope.source));
    ipv6 += at.family == Family::kIpv6 ? 1 : 0;
  }
  EXPECT_EQ(senders.size(), 701U);
  EXPECT_NEAR(ipv6, 2048, 150);
}

TEST_F(LoadFiles, MessagesGoToTheChosenAddress) {
  std::set<std::string> routers;
  for (const Bytes& frame : frames("--family both --address 10.1.0.3")) {
    const auto at =
        loadtest::find_message(frame.data(), frame.size()).value_or(loadtest::Offsets{});
    routers.insert(to_string(loadtest::destination_of(frame.data(), at)));
  }
  EXPECT_EQ(routers, (std::set<std::string>{"10.1.0.3:7600", "[fd00:1::1]:7600"}));
}

TEST_F(LoadFiles, OtherFramesAreArpAndHeartbeats) {
  std::map<std::string, int> kinds;
  for (const Bytes& frame : frames("--count 20000 --other 2 --type echo")) {
    if (const auto at = loadtest::find_message(frame.data(), frame.size())) {
      ++kinds[std::string(to_string(static_cast<MessageType>(frame[at->envelope() + 1])))];
    } else if (loadtest::packet_of(frame.data(), frame.size()).type == kEtherTypeArp) {
      ++kinds["arp"];
    }
  }
  EXPECT_NEAR(kinds["arp"], 200, 40);
  EXPECT_NEAR(kinds["register"], 200, 40);
  EXPECT_EQ(kinds["arp"] + kinds["register"] + kinds["echo"], 20000);
}

TEST_F(LoadFiles, BadOptionsAreNamed) {
  const std::pair<const char*, const char*> rows[] = {
      {"agents --family 6", "--family: must be ipv4, ipv6, both"},
      {"agents --family ipv6 --to four", "port four has no IPv6 address"},
      {"agents --family both --from six", "port six has no IPv4 address"},
      {"agents --family both --senders 1",
       "--senders: must be at least 2 to use both IPv4 and IPv6"},
      {"agents --sender-hosts 253", "--sender-hosts: the subnet has room for 252 hosts"},
      {"agents --senders 60000 --sender-hosts 1", "1 hosts have room for 56024 senders"},
      {"agents --agents 64001 --hosts 1", "1 hosts have room for 64000 agents"},
      {"pcap --family both --size 106", "--size: must be frame sizes from 126 to"},
      {"pcap --type library --size 161", "--size: must be frame sizes from 162 to"},
      {"pcap --type notice", "--type: must be data, echo or library"},
      {"pcap --other 101", "--other: must be a percentage"},
      {"pcap --address 10.2.0.1", "'10.2.0.1' is not an address of the port"},
      {"pcap --address router", "'router' is not an address of the port"},
      {"pcap --address fd00:1::1", "no sender has the address family of fd00:1::1"},
  };
  for (const auto& [line, error] : rows) {
    const Ran ran = run(line);
    EXPECT_NE(ran.status, kDone) << line;
    EXPECT_NE(ran.err.find(error), std::string::npos) << line << ": " << ran.err;
    EXPECT_EQ(ran.out, "") << line;
  }
}

TEST(LoadTestCounts, WhatAnOverloadedWorkerDiscardsIsLostLikeAMissedFrame) {
  api::PortStats stats;
  stats.set_missed(50);
  api::PortCounters& counters = *stats.mutable_counters();
  counters.set_messages(950);
  counters.set_forwarded(347);
  for (const auto& [reason, count] : {std::pair{"overload", 600}, std::pair{"source_denied", 3}}) {
    api::DropCount& drop = *counters.add_drops();
    drop.set_reason(reason);
    drop.set_count(static_cast<std::uint64_t>(count));
  }
  loadtest::RouterCounts counts;
  load_run::add_ingress(stats, counts);
  EXPECT_EQ(counts.overflows, 650U);
  const auto lost = loadtest::locate_losses({.sent = 1000, .received = 347}, counts);
  ASSERT_TRUE(lost);
  EXPECT_EQ(loadtest::places_text(*lost), "653 in the router");
  EXPECT_EQ(lost->rejected, 3U);
}

}  // namespace
}  // namespace sluice::cli
