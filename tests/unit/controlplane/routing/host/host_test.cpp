#include "controlplane/routing/host/host.hpp"

#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "controlplane/routing/host/arp_watch.hpp"
#include "sluice/base/clock.hpp"
#include "tests/unit/controlplane/routing/host/host_fixture.hpp"

namespace sluice::controlplane::host_test {
namespace {

TEST_F(HostTest, ConfiguresAnInterfaceWheneverItAppears) {
  host_.interface_seen({4, "eth0", true});
  EXPECT_TRUE(kernel_.added.empty());
  host_.interface_seen({5, "sl-one", false});
  EXPECT_EQ(kernel_.upped, std::vector<std::uint32_t>{5});
  ASSERT_EQ(kernel_.added.size(), 1u);
  EXPECT_EQ(kernel_.added[0].second.address, own_);
  EXPECT_FALSE(host_.ready());
  host_.address_seen({5, {own_, 24}});
  host_.interface_seen({5, "sl-one", true});
  EXPECT_TRUE(host_.ready());
  pass(50);
  ASSERT_EQ(recorder_.addresses[0].size(), 1u);

  host_.interface_gone(5);
  EXPECT_FALSE(host_.ready());
  kernel_.added.clear();
  host_.interface_seen({9, "sl-one", true});
  EXPECT_EQ(kernel_.added.size(), 1u) << "the dataplane came back";
}

TEST_F(HostTest, ResolvesADirectNeighbor) {
  start();
  host_.watch(ip("10.0.0.2"));
  EXPECT_EQ(kernel_.lookups.back(), ip("10.0.0.2"));
  answer("10.0.0.2");
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kResolving);
  ASSERT_EQ(kernel_.asked.size(), 1u) << "the kernel is asked to resolve";
  EXPECT_EQ(kernel_.asked[0].second, ip("10.0.0.2"));
  neighbor("10.0.0.2", NeighborState::kIncomplete, 0);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kResolving);
  neighbor("10.0.0.2", NeighborState::kReachable);
  const auto& hop = recorder_.hops[ip("10.0.0.2")];
  EXPECT_EQ(hop.state, NextHop::State::kUp);
  EXPECT_EQ(hop.mac[5], 1);
  EXPECT_EQ(hop.source, own_);
  EXPECT_EQ(hop.via, ip("10.0.0.2"));
}

