#include "controlplane/routing/tables/forwarding.hpp"

#include "tests/unit/controlplane/routing/tables/forwarding_fixture.hpp"

namespace sluice::controlplane {
namespace {

TEST_F(ForwardingTest, ImpossibleAddressesAreRefusedAndSayWhy) {
  const InterfaceAddress own[] = {{ip("10.0.0.1"), 24}, {ip("10.9.9.1"), 31}, {ip("fd00::1"), 64}};
  kernel_.addresses_changed(1, own);
  const std::pair<const char*, const char*> kRefused[] = {
      {"0.0.0.0", "the unspecified address"},
      {"::", "the unspecified address"},
      {"127.0.0.1", "a loopback address"},
      {"::1", "a loopback address"},
      {"224.0.0.1", "a multicast address"},
      {"ff02::1", "a multicast address"},
      {"255.255.255.255", "the broadcast address"},
      {"10.0.0.1", "this router's own address"},
      {"fd00::1", "this router's own address"},
      {"10.9.9.1", "this router's own address"},
      {"10.0.0.255", "the broadcast address of a network of this router"},
  };
  for (const auto& [address, why] : kRefused) {
    const auto ok = hops_.check_address(ip(address));
    ASSERT_FALSE(ok) << address;
    EXPECT_EQ(ok.error().code(), ErrorCode::kInvalidArgument);
    EXPECT_EQ(ok.error().message(),
              std::string(address) + " is " + why + "; no agent or router can be reached there");
    const auto added = registry_.add(
        {.id = id_of_name("a/b/c/1"), .tenant = 4, .endpoint = {ip(address), 7600}}, {});
    EXPECT_FALSE(added) << address;
    EXPECT_FALSE(peers_.add("p", {ip(address), 7600}, false)) << address;
  }
  for (const char* address : {"10.0.0.2", "10.0.1.255", "10.9.9.0", "fd00::ffff"})
    EXPECT_TRUE(hops_.check_address(ip(address))) << address;
  // An address that the router has no longer may be an agent's.
  kernel_.addresses_changed(1, {});
  EXPECT_TRUE(hops_.check_address(ip("10.0.0.1")));
  EXPECT_TRUE(hops_.check_address(ip("10.0.0.255")));
}

// A port has room for 16 addresses.
TEST_F(ForwardingTest, AnAddressGetsTheRoomOfARemovedOne) {
  unsigned problems = 0;
  programmer_.on_problem([&](const std::string&) { ++problems; });
  std::vector<InterfaceAddress> own;
  for (std::uint8_t i = 1; i <= 17; ++i)
    own.push_back({IpAddress::v4(Big32(0x0a000000u + i)), 24});
  kernel_.addresses_changed(1, own);
  EXPECT_EQ(problems, 1u);
  own.erase(own.begin());
  kernel_.addresses_changed(1, own);
  EXPECT_EQ(problems, 1u);
  EXPECT_FALSE(programmer_.ports().add_address(1, ip("10.0.0.99"))) << "the last one has the room";
}

TEST_F(ForwardingTest, RouteFollowsWhatTheKernelSays) {
  add("a/b/c/1", "10.0.0.2:7601");
  EXPECT_FALSE(route("a/b/c/1")) << "nothing is known yet: messages wait";
  EXPECT_EQ(hops_.counts().undecided, 1u);

  answer("10.0.0.2", NextHop::State::kNoRoute);
  EXPECT_EQ(route("a/b/c/1")->kind, ActionKind::kUnreachable);
  EXPECT_EQ(forwarding_.unreachable(), 1u);

  answer("10.0.0.2", NextHop::State::kResolving, 1);
  auto spec = route("a/b/c/1");
  ASSERT_TRUE(spec);
  EXPECT_EQ(spec->kind, ActionKind::kAdjacency);
  EXPECT_EQ(spec->udp_port, 7601);
  EXPECT_EQ(spec->tenant, 4);
  const auto handle = programmer_.adjacencies().find({1, 7, ip("10.0.0.2")});
  ASSERT_TRUE(handle) << "port 1 has VLAN 7";
  EXPECT_EQ(spec->handle, *handle);
  EXPECT_EQ(forwarding_.available(), 0u);
  EXPECT_EQ(forwarding_.unreachable(), 0u);

  answer("10.0.0.2", NextHop::State::kUp, 1);
  EXPECT_EQ(forwarding_.available(), 1u);
  EXPECT_EQ(route("a/b/c/1")->handle, *handle) << "the same adjacency, now up";
  answer("10.0.0.2", NextHop::State::kFailed, 1);
  EXPECT_EQ(forwarding_.available(), 0u);
  EXPECT_EQ(hop_at(*handle)->state, AdjacencyState::kDown);
}

TEST_F(ForwardingTest, AnotherVlanIsAnotherAdjacency) {
  add("a/b/c/1", "10.0.0.2:7601");
  answer("10.0.0.2", NextHop::State::kUp, 1);
  hops_.set_ports({0, 8, 0}, {0, 1, 2});
  const auto handle = programmer_.adjacencies().find({1, 8, ip("10.0.0.2")});
  ASSERT_TRUE(handle);
  EXPECT_EQ(route("a/b/c/1")->handle, *handle);
}

TEST_F(ForwardingTest, AnotherPortIsAnotherAdjacencyForAllAgentsThere) {
  add("a/b/c/1", "10.0.0.2:1");
  add("a/b/c/2", "10.0.0.2:2");
  answer("10.0.0.2", NextHop::State::kUp, 0);
  const auto before = route("a/b/c/1")->handle;
  answer("10.0.0.2", NextHop::State::kUp, 2);
  EXPECT_NE(route("a/b/c/1")->handle, before);
  EXPECT_EQ(route("a/b/c/1")->handle, route("a/b/c/2")->handle);
  EXPECT_EQ(hop_at(before), nullptr);
  EXPECT_EQ(forwarding_.available(), 2u);
}

TEST_F(ForwardingTest, ManyAgentsFollowTheirPathInSteps) {
  constexpr unsigned kAgents = 9000;
  const auto name = [](unsigned number) { return "a/b/c/" + std::to_string(number); };
  for (unsigned number = 1; number <= kAgents; ++number)
    add(name(number).c_str(), ("10.0.0.2:" + std::to_string(number)).c_str());
  answer("10.0.0.2", NextHop::State::kUp, 0);
  EXPECT_EQ(programmer_.routes().count(), 0u);
  EXPECT_TRUE(forwarding_.is_behind(ip("10.0.0.2")));
  EXPECT_FALSE(forwarding_.is_behind(ip("10.0.0.3")));
  forwarding_.catch_up();
  EXPECT_GT(programmer_.routes().count(), 0u);
  EXPECT_LT(programmer_.routes().count(), kAgents);

  answer("10.0.0.2", NextHop::State::kUp, 2);  // also for those that are done already
  ASSERT_TRUE(registry_.directory.remove(id_of_name(name(kAgents))));
  while (std::exchange(is_step_requested_, false))
    forwarding_.catch_up();
  EXPECT_FALSE(forwarding_.is_behind());
  EXPECT_EQ(programmer_.routes().count(), kAgents - 1);
  const std::uint32_t handle = hops_.find(ip("10.0.0.2"))->handle;
  for (unsigned number = 1; number < kAgents; ++number)
    ASSERT_EQ(route(name(number).c_str())->handle, handle) << number;
}

TEST_F(ForwardingTest, AgentsAtOneAddressShareAndTheLastTakesItAway) {
  add("a/b/c/1", "10.0.0.2:1");
  add("a/b/c/2", "10.0.0.2:2");
  EXPECT_EQ(next_hops_.watched.size(), 1u);
  answer("10.0.0.2", NextHop::State::kUp);
  ASSERT_TRUE(registry_.directory.remove(id_of_name("a/b/c/1")));
  EXPECT_FALSE(route("a/b/c/1"));
  EXPECT_TRUE(route("a/b/c/2"));
  EXPECT_EQ(forwarding_.available(), 1u);
  ASSERT_TRUE(registry_.directory.remove(id_of_name("a/b/c/2")));
  EXPECT_TRUE(next_hops_.watched.empty());
  EXPECT_EQ(forwarding_.available(), 0u);
  EXPECT_EQ(hops_.counts().undecided, 0u);
}

TEST_F(ForwardingTest, MovedAgentIsRoutedToItsNewPlace) {
  add("a/b/c/0", "10.0.0.3:1");
  answer("10.0.0.3", NextHop::State::kUp, 2);
  const auto enroll = [&](const char* where, std::uint64_t timestamp) {
    ASSERT_TRUE(registry_.leases.register_agent({.id = id_of_name("a/b/c/1"),
                                                 .name = "a/b/c/1",
                                                 .tenant = 1,
                                                 .endpoint = *parse_endpoint(where),
                                                 .timestamp_ns = timestamp},
                                                {}));
  };
  enroll("10.0.0.2:1", 1);
  answer("10.0.0.2", NextHop::State::kUp, 0);
  enroll("10.0.0.3:9", 2);
  EXPECT_EQ(route("a/b/c/1")->handle, route("a/b/c/0")->handle);
  EXPECT_EQ(route("a/b/c/1")->udp_port, 9);
  EXPECT_EQ(next_hops_.watched, std::set<IpAddress>{ip("10.0.0.3")});
  enroll("10.0.0.3:10", 3);
  EXPECT_EQ(route("a/b/c/1")->udp_port, 10) << "another UDP port of the same host";
  EXPECT_EQ(forwarding_.available(), 2u);
}

// An agent takes messages only from the router's address that it registered at.
class ContactTest : public ForwardingTest {
 protected:
  ContactTest() { have({"10.0.0.1", "10.0.0.100"}); }

