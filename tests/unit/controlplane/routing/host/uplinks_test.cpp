// Several next hops, service addresses and configured routes, in Host and in netlink messages.
#include <gtest/gtest.h>
#include <linux/nexthop.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <random>

#include "controlplane/routing/host/attributes.hpp"
#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/host/route_messages.hpp"
#include "controlplane/routing/host/route_search.hpp"
#include "tests/unit/controlplane/routing/host/fakes.hpp"

namespace sluice::controlplane::host_test {
namespace {

// Ports 0 and 1 have the interfaces 5 and 6, with the gateways 10.0.5.2 and 10.0.6.2.
class Uplinks : public ::testing::Test {
 protected:
  Uplinks() {
    host_.set_listener(recorder_);
    for (const auto what : {Dump::kLinks, Dump::kAddresses, Dump::kNeighbors})
      host_.dump_ends(what);
    host_.interface_seen({5, "sl-one", true});
    host_.interface_seen({6, "sl-two", true});
    pass(50);
  }
  // Meanwhile the kernel sets the addresses that it was asked for.
  void pass(std::uint64_t ms) {
    for (const auto& [ifindex, address] : std::exchange(kernel_.added, {}))
      host_.address_seen({ifindex, address});
    for (std::uint64_t i = 0; i < ms; i += 50)
      host_.tick(now_ns_ += 50 * kNsPerMs);
  }
  const NextHop& answer(const char* destination, const RouteFact& route) {
    host_.watch(ip(destination));
    host_.routes_changed();
    pass(250);
    for (int i = 0; i < 2; ++i)  // the first answer may be to an outdated question
      host_.route_found(ip(destination), route);
    return recorder_.hops[ip(destination)];
  }
  RouteFact over(std::vector<RouteWay> ways) const {
    return {ways[0].ifindex, true, ways[0].gateway, ip("10.0.5.1"), ways, 24};
  }