TEST_F(HostTest, DoesNotAskForAConfiguredNeighbor) {
  start();
  for (const char* destination : {"10.0.0.103", "10.0.0.104"}) {
    host_.watch(ip(destination));
    answer(destination);
  }
  const auto& hop = recorder_.hops[ip("10.0.0.103")];
  EXPECT_EQ(hop.state, NextHop::State::kUp);
  EXPECT_EQ(hop.mac[5], 96);
  EXPECT_EQ(state("10.0.0.104"), NextHop::State::kResolving) << "outside the configured hosts";
  neighbor("10.0.0.103", NeighborState::kFailed, 0);
  pass(60'000);
  host_.verify(ip("10.0.0.103"));
  EXPECT_EQ(state("10.0.0.103"), NextHop::State::kUp) << "whatever the kernel says";
  EXPECT_TRUE(kernel_.probed.empty());
  for (const auto& [ifindex, address] : kernel_.asked)
    EXPECT_EQ(address, ip("10.0.0.104"));
}

TEST_F(HostTest, ASourceStaysWhileThePortHasIt) {
  start();
  const auto prefers = [this](const char* destination, const char* source) {
    host_.watch(ip(destination));
    for (int i = 0; i < 2; ++i)  // the first answer may be to an outdated question
      host_.route_found(ip(destination), {5, true, std::nullopt, ip(source)});
    return to_string(recorder_.hops[ip(destination)].source);
  };
  const auto has = [this](const char* address, unsigned char length, bool there) {
    const AddressFact fact{5, {ip(address), length}};
    there ? host_.address_seen(fact) : host_.address_gone(fact);
    pass(2500);
  };
  EXPECT_EQ(prefers("10.0.0.2", "10.0.0.1"), "10.0.0.1");
  has("10.0.0.200", 24, true);
  EXPECT_EQ(prefers("10.0.0.2", "10.0.0.200"), "10.0.0.1") << "whatever the kernel prefers now";
  EXPECT_EQ(prefers("10.0.0.3", "10.0.0.200"), "10.0.0.200") << "a new one: the kernel chooses";
  EXPECT_EQ(prefers("10.0.0.4", "192.0.2.1"), "192.0.2.1") << "the route has a source of its own";
  has("10.0.0.1", 24, false);
  EXPECT_EQ(prefers("10.0.0.2", "10.0.0.200"), "10.0.0.200");
  has("10.0.0.1", 24, true);
  EXPECT_EQ(prefers("10.0.0.2", "10.0.0.200"), "10.0.0.1") << "it is back";

  has("fd00::5", 64, true);  // none of these is configured
  EXPECT_EQ(prefers("fd00::2", "fd00::5"), "fd00::5");
  has("fd00::6", 64, true);
  EXPECT_EQ(prefers("fd00::2", "fd00::6"), "fd00::5");
  has("fd00::5", 64, false);
  EXPECT_EQ(prefers("fd00::2", "fd00::6"), "fd00::6");
}

TEST_F(HostTest, PutsBackAConfiguredAddressThatSomebodyTookOff) {
  start();
  std::string logged;
  host_.on_log([&](const std::string& line, bool) { logged += line + '\n'; });
  host_.address_gone({5, {own_, 24}});
  EXPECT_TRUE(kernel_.added.empty()) << "not at once";
  pass(1100);
  ASSERT_EQ(kernel_.added.size(), 1u);
  EXPECT_EQ(kernel_.added[0].second.address, own_);
  EXPECT_NE(logged.find("event=address_restored interface=sl-one address=10.0.0.1/24"),
            std::string::npos)
      << logged;
  pass(5000);
  EXPECT_EQ(kernel_.added.size(), 1u) << "asked for once";
}

TEST_F(HostTest, AnAddressThatIsNotConfiguredMayGo) {
  start();
  host_.address_seen({5, {ip("10.0.0.9"), 24}});
  host_.address_gone({5, {ip("10.0.0.9"), 24}});
  pass(2000);
  EXPECT_TRUE(kernel_.added.empty());
}

TEST_F(HostTest, GatewayServesAllBehindIt) {
  start();
  for (const auto* destination : {"192.0.2.1", "192.0.2.2"}) {
    host_.watch(ip(destination));
    answer(destination, 5, "10.0.0.254");
  }
  neighbor("10.0.0.254", NeighborState::kReachable, 9);
  EXPECT_EQ(state("192.0.2.1"), NextHop::State::kUp);
  EXPECT_EQ(recorder_.hops[ip("192.0.2.2")].via, ip("10.0.0.254"));
  neighbor("10.0.0.254", NeighborState::kReachable, 10);
  EXPECT_EQ(recorder_.hops[ip("192.0.2.1")].mac[5], 10) << "a changed link address reaches all";
  host_.unwatch(ip("192.0.2.1"));
  neighbor("10.0.0.254", NeighborState::kFailed, 0);
  EXPECT_EQ(state("192.0.2.2"), NextHop::State::kFailed);
  EXPECT_EQ(state("192.0.2.1"), NextHop::State::kUp) << "nobody watches it any more";
}

TEST_F(HostTest, WhenAGatewayFailsTheKernelIsAskedForAnother) {
  start();
  for (const auto* destination : {"192.0.2.1", "10.0.0.254"}) {
    host_.watch(ip(destination));
    answer(destination, 5, "10.0.0.254");
  }
  neighbor("10.0.0.254", NeighborState::kReachable, 9);
  neighbor("10.0.0.253", NeighborState::kReachable, 8);
  kernel_.lookups.clear();
  neighbor("10.0.0.254", NeighborState::kFailed, 0);
  EXPECT_EQ(kernel_.lookups, std::vector{ip("192.0.2.1")}) << "not for the gateway itself";
  answer("192.0.2.1", 5, "10.0.0.253");
  EXPECT_EQ(state("192.0.2.1"), NextHop::State::kUp);
  EXPECT_EQ(recorder_.hops[ip("192.0.2.1")].mac[5], 8);
}

TEST_F(HostTest, NoRouteAndRoutesElsewhereAreNoWay) {
  start();
  host_.watch(ip("192.0.2.1"));
  host_.route_found(ip("192.0.2.1"), {});
  EXPECT_EQ(state("192.0.2.1"), NextHop::State::kNoRoute);
  host_.watch(ip("192.0.2.2"));
  answer("192.0.2.2", 4);
  EXPECT_EQ(state("192.0.2.2"), NextHop::State::kNoRoute) << "not over a port of the router";
  host_.watch(own_);
  host_.route_found(own_, {5, false, {}, own_});
  EXPECT_EQ(state("10.0.0.1"), NextHop::State::kNoRoute) << "the router itself is no next hop";
}

TEST_F(HostTest, RouteChangesAreLookedUpAgainOncePerPeriod) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  pass(500);
  answer("10.0.0.2");
  kernel_.lookups.clear();
  for (int i = 0; i < 1000; ++i)
    host_.routes_changed();
  pass(50);
  EXPECT_EQ(kernel_.lookups.size(), 1u);
  answer("10.0.0.2", 5, "10.0.0.254");
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kResolving) << "now behind a gateway";
}

