// The list `capabilities`: how the members of an address are chosen.
#include "tests/unit/config/support.hpp"

namespace sluice::config {
namespace {

std::string with_capabilities(const std::string& lines) {
  return with_top("tenants:\n  - {id: 1, name: one}\ncapabilities:\n  - " + lines);
}

TEST(Capabilities, AreReadAndShown) {
  const Config config = good(with_capabilities(
      "{address: translate/de-en, policy: hash, prefer: [local, zone], drain-s: 5}\n"
      "  - {address: 'gpu and translate/*', tenant: 1}"));
  ASSERT_EQ(config.capabilities.size(), 2U);
  EXPECT_EQ(config.capabilities[0].policy, CapabilityPolicy::kHash);
  EXPECT_EQ(config.capabilities[0].prefer,
            (std::vector{CapabilityPlace::kLocal, CapabilityPlace::kZone}));
  EXPECT_EQ(config.capabilities[0].tenant, std::nullopt);
  EXPECT_EQ(config.capabilities[1].tenant, 1U);
  EXPECT_EQ(config.tenants[0].addresses, 10'000U);
  EXPECT_EQ(good(show_yaml(config)).capabilities, config.capabilities);
}

TEST(Capabilities, TheCircuitBreakerIsOffByDefaultAndSetsNoPolicy) {
  EXPECT_FALSE(show_yaml(good(with_capabilities("{address: a}"))).contains("circuit-breaker"));
  const Config config = good(with_capabilities("{address: a, circuit-breaker: true}"));
  EXPECT_TRUE(config.capabilities.at(0).circuit_breaker);
  EXPECT_FALSE(config.capabilities.at(0).sets_policy);
  EXPECT_EQ(good(show_yaml(config)).capabilities, config.capabilities);
  for (const std::string other : {"policy: range", "error-percent: 0"}) {
    EXPECT_TRUE(
        only_mistake(with_capabilities("{address: a, circuit-breaker: true, " + other + "}"))
            .contains("capabilities[0].circuit-breaker: "));
  }
}

TEST(Capabilities, MistakesSayWhatIsWrongWithTheAddress) {
  EXPECT_EQ(only_mistake(with_capabilities("{address: a and}")),
            "f:9:15: capabilities[0].address: expression: a name is missing at the end");
  EXPECT_EQ(
      only_mistake(with_capabilities("{address: a and b}\n  - {address: b and a}")),
      "f:10:15: capabilities[1].address: is equivalent to capabilities[0] for the same tenant");
  EXPECT_EQ(only_mistake(with_capabilities("{address: a, tenant: 2}")),
            "f:9:26: capabilities[0].tenant: tenant 2 is not configured; define it in tenants");
}

}  // namespace
}  // namespace sluice::config
