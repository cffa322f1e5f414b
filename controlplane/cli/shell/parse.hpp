// Parses the words of a command line into an Invocation, as the command table defines it, or
// reports what is wrong with them. Any thread; no state.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

// A checked command line: all values are valid for their kinds, and all required arguments are
// present.
class Invocation {
 public:
  const Command* command = nullptr;  // null: show help, for `noun` if that is set
  std::string noun;                  // as far as it was recognised, for help
  bool help = false;
  std::map<std::string_view, std::vector<std::string>> values;  // by option or parameter name

  // Whether the option or argument was given. Given values are never empty, except those of
  // Kind::kAnyText.
  bool has(std::string_view name) const { return values.contains(name); }
  // Returns the value, else the option's fallback, else an empty string.
  std::string text(std::string_view name) const;
  const std::vector<std::string>& all(std::string_view name) const;
  std::uint64_t number(std::string_view name) const;
  std::chrono::nanoseconds duration(std::string_view name) const;
};

// An invalid command line: the error, and the command that shows help.
struct UsageError {
  std::string message;
  std::string help;  // "sluice agent list --help"
  std::string hint;  // lines that lead to the right command; may be empty

  std::string text() const;
};

std::expected<Invocation, UsageError> parse(std::span<const std::string> words);

// Returns the option with this name or alias: the command's own, else the global one, else null.
const Option* find_option(const Command* command, std::string_view name) noexcept;
// Returns the long form of a short option such as -w or -c10. Other words are returned unchanged.
std::string long_form(const Command* command, std::string_view word);
// Returns the command, or null; also null if the noun needs a verb and `verb` is empty.
const Command* find_command(std::string_view noun, std::string_view verb) noexcept;
bool is_noun(std::string_view word) noexcept;                // of a command that is not hidden
std::vector<std::string_view> nouns();                       // without repetitions and hidden ones
std::vector<std::string_view> verbs(std::string_view noun);  // none for a noun that stands alone
// Returns the name of a command, such as "agent list".
std::string name_of(const Command& command);

}  // namespace sluice::cli