TEST_F(HostTest, FailedNeighborIsAskedEverMoreRarelyAndComesBack) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  std::size_t asks = 0;
  for (int round = 0; round < 8; ++round) {
    neighbor("10.0.0.2", NeighborState::kFailed, 0);
    EXPECT_EQ(state("10.0.0.2"), NextHop::State::kFailed);
    kernel_.asked.clear();
    pass(30'000);
    asks += kernel_.asked.size();
    neighbor("10.0.0.2", NeighborState::kIncomplete, 0);
    EXPECT_EQ(state("10.0.0.2"), NextHop::State::kFailed) << "trying is not succeeding";
  }
  EXPECT_GE(asks, 8u);
  neighbor("10.0.0.2", NeighborState::kReachable, 3);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kUp);
}

TEST_F(HostTest, KeepsWhatIsInUseFresh) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  pass(5'000);
  kernel_.asked.clear();
  pass(5'000);
  EXPECT_TRUE(kernel_.asked.empty()) << "reachable: nothing to do";
  neighbor("10.0.0.2", NeighborState::kStale);
  neighbor("10.0.0.3", NeighborState::kStale);
  pass(2'000);
  ASSERT_FALSE(kernel_.asked.empty());
  for (const auto& [ifindex, address] : kernel_.asked)
    EXPECT_EQ(address, ip("10.0.0.2"));
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kUp) << "stale is still usable";
}

TEST_F(HostTest, TidiedUpByTheKernelIsAskedForAndStaysInUse) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  kernel_.asked.clear();
  host_.neighbor_gone({5, ip("10.0.0.2"), NeighborState::kStale, {}});
  EXPECT_EQ(kernel_.asked.size(), 1u);
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kUp);
}