  const RouteWay one_{5, ip("10.0.5.2")};
  const RouteWay two_{6, ip("10.0.6.2")};
  const RouteWay management_{2, ip("192.168.0.1")};
  const InterfaceAddress far_{ip("10.50.0.0"), 24};
  FakeKernel kernel_;
  Recorder recorder_;
  Host host_{kernel_, {{"sl-one", {{ip("10.0.5.1"), 24}}}, {"sl-two", {{ip("10.0.6.1"), 24}}}}};
  std::uint64_t now_ns_ = 100 * kNsPerSecond;
};

TEST_F(Uplinks, AChangeLastsUntilTheKernelHasItsAddressesAndRoutes) {
  pass(50);
  EXPECT_FALSE(host_.is_changing());
  host_.set_routing({}, {{far_, ip("10.0.5.2"), {}}});
  EXPECT_TRUE(host_.is_changing());
  pass(50);
  EXPECT_FALSE(host_.is_changing());
  EXPECT_TRUE(kernel_.routes.contains(far_));

  host_.set_routing({ip("10.9.9.9")}, {});
  host_.tick(now_ns_ += 50 * kNsPerMs);
  EXPECT_TRUE(host_.is_changing()) << "the kernel has not reported the address";
  pass(50);
  EXPECT_FALSE(host_.is_changing());
  EXPECT_TRUE(kernel_.routes.empty());
}

TEST_F(Uplinks, ARetryWaitsForANewAnswerToEachRefusal) {
  const auto all_set = [this] {
    return std::ranges::all_of(host_.kernel_entries(), [](const KernelEntry& entry) {
      return entry.state == KernelEntry::State::kSet;
    });
  };
  host_.set_routing({}, {{far_, ip("10.0.5.2"), {}}});
  pass(50);
  const AddressFact address{6, {ip("10.0.6.1"), 24}};
  host_.address_gone(address);
  host_.address_refused(address, EACCES);
  host_.tick(now_ns_ += 50 * kNsPerMs);
  ASSERT_FALSE(host_.is_changing());
  ASSERT_FALSE(all_set());
  kernel_.routes.clear();

  host_.retry_refused();
  host_.tick(now_ns_ += 50 * kNsPerMs);
  EXPECT_TRUE(host_.is_changing()) << "the old refusal is no answer";
  pass(50);
  EXPECT_FALSE(host_.is_changing());
  EXPECT_TRUE(all_set());
  EXPECT_TRUE(kernel_.routes.contains(far_));
}

TEST_F(Uplinks, EachConfiguredEntryHasTheKernelsLatestAnswer) {
  using enum KernelEntry::State;
  const auto entry = [this](const std::string& name) {
    const auto entries = host_.kernel_entries();
    const auto found = std::ranges::find(entries, name, &KernelEntry::name);
    return found != entries.end() ? *found : KernelEntry{.name = {}, .reason = "not configured"};
  };
  const std::string route = "route 10.50.0.0/24 via 10.0.5.2";
  pass(50);
  host_.set_routing({ip("10.9.9.9")}, {{far_, ip("10.0.5.2"), {}}});
  EXPECT_EQ(entry(route).state, kUnconfirmed);
  EXPECT_EQ(entry("address 10.9.9.9/32 on sl-two").state, kUnconfirmed);
  host_.address_refused({6, {ip("10.9.9.9"), 32}}, ENOMEM);
  EXPECT_EQ(entry("address 10.9.9.9/32 on sl-two").reason, std::strerror(ENOMEM));
  pass(50);
  host_.route_answered(kernel_.routes.at(far_), ENETUNREACH);
  EXPECT_EQ(entry(route).state, kRefused);
  EXPECT_EQ(entry(route).reason, std::strerror(ENETUNREACH));
  host_.route_answered(kernel_.routes.at(far_), 0);
  EXPECT_EQ(entry(route).state, kSet);
  EXPECT_EQ(entry(route).reason, "");
  host_.interface_seen({5, "sl-one", false});
  EXPECT_EQ(entry(route).state, kWaitsForPort);
}

TEST_F(Uplinks, EachNextHopOnAPortIsFollowed) {
  for (const char* host : {"10.50.0.1", "10.50.0.2", "10.50.0.3"})
    answer(host, over({two_, management_, {5, one_.gateway, 3}}));
  const NextHop& hop = recorder_.hops[ip("10.50.0.3")];
  ASSERT_EQ(hop.ways.size(), 2U);
  EXPECT_EQ(hop.ways[0].weight, 3U);
  host_.unwatch(ip("10.50.0.1"));
  EXPECT_TRUE(answer("10.50.0.2", over({two_})).ways.empty());
  host_.neighbor_seen({6, ip("10.0.6.2"), NeighborState::kReachable, MacAddress{2, 0, 0, 0, 0, 6}});
  EXPECT_EQ(hop.ways[0].state, NextHop::State::kResolving);
  EXPECT_EQ(hop.ways[1].state, NextHop::State::kUp);

  host_.set_ports({{"sl-two", {{ip("10.0.6.1"), 24}}}}, [](const auto&) {});
  EXPECT_TRUE(hop.ways.empty());
  EXPECT_EQ(hop.via, ip("10.0.6.2"));
  EXPECT_EQ(hop.port, 0);
}

TEST_F(Uplinks, TheKernelsChoiceOfALinkIsNotTrustedForALinkLocalHost) {
  EXPECT_EQ(answer("fe80::9", {5, true, std::nullopt, ip("fe80::1")}).state,
            NextHop::State::kNoRoute);
}

TEST_F(Uplinks, AddressesOnLoBelongToEveryPortButDisplaceNone) {
  for (const char* address : {"127.0.0.1", "::1", "10.255.0.1"})
    host_.address_seen({1, {ip(address), 32}});
  pass(50);
  EXPECT_EQ(recorder_.addresses[1],
            (std::vector<InterfaceAddress>{{ip("10.0.6.1"), 24}, {ip("10.255.0.1"), 32}}));
  for (std::uint32_t i = 1; i < 40; ++i)
    host_.address_seen({1, {IpAddress::v4(Big32(0x09000000U + i)), 32}});
  pass(50);
  EXPECT_EQ(recorder_.addresses[1].size(), 16U);
  EXPECT_EQ(recorder_.addresses[1][0].address, ip("10.0.6.1"));
}

TEST_F(Uplinks, AConfiguredRouteFollowsItsInterfaces) {
  host_.set_routing({ip("10.255.0.1")}, {{far_, ip("10.0.6.2"), ""}, {far_, ip("10.0.5.2"), ""}});
  pass(50);
  EXPECT_EQ(kernel_.routes[far_], (OwnRoute{far_, {one_, two_}, ip("10.255.0.1")}));
  host_.own_route_seen(kernel_.routes[far_]);
  host_.own_route_seen({{ip("10.60.0.0"), 24}, {management_}, std::nullopt});
  pass(20'000);
  EXPECT_EQ(kernel_.routes_removed, 0) << "one is right, and the other is another router's";
  host_.interface_gone(5);
  pass(3'000);
  EXPECT_EQ(kernel_.routes[far_].ways, std::vector{two_});
  EXPECT_EQ(kernel_.routes_removed, 0) << "a route that changes is never missing";
  host_.set_routing({}, {});
  pass(50);
  EXPECT_TRUE(kernel_.routes.empty());
}

TEST_F(Uplinks, OnlyALongerPrefixThroughAnotherCardHidesAConfiguredRoute) {
  host_.set_routing({}, {{far_, ip("10.0.6.2"), ""}});
  RouteFact route = over({management_});
  EXPECT_EQ(answer("10.50.0.1", route).source, ip("10.0.6.1"));
  EXPECT_EQ(answer("10.51.0.1", route).state, NextHop::State::kNoRoute);
  EXPECT_EQ(answer("10.50.0.2", {}).state, NextHop::State::kNoRoute) << "such as a blackhole";
  route.prefix_length = 25;
  EXPECT_EQ(answer("10.50.0.1", route).state, NextHop::State::kNoRoute);
}

TEST_F(Uplinks, OnlyItsOwnAddressesThatAreNoLongerConfiguredAreRemoved) {
  const InterfaceAddress old_service{ip("10.255.0.9"), 32}, old_subnet{ip("10.0.9.1"), 24};
  host_.set_ports(
      {{"sl-one", {{ip("10.0.5.1"), 24}}}, {"sl-two", {{ip("10.0.6.1"), 24}}, {}, true}},
      [](const auto&) {});
  for (const std::uint32_t ifindex : {5U, 6U}) {
    host_.address_seen({ifindex, old_service, true});
    host_.address_seen({ifindex, old_subnet, true});
    host_.address_seen({ifindex, {ip("10.7.7.7"), 32}, false});
  }
  host_.address_seen({5, {ip("10.0.5.1"), 24}, true});
  pass(50);
  EXPECT_EQ(kernel_.removed,
            (decltype(kernel_.removed){{5, old_subnet}, {5, old_service}, {6, old_service}}))
      << "programs on this host still use the subnet of the local port";
}

nlmsghdr& first_of(netlink::Buffer& buffer) {
  return *reinterpret_cast<nlmsghdr*>(buffer.data());
}

OwnRoute route_of_all_kinds() {
  return {{ip("0.0.0.0"), 0},
          {{5, ip("10.0.5.2"), 3}, {6, ip("fe80::1")}, {7, ip("10.9.9.9"), 1, true}},
          ip("10.255.0.1")};
}

netlink::Buffer group_message() {
  netlink::Request request(RTM_NEWNEXTHOP, 0, 1);
  request.body<nhmsg>();
  request.put_u32(NHA_ID, 9);
  const std::array<std::uint32_t, 4> members = {1, 0x0102, 2, 0};
  mnl_attr_put(request.header(), NHA_GROUP, sizeof members, members.data());
  netlink::Buffer buffer;
  request.append_to(buffer);
  return buffer;
}

TEST(RouteMessages, AnAddressIsKnownByItsMark) {
  netlink::Buffer buffer;
  netlink::put_address(buffer, 1, 5, {ip("10.0.5.1"), 24});
  EXPECT_TRUE(std::get<AddressFact>(netlink::parse(first_of(buffer))).is_own);
  first_of(buffer).nlmsg_len -= 8;  // its last attribute
  EXPECT_FALSE(std::get<AddressFact>(netlink::parse(first_of(buffer))).is_own);
}

struct TableRoute {
  std::uint8_t length;
  std::uint32_t metric;
  std::uint32_t ifindex;
};

// Asks a kernel that has these routes to the destination, the best first. 5 and 6 are ports.
RouteFact search_in(const std::vector<TableRoute>& table) {
  constexpr std::array<std::uint32_t, 2> kPorts = {5, 6};
  RouteSearch search(ip("10.50.0.1"));
  do {
    netlink::Buffer question;
    search.put_question(question, 1);
    const auto through = netlink::Attributes(first_of(question), sizeof(rtmsg)).u32(RTA_OIF);
    const auto route = std::ranges::find_if(
        table, [&](const TableRoute& one) { return through == 0 || one.ifindex == through; });
    netlink::Request answer(route == table.end() ? NLMSG_ERROR : int{RTM_NEWROUTE}, 0, 1);
    if (route != table.end()) {
      answer.body<rtmsg>() = {.rtm_dst_len = route->length, .rtm_type = RTN_UNICAST};
      answer.put_u32(RTA_OIF, route->ifindex);
      answer.put_u32(RTA_PRIORITY, route->metric);
      answer.put_address(RTA_GATEWAY, ip("10.0.0.2"));
    }
    search.take(*answer.header());
  } while (search.go_on(kPorts, nullptr) == RouteSearch::Next::kAsk);
  return search.result();
}

TEST(RouteSearches, TakeTheBestRouteThatLeadsThroughAPort) {
  EXPECT_EQ(search_in({{0, 32, 6}, {0, 99, 5}}).ifindex, 6U);
  EXPECT_EQ(search_in({{0, 0, 2}, {0, 32, 5}, {0, 99, 6}}).ifindex, 5U);
  EXPECT_EQ(search_in({{0, 0, 2}, {0, 32, 6}, {0, 99, 5}}).ways,
            (std::vector<RouteWay>{{6, ip("10.0.0.2")}}));
  EXPECT_EQ(search_in({{24, 0, 2}, {24, 99, 6}, {0, 32, 5}}).ifindex, 6U);
  EXPECT_EQ(search_in({{24, 0, 2}, {0, 32, 5}}).ifindex, 2U) << "a longer prefix hides it";
  EXPECT_EQ(search_in({{0, 0, 2}}).ifindex, 2U);
  EXPECT_FALSE(search_in({}).unicast);
}

TEST(RouteMessages, ARouteIsReadAsItWasWritten) {
  netlink::Buffer buffer;
  netlink::put_add_route(buffer, 1, route_of_all_kinds());
  EXPECT_EQ(netlink::parse_own_route(first_of(buffer)), route_of_all_kinds());
  static_cast<rtmsg*>(mnl_nlmsg_get_payload(&first_of(buffer)))->rtm_protocol = RTPROT_BIRD;
  EXPECT_FALSE(netlink::parse_own_route(first_of(buffer)));
  EXPECT_EQ(netlink::parse_whole_route(first_of(buffer))->ways, route_of_all_kinds().ways);
}

TEST(RouteMessages, AGroupHasTheObjectsThatExist) {
  netlink::Request single(RTM_NEWNEXTHOP, 0, 1);
  single.body<nhmsg>();
  single.put_u32(NHA_ID, 1);
  single.put_u32(NHA_OIF, 5);
  single.put_address(NHA_GATEWAY, ip("fe80::1"));
  netlink::NextHopObjects objects;
  netlink::Buffer group = group_message();
  objects.add(first_of(group));
  objects.add(*single.header());
  EXPECT_EQ(objects.ways_of(9), (std::vector<RouteWay>{{5, ip("fe80::1"), 259}}));
  EXPECT_EQ(objects.ways_of(1), (std::vector<RouteWay>{{5, ip("fe80::1")}}));
}

TEST(RouteMessages, DamagedOnesGiveNoMoreNextHopsThanTheyHaveRoomFor) {
  std::mt19937 random(7);
  std::array<netlink::Buffer, 2> good = {netlink::Buffer(), group_message()};
  netlink::put_add_route(good[0], 1, route_of_all_kinds());
  for (std::size_t round = 0; round < 20'000; ++round) {
    netlink::Buffer bytes = good[round % 2];
    const std::size_t body = bytes.size() - sizeof(nlmsghdr);
    for (int i = 0; i < 3; ++i)
      bytes[sizeof(nlmsghdr) + random() % body] = static_cast<std::uint8_t>(random() % 40);
    netlink::NextHopObjects objects;
    objects.add(first_of(bytes));
    const auto route = netlink::parse_whole_route(first_of(bytes));
    ASSERT_LE(route ? route->ways.size() : objects.ways_of(9).size(), body / sizeof(rtnexthop));
  }
}

}  // namespace
}  // namespace sluice::controlplane::host_test
