#include "controlplane/state/reload/configurator.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <random>
#include <set>

#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/host/kernel.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/traits.hpp"
#include "tests/unit/controlplane/registry/wired_inband.hpp"

namespace sluice::controlplane {
namespace {

class SilentKernel final : public Kernel {
 public:
  void find_route(const IpAddress&) override {}
  void ask_neighbor(std::uint32_t, const IpAddress&) override {}
  void probe_neighbor(std::uint32_t, const IpAddress&, const MacAddress&) override {}
  void set_up(std::uint32_t) override {}
  void add_address(std::uint32_t, const InterfaceAddress&) override {}
  void remove_address(std::uint32_t, const InterfaceAddress&) override {}
  void add_route(const OwnRoute&) override {}
  void remove_route(const InterfaceAddress&) override {}
  void read_own_routes() override {}
  void read_again() override {}
};

constexpr const char* kHead = R"(
router: {name: test, state-dir: /tmp/x, run-dir: /tmp/x}
dataplane: {workers: [1], routes: 1024}
ports:
  - {name: one, device: net_null0, addresses: [10.0.0.1/24], vlan: 5}
  - {name: two, device: net_null1, role: trunk}
)";

class ConfiguratorTest : public ::testing::Test {
 protected:
  ConfiguratorTest() {
    registry_.directory.observe(forwarding_);
    registry_.directory.observe(journal_);
    absent_tenants_.begin({});
  }
  config::Config parse(const std::string& rest) {
    auto config = config::parse(kHead + rest, "test.yaml");
    EXPECT_TRUE(config) << config.error().message();
    return config.value_or(config::Config{});
  }
  Status apply(config::Config next) {
    if (auto ok = configurator_.check(next); !ok) return ok;
    return configurator_.apply(next, {});
  }
  const Agent* find(const char* name) {
    const auto slot = registry_.agents().find(id_of_name(name));
    return slot == kNoIndex ? nullptr : &registry_.agents().at(slot);
  }

  SilentKernel kernel_;
  Programmer programmer_;
  Tenants tenants_;
  Registry registry_{SipKey{1, 2}};
  Host host_{kernel_, std::vector<HostPort>(2)};
  NextHopTable next_hops_{programmer_, host_, registry_.contacts, {5, 0}};
  Peers peers_{next_hops_, programmer_.router()};
  Forwarding forwarding_{registry_.agents(), registry_.directory.admission().shares().hosts,
                         next_hops_,         peers_,
                         programmer_,        {}};
  WiredInBand wired_{registry_, tenants_};
  InBand& inband_ = wired_.inband;
  const Journal::Post post_ = [](const std::function<void()>&) {};
  const Journal::Clock clock_ = [] { return Time{}; };
  Journal journal_{registry_, peers_, {}, post_, clock_};
  AbsentTenants absent_tenants_{registry_, peers_, tenants_, journal_, {}, post_, clock_};
  Configurator configurator_{registry_, peers_, programmer_, inband_, tenants_, absent_tenants_};
};

constexpr const char* kFirst = R"(
tenants:
  - {id: 1, name: one, allow: [2]}
  - {id: 2, name: two}
agents:
  - {name: a/b/c/1, tenant: 1, endpoint: "10.0.0.2:1", capabilities: [echo]}
  - {name: a/b/c/2, tenant: 1, endpoint: "10.0.0.3:1"}
peers:
  - {name: north, address: 10.9.0.2, agents: [{name: far/b/c/1, tenant: 2}]}
leases: {default-s: 20}
)";

TEST_F(ConfiguratorTest, NoAgentHasTheIdOfTheRouter) {
  const auto own = to_string(config::router_id(parse("")));
  const auto refused = apply(parse("tenants: [{id: 1, name: one}]\nagents:\n  - {id: " + own +
                                   ", tenant: 1, endpoint: \"10.0.0.2:1\"}\n"));
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message().find(own), std::string::npos);
  EXPECT_EQ(registry_.agents().size(), 0u);
}