TEST_F(HostTest, KeepsLastKnownWaysWhileTheDataplaneIsAway) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  const int changes = recorder_.changes;
  const int announcements = recorder_.announcements;

  host_.neighbor_gone({5, ip("10.0.0.2"), NeighborState::kReachable, {}});
  host_.address_gone({5, {own_, 24}});
  host_.interface_gone(5);
  host_.routes_changed();
  pass(10'000);
  host_.route_found(ip("10.0.0.2"), {});
  EXPECT_EQ(recorder_.changes, changes);

  kernel_.asked.clear();
  kernel_.lookups.clear();
  appear(8);
  pass(50);
  ASSERT_EQ(kernel_.lookups.size(), 1u);
  answer("10.0.0.2", 8);
  EXPECT_EQ(recorder_.changes, changes) << "everything is as it was";
  pass(2'000);
  EXPECT_FALSE(kernel_.asked.empty()) << "but the new kernel interface is asked";
  EXPECT_EQ(kernel_.asked[0].first, 8u);
  EXPECT_LE(recorder_.announcements, announcements + 1);
  EXPECT_EQ(recorder_.addresses[0].size(), 1u);
}

TEST_F(HostTest, NewDestinationWaitsUntilInterfacesAreBack) {
  dump_nothing();
  host_.watch(ip("10.0.0.2"));
  host_.route_found(ip("10.0.0.2"), {});
  EXPECT_EQ(recorder_.changes, 0) << "without interfaces every answer is no";
  kernel_.lookups.clear();
  appear(5);
  pass(50);
  EXPECT_EQ(kernel_.lookups.size(), 1u);
}

TEST_F(HostTest, AddressesThatTheKernelRefusesDoNotHoldUpTheRest) {
  dump_nothing();
  host_.watch(ip("10.0.0.2"));
  host_.route_found(ip("10.0.0.2"), {});
  host_.interface_seen({5, "sl-one", true});
  EXPECT_FALSE(host_.ready());
  host_.address_refused({5, {own_, 24}}, EINVAL);
  kernel_.lookups.clear();
  pass(100);
  EXPECT_TRUE(host_.ready());
  EXPECT_EQ(kernel_.lookups.size(), 1u);
}

TEST_F(HostTest, ARefusedAddressIsLoggedOnceAndSetWhenTheKernelTakesIt) {
  const InterfaceAddress six{ip("fd00::1"), 64};
  Host host(kernel_, {{"sl-one", {{own_, 24}, six}}});
  std::vector<std::string> logged;
  host.on_log([&](const std::string& line, bool) {
    if (line.contains("kernel_refused")) logged.push_back(line);
  });
  const auto wait = [&](std::uint64_t seconds) {
    for (std::uint64_t i = 0; i < seconds * 20; ++i)
      host.tick(now_ns_ += 50 * kNsPerMs);
  };
  wait(1);
  host.interface_seen({5, "sl-one", true});
  host.address_seen({5, {own_, 24}});
  host.address_refused({5, six}, EACCES);
  ASSERT_EQ(logged.size(), 1u);
  EXPECT_NE(
      logged[0].find("address=fd00::1/64\" error=\"Permission denied\" remedy=\"IPv6 is disabled"),
      std::string::npos)
      << logged[0];
  kernel_.added.clear();
  wait(20);
  EXPECT_TRUE(kernel_.added.empty());
  wait(20);
  EXPECT_EQ(kernel_.added.size(), 1u) << "it is tried again, but rarely";
  host.address_refused({5, six}, EACCES);
  EXPECT_EQ(logged.size(), 1u);
  // IPv6 is enabled: the kernel sets an address of its own.
  host.address_seen({5, {ip("fe80::1"), 64}});
  wait(2);
  EXPECT_EQ(kernel_.added.size(), 2u);
  EXPECT_EQ(kernel_.added.back().second, six);
}

TEST_F(HostTest, AnInterfaceMayDisappearWithoutAWarningWhilePortsChange) {
  int warnings = 0;
  for (const bool are_changing : {false, true}) {
    Host host(kernel_, {{"sl-one", {{own_, 24}}}}, [&] { return are_changing; });
    host.interface_seen({5, "sl-one", true});
    host.on_log([&](const std::string&, bool warn) { warnings += warn ? 1 : 0; });
    host.interface_gone(5);
    EXPECT_EQ(warnings, 1) << "only the first one warns";
  }
}

TEST_F(HostTest, AnotherMachineWithAnAddressOfTheRouterIsLoggedOnce) {
  start();
  host_.interface_seen({5, "sl-one", true, true, {2, 0, 0, 0, 0, 1}});
  std::vector<std::string> logged;
  host_.on_log([&](const std::string& line, bool) { logged.push_back(line); });
  host_.address_claimed({5, own_, {2, 0, 0, 0, 0, 1}});            // the router itself
  host_.address_claimed({5, ip("10.0.0.2"), {2, 0, 0, 0, 0, 9}});  // another address
  host_.address_claimed({4, own_, {2, 0, 0, 0, 0, 9}});            // another network
  EXPECT_TRUE(logged.empty());
  for (int i = 0; i < 3; ++i)
    host_.address_claimed({5, own_, {2, 0, 0, 0, 0, 9}});
  ASSERT_EQ(logged.size(), 1u);
  EXPECT_TRUE(logged[0].starts_with(
      "event=address_conflict interface=sl-one address=10.0.0.1 mac=02:00:00:00:00:09"))
      << logged[0];
}

TEST(ArpWatch, ReadsTheSender) {
  std::vector<std::uint8_t> arp{0, 1, 8, 0, 6, 4, 0, 1, 2, 0, 0, 0, 0, 9, 10, 0, 0, 1};
  arp.resize(28);
  const auto claim = parse_arp(5, arp);
  ASSERT_TRUE(claim);
  EXPECT_EQ(claim->ifindex, 5u);
  EXPECT_EQ(claim->address, ip("10.0.0.1"));
  EXPECT_EQ(claim->mac, (MacAddress{2, 0, 0, 0, 0, 9}));
  EXPECT_FALSE(parse_arp(5, std::span(arp).first(27)));
  arp[14] = arp[17] = 0;
  EXPECT_FALSE(parse_arp(5, arp)) << "a host without an address asks";
  arp[0] = 1;
  EXPECT_FALSE(parse_arp(5, arp)) << "not Ethernet";
}

TEST_F(HostTest, AnIpv4DestinationCanHaveAnIpv6NextHop) {
  start();
  host_.watch(ip("192.0.2.1"));
  answer("192.0.2.1", 5, "fe80::9");
  ASSERT_EQ(kernel_.asked.size(), 1u);
  EXPECT_EQ(kernel_.asked[0].second, ip("fe80::9"));
  neighbor("fe80::9", NeighborState::kReachable, 9);
  const auto& hop = recorder_.hops[ip("192.0.2.1")];
  EXPECT_EQ(hop.state, NextHop::State::kUp);
  EXPECT_EQ(hop.mac[5], 9);
  EXPECT_EQ(hop.source, own_);
}

TEST_F(HostTest, DumpTakesAwayWhatIsNotThereAnyMore) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  neighbor("10.0.0.7", NeighborState::kReachable);
  host_.dump_begins(Dump::kNeighbors);
  host_.dump_ends(Dump::kNeighbors);
  std::set<IpAddress> left;
  host_.for_each_neighbor([&](const Host::NeighborView& view) { left.insert(view.address); });
  EXPECT_EQ(left, std::set<IpAddress>{ip("10.0.0.2")}) << "only what is in use is remembered";
  host_.dump_begins(Dump::kLinks);
  host_.dump_ends(Dump::kLinks);
  EXPECT_EQ(host_.ifindex(0), 0u);
}

