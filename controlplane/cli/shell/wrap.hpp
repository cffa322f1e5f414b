// Word wrapping for help texts. Widths are in bytes, because help is ASCII. A word that is longer
// than a line is never split, so that paths and options can be copied. Any thread; no state.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::cli {

inline constexpr std::size_t kDefaultColumns = 80;

// Returns `variable` (the value of COLUMNS, or null) if it is a positive number, else the width of
// the terminal at `fd`, else kDefaultColumns.
std::size_t terminal_columns(const char* variable, int fd);

// Returns `lead` followed by `text`, with continuation lines aligned below the start of `text`.
std::string wrap_text(std::string_view text, std::size_t columns, std::string_view lead = {});

struct Definition {
  std::string term;
  std::string text;
};

// Returns an indented list with each text beside its term, or below it if the term is too long.
std::string wrap_definitions(const std::vector<Definition>& list, std::size_t columns);

}  // namespace sluice::cli
