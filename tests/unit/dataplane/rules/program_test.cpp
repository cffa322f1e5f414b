// The real sluice-rules: what it refuses, and why.
#include <gtest/gtest.h>

#include <sys/resource.h>

#include <array>
#include <cstdio>
#include <cstdlib>

#include "config/os/rule_program.hpp"
#include "sluice/link/tenant_rules.hpp"

namespace sluice {
namespace {

using link::RuleLine;

RuleOutcome check(std::vector<RuleLine> rules, std::uint32_t cycles = 1'000'000) {
  for (RuleLine& rule : rules)
    rule.tenant = 1;
  const auto text = link::write_rules({.cycles = cycles, .rules = std::move(rules)});
  const auto outcome = RuleProgram(SLUICE_RULES).run(RuleTask::kCheck, text);
  if (!outcome) ADD_FAILURE() << outcome.error().message();
  return outcome ? *outcome : RuleOutcome{};
}

TEST(RulesProgram, TellsWhatRulesCost) {
  const auto outcome =
      check({{.pattern = "password\\s*="}, {.pattern = "urgent", .literal = true}});
  ASSERT_TRUE(outcome.faults.empty()) << outcome.faults[0].what;
  const auto costs = parse_costs(outcome.output);
  ASSERT_EQ(costs.size(), 1U);
  EXPECT_EQ(costs[0].rules, 2U);
  EXPECT_GT(costs[0].cycles, 0U);
  EXPECT_GT(costs[0].bytes, 0U);
}

TEST(RulesProgram, LimitsTheAgentsThatOneTenantLists) {
  const std::vector<Id> half(link::kMaxRuleIds / 2);
  const auto outcome = check({{.from = half, .to = half}, {.from = std::vector<Id>(1)}});
  ASSERT_EQ(outcome.faults.size(), 1U);
  EXPECT_TRUE(outcome.faults[0].what.contains("list more than 1000000 agents"))
      << outcome.faults[0].what;
}

TEST(RulesProgram, NamesEveryFaultWithItsPlace) {
  const auto outcome = check({{.pattern = "good"},
                              {.pattern = "(abc"},
                              {.pattern = "ab?"},
                              {.pattern = "foo\\Z"},
                              {.pattern = "(*ANY)foo"},
                              {.pattern = "(?i-m:foo)"},
                              {.pattern = "(a)\\1foo"}});
  const std::vector<std::pair<std::size_t, std::string>> expected = {
      {1, "Missing close parenthesis for group started at index 0."},
      {2, "can match 1 bytes; a match must have at least 3"},
      {3, "at character 4: \\z and \\Z are not supported; use $"},
      {4,
       "at character 1: the only verbs are (*UTF8), (*UCP) and (*BYTES), one of them at the "
       "beginning"},
      {5, "at character 1: the option m cannot be switched off"}};
  ASSERT_EQ(outcome.faults.size(), expected.size() + 1);
  for (std::size_t i = 0; i < expected.size(); ++i) {
    EXPECT_EQ(outcome.faults[i].rule, expected[i].first);
    EXPECT_EQ(outcome.faults[i].what, expected[i].second);
  }
  EXPECT_EQ(outcome.faults.back().rule, 6U);
}

TEST(RulesProgram, RefusesWhatWouldMeanSomethingElse) {
  const auto outcome = check({{.pattern = "\\bSchlüssel\\b", .bytes = 32},
                              {.pattern = "пароль\\b"},
                              {.pattern = "ü\\xff\\xfe"},
                              {.pattern = "[а-я]{40}"},
                              {.pattern = "foo\\B", .bytes = 32},
                              {.pattern = "bar\\B"},
                              {.pattern = "\\b\\d{16}\\b", .bytes = 32}});
  const std::vector<std::string> expected = {
      "at character 7: \\b and \\B recognise only ASCII letters",
      "at character 2: in a pattern with non-ASCII",
      "it never matches, because a match has at least 80 bytes", "its last \\b or \\B"};
  ASSERT_EQ(outcome.faults.size(), expected.size());
  for (std::size_t i = 0; i < expected.size(); ++i) {
    EXPECT_EQ(outcome.faults[i].rule, i + 1);
    EXPECT_TRUE(
        outcome.faults[i].what.starts_with(std::string(link::kDoubtful).append(expected[i])))
        << outcome.faults[i].what;
  }
}

// Returns for each text the position of the first rule that matches.
std::string scan(std::vector<RuleLine> rules, const std::vector<std::string>& payloads) {
  for (RuleLine& rule : rules)
    rule.tenant = 1;
  std::string messages;
  for (const std::string& payload : payloads) {
    const link::RecordedMessage message{.source = {},
                                        .destination = {},
                                        .tenant = 1,
                                        .bytes = static_cast<std::uint16_t>(payload.size())};
    messages.append(reinterpret_cast<const char*>(&message), sizeof message).append(payload);
  }
  const auto text = link::write_rules({.cycles = 1'000'000, .rules = std::move(rules)});
  const auto outcome = RuleProgram(SLUICE_RULES).run(RuleTask::kScan, text, messages);
  if (!outcome) return outcome.error().message();
  return outcome->faults.empty() ? outcome->output : outcome->faults[0].what;
}

TEST(RulesProgram, WhatWorksOnlyAsBytesIsUsedSoWithADoubt) {
  const std::pair<std::string, std::string> rows[] = {
      {"€[^\"]{20,200}\"", "€" + std::string(30, '1') + "\""},  // too large as text
      {"€?ab", "€ab"},                                          // too short
      {"x[ü-ä]y", "x\xc3y"},                                    // out of order
      {"\xff\xfe\xfd", "\xff\xfe\xfd"}};                        // no UTF-8
  for (const auto& [pattern, payload] : rows) {
    const std::vector<RuleLine> rules{{.pattern = pattern, .bytes = 256}, {.pattern = "(?i)über"}};
    const auto faults = check(rules).faults;
    ASSERT_EQ(faults.size(), 1U) << pattern;
    EXPECT_TRUE(faults[0].what.starts_with(std::string(link::kDoubtful) + "as UTF-8 text"))
        << faults[0].what;
    EXPECT_EQ(scan(rules, {payload, "ÜBER", "other"}), "0\n1\n-\n") << pattern;
  }
  EXPECT_TRUE(check({{.pattern = "(*BYTES)€?ab"}}).faults.empty());
  EXPECT_TRUE(check({{.pattern = "(*UTF8)€?ab"}}).faults.at(0).what.starts_with("can match 2"));
}

TEST(RulesProgram, NamesTheDearestRule) {
  const auto outcome =
      check({{.pattern = "order"}, {.pattern = "[a-z].{3,40}[a-z]{2}\\d[a-z]"}}, 50);
  ASSERT_EQ(outcome.faults.size(), 1U);
  EXPECT_EQ(outcome.faults[0].rule, 1U);
  EXPECT_NE(outcome.faults[0].what.find("limits.rule-cycles is 50"), std::string::npos)
      << outcome.faults[0].what;
}

// These rules would keep the compiler busy for minutes.
TEST(RulesProgram, EndsInTime) {
  std::vector<RuleLine> rules;
  for (int i = 0; i < 40; ++i) {
    std::string& pattern = rules.emplace_back().pattern;
    pattern.append("(").append(std::to_string(i)).append(".*[a-c]{3,500}.*x){2,30}.*[d-f]{5,900}y");
  }
  // The program inherits the limit. It is set in a new process, because this one may already have
  // used more CPU time.
  const auto check_with_limit = [&] {
    rlimit limit{};
    ::getrlimit(RLIMIT_CPU, &limit);
    limit.rlim_cur = 2;
    if (::setrlimit(RLIMIT_CPU, &limit) != 0) std::_Exit(2);
    const auto outcome = check(std::move(rules));
    for (const auto& fault : outcome.faults)
      std::fprintf(stderr, "<%s>", fault.what.c_str());
    std::_Exit(0);
  };
  EXPECT_EXIT(check_with_limit(), testing::ExitedWithCode(0),
              "^<takes too long to compile, alone or with the rules after it>$");
}

TEST(RulesProgram, FindsRulesForMessages) {
  const auto text = link::write_rules(
      {.cycles = 100'000,
       .rules = {{.tenant = 2, .pattern = "abc"}, {.tenant = 1, .pattern = "abc"}}});
  std::string messages;
  for (const std::uint16_t tenant : std::to_array<std::uint16_t>({1, 2, 3})) {
    const link::RecordedMessage message{
        .source = {}, .destination = {}, .tenant = tenant, .bytes = 4};
    messages.append(reinterpret_cast<const char*>(&message), sizeof message).append("xabc");
  }
  const auto outcome = RuleProgram(SLUICE_RULES).run(RuleTask::kScan, text, messages);
  ASSERT_TRUE(outcome) << outcome.error().message();
  EXPECT_EQ(outcome->output, "1\n0\n-\n");
}

}  // namespace
}  // namespace sluice