TEST_F(HostTest, ChangesDuringALookupLeadToAnother) {
  start();
  pass(500);
  kernel_.lookups.clear();
  host_.watch(ip("10.0.0.2"));
  host_.routes_changed();
  pass(300);
  EXPECT_EQ(kernel_.lookups.size(), 1u) << "one at a time";
  answer("10.0.0.2");
  EXPECT_EQ(kernel_.lookups.size(), 2u);
  EXPECT_EQ(recorder_.changes, 0) << "the first answer may be out of date";
  answer("10.0.0.2");
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kResolving);
}

TEST_F(HostTest, PortsComeChangeAndGoWhileItRuns) {
  start();
  host_.watch(ip("10.0.0.2"));
  answer("10.0.0.2");
  neighbor("10.0.0.2", NeighborState::kReachable);
  ASSERT_EQ(state("10.0.0.2"), NextHop::State::kUp);
  std::vector<std::uint16_t> moved;
  const auto renumbered = [&](const auto& by_old) { moved = by_old; };
  const int changes = recorder_.changes;

  // Another port, and another address of the first.
  host_.set_ports({{"sl-one", {{own_, 24}, {ip("10.0.1.1"), 24}}}, {}, {"sl-two", {}}}, renumbered);
  EXPECT_EQ(moved, std::vector<std::uint16_t>{0});
  EXPECT_EQ(kernel_.read, 1) << "the interface of the new port may be there already";
  EXPECT_EQ(kernel_.added.size(), 2u);
  EXPECT_TRUE(kernel_.removed.empty());
  EXPECT_EQ(recorder_.changes, changes) << "its paths stay";
  host_.interface_seen({9, "sl-two", true});
  EXPECT_EQ(host_.find_port("sl-two"), 2);

  // A restarted dataplane has other indexes.
  host_.set_ports({{"sl-two", {}}, {"sl-one", {{own_, 24}}}}, renumbered);
  EXPECT_EQ(moved, (std::vector<std::uint16_t>{1, Host::kNoPort, 0}));
  ASSERT_EQ(kernel_.removed.size(), 1u);
  EXPECT_EQ(kernel_.removed[0].second.address, ip("10.0.1.1"));
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kUp);
  EXPECT_EQ(recorder_.hops[ip("10.0.0.2")].port, 1);

  // Its port goes: another one may lead there.
  kernel_.lookups.clear();
  host_.set_ports({{"sl-two", {}}}, renumbered);
  EXPECT_EQ(moved, (std::vector<std::uint16_t>{0, Host::kNoPort}));
  EXPECT_EQ(state("10.0.0.2"), NextHop::State::kUnknown) << "its messages wait";
  EXPECT_EQ(kernel_.lookups, std::vector{ip("10.0.0.2")});
}

}  // namespace
}  // namespace sluice::controlplane::host_test
