// Scanning payloads for content rules. The main property: joined payloads give the same result as
// scanning each alone.
#include "dataplane/rules/scan.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "compiled_rules.hpp"
#include "sluice/base/bytes.hpp"

namespace sluice::dataplane {
namespace {

constexpr Id kNobody{};

link::RuleLine rule(std::string pattern, std::uint32_t bytes = 64, bool literal = false) {
  return {
      .name = "r", .tenant = 1, .pattern = std::move(pattern), .literal = literal, .bytes = bytes};
}

std::vector<RulePayload> payloads_of(const std::vector<std::string>& texts, std::uint32_t most) {
  std::vector<RulePayload> payloads;
  for (const std::string& text : texts) {
    payloads.push_back({.data = reinterpret_cast<const std::uint8_t*>(text.data()),
                        .bytes = std::min(static_cast<std::uint32_t>(text.size()), most),
                        .source = &kNobody,
                        .destination = &kNobody});
  }
  return payloads;
}

std::vector<std::uint32_t> scan(const RuleSet& set, const std::vector<std::string>& texts,
                                decltype(scan_payloads)& how = scan_payloads) {
  const TenantRules& tenant = set.tenants()[0];
  std::vector<std::uint32_t> matched(texts.size());
  how(set, tenant, set.worker(0).scratch.get(), payloads_of(texts, tenant.head_bytes),
      matched.data());
  return matched;
}

std::unique_ptr<const RuleSet> set_of(std::vector<link::RuleLine> rules) {
  auto set = load_rules(compile({.cycles = 1000, .rules = std::move(rules)}));
  if (!set) ADD_FAILURE() << set.error().message();
  return set ? std::move(*set) : nullptr;
}

TEST(Scan, FirstRuleOfTheConfigurationCounts) {
  const auto set = set_of({rule("zzzz"), rule("b.d"), rule("abcd", 64, true), rule("a.c")});
  EXPECT_EQ(scan(*set, {"xabcdx", "none", "a-c", "zzzz b-d"}),
            (std::vector<std::uint32_t>{1, kNoRule, 3, 0}));
}

TEST(Scan, EachRuleLooksOnlyAtItsBytes) {
  const auto set = set_of({rule("secret", 10), rule("secret", 40)});
  const std::string ten = "1234secret";
  EXPECT_EQ(scan(*set, {ten, "5" + ten, std::string(34, ' ') + "secret",
                        std::string(35, ' ') + "secret"}),
            (std::vector<std::uint32_t>{0, 1, 1, kNoRule}));
}

// Whether a rule matches the text.
bool matches(const std::string& pattern, const std::string& text) {
  return scan(*set_of({rule(pattern)}), {text})[0] == 0;
}

TEST(Scan, CharactersBeyondAsciiAreCharacters) {
  EXPECT_TRUE(matches("(?i)пароль", "ПАРОЛЬ: 1"));
  EXPECT_TRUE(matches("(?i)κωδικός", "\xff\xd0 ΚΩΔΙΚΌΣ")) << "also behind bytes that are no text";
  EXPECT_TRUE(matches("geheim.*prüfung", "geheim\xff\xe4prüfung")) << "and across them";
  EXPECT_TRUE(matches("(?i)пароль", std::string(51, ' ') + "ПАРОЛЬ\xd0\xb0"))
      << "cut in a character";
  EXPECT_TRUE(matches("^gr[üö]n$", "grün"));
  EXPECT_FALSE(matches("gr[üö]n", "gr\xc3n"));
  EXPECT_TRUE(matches("^[а-я]{3}$", "да\xd1\x8f"));
  EXPECT_TRUE(matches("^aé{2}b", "aééb"));
  EXPECT_TRUE(matches("^caf\\x{e9}?\\x{20ac}", "caf€"));
  EXPECT_TRUE(matches("(*UTF8)^a.b$", "aüb"));
  EXPECT_TRUE(matches("(*UCP)^\\w{3}$", "Tür"));
  EXPECT_TRUE(matches("^a\\xff.b",
                      "a\xff\x80"
                      "b"))
      << "patterns of ASCII are about bytes";
}

TEST(Scan, LiteralsAreTakenAsTheyAre) {
  const auto set = set_of({rule("a.c[1]*", 64, true)});
  EXPECT_EQ(scan(*set, {"xa.c[1]*", "abc1"}), (std::vector<std::uint32_t>{0, kNoRule}));
}

TEST(Scan, RulesCanBeLimitedToAgents) {
  const Id a{{1}};
  const Id b{{2}};
  link::RuleLine to_b = rule("");
  to_b.to = std::vector{b};
  link::RuleLine from_a = rule("abc");
  from_a.from = std::vector{a};
  const auto set = set_of({from_a, to_b});
  const TenantRules& tenant = set->tenants()[0];
  const auto* text = reinterpret_cast<const std::uint8_t*>("abc");
  const std::vector<RulePayload> payloads{{text, 3, &a, &b},
                                          {text, 3, &b, &b},
                                          {text, 3, &b, &a},
                                          {text, 3, &a, &a},
                                          {text, 0, &a, &b}};
  std::vector<std::uint32_t> matched(payloads.size());
  scan_payloads(*set, tenant, set->worker(0).scratch.get(), payloads, matched.data());
  EXPECT_EQ(matched, (std::vector<std::uint32_t>{0, 1, kNoRule, 0, 1}));
}

// Random texts out of few pieces, so that patterns match often, at all ends of the payloads.
class RandomTexts {
 public:
  explicit RandomTexts(unsigned seed) : random_(seed) {}
  std::vector<std::string> burst() {
    static constexpr const char* kPieces[] = {"ab", "foo", "bar", " ", "\n",
                                              "1",  "23",  "-",   "x", "\0y"};
    std::vector<std::string> texts(1 + random_() % kMaxPayloads);
    for (std::string& text : texts)
      for (std::size_t n = random_() % 12; n > 0; --n)
        text += kPieces[random_() % std::size(kPieces)];
    return texts;
  }