TEST_F(ConfiguratorTest, GivesTenantsTheirShares) {
  ASSERT_TRUE(apply(parse(R"(
tenants:
  - {id: 1, name: one, allow: [{tenant: 2, capabilities: [a]}, {tenant: 3, capabilities: ['**']}]}
  - {id: 2, name: two}
  - {id: 3, name: three}
  - {id: 4, name: four}
)")));
  EXPECT_EQ(serving_tenants(tenants_, 1, "a"), (std::vector<std::uint16_t>{1, 2, 3}));
  EXPECT_EQ(serving_tenants(tenants_, 1, {}), (std::vector<std::uint16_t>{1, 3}));
  const Reserves& groups = registry_.directory.admission().shares().groups;
  EXPECT_TRUE(groups.may_take(1, 16'384 - 3 * 1024));
  EXPECT_FALSE(groups.may_take(1, 16'384 - 3 * 1024 + 1));
  ASSERT_TRUE(apply(parse("tenants: [{id: 1, name: one}]")));
  EXPECT_TRUE(groups.may_take(1, 16'384));
}

constexpr const char* kTwoTenants = "tenants: [{id: 1, name: one}, {id: 2, name: two}]\n";

TEST_F(ConfiguratorTest, RouteSharesExcludeTheReserveOfTheTable) {
  ASSERT_TRUE(apply(parse(kTwoTenants + std::string("limits: {reserved-percent: 25}"))));
  const Reserves& routes = registry_.directory.admission().shares().routes;
  constexpr std::uint64_t kRoom = 1024 - 32;
  EXPECT_TRUE(routes.may_take(1, kRoom - kRoom / 8));
  EXPECT_FALSE(routes.may_take(1, kRoom - kRoom / 8 + 1));
}

TEST_F(ConfiguratorTest, GroupMemoryIsCappedAtWhatTheDataplaneCanAddress) {
  config::Config config = parse(kTwoTenants + std::string("limits: {reserved-percent: 25}"));
  config.dataplane.group_memory_mb = 65'536;
  ASSERT_TRUE(apply(config));
  const Reserves& slots = registry_.directory.admission().shares().slots;
  constexpr std::uint64_t kSlots = std::uint64_t{1} << 32;  // 16 GiB
  EXPECT_TRUE(slots.may_take(1, kSlots - kSlots / 8));
  EXPECT_FALSE(slots.may_take(1, kSlots - kSlots / 8 + 1));
}

TEST_F(ConfiguratorTest, ATenantKeepsTheFirstEntriesOfATooLongAllowList) {
  std::string allow;
  std::string others;
  for (unsigned id = 2; id < 302; ++id) {
    allow += fmt::format("{}{}", id == 2 ? "" : ", ", id);
    others += fmt::format("  - {{id: {0}, name: t{0}}}\n", id);
  }
  ASSERT_TRUE(apply(parse("tenants:\n  - {id: 1, name: one, allow: [" + allow + "]}\n" + others)));
  ASSERT_EQ(tenants_.at(1).allow.size(), 256u);
  EXPECT_EQ(tenants_.at(1).allow.back(), 257u);
}

TEST_F(ConfiguratorTest, PutsEverythingIntoEffect) {
  ASSERT_TRUE(apply(parse(kFirst)));
  EXPECT_EQ(registry_.agents().size(), 3u);
  EXPECT_EQ(registry_.directory.admission().limit(), 1023u);
  EXPECT_EQ(registry_.leases.policy().default_s, 20u);
  EXPECT_EQ(tenants_.at(1).allow, std::vector<std::uint16_t>{2});
  ASSERT_NE(find("far/b/c/1"), nullptr);
  EXPECT_EQ(find("far/b/c/1")->kind, AgentKind::kPeer);
  EXPECT_EQ(find("far/b/c/1")->peer, peers_.find("north"));
  EXPECT_EQ(to_string(peers_.at(peers_.find("north")).address), "10.9.0.2:7600");
}

TEST_F(ConfiguratorTest, ReloadChangesOnlyWhatIsDifferent) {
  ASSERT_TRUE(apply(parse(kFirst)));
  const auto kept = registry_.agents().find(id_of_name("a/b/c/1"));
  ASSERT_TRUE(apply(parse(R"(
tenants:
  - {id: 1, name: one}
agents:
  - {name: a/b/c/1, tenant: 1, endpoint: "10.0.0.2:9"}
  - {name: a/b/c/3, tenant: 1, endpoint: "10.0.0.4:1"}
)")));
  EXPECT_EQ(registry_.agents().find(id_of_name("a/b/c/1")), kept);
  EXPECT_EQ(find("a/b/c/1")->endpoint.port, 9);
  EXPECT_TRUE(registry_.agents().capabilities().names_of(find("a/b/c/1")->capabilities).empty());
  EXPECT_EQ(find("a/b/c/2"), nullptr);
  EXPECT_NE(find("a/b/c/3"), nullptr);
  EXPECT_EQ(find("far/b/c/1"), nullptr);
  EXPECT_EQ(peers_.find("north"), kNoIndex);
  EXPECT_FALSE(tenants_.contains(2));
}

// A log rotation reloads, too.
TEST_F(ConfiguratorTest, AReloadDoesNotEndDraining) {
  ASSERT_TRUE(apply(parse(kFirst)));
  const auto slot = registry_.agents().find(id_of_name("a/b/c/1"));
  ASSERT_TRUE(registry_.directory.set_capability(slot, std::string(kDrainingName), true));
  ASSERT_TRUE(apply(parse(kFirst)));
  EXPECT_TRUE(is_draining(registry_.agents(), slot));
  std::string drained = kFirst;
  drained.replace(drained.find("[echo]"), 6, "[echo, \"status:draining\"]");
  ASSERT_TRUE(apply(parse(drained)));
  EXPECT_TRUE(is_draining(registry_.agents(), slot));
  ASSERT_TRUE(apply(parse(kFirst)));
  EXPECT_FALSE(is_draining(registry_.agents(), slot)) << "the configuration has ended it";
}

TEST_F(ConfiguratorTest, PeerAtAnotherAddressKeepsItsAgents) {
  ASSERT_TRUE(apply(parse(kFirst)));
  std::string moved = kFirst;
  moved.replace(moved.find("10.9.0.2"), 8, "10.9.0.3");
  ASSERT_TRUE(apply(parse(moved)));
  const auto peer = peers_.find("north");
  ASSERT_NE(peer, kNoIndex);
  EXPECT_EQ(to_string(peers_.at(peer).address), "10.9.0.3:7600");
  ASSERT_NE(find("far/b/c/1"), nullptr);
  EXPECT_EQ(find("far/b/c/1")->peer, peer);
  EXPECT_EQ(peers_.at(peer).agents, 1u);
}

TEST_F(ConfiguratorTest, KeepsWhatCameByOtherWays) {
  ASSERT_TRUE(apply(parse(kFirst)));
  ASSERT_TRUE(registry_.add({.id = id_of_name("a/b/c/8"),
                             .name = "a/b/c/8",
                             .tenant = 1,
                             .endpoint = *parse_endpoint("10.0.0.8:1")},
                            {}));
  ASSERT_TRUE(registry_.leases.register_agent({.id = id_of_name("a/b/c/9"),
                                               .name = "a/b/c/9",
                                               .tenant = 2,
                                               .endpoint = *parse_endpoint("10.0.0.9:1"),
                                               .timestamp_ns = 1},
                                              {}));
  ASSERT_TRUE(peers_.add("south", *parse_endpoint("10.9.0.7:7600"), false));
  ASSERT_TRUE(apply(parse("tenants: [{id: 1, name: one}]\n")));
  EXPECT_NE(find("a/b/c/8"), nullptr);
  EXPECT_NE(peers_.find("south"), kNoIndex);
  EXPECT_EQ(find("a/b/c/9"), nullptr) << "its tenant is away";
  ASSERT_EQ(journal_.parked_of({2}).size(), 1u)
      << "and with it who registered, not who is configured";
  EXPECT_EQ(journal_.parked_of({2})[0].id, id_of_name("a/b/c/9"));
}

TEST_F(ConfiguratorTest, ATenantThatIsAwayKeepsItsNumber) {
  ASSERT_TRUE(apply(parse(kFirst)));
  ASSERT_TRUE(registry_.add(
      {.id = id_of_name("a/b/c/9"), .tenant = 2, .endpoint = *parse_endpoint("10.0.0.9:1")}, {}));
  ASSERT_TRUE(apply(parse("tenants: [{id: 1, name: one}]\n")));
  const auto refused = apply(parse("tenants: [{id: 2, name: three}]\n"));
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message().find("'two'"), std::string::npos);
  EXPECT_TRUE(tenants_.contains(1)) << "nothing has changed";
  EXPECT_TRUE(apply(parse("tenants: [{id: 2, name: two}]\n")));
}

TEST_F(ConfiguratorTest, RefusesMoreAgentsThanThereIsRoomForBeforeChangingAnything) {
  const std::string room = "store: {agents: 3}\n";
  ASSERT_TRUE(apply(parse(room + "tenants: [{id: 1, name: one}, {id: 2, name: two}]\n")));
  const auto add = [this](const char* name, std::uint16_t tenant) {
    ASSERT_TRUE(registry_.add({.id = id_of_name(name),
                               .name = name,
                               .tenant = tenant,
                               .endpoint = *parse_endpoint("10.0.0.8:1")},
                              {}));
  };
  add("a/b/c/1", 1);
  add("a/b/c/2", 1);
  add("a/b/c/3", 2);
  const auto refused = apply(parse(room + R"(
tenants: [{id: 1, name: one}]
agents:
  - {name: s/b/c/1, tenant: 1, endpoint: "10.0.0.2:1"}
  - {name: s/b/c/2, tenant: 1, endpoint: "10.0.0.2:2"}
)"));
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message().find("2 in the configuration and 2 that have"),
            std::string::npos)
      << refused.error().message();
  EXPECT_NE(find("a/b/c/3"), nullptr);
  EXPECT_TRUE(tenants_.contains(2));
}

TEST_F(ConfiguratorTest, WhoLeavesMakesRoomForWhoComes) {
  const auto agents = [](const char* a, const char* b, const char* c) {
    return fmt::format(R"(
store: {{agents: 3}}
tenants: [{{id: 1, name: one}}]
agents:
  - {{name: s/b/c/{}, tenant: 1, endpoint: "10.0.0.2:1"}}
  - {{name: s/b/c/{}, tenant: 1, endpoint: "10.0.0.2:2"}}
peers:
  - {{name: north, address: 10.9.0.2, agents: [{{name: s/b/c/{}, tenant: 1}}]}}
)",
                       a, b, c);
  };
  ASSERT_TRUE(
      apply(parse("store: {agents: 3}\ntenants: [{id: 1, name: one}, {id: 2, name: two}]\n")));
  for (const char* name : {"s/b/c/1", "a/b/c/2", "a/b/c/3"})  // the configuration takes over one
    ASSERT_TRUE(registry_.add({.id = id_of_name(name),
                               .name = name,
                               .tenant = static_cast<std::uint16_t>(name[0] == 's' ? 1 : 2),
                               .endpoint = *parse_endpoint("10.0.0.8:1")},
                              {}));
  ASSERT_TRUE(apply(parse(agents("1", "2", "3"))));
  const auto kept = registry_.agents().find(id_of_name("s/b/c/2"));
  ASSERT_TRUE(apply(parse(agents("2", "4", "5"))));
  EXPECT_EQ(registry_.agents().size(), 3u);
  EXPECT_EQ(registry_.agents().find(id_of_name("s/b/c/2")), kept);
  EXPECT_NE(find("s/b/c/5"), nullptr);
}

// Whatever passes the check is put into effect whole, however full the tables are and whoever else
// is there; what does not changes nothing.
TEST_F(ConfiguratorTest, EachConfigurationIsTakenWholeOrNotAtAll) {
  std::mt19937 random(7);  // NOLINT: the same sequence each time
  const auto pick = [&random](unsigned n) { return static_cast<unsigned>(random() % n); };
  const auto state = [this] {
    std::set<std::string> all;
    for (std::uint32_t slot = 0; slot < registry_.agents().slots_end(); ++slot) {
      const Agent& agent = registry_.agents().at(slot);
      if (!agent.is_used()) continue;
      all.insert(fmt::format("{} {} {} {}", agent.name_view(), agent.tenant,
                             to_string(agent.endpoint), to_string(agent.kind)));
    }
    for (const auto number : peers_.all())
      all.insert(peers_.at(number).name + to_string(peers_.at(number).address));
    for (const auto& [id, tenant] : tenants_)
      all.insert(fmt::format("tenant {}", id));
    return all;
  };
  int taken = 0;
  int refused = 0;
  for (std::uint64_t round = 1; round <= 600; ++round) {
    const auto name = fmt::format("a/b/c/{}", pick(8));
    const auto tenant = static_cast<std::uint16_t>(1 + pick(2));
    const auto endpoint = *parse_endpoint("10.0.0.8:1");
    if (tenants_.contains(tenant) && pick(2) == 0) {
      (void)registry_.leases.register_agent({.id = id_of_name(name),
                                             .name = name,
                                             .tenant = tenant,
                                             .endpoint = endpoint,
                                             .timestamp_ns = round},
                                            {});
    } else if (tenants_.contains(tenant)) {
      (void)registry_.add(
          {.id = id_of_name(name), .name = name, .tenant = tenant, .endpoint = endpoint}, {});
    }
    if (pick(8) == 0)
      (void)registry_.directory.remove(id_of_name(fmt::format("a/b/c/{}", pick(8))));
    const auto peer = *parse_endpoint(fmt::format("10.9.0.{}:7600", 2 + pick(3)));
    if (pick(6) == 0) (void)peers_.add("added", peer, false);
    if (pick(4) == 0) (void)peers_.remove("added");

    std::string text = "store: {agents: 5}\ntenants: [{id: 1, name: one}";
    text += pick(2) == 0 ? "]\n" : ", {id: 2, name: two}]\n";
    std::set<unsigned> used;
    const auto agents = [&](unsigned most, const char* rest) {
      std::string list = "[";
      for (unsigned n = pick(most + 1); n > 0; --n) {
        const unsigned which = pick(8);
        if (!used.insert(which).second) continue;
        list +=
            fmt::format("{}{{name: a/b/c/{}, tenant: 1{}}}", list == "[" ? "" : ", ", which, rest);
      }
      return list + "]";
    };
    text += "agents: " + agents(4, ", endpoint: \"10.0.0.2:1\"") + "\npeers:\n";
    const unsigned first = pick(3);
    text += fmt::format("  - {{name: north, address: 10.9.0.{}, agents: {}}}\n", 2 + first,
                        agents(2, ""));
    if (pick(2) == 0)
      text += fmt::format("  - {{name: south, address: 10.9.0.{}, agents: {}}}\n",
                          2 + (first + 1) % 3, agents(2, ""));
    auto next = config::parse(kHead + text, "test.yaml");
    if (!next) continue;  // more agents than store.agents
    const auto before = state();
    if (!configurator_.check(*next)) {
      ++refused;
      ASSERT_EQ(state(), before) << text;
      continue;
    }
    ++taken;
    const auto applied = configurator_.apply(*next, {});
    ASSERT_TRUE(applied) << "round " << round << ": " << applied.error().message() << "\n" << text;
    for (const auto& agent : next->agents)
      ASSERT_EQ(find(agent.name.c_str())->endpoint, agent.endpoint) << text;
    for (const auto& wanted : next->peers) {
      const auto number = peers_.find(wanted.name);
      ASSERT_NE(number, kNoIndex) << text;
      for (const auto& agent : wanted.agents)
        ASSERT_EQ(find(agent.name.c_str())->peer, number) << text;
    }
  }
  EXPECT_GT(taken, 50);
  EXPECT_GT(refused, 50);
}

TEST_F(ConfiguratorTest, RefusesWhatCannotWorkBeforeChangingAnything) {
  ASSERT_TRUE(apply(parse(kFirst)));
  ASSERT_TRUE(peers_.add("south", *parse_endpoint("10.9.0.7:7600"), false));
  const auto refused = apply(parse("peers: [{name: other, address: 10.9.0.7}]\n"));
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message().find("sluice peer delete south"), std::string::npos);
  EXPECT_EQ(registry_.agents().size(), 3u);
}

TEST_F(ConfiguratorTest, RefusesMorePeersThanThereIsRoomForBesideThoseAddedByCommand) {
  ASSERT_TRUE(apply(parse(kFirst)));
  ASSERT_TRUE(peers_.add("south", *parse_endpoint("10.9.0.7:7600"), false));
  const auto peers = [this](unsigned count) {
    std::string text = "peers:\n";
    for (unsigned i = 0; i < count; ++i)
      text += fmt::format("  - {{name: p{}, address: 10.8.{}.{}}}\n", i, i / 250, i % 250 + 1);
    return parse(text);
  };
  const auto refused = apply(peers(kMaxPeers));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), ErrorCode::kExhausted);
  EXPECT_NE(find("a/b/c/1"), nullptr) << "nothing was changed";
  EXPECT_TRUE(apply(peers(kMaxPeers - 1)));
  EXPECT_EQ(peers_.all().size(), kMaxPeers);
}

}  // namespace
}  // namespace sluice::controlplane
