// Content rules: the list in the configuration, and the file that rules-file names.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "config/load/rules.hpp"
#include "sluice/link/tenant_rules.hpp"
#include "tests/unit/config/support.hpp"

namespace sluice::config::rules_test {
namespace {

const std::string kTenants = "tenants:\n  - {id: 1, name: one}\n";

std::string with_rules(const std::string& rules) {
  return with_top(kTenants + "rules:\n" + rules);
}

TEST(Rules, AreReadInTheirOrder) {
  const Config config = good(
      with_rules("  - {name: a, tenant: 1, match: 'pass(word|wd)', bytes: 128, action: drop}\n"
                 "  - {name: b, tenant: 1, literal: urgent, action: class, class: 7}\n"
                 "  - {name: c, tenant: 1, from: [acme/prod/*/*], action: limit, rate: 50}\n"
                 "  - {name: d, tenant: 1, literal: audit, to: ['@translate/de'], action: mirror, "
                 "address: audit, every: 10}\n"));
  ASSERT_EQ(config.rules.size(), 4U);
  EXPECT_EQ(config.rules[0].match, "pass(word|wd)");
  EXPECT_EQ(config.rules[0].bytes, 128U);
  EXPECT_EQ(config.rules[1].traffic_class, 7U);
  EXPECT_EQ(config.rules[2].burst, 5U);  // a tenth of the rate
  EXPECT_EQ(config.rules[3].every, 10U);
  EXPECT_EQ(config.rules[3].action, RuleAction::kMirror);
}

TEST(Rules, ShownOnesCanBeReadAgain) {
  const Config config =
      good(with_rules("  - {name: a, tenant: 1, match: 'say \"no\" \\d+', action: drop}\n"
                      "  - {name: b, tenant: 1, literal: urgent, action: limit, rate: 9}\n"));
  EXPECT_EQ(good(show_yaml(config)).rules, config.rules);
}

TEST(Rules, MistakesNameTheirPlace) {
  const auto only = [](const std::string& rule) { return only_mistake(with_rules("  - " + rule)); };
  EXPECT_EQ(only("{name: a, tenant: 1, literal: abc, match: abc, action: drop}"),
            "f:9:35: rules[0].literal: cannot be combined with match; remove one of them");
  EXPECT_EQ(only("{name: a, tenant: 2, literal: abc, action: drop}"),
            "f:9:23: rules[0].tenant: 2 is not a configured tenant; define it in tenants");
  EXPECT_EQ(only("{name: a, tenant: 1, literal: abc, action: class}"),
            "f:9:5: rules[0].class: is missing; action 'class' requires it");
  EXPECT_EQ(only("{name: a, tenant: 1, literal: abc, action: drop, rate: 5}"),
            "f:9:60: rules[0].rate: has no effect with action 'drop'; remove it");
  EXPECT_EQ(
      only("{name: a, tenant: 1, action: drop}"),
      "f:9:5: rules[0].match: is missing; a rule needs match, literal, unreadable, from or to");
  EXPECT_EQ(only("{name: a, tenant: 1, literal: ab, action: drop}"),
            "f:9:35: rules[0].literal: 'ab' is not allowed; must be text of 3 to 512 bytes");
  EXPECT_EQ(only("{name: a, tenant: 1, literal: abcdefgh, bytes: 5, action: drop}"),
            "f:9:52: rules[0].bytes: is 5, but the literal has 8 bytes");
  EXPECT_NE(only("{name: a, tenant: 1, from: [acme/p*/x/y], action: drop}").find("'acme/p*/x/y'"),
            std::string::npos);
  EXPECT_EQ(only("{name: a, tenant: 1, literal: abc, action: drop}\n"
                 "  - {name: a, tenant: 1, literal: abd, action: drop}"),
            "f:10:12: rules[1].name: 'a' is already the name of another rule");
}

TEST(Rules, TheirNumberIsLimited) {
  std::string text = "tenants:\n";
  for (int id = 1; id <= 17; ++id)
    text += fmt::format("  - {{id: {0}, name: t{0}}}\n", id);
  text += "rules:\n";
  for (std::size_t i = 0; i <= link::kMaxRules; ++i)
    text +=
        fmt::format("  - {{name: r{}, tenant: {}, literal: abc, action: drop}}\n", i, 1 + i % 17);
  const std::string mistake = only_mistake(with_top(text));
  EXPECT_TRUE(mistake.ends_with("rules[16384].name: a router can have at most 16384 rules"))
      << mistake;
}

TEST(Rules, TheSizeOfTheirTextIsLimited) {
  Config config;
  config.rules.push_back({.name = std::string(link::kMaxRuleTextBytes, 'a'), .tenant = 1});
  const Node document;
  Report report("f");
  compile_rules({{document, config.rules, ""}}, config, false, {}, report);
  Checked checked;
  report.finish(checked);
  ASSERT_EQ(checked.diagnostics.size(), 1U);
  EXPECT_TRUE(to_string(checked.diagnostics[0]).contains("the rules list too many agents"));
}

class RulesFile : public testing::Test {
 protected:
  RulesFile() { std::filesystem::create_directory(directory_); }
  ~RulesFile() override { std::filesystem::remove_all(directory_); }

  std::string write(const std::string& name, const std::string& text) const {
    std::ofstream(directory_ + "/" + name) << text;
    return directory_ + "/" + name;
  }
  Checked check_with(const std::string& rules) const {
    write("more.yaml", rules);
    return check(
        write("sluice.yaml", with_top(kTenants + "rules-file: more.yaml\nrouter: {name: r, "
                                                 "run-dir: /tmp, state-dir: /tmp}")));
  }

  const std::string directory_ =
      std::filesystem::temp_directory_path() / ("rules-" + std::to_string(::getpid()));
};

TEST_F(RulesFile, ComesAfterTheConfiguration) {
  const auto checked =
      check_with("rules:\n  - {name: x, tenant: 1, literal: abc, action: count}\n");
  ASSERT_TRUE(checked.ok()) << to_string(checked.diagnostics[0]);
  ASSERT_EQ(checked.config.file_rules.size(), 1U);
  EXPECT_EQ(checked.config.file_rules[0].name, "x");
  Config other = checked.config;
  other.file_rules[0].literal = "abd";
  const auto differences = diff(checked.config, other);
  ASSERT_EQ(differences.size(), 1U);
  EXPECT_EQ(differences[0].key, "rules-file");
}

TEST_F(RulesFile, MayHaveNoRules) {
  for (const std::string text : {"rules: []", "rules:\n# - {name: x}\n", "{}", "# none\n", ""}) {
    const Checked checked = check_with(text);
    EXPECT_TRUE(checked.ok()) << text;
    EXPECT_TRUE(checked.config.file_rules.empty()) << text;
    const bool warns = std::ranges::any_of(
        checked.warnings, [](const Diagnostic& one) { return one.key == "rules-file"; });
    EXPECT_EQ(warns, text.empty() || text.starts_with('#')) << text;
  }
  EXPECT_FALSE(check_with("rule: []").ok()) << "a misspelt key is no empty list";
}

TEST_F(RulesFile, MistakesNameTheFile) {
  const auto checked =
      check_with("rules:\n  - {name: x, tenant: 5, literal: abc, action: count}\n");
  ASSERT_EQ(checked.diagnostics.size(), 1U);
  EXPECT_EQ(to_string(checked.diagnostics[0]),
            directory_ +
                "/more.yaml:2:23: rules[0].tenant: 5 is not a configured tenant; define it "
                "in tenants");
}

}  // namespace
}  // namespace sluice::config::rules_test