 private:
  std::mt19937 random_;
};

TEST(Scan, JoinedPayloadsGiveTheSameResult) {
  const auto set = set_of({rule("^foo"), rule("bar$"), rule("\\bab\\s+x?foo"), rule("o[^a]?b.r"),
                           rule("(?i)FOO\\s*\\d{2,}"), rule("(?s)1.*ab-", 20),
                           rule("23-x", 64, true), rule("(?m)^bar1$"), rule("x\\B1|y\\b-")});
  ASSERT_TRUE(set->tenants()[0].database.joined);
  RandomTexts random(1);
  std::size_t matches = 0;
  for (unsigned round = 0; round < 3000; ++round) {
    const auto texts = random.burst();
    const auto alone = scan(*set, texts, scan_one_by_one);
    ASSERT_EQ(scan(*set, texts), alone) << "round " << round;
    matches += texts.size() - static_cast<std::size_t>(std::ranges::count(alone, kNoRule));
  }
  EXPECT_GT(matches, 10'000U);
}

TEST(Scan, ALongerRuleChangesNothingForAShorterOne) {
  constexpr std::uint32_t kBytes = 8;
  for (const char* pattern : {"bar$", "^foo$", "(?:foo|bar)$", "foo$|ab-", "(?m)bar$", "\\bfoo\\b",
                              "(?:foo\\b|bar\\b)", "b[$a]r\\b", "ab\\d+\\b", "\\Qfoo$\\E|bar"}) {
    const auto alone = set_of({rule(pattern, kBytes)});
    const auto beside = set_of({rule(pattern, kBytes), rule("never", 64)});
    RandomTexts random(2);
    for (unsigned round = 0; round < 100; ++round) {
      const auto texts = random.burst();
      ASSERT_EQ(scan(*beside, texts), scan(*alone, texts)) << pattern << ", round " << round;
    }
  }
}

// The reference lets Hyperscan enforce each rule's `bytes`, as an older dataplane does.
TEST(Scan, ComparingTheEndOfAMatchEqualsHyperscansLimit) {
  std::size_t matches = 0;
  for (const char* pattern :
       {"foo",          "(?i)FOO\\s*[-x]", "foo.*bar",    "(?s)foo.*1|bar", "bar\\s*$",
        "(?m)bar\\s*$", "foo\\b",          "foo\\b|foo.", "bar$|bar..",     "foo\\B",
        "foo\\B|foo.",  "23-\\b",          "23-\\b|23-.", "\\bbar\\d*",     "foo(?:\\b|ab)",
        "foo(?:$|\\s)", "^foo.*",          "bar\\w+\\b",  "(?:foo|bar)+x?", "\\w\\d\\w"}) {
    for (const std::uint32_t bytes : {6, 8, 9}) {
      const link::RuleText text{.rules = {rule(pattern, bytes), rule("ab-x", 64)}};
      const auto set = load_rules(compile(text));
      const auto reference = load_rules(compile(text, false, true));
      RandomTexts random(bytes);
      for (unsigned round = 0; round < 150; ++round) {
        const auto texts = random.burst();
        const auto expected = scan(**reference, texts);
        ASSERT_EQ(scan(**set, texts), expected) << pattern << " in " << bytes << " bytes";
        matches += static_cast<std::size_t>(std::ranges::count(expected, 0U));
      }
    }
  }
  EXPECT_GT(matches, 10'000U);
}

TEST(RuleSet, OneWideRuleDoesNotEnlargeTheOthers) {
  const auto memory_with = [](std::uint32_t bytes) {
    std::vector<link::RuleLine> rules{rule("needle", 256)};
    for (unsigned i = 0; i < 40; ++i)
      rules.push_back(rule("(?i)key" + std::to_string(i * 7919) + "\\s*[=:]", bytes));
    return compile({.rules = std::move(rules)}, false).size();
  };
  EXPECT_LE(memory_with(64), memory_with(256));
}

TEST(RuleSet, RefusesDatabasesOfOtherProcessors) {
  std::string compiled = compile({.cycles = 1000, .rules = {rule("abc")}});
  CompiledHeader header{};
  CompiledTenant tenant{};
  std::memcpy(&header, compiled.data(), sizeof header);
  std::memcpy(&tenant, compiled.data() + sizeof header, sizeof tenant);
  // Behind magic, version and length of a serialised database comes its platform.
  compiled[tenant.single.offset + 12] ^= 0x3f;
  const auto set = load_rules(compiled);
  ASSERT_FALSE(set);
  EXPECT_EQ(set.error().message(), "a rule database was compiled for another type of processor");
}

TEST(RuleSet, RefusesDamagedRules) {
  const std::string good = compile({.cycles = 1000, .rules = {rule("abc"), rule("def")}});
  ASSERT_TRUE(load_rules(good));
  std::mt19937 random(7);
  for (unsigned round = 0; round < 2000; ++round) {
    std::string bad = good.substr(0, random() % good.size());
    EXPECT_FALSE(load_rules(bad)) << bad.size();
  }
  // Whatever the header says, it is refused or harmless.
  const std::size_t heads =
      sizeof(CompiledHeader) + sizeof(CompiledTenant) + 2 * sizeof(CompiledRule);
  for (unsigned round = 0; round < 5000; ++round) {
    std::string changed = good;
    changed[random() % heads] = static_cast<char>(random());
    if (const auto set = load_rules(changed); set && !(*set)->tenants().empty())
      scan(**set, {"xabc"});
  }
}

TEST(RuleSet, EveryWorkerHasItsOwnPart) {
  const auto set = load_rules(compile({.cycles = 1000, .rules = {rule("abc")}}), 3);
  ASSERT_TRUE(set);
  EXPECT_EQ((*set)->workers(), 3U);
  EXPECT_NE((*set)->worker(0).scratch.get(), (*set)->worker(1).scratch.get());
  EXPECT_EQ((*set)->has_rules(Big16(std::uint16_t{1}).raw()), 1);
  EXPECT_EQ((*set)->has_rules(Big16(std::uint16_t{256}).raw()), 0);
}

TEST(JoinedRules, TheScratchGrowsForAChangedTenantAndStillFitsTheOthers) {
  const std::array<std::uint32_t, 1> positions{0};
  const auto part = [&](std::uint16_t tenant, const char* pattern) {
    const std::string compiled = compile({.rules = {{.tenant = tenant, .pattern = pattern}}});
    return RuleSet::Part{tenant, std::move(*load_rules(compiled, 0)), positions};
  };
  std::array parts{part(1, "secret"), part(2, "secret")};
  std::unique_ptr<const RuleSet> set = std::move(*RuleSet::join(parts, 1));
  for (RuleSet::Part& changed : parts) {
    changed = part(changed.tenant, changed.tenant == 1 ? "a[b-x]{9}c.*d(e|fg)+h" : "other");
    set = std::move(*RuleSet::join(parts, 1, nullptr, set.get()));
    for (const TenantRules& tenant : set->tenants()) {
      EXPECT_EQ(::hs_scan(tenant.database.single.get(), "text", 4, 0, set->worker(0).scratch.get(),
                          nullptr, nullptr),
                HS_SUCCESS);
    }
  }
}

}  // namespace
}  // namespace sluice::dataplane
