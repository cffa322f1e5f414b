// The registry and all that follows it on the way to the programmer, with a kernel that says what
// the test wants: shared by the tests of next hops, peers, routes and groups.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controlplane/delivery/capabilities/groups.hpp"
#include "controlplane/registry/registry.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

inline IpAddress ip(const char* text) {
  return *parse_ip(text);
}

class FakeNextHops final : public NextHops {
 public:
  void watch(const IpAddress& destination) override {
    EXPECT_TRUE(watched.insert(destination).second) << "watched twice";
  }
  void unwatch(const IpAddress& destination) override { EXPECT_EQ(watched.erase(destination), 1u); }
  void verify(const IpAddress& destination) override { verified.push_back(destination); }
  std::set<IpAddress> watched;
  std::vector<IpAddress> verified;
};

class ForwardingTest : public ::testing::Test {
 protected:
  ForwardingTest() {
    registry_.directory.observe(forwarding_);
    registry_.directory.observe(groups_);
    programmer_.on_problem([](const std::string& what) { ADD_FAILURE() << what; });
  }

  void add(const char* name, const char* where, std::vector<std::string> capabilities = {},
           std::uint32_t peer = kNoIndex) {
    const auto added =
        registry_.add({.id = id_of_name(name),
                       .name = name,
                       .tenant = 4,
                       .kind = peer == kNoIndex ? AgentKind::kStatic : AgentKind::kPeer,
                       .endpoint = parse_endpoint(where).value_or(Endpoint{}),
                       .capabilities = capabilities,
                       .peer = peer},
                      {});
    ASSERT_TRUE(added) << added.error().message();
  }
  void answer(const char* destination, NextHop::State state, std::uint16_t port = 0,
              std::uint8_t last_of_mac = 1) {
    kernel_.next_hop_changed(ip(destination), {.state = state,
                                               .port = port,
                                               .mac = {2, 0, 0, 0, 0, last_of_mac},
                                               .via = ip(destination),
                                               .source = ip("10.0.0.1")});
  }
  const Hop* hop_at(std::uint32_t handle) {
    return find_hop(hops_, programmer_.adjacencies(), handle);
  }
  std::optional<RouteSpec> route(const char* name) {
    return programmer_.routes().find(id_of_name(name));
  }
  std::set<std::string> group(const char* capability) {
    groups_.flush();
    std::set<std::string> names;
    for (const GroupMember& member : members(capability)) {
      names.insert(member.peer != kNoIndex
                       ? "peer " + peers_.at(member.peer).name
                       : std::string(registry_.agents().at(member.agent).name_view()));
    }
    return names;
  }
  std::span<const GroupMember> members(const char* capability) {
    return groups_.members(id_of_name(capability));
  }

  Programmer programmer_;
  FakeNextHops next_hops_;
  Registry registry_{SipKey{1, 2}, {.admission = {.address = [this](const IpAddress& address) {
                                      return hops_.check_address(address);
                                    }}}};
  NextHopTable hops_{programmer_, next_hops_, registry_.contacts, {0, 7, 0}};
  NextHopListener& kernel_ = hops_;  // for what the kernel says
  Peers peers_{hops_, programmer_.router()};
  std::function<void(std::uint32_t)> on_change_ = [this](std::uint32_t slot) {
    groups_.agent_changed(slot);
  };
  bool is_step_requested_ = false;
  Forwarding forwarding_{registry_.agents(),
                         registry_.directory.admission().shares().hosts,
                         hops_,
                         peers_,
                         programmer_,
                         {.changed = [this](std::uint32_t slot) { on_change_(slot); },
                          .request_step = [this] { is_step_requested_ = true; }}};
  Groups groups_{registry_.directory, forwarding_, peers_, programmer_};
};

}  // namespace sluice::controlplane
