// Generates the manual's list of gateway settings from their table, and checks the man page's list.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "config/gateway.hpp"
#include "config/schema/man.hpp"
#include "sluice/base/roff.hpp"
#include "tests/support/generated_text.hpp"

namespace sluice::config::gateway_page_test {
namespace {

std::string cell(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '|' || c == '*' || c == '<') out += '\\';
    out += c;
  }
  return out;
}

std::string row_of(const KeyInfo& key) {
  const bool is_unset = key.fallback == "\"\"" || key.fallback == "[]";
  return fmt::format("| `{}` | {}{}{} | {} | {} | {} |\n", key.name, cell(key.help),
                     key.details.empty() ? "" : " ", cell(key.details), cell(key.allowed),
                     is_unset ? "not set" : fmt::format("`{}`", key.fallback),
                     key.change == Change::kLive ? "reload" : "restart");
}

std::string tables_of(const KeyInfo& section, const std::string& name) {
  std::string text =
      fmt::format("\n## {}\n\n{}{}\n\n", name,
                  section.kind == KeyInfo::Kind::kList ? "A list. " : "", section.help);
  text += "| Setting | Meaning | Value | Default | Applied by |\n|---|---|---|---|---|\n";
  std::string nested;
  for (const KeyInfo& key : section.keys) {
    if (key.has_keys()) {
      nested += tables_of(key, fmt::format("{}.{}", name, key.name));
    } else {
      text += row_of(key);
    }
  }
  return text + nested;
}

TEST(GatewaySettings, AreListedInTheManual) {
  test::expect_generated("config/manual/generated/gateway-settings.md", "unit/config",
                         tables_of(all_gateway_keys().keys.at(0), "gateway"));
}

TEST(GatewaySettings, AreListedInTheManPage) {
  const std::string page = man_settings(all_gateway_keys());
  for (const GatewayKey& key : gateway_keys({}))
    EXPECT_TRUE(page.contains(fmt::format(".B gateway.{}\n", roff(key.name)))) << key.name;
  EXPECT_TRUE(page.contains(".B gateway.sign\\-in.grants[].tools\n"));
  EXPECT_TRUE(page.contains("valid token.\nNames are case\\-sensitive"));
}

}  // namespace
}  // namespace sluice::config::gateway_page_test