  void have(const std::vector<const char*>& addresses) {
    std::vector<InterfaceAddress> all;
    for (const auto* address : addresses)
      all.push_back({ip(address), 24});
    kernel_.addresses_changed(0, all);
  }
  void enroll(const char* name, const char* contact, const char* where = "10.0.0.2:1") {
    ASSERT_TRUE(
        registry_.leases.register_agent({.id = id_of_name(name),
                                         .name = name,
                                         .tenant = 1,
                                         .endpoint = *parse_endpoint(where),
                                         .timestamp_ns = ++timestamp_ns_,
                                         .contact = registry_.contacts.number_of(ip(contact))},
                                        {}));
  }
  // The kernel's choice for 10.0.0.2.
  void prefer(const char* source) {
    kernel_.next_hop_changed(ip("10.0.0.2"), {.state = NextHop::State::kUp,
                                              .port = 0,
                                              .mac = {2, 0, 0, 0, 0, 1},
                                              .via = ip("10.0.0.2"),
                                              .source = ip(source)});
  }
  std::string source(const char* name) {
    const auto found = route(name);
    return found ? to_string(programmer_.adjacencies().source(found->handle)) : "no route";
  }
  std::vector<std::uint32_t> adjacencies() {
    std::vector<std::uint32_t> handles;
    for (std::uint32_t handle = 0; handle < programmer_.adjacencies().end(); ++handle)
      if (programmer_.adjacencies().is_valid(handle)) handles.push_back(handle);
    return handles;
  }
  std::uint64_t timestamp_ns_ = 0;
};

TEST_F(ContactTest, WhateverTheKernelPrefersAgentsHearTheirContact) {
  enroll("a/b/c/1", "10.0.0.1");
  prefer("10.0.0.1");
  const auto handle = route("a/b/c/1")->handle;
  prefer("10.0.0.100");
  EXPECT_EQ(source("a/b/c/1"), "10.0.0.1");
  EXPECT_EQ(route("a/b/c/1")->handle, handle);
  have({"10.0.0.100"});
  EXPECT_EQ(source("a/b/c/1"), "10.0.0.100") << "the router has no other one";
  have({"10.0.0.100", "10.0.0.1"});
  EXPECT_EQ(source("a/b/c/1"), "10.0.0.1") << "it is back";
  enroll("a/b/c/1", "10.0.0.100");
  EXPECT_EQ(source("a/b/c/1"), "10.0.0.100") << "the agent uses another one now";
  EXPECT_EQ(route("a/b/c/1")->handle, handle) << "and is alone, so one adjacency is enough";
}

TEST_F(ContactTest, AgentsOfOneHostWithDifferentContactsEachHearTheirs) {
  enroll("a/b/c/1", "10.0.0.1");
  prefer("10.0.0.1");
  enroll("a/b/c/2", "10.0.0.100", "10.0.0.2:2");
  add("a/b/c/3", "10.0.0.2:3", {"echo"});
  EXPECT_EQ(source("a/b/c/1"), "10.0.0.1");
  EXPECT_EQ(source("a/b/c/2"), "10.0.0.100");
  EXPECT_EQ(source("a/b/c/3"), "10.0.0.1") << "a static agent: the kernel's choice";
  EXPECT_EQ(adjacencies().size(), 2u);
  EXPECT_EQ(forwarding_.available(), 3u);
  EXPECT_EQ(group("echo"), std::set<std::string>{"a/b/c/3"});
  prefer("10.0.0.100");
  EXPECT_EQ(source("a/b/c/1"), "10.0.0.1");
  EXPECT_EQ(source("a/b/c/2"), "10.0.0.100");
  EXPECT_EQ(source("a/b/c/3"), "10.0.0.100");
  have({"10.0.0.1"});
  prefer("10.0.0.1");
  EXPECT_EQ(source("a/b/c/2"), "10.0.0.1");
  groups_.flush();
  EXPECT_EQ(adjacencies().size(), 1u);
  have({"10.0.0.1", "10.0.0.100"});
  EXPECT_EQ(source("a/b/c/2"), "10.0.0.100");
  hops_.set_port_carrier(0, false);
  EXPECT_EQ(adjacencies().size(), 2u);
  for (const auto handle : adjacencies())
    EXPECT_EQ(hop_at(handle)->state, AdjacencyState::kDown);
  hops_.set_port_carrier(0, true);
  for (const char* name : {"a/b/c/1", "a/b/c/2", "a/b/c/3"})
    ASSERT_TRUE(registry_.directory.remove(id_of_name(name)));
  EXPECT_TRUE(adjacencies().empty());
  EXPECT_TRUE(next_hops_.watched.empty());
}

TEST_F(ContactTest, AfterARestartEachHearsTheSame) {
  const auto restore = [this](const char* name, const char* where, const char* contact) {
    ASSERT_TRUE(registry_.directory.claim({.id = id_of_name(name),
                                           .name = name,
                                           .tenant = 1,
                                           .kind = AgentKind::kRegistered,
                                           .endpoint = *parse_endpoint(where),
                                           .contact = registry_.contacts.number_of(ip(contact))},
                                          ClaimSource::kStore, 0));
  };
  restore("a/b/c/2", "10.0.0.2:2", "10.0.0.100");
  restore("a/b/c/1", "10.0.0.2:1", "10.0.0.1");
  have({"10.0.0.1", "10.0.0.100", "10.0.0.7"});
  prefer("10.0.0.7");
  EXPECT_EQ(source("a/b/c/1"), "10.0.0.1");
  EXPECT_EQ(source("a/b/c/2"), "10.0.0.100");
}

TEST_F(ForwardingTest, PortWithoutLinkTakesItsAdjacenciesDown) {
  add("a/b/c/1", "10.0.0.2:1", {"echo"});
  add("a/b/c/2", "10.0.0.3:1", {"echo"});
  answer("10.0.0.2", NextHop::State::kUp, 0);
  answer("10.0.0.3", NextHop::State::kUp, 1);
  EXPECT_EQ(group("echo").size(), 2u);
  const auto handle = route("a/b/c/1")->handle;
  hops_.set_port_carrier(0, false);
  EXPECT_EQ(hop_at(handle)->state, AdjacencyState::kDown);
  EXPECT_EQ(route("a/b/c/1")->handle, handle) << "routes stay as they are";
  EXPECT_EQ(group("echo"), std::set<std::string>{"a/b/c/2"});
  EXPECT_EQ(forwarding_.available(), 1u);
  hops_.set_port_carrier(0, true);
  EXPECT_EQ(hop_at(handle)->state, AdjacencyState::kUp);
  EXPECT_EQ(group("echo").size(), 2u);
}

TEST_F(ForwardingTest, CountsHostsThatWereNotLookedForYet) {
  const auto to_go = [&] { return hops_.counts().undecided + hops_.counts().resolving; };
  add("a/b/c/1", "10.0.0.2:1");
  add("a/b/c/2", "10.0.0.2:2");
  add("a/b/c/3", "10.0.0.3:1");
  add("a/b/c/4", "10.0.0.4:1");
  EXPECT_EQ(hops_.counts().hops, 3u);
  EXPECT_EQ(to_go(), 3u);
  for (const auto* host : {"10.0.0.2", "10.0.0.3", "10.0.0.4"})
    answer(host, NextHop::State::kResolving);
  EXPECT_EQ(to_go(), 3u);
  answer("10.0.0.2", NextHop::State::kUp);
  EXPECT_EQ(to_go(), 2u);
  answer("10.0.0.3", NextHop::State::kFailed);
  EXPECT_EQ(to_go(), 1u);
  EXPECT_TRUE(registry_.directory.remove(id_of_name("a/b/c/4")));
  EXPECT_EQ(to_go(), 0u);
  EXPECT_EQ(hops_.counts().hops, 2u);
  add("a/b/c/5", "10.0.0.5:1");
  answer("10.0.0.5", NextHop::State::kNoRoute);
  EXPECT_EQ(to_go(), 0u);
}

TEST_F(ForwardingTest, PeersAgentsGoToThePeer) {
  const auto peer = peers_.add("north", *parse_endpoint("10.9.0.2:7600"), true);
  ASSERT_TRUE(peer);
  add("far/b/c/1", "", {"echo"}, *peer);
  answer("10.9.0.2", NextHop::State::kUp, 2);
  const auto spec = route("far/b/c/1");
  ASSERT_TRUE(spec);
  EXPECT_EQ(spec->udp_port, 7600);
  EXPECT_EQ(hop_at(spec->handle)->destination, ip("10.9.0.2"));
  EXPECT_EQ(peers_.at(*peer).agents, 1u);
  EXPECT_EQ(group("echo"), std::set<std::string>{"peer north"});
  EXPECT_FALSE(peers_.remove("north")) << "it has agents";
  ASSERT_TRUE(registry_.directory.remove(id_of_name("far/b/c/1")));
  EXPECT_TRUE(peers_.remove("north"));
  EXPECT_TRUE(next_hops_.watched.empty());
}

TEST_F(ForwardingTest, PeersAreOnceByNameAndAddress) {
  ASSERT_TRUE(peers_.add("north", *parse_endpoint("10.9.0.2:7600"), false));
  EXPECT_EQ(peers_.add("north", *parse_endpoint("10.9.0.3:7600"), false).error().code(),
            ErrorCode::kAlreadyExists);
  EXPECT_EQ(peers_.add("other", *parse_endpoint("10.9.0.2:7600"), false).error().code(),
            ErrorCode::kAlreadyExists);
  EXPECT_EQ(peers_.remove("south").error().code(), ErrorCode::kNotFound);
}

class NarrowPathTest : public ForwardingTest {
 protected:
  NarrowPathTest() {
    const InterfaceAddress own{ip("10.0.0.1"), 24};
    kernel_.addresses_changed(0, {&own, 1});
    add("a/b/c/1", "10.0.0.2:7601");
    answer("10.0.0.2", NextHop::State::kUp);
  }
  bool narrow(std::uint16_t mtu, const char* from = "10.0.0.1", const char* to = "10.0.0.2") {
    return hops_.narrow({ip(from), ip(to), mtu}, 0);
  }
  int mtu() const { return hops_.find(ip("10.0.0.2"))->mtu; }
};

TEST_F(NarrowPathTest, ReportsAboutOwnPacketsOnlyLowerTheMtu) {
  EXPECT_FALSE(narrow(1380, "10.0.0.9"));
  EXPECT_FALSE(narrow(1380, "10.0.0.1", "10.0.0.9"));
  EXPECT_EQ(mtu(), 0);
  EXPECT_TRUE(narrow(1380));
  EXPECT_FALSE(narrow(1420));
  EXPECT_EQ(mtu(), 1380);
  EXPECT_TRUE(narrow(1280));
  answer("10.0.0.2", NextHop::State::kUp, 0, 2);
  EXPECT_EQ(mtu(), 1280) << "another link address is the same path";
}

TEST_F(NarrowPathTest, APathWidensAfterAWhileOrWhenItChanges) {
  ASSERT_TRUE(narrow(1380));
  hops_.widen(NextHopTable::kNarrowNs - 1);
  EXPECT_EQ(mtu(), 1380);
  hops_.widen(NextHopTable::kNarrowNs);
  EXPECT_EQ(mtu(), 0);
  ASSERT_TRUE(narrow(1380));
  answer("10.0.0.2", NextHop::State::kUp, 1);
  EXPECT_EQ(mtu(), 0);
  ASSERT_TRUE(narrow(1380));
  ASSERT_TRUE(registry_.remove(id_of_name("a/b/c/1"), {}));
  hops_.widen(UINT64_MAX);
  EXPECT_EQ(hops_.find(ip("10.0.0.2")), nullptr);
}

}  // namespace
}  // namespace sluice::controlplane
