// What tenants[].seal keeps from working.
#include "config/seal.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>

#include "tests/unit/config/support.hpp"

namespace sluice::config::seal_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const std::string kKey = "token-key: 00112233445566778899aabbccddeeff";
const std::string kStatic = "agents: [{name: a/b/c/old, tenant: 1, endpoint: '10.0.0.2:1'}]\n";

std::string with(const std::string& keys, const std::string& more = {}) {
  return with_top("tenants:\n  - {id: 1, name: one, " + kKey + ", " + keys + "}\n" + more);
}
std::string rule(const std::string& keys) {
  return "rules: [{name: r, tenant: 1, " + keys + "}]\n";
}
std::vector<std::string> warnings(const std::string& text) {
  const Checked checked = check_text(text, "f");
  EXPECT_TRUE(checked.ok());
  std::vector<std::string> messages;
  messages.reserve(checked.warnings.size());
  for (const Diagnostic& one : checked.warnings)
    messages.push_back(one.message);
  return messages;
}

TEST(SealChecks, TheKeysAreReadAndLive) {
  const Config sealed = good(with("seal: required, seal-readable: true"));
  EXPECT_EQ(sealed.tenants.at(0).seal, Seal::kRequired);
  EXPECT_TRUE(sealed.tenants.at(0).seal_readable);
  const auto differences = diff(good(with("seal: off")), sealed);
  ASSERT_FALSE(differences.empty());
  for (const Difference& one : differences)
    EXPECT_EQ(one.change, Change::kLive);
  EXPECT_THAT(only_mistake(with("seal: on")), HasSubstr("off | offered | required"));
}

TEST(SealChecks, APatternNeedsReadablePayloads) {
  const std::string pattern = rule("match: secret, action: drop");
  EXPECT_THAT(only_mistake(with("seal: required", pattern)),
              testing::AllOf(HasSubstr("rules[0].match"),
                             HasSubstr("set tenants.one.seal-readable to true")));
  EXPECT_THAT(warnings(with("seal: offered, seal-readable: true", pattern)), IsEmpty());
  EXPECT_THAT(warnings(with("seal: off", pattern)), IsEmpty());
  EXPECT_THAT(
      warnings(with("seal: offered, seal-readable: true, allow: [{tenant: 2, "
                    "capabilities: [pay]}]",
                    "  - {id: 2, name: two, seal: offered, " + kKey + "}\n" + pattern)),
      ElementsAre(HasSubstr("cannot read calls to tenant two"), HasSubstr("no allow entry")));
}

TEST(SealChecks, APatternMakesPayloadsReadableIfSealingIsOnlyOffered) {
  const auto is_readable = [](const std::string& more) {
    return good(with("seal: offered", more)).tenants.at(0).has_readable_payloads();
  };
  EXPECT_TRUE(is_readable(rule("match: secret, action: drop")));
  EXPECT_TRUE(is_readable(rule("literal: secret, action: count")));
  EXPECT_FALSE(is_readable(rule("from: ['a/*/*/*'], action: drop")));
  EXPECT_FALSE(is_readable(kStatic + rule("from: [a/b/c/old], match: secret, action: drop")));
  EXPECT_THAT(warnings(with("seal: offered", rule("match: secret, action: drop"))),
              ElementsAre(HasSubstr("tenant one are authenticated but not encrypted")));
}

TEST(SealChecks, CallsCannotBeSteeredOrMirrored) {
  for (const std::string action : {"steer", "mirror"}) {
    EXPECT_THAT(only_mistake(with("seal: offered, seal-readable: true",
                                  rule("to: ['@pay'], address: audit, action: " + action))),
                HasSubstr("cannot " + action + " sealed calls"));
  }
  EXPECT_THAT(warnings(with("seal: offered", rule("unreadable: true, action: drop"))),
              ElementsAre(HasSubstr("to sealed calls, too")));
}

TEST(SealChecks, OfferedLeavesAloneWhatStillWorks) {
  for (const char* keys :
       {"from: [a/b/c/old], match: secret, action: drop",
        "to: [a/b/c/old], action: mirror, address: audit",
        "from: ['a/*/*/*'], action: limit, rate: 5", "unreadable: true, action: count"}) {
    EXPECT_THAT(warnings(with("seal: offered, dead-letters: 5", kStatic + rule(keys))), IsEmpty())
        << keys;
  }
  EXPECT_THAT(
      warnings(with("seal: offered",
                    kStatic + rule("from: [a/b/c/old, a/b/c/new], match: abc, action: drop"))),
      ElementsAre(HasSubstr("reads payloads")));
}

TEST(SealChecks, RequiredNamesWhatItEnds) {
  EXPECT_THAT(only_mistake(with("seal: required", kStatic)),
              HasSubstr("the static agent a/b/c/old cannot be called"));
  EXPECT_THAT(only_mistake(with_top("tenants: [{id: 1, name: one, seal: required}]")),
              HasSubstr("it has no key"));
  EXPECT_THAT(warnings(with("seal: required, dead-letters: 5")),
              ElementsAre(HasSubstr("no payload is kept")));
  EXPECT_THAT(
      warnings(with("seal: required",
                    "  - {id: 2, name: two, allow: [{tenant: 1, capabilities: [pay]}]}")),
      ElementsAre(HasSubstr("set 'seal: offered' for tenant two"), HasSubstr("no allow entry")));
}

TEST(SealChecks, AFileCanBeCheckedAsIfItSealed) {
  const std::string file = testing::TempDir() + "sealed-" + std::to_string(::getpid()) + ".yaml";
  std::ofstream(file) << with("seal: off",
                              kStatic + rule("to: ['@pay'], action: steer, address: audit"));
  for (const auto& [seal, errors] :
       {std::pair(Seal::kOff, 0U), std::pair(Seal::kOffered, 1U), std::pair(Seal::kRequired, 2U)}) {
    const Checked checked = check_as_sealed(file, seal);
    EXPECT_EQ(checked.diagnostics.size(), errors) << to_string(seal);
    EXPECT_EQ(checked.config.tenants.at(0).seal, Seal::kOff);
  }
  ::unlink(file.c_str());
}

}  // namespace
}  // namespace sluice::config::seal_test
