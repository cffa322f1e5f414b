// Every command's help has an example that parses, and explains the columns of its output.
#include "controlplane/cli/shell/guide/guide.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/parse.hpp"
#include "fixture.hpp"

namespace sluice::cli::guide_test {
namespace {

using Words = std::vector<std::string>;

// Returns the arguments of each call of sluice in a shell script.
std::vector<Words> calls_in(std::string_view script) {
  std::vector<Words> calls;
  Words words = {""};
  bool is_quoted = false;
  const std::string text = std::string(script) + '\n';
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\'') {
      is_quoted = !is_quoted;
    } else if (is_quoted || !std::string_view(" \\\n&|;()").contains(c)) {
      words.back() += c;
    } else if (c == ' ' || c == '\\') {
      i += c == '\\' ? 1 : 0;
      words.emplace_back();
    } else {
      std::erase(words, "");
      const auto program = std::ranges::find(words, "sluice");
      if (program != words.end()) calls.emplace_back(program + 1, words.end());
      words = {""};
    }
  }
  return calls;
}

std::string content_of(const std::filesystem::path& path) {
  std::stringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

bool is_heading(std::string_view text) {
  return !text.empty() && text[0] >= 'A' && text[0] <= 'Z' &&
         std::ranges::none_of(text, [](char c) { return c >= 'a' && c <= 'z'; });
}

bool explains(const Command& command, std::string_view heading) {
  return std::ranges::any_of(legend_of(name_of(command)), [&](const Term& term) {
    return term.names == heading || std::ranges::count(list_items(term.names, ", "), heading) != 0;
  });
}

TEST(Guide, EveryCommandHasAnExampleThatParses) {
  std::set<std::string> shown;
  for (const Example& example : all_examples()) {
    SCOPED_TRACE(std::string(example.lines));
    const auto calls = calls_in(example.lines);
    EXPECT_FALSE(calls.empty());
    for (const Words& words : calls) {
      const auto parsed = parse(words);
      ASSERT_TRUE(parsed) << parsed.error().message;
      if (name_of(*parsed->command) == example.topic) shown.emplace(example.topic);
    }
    // A line that the help had to wrap could not be copied.
    const auto help = run_words(calls_in("sluice help " + std::string(example.topic)).at(0)).out;
    EXPECT_TRUE(help.contains(example.purpose));
    for (const auto line : list_items(example.lines, "\n"))
      EXPECT_TRUE(help.contains(line));
  }
  for (const Command& command : commands()) {
    EXPECT_TRUE(command.hidden || shown.contains(name_of(command)))
        << name_of(command) << " needs a row in controlplane/cli/shell/guide/examples.cpp";
  }
}

TEST(Guide, EveryLegendIsInTheHelpOfItsCommands) {
  for (const auto legends : {agent_legends(), router_legends()}) {
    for (const Legend& legend : legends) {
      for (const auto name : list_items(legend.commands, ", ")) {
        const auto help = run_words(calls_in("sluice help " + std::string(name)).at(0)).out;
        EXPECT_TRUE(help.contains(legend.terms.back().names)) << name;
      }
    }
  }
}

TEST(Guide, EachCommandExplainsTheColumnsOfItsGoldenFiles) {
  int columns = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(golden_path(""))) {
    if (file.path().extension() != ".out") continue;
    const std::string name = file.path().stem();
    const auto words = list_items(name, "-");
    const Command* command = find_command(words[0], {});
    if (command == nullptr) command = find_command(words[0], words.at(1));
    const std::string text = content_of(file.path());
    for (const auto line : list_items(text, "\n")) {
      if (!is_heading(line)) continue;
      ASSERT_NE(command, nullptr) << name;
      for (auto heading : list_items(line, "  ")) {
        if (heading.starts_with(' ')) heading.remove_prefix(1);
        if (heading.empty()) continue;
        EXPECT_TRUE(explains(*command, heading)) << name << ": " << heading;
        ++columns;
      }
    }
  }
  EXPECT_GT(columns, 200);
}

// This covers the tables that have no golden file.
TEST(Guide, OneCommandExplainsAllColumnsOfEachTableInTheSource) {
  int tables = 0;
  const auto root = sluice::test::source_path("controlplane/cli");
  for (const auto& file : std::filesystem::recursive_directory_iterator(root)) {
    if (file.path().extension() != ".cpp") continue;
    const std::string text = content_of(file.path());
    for (const auto statement : list_items(text, ";")) {
      const auto at = statement.rfind(" Table");
      if (at == std::string_view::npos) continue;
      std::vector<std::string_view> headings;
      for (auto part : list_items(statement.substr(at), "\"")) {
        if (part.starts_with('>')) part.remove_prefix(1);
        if (is_heading(part)) headings.push_back(part);
      }
      const auto explains_all = [&](const Command& command) {
        return std::ranges::all_of(headings, [&](auto one) { return explains(command, one); });
      };
      EXPECT_TRUE(std::ranges::any_of(commands(), explains_all))
          << file.path() << " needs a legend in controlplane/cli/shell/guide for"
          << statement.substr(at);
      tables += headings.empty() ? 0 : 1;
    }
  }
  EXPECT_GT(tables, 40);
}

TEST(Guide, TheManualPageHasExamplesLegendsAndVariables) {
  const auto page = run_words({"man"}).out;
  for (const char* part :
       {"sluice setup \\-\\-list", "openssl rand", ".B PUNTED", ".B SLUICE_CONFIG"})
    EXPECT_TRUE(page.contains(part)) << part;
}

TEST(Vocabulary, TextIsRewordedAndJsonIsNot) {
  FakeControlPlane router;
  router.state().capability.set_problem("no member can be reached yet");
  EXPECT_TRUE(router.run({"capability", "show", "x"}).out.contains("no replica can"));
  EXPECT_TRUE(router.run({"capability", "show", "x", "--json"}).out.contains("no member can"));
  EXPECT_EQ(reworded("the validity of pass 1 ends at noon"), "pass 1 expires at noon");
  for (const char* text : {"member eth1 has no link", "the file ends at offset 7", "club/members"})
    EXPECT_EQ(reworded(text), text);
}

}  // namespace
}  // namespace sluice::cli::guide_test
