// The examples of each command, and the legend that explains its output. The help, the manual page
// and usage errors all use them. guide_test.cpp checks that every command has an example, that
// every example parses, and that every column is explained. Plain constants; any thread.
#pragma once

#include <span>
#include <string_view>
#include <vector>

namespace sluice::cli {

struct Example {
  std::string_view topic;  // a command such as "agent list", or a noun for related tasks
  std::string_view purpose;
  std::string_view lines;  // shell commands; each line must fit into 78 columns
};

struct Term {
  std::string_view names;  // column headings or line labels, separated by ", "
  std::string_view meaning;
};

struct Legend {
  std::string_view commands;  // separated by ", "
  std::span<const Term> terms;
};

std::span<const Example> all_examples() noexcept;
std::span<const Legend> agent_legends() noexcept;
std::span<const Legend> router_legends() noexcept;

std::vector<Example> examples_of(std::string_view topic);
std::vector<Term> legend_of(std::string_view command);

// Splits a cell of these tables. The parts point into `list`.
std::vector<std::string_view> list_items(std::string_view list, std::string_view separator);

}  // namespace sluice::cli
