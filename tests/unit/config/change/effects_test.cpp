// A change does what its diff says, and nothing else: for every key of the router and the gateway.
#include "config/change/effects.hpp"

#include <gmock/gmock.h>

#include <map>

#include "config/change/candidate.hpp"
#include "config/change/gateway_edit.hpp"
#include "config/change/next_start.hpp"
#include "config/change/takeover.hpp"
#include "config/change/yaml_text.hpp"
#include "tests/support/each_key.hpp"
#include "tests/unit/config/support.hpp"

namespace sluice::config::effects_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

const std::string kRouter = R"(
dataplane: {workers: [2, 3]}
ports:
  - {name: x, device: net_null0, addresses: [10.9.0.2/24],
     neighbors: [{hosts: 10.9.0.8/32, mac: '02:00:00:00:00:01'}]}
  - {name: abc, members: [eth1, eth2], addresses: [10.8.0.2/24]}
routes: [{to: 10.50.0.0/16, via: [10.9.0.3]}]
tenants:
  - {id: 3, name: x, seal: offered, token-key: 00112233445566778899aabbccddeeff}
  - {id: 1, name: one}
  - {id: 2, name: two}
capabilities: [{address: x}]
agents: [{name: a/b/c/1, tenant: 1, endpoint: '10.9.0.4:1'}]
peers: [{name: x, address: 10.9.0.5, agents: [{name: a/b/c/2, tenant: 1}]}]
rules: [{name: x, tenant: 1, literal: xyz, action: count}]
cluster: {bind: 10.9.0.2}
)";

// Sets a key in the first item of each list. An empty value deletes the key.
std::string edited(const std::string& text, std::string name, const std::string& value) {
  while (name.contains(".x."))
    name.replace(name.find(".x."), 3, "[0].");
  Node document = document_of(text, "f").value();
  const NamedKey key = find_key(name, document, false).value();
  std::optional<Node> node;
  if (!value.empty()) node = value_of_key(*key.info, {&value, 1}, document).value();
  EXPECT_TRUE(put_value(document, key.path, node));
  return block_lines(document, 0, {});
}

// Returns the router with a valid change of this key, and of the keys that must change with it.
std::string with_change(const std::string& name, const KeyInfo& key) {
  static const std::map<std::string, std::vector<std::pair<std::string, std::string>>> kEdits{
      {"ports.x.name", {{"", "y"}}},
      {"ports.x.members", {{"", "eth3 eth4"}, {"ports.x.device", ""}}},
      {"ports.x.bond", {{"ports.abc.bond", "active-backup"}}},
      {"ports.x.lacp-rate", {{"ports.abc.lacp-rate", "slow"}}},
      {"ports.x.workers", {{"", "2"}}},
      {"ports.x.gateway", {{"", "true"}, {"ports.x.device", "local"}}},
      {"ports.x.source-guard", {{"", "false"}}},
      {"routes.x.to", {{"", "10.60.0.0/16"}}},
      {"routes.x.port", {{"", "x"}}},
      {"tenants.x.id", {{"", "4"}}},
      {"tenants.x.seal", {{"", "required"}}},
      {"tenants.x.burst", {{"", "100"}, {"tenants.x.rate", "10"}}},
      {"tenants.x.token-key-file", {{"", "k"}, {"tenants.x.token-key", ""}}},
      {"agents.x.id", {{"", "0a1b2c3d-4e5f-8071-9283-a4b5c6d7e8f9"}, {"agents.x.name", ""}}},
      {"peers.x.agents.x.id",
       {{"", "0a1b2c3d-4e5f-8071-9283-a4b5c6d7e8f9"}, {"peers.x.agents.x.name", ""}}},
      {"rules.x.match", {{"", "abc"}, {"rules.x.literal", ""}}},
      {"rules.x.unreadable", {{"", "true"}, {"rules.x.literal", ""}}},
      {"rules.x.class", {{"", "1"}, {"rules.x.action", "class"}}},
      {"rules.x.rate", {{"", "100"}, {"rules.x.action", "limit"}}},
      {"rules.x.burst", {{"", "5"}, {"rules.x.rate", "100"}, {"rules.x.action", "limit"}}},
      {"rules.x.address", {{"", "a"}, {"rules.x.action", "steer"}}},
      {"rules.x.every", {{"", "2"}, {"rules.x.address", "a"}, {"rules.x.action", "mirror"}}},
      {"store.base-delta-max", {{"", "1000"}}},
      {"cluster.probe-interval-ms", {{"", "2s"}}},
      {"router.kernel",
       {{"", "false"},
        {"ports.x.device", "local"},
        {"ports.abc", ""},
        {"routes", ""},
        {"peers", ""},
        {"cluster", ""}}}};
  if (!kEdits.contains(name)) return edited(kRouter, name, test::sample(key));
  std::string text = kRouter;
  for (const auto& [other, value] : kEdits.at(name))
    text = edited(text, other.empty() ? name : other, value);
  return text;
}

std::vector<KeyChange> compared(const Config& a, const Config& b) {
  return changes_between(document_of(show_yaml(a), "a").value(),
                         document_of(show_yaml(b), "b").value());
}

