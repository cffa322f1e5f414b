// The top-level help, the `help` command, and wrapping at the terminal's width.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <sstream>

#include "controlplane/cli/shell/cli.hpp"
#include "controlplane/cli/shell/parse.hpp"
#include "controlplane/cli/shell/wrap.hpp"

namespace sluice::cli::help_test {
namespace {

// Returns standard output if `status` is kDone, else standard error.
std::string printed(const std::vector<std::string>& line, std::size_t columns = 80,
                    int status = kDone) {
  std::string out;
  std::string err;
  Environment environment;
  environment.out = [&](std::string_view text) {
    out += text;
    return 0;
  };
  environment.err = [&](std::string_view text) { err += text; };
  environment.terminal = true;
  environment.columns = columns;
  environment.default_config = "/nowhere/sluice.yaml";
  environment.default_socket = "/nowhere/api.sock";
  EXPECT_EQ(run(line, environment), status) << err;
  return status == kDone ? out : err;
}

std::string without_spacing(std::string text) {
  std::erase_if(text, [](char c) { return c == ' ' || c == '\n'; });
  return text;
}

TEST(HelpOverview, ListsEveryNounOnce) {
  std::multiset<std::string_view> rows;
  const auto text = printed({"--help"});
  for (const auto& topic : topics()) {
    rows.insert(topic.noun);
    EXPECT_TRUE(text.contains("  " + std::string(topic.noun) + "  ")) << topic.noun;
  }
  const auto all = nouns();
  EXPECT_EQ(rows, std::multiset<std::string_view>(all.begin(), all.end()))
      << "each noun needs a row in controlplane/cli/topics.cpp";
}

TEST(HelpOverview, TakesOneLinePerNounAndNamesEachGroupOnce) {
  const auto text = printed({"--help"});
  EXPECT_EQ(std::ranges::count(text, '\n'), std::ssize(topics()) + 2) << text;
  for (const auto& topic : topics()) {
    const auto title = "\n" + std::string(topic.group) + ":";
    EXPECT_TRUE(text.contains(title)) << title;
    EXPECT_EQ(text.find(title), text.rfind(title)) << title;
  }
}

TEST(HelpCommand, PrintsTheSameAsTheOption) {
  EXPECT_EQ(printed({"help"}), printed({"--help"}));
  EXPECT_EQ(printed({"help"}), printed({}, 80, kWrongUsage));
  EXPECT_EQ(printed({"help"}), printed({"--config", "/nowhere/other.yaml", "help"}));
  EXPECT_EQ(printed({"help", "status"}), printed({"status", "--help"}));
  EXPECT_EQ(printed({"help", "agent"}), printed({"agent", "--help"}));
  EXPECT_EQ(printed({"help", "agent", "token"}), printed({"agent", "token", "--help"}));
}

TEST(HelpCommand, SuggestsSimilarCommands) {
  EXPECT_EQ(printed({"help", "agnt"}, 80, kWrongUsage),
            "sluice: there is no command 'agnt'. Did you mean 'agent'?\nsee 'sluice --help'\n");
  EXPECT_TRUE(printed({"help", "port", "lst"}, 80, kWrongUsage)
                  .ends_with("Did you mean 'list'?\nsee 'sluice port --help'\n"));
}

TEST(HelpWrapping, EveryPageFitsAndLosesNothing) {
  std::vector<std::vector<std::string>> pages = {{"help"},
                                                 {"help", "--all"},
                                                 {"config", "help"},
                                                 {"config", "help", "ports"},
                                                 {"config", "help", "ports.mtu"}};
  for (const auto noun : nouns()) {
    pages.push_back({"help", std::string(noun)});
    for (const auto verb : verbs(noun))
      pages.push_back({"help", std::string(noun), std::string(verb)});
  }
  for (const auto& page : pages) {
    const auto whole = without_spacing(printed(page, 1000));
    EXPECT_EQ(without_spacing(printed(page, 1)), whole);
    for (const std::size_t columns : {30U, 60U, 80U, 132U}) {
      std::istringstream text(printed(page, columns));
      EXPECT_EQ(without_spacing(text.str()), whole);
      for (std::string line; std::getline(text, line);) {
        const bool one_word = line.find(' ', line.find_first_not_of(' ')) == std::string::npos;
        EXPECT_TRUE(line.size() <= columns || (one_word && columns < 80)) << columns << line;
      }
    }
  }
}

TEST(HelpWrapping, BreaksBetweenWordsAndIndents) {
  EXPECT_EQ(wrap_text("one two three", 9, "> "), "> one two\n  three\n");
  EXPECT_EQ(wrap_text("see /a/long/path now", 5), "see\n/a/long/path\nnow\n");
  EXPECT_EQ(wrap_text("", 80, "label  "), "label\n");
  const std::vector<Definition> list = {{"--all", "a"}, {"--a-long-option", "b"}};
  EXPECT_EQ(wrap_definitions(list, 80), "  --all            a\n  --a-long-option  b\n");
  EXPECT_EQ(wrap_definitions(list, 60), "  --all  a\n  --a-long-option\n         b\n");
  EXPECT_EQ(wrap_definitions(list, 30), "  --all\n      a\n  --a-long-option\n      b\n");
}

TEST(HelpWrapping, WidthComesFromTheVariableThenTheTerminal) {
  EXPECT_EQ(terminal_columns(nullptr, -1), 80U);
  const int terminal = ::posix_openpt(O_RDWR | O_NOCTTY);
  ASSERT_GE(terminal, 0);
  EXPECT_EQ(terminal_columns(nullptr, terminal), 80U) << "its size is not set yet";
  const winsize size{24, 132, 0, 0};
  EXPECT_EQ(::ioctl(terminal, TIOCSWINSZ, &size), 0);
  EXPECT_EQ(terminal_columns("50", terminal), 50U);
  for (const char* invalid : {"", "0", "-5", "50x", "99999999999999999999999"})
    EXPECT_EQ(terminal_columns(invalid, terminal), 132U) << invalid;
  ::close(terminal);
}

}  // namespace
}  // namespace sluice::cli::help_test
