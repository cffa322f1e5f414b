// Files accept the spellings that commands accept, and those that PyYAML writes.
#include "config/load/shorthand.hpp"
#include "config/schema/units.hpp"

#include <cstdio>

#include "config/change/candidate.hpp"
#include "config/change/named_key.hpp"
#include "config/gateway.hpp"
#include "sluice/base/text.hpp"
#include "tests/support/each_key.hpp"
#include "tests/support/source_tree.hpp"
#include "tests/unit/config/support.hpp"

namespace sluice::config::shorthand_test {
namespace {

TEST(Shorthand, NumbersHaveUnits) {
  EXPECT_EQ(good(with_top("jobs: {keep-done-s: 7d, tenant-mb: 25G, service-jobs: 10k}")),
            good(with_top("jobs: {keep-done-s: 604800, tenant-mb: 25600, service-jobs: 10000}")));
  EXPECT_EQ(good(with_port("speed-mbps: 25G")).ports.at(0).speed_mbps, 25000U);
  for (const std::string wrong : {"1500ms", "2G", "366d"})
    EXPECT_TRUE(only_mistake(with_top("jobs: {keep-done-s: " + wrong + "}")).contains(wrong));
  const auto limits =
      parse_gateway("gateway: {limits: {idle-s: 2m, memory-mb: 2G}}", "g").value().limits;
  EXPECT_EQ(limits.idle_s, 120U);
  EXPECT_EQ(limits.memory_mb, 2048U);
}

TEST(Shorthand, CoresHaveRangesAndTenantsHaveNames) {
  const auto with = [](const std::string& cores, const std::string& tenant) {
    return good("dataplane: {workers: [" + cores +
                "]}\nports: [{name: a, device: d}]\n"
                "tenants: [{id: 1, name: '2', allow: [" +
                tenant +
                "]}, {id: 2, name: lab}]\n"
                "capabilities: [{address: a, tenant: " +
                tenant + "}]");
  };
  EXPECT_EQ(with("2-4, 8", "lab"), with("2, 3, 4, 8", "2"));
}

TEST(Shorthand, ADecimalCountIsExact) {
  EXPECT_EQ(parse_count("4.1M").value_or(0), 4'100'000U);
  EXPECT_EQ(parse_count("2.01k").value_or(0), 2010U);
  EXPECT_FALSE(parse_count("2.0001k"));
}

TEST(Shorthand, ANewTenantDoesNotInheritTheEntriesOfADeletedOne) {
  const Node document =
      document_of("tenants: [{id: 1, name: a, allow: [2, {tenant: 3}]}]", "f").value();
  const Node added = new_item(find_key("tenants.b", document, true).value(), {}, document).value();
  EXPECT_EQ(added.find("id")->text, "4");
}

TEST(Shorthand, EachOnAndOffMayBeABoolean) {
  for (const KeyInfo* root : {&all_keys(), &all_gateway_keys()}) {
    test::for_each_key(*root, "", [](const std::string& name, const KeyInfo& key) {
      for (const std::string& word : key.words) {
        if (word != "on" && word != "off") continue;
        EXPECT_EQ(literal_value(key, word == "on" ? "true" : "False").value().text, word) << name;
      }
    });
  }
  EXPECT_EQ(good(with_port("pause: true")), good(with_port("pause: on")));
  EXPECT_EQ(parse_gateway("gateway: {audit: false}", "g").value().audit, "off");
}

TEST(Shorthand, CommandsQuoteTextsThatPyYamlWouldChange) {
  for (const char* zone : {"no", "010", "1.10", "0b11", "2024-01-01"})
    EXPECT_TRUE(literal_value(*all_keys().find("cluster")->find("zone"), zone).value().quoted);
}

void expect_same_settings(std::string_view original, std::string_view saved) {
  if (document_of(original, "f").value().find("gateway") == nullptr) {
    const Checked a = check_text(original, "f");
    const Checked b = check_text(saved, "f");
    EXPECT_TRUE(a.config == b.config) << saved;
    EXPECT_EQ(a.diagnostics.size(), b.diagnostics.size()) << saved;
    return;
  }
  const auto a = parse_gateway(original, "g");
  const auto b = parse_gateway(saved, "g");
  ASSERT_TRUE(a && b) << saved;
  EXPECT_EQ(a->sign_in, b->sign_in);
  EXPECT_TRUE(std::ranges::equal(gateway_keys(*a), gateway_keys(*b), {}, &GatewayKey::value,
                                 &GatewayKey::value));
}

TEST(Shorthand, EachExampleSurvivesPyYaml) {
  const std::string command =
      "/usr/bin/python3 '" +
      std::string(test::source_path("tests/unit/config/load/pyyaml_round_trip.py")) + "'";
  // lint: allow shell: a fixed command without input from outside
  std::FILE* const pipe = ::popen(command.c_str(), "r");  // NOLINT(bugprone-command-processor)
  ASSERT_NE(pipe, nullptr);
  std::string output;
  for (int c = std::fgetc(pipe); c != EOF; c = std::fgetc(pipe))
    output += static_cast<char>(c);
  ASSERT_EQ(::pclose(pipe), 0);
  int examples = 0;
  for (std::string_view rest = output; !rest.empty(); ++examples) {
    SCOPED_TRACE(cut(rest, '\f'));
    const std::string_view original = cut(rest, '\f');
    expect_same_settings(original, cut(rest, '\f'));
  }
  EXPECT_GT(examples, 20);
}

}  // namespace
}  // namespace sluice::config::shorthand_test