TEST(Effects, EachKeyOfTheRouterAppliesAtOnceOrNamesItsUnit) {
  const Config before = good(kRouter);
  test::for_each_key(all_keys(), "", [&](const std::string& name, const KeyInfo& key) {
    SCOPED_TRACE(name);
    const std::string text = with_change(name, key);
    const auto after = parse(text, "f");
    ASSERT_TRUE(after) << after.error().message();
    ASSERT_FALSE(*after == before);
    const Effects effects = effects_of(kRouter, text, "f").value();
    auto rows = effects.changes;
    rows.insert(rows.end(), effects.indirect.begin(), effects.indirect.end());
    const auto expect_rows = [&](const std::vector<KeyChange>& changes, bool waits) {
      for (const KeyChange& change : changes) {
        const std::string path = text_of_path(change.path);
        const auto row = std::ranges::find(rows, path, &ShownChange::key);
        if (row != rows.end()) {
          EXPECT_EQ(row->restart.starts_with("sluice-"), waits) << path;
        } else {
          EXPECT_FALSE(change.before && change.after) << "the diff omits " << path;
        }
      }
    };
    const Config running = take_over(before, *after).config;
    expect_rows(compared(before, running), false);
    expect_rows(compared(running, *after), true);
  });
}

TEST(Effects, EachKeyOfTheGatewayAppliesOnReloadOrNamesItsUnit) {
  const std::string before =
      "gateway: {url: 'https://a', certificate: c, key: k, sign-in: {issuer: 'https://a', "
      "pass-file: p}}\n";
  const std::map<std::string, std::string> values{{"url", "https://b"},
                                                  {"origins", "https://b"},
                                                  {"sign-in.issuer", "https://b"},
                                                  {"traces.url", "https://b/v1"},
                                                  {"traces.sample", "0.5"}};
  for (const GatewayKey& key : gateway_keys({})) {
    const std::string value = values.contains(key.name)
                                  ? values.at(key.name)
                                  : test::sample(*find_gateway_key(key.name).value().info);
    const auto after = change_gateway(before, "g", {{key.name, value}});
    ASSERT_TRUE(after) << after.error().message();
    const Effects effects = gateway_effects(before, *after, "g");
    ASSERT_EQ(effects.changes.size(), 1U) << key.name;
    EXPECT_EQ(effects.changes[0].key, key.name);
    EXPECT_EQ(effects.changes[0].restart, key.is_live ? "" : "sluice-gateway") << key.name;
    EXPECT_TRUE(effects.indirect.empty()) << key.name;
    EXPECT_EQ(
        gateway_restart_keys(parse_gateway(before, "g").value(), parse_gateway(*after, "g").value())
            .empty(),
        key.is_live);
  }
}

TEST(Effects, TheUrlOfAProxyWaitsForTheSameRestart) {
  const Effects effects =
      gateway_effects("gateway:", "gateway: {behind-proxy: true, url: 'https://a'}", "g");
  ASSERT_EQ(effects.changes.size(), 2U);
  for (const auto& change : effects.changes)
    EXPECT_EQ(change.restart, "sluice-gateway") << change.key;
}

TEST(Effects, TurningTlsOnNeedsARestartAndChangesTheUrl) {
  const Effects effects = gateway_effects("gateway:", "gateway: {certificate: c, key: k}", "g");
  EXPECT_EQ(effects.changes.at(0).restart, "sluice-gateway");
  EXPECT_EQ(effects.indirect.at(0).after, "https://127.0.0.1:7680");
}

TEST(Effects, NotesNameWhatNoKeyShows) {
  const auto notes = [](const std::string& after) {
    return effects_of(kSmallest, after, "f").value().notes;
  };
  EXPECT_THAT(notes(with_port("mtu: 9000")), ElementsAre(HasSubstr("sluice-dataplane")));
  EXPECT_THAT(notes(with_top("capabilities: [{address: a, drain-s: 1}]")),
              ElementsAre(HasSubstr("'turn'")));
  EXPECT_THAT(notes(with_top("capabilities: [{address: a, slow-factor: 2}]")), ElementsAre());
  EXPECT_THAT(plaintext_tenant_notes({}, good(kRouter)),
              ElementsAre(HasSubstr("tenants.one.seal"), HasSubstr("tenants.two.seal")));
  EXPECT_THAT(plaintext_tenant_notes(good(kRouter), good(kRouter)), ElementsAre());
}

TEST(Effects, AThresholdAloneSetsNoPolicy) {
  for (const std::string keys :
       {"error-percent: 2", "slow-factor: 4", "slow-factor: 2, policy: turn"}) {
    const Config config = good(with_top("capabilities: [{address: a, " + keys + "}]"));
    EXPECT_EQ(config.capabilities.at(0).sets_policy, keys.contains("policy"));
    EXPECT_EQ(good(show_yaml(config)).capabilities, config.capabilities);
    EXPECT_THAT(show_json(config), HasSubstr("\"policy\""));
  }
}

TEST(Effects, AnEntryThatStopsSettingThePolicyGetsANote) {
  const auto effects = effects_of(with_top("capabilities: [{address: a}]"),
                                  with_top("capabilities: [{address: a, slow-factor: 2}]"), "f");
  EXPECT_THAT(effects.value().notes, ElementsAre(HasSubstr("no longer overrides")));
}

TEST(Effects, SizesWithWhichNoMachineStartsAreAnError) {
  EXPECT_TRUE(with_sizes_required(check_text(kSmallest, "f")).ok());
  EXPECT_FALSE(with_sizes_required(check_text(with_dataplane("mbufs: 1024"), "f")).ok());
}

}  // namespace
}  // namespace sluice::config::effects_test
