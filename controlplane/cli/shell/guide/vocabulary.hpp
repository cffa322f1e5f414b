// Maps the words of earlier releases (member, seal, end, want) to the current ones (replica,
// encrypt, expire, subscribe) where scripts depend on the old words: in the names of options, and
// in texts that also appear in JSON. Any thread; no state.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace sluice::cli {

struct Renaming {
  std::string_view old;
  std::string_view current;
  std::string_view context = {};  // The renaming applies only to a text that contains this.
};

// Returns the second name of an option or verb, or an empty text if it has none.
std::string_view alias_of(std::string_view name) noexcept;

// Returns the renamings that reworded() and the console's pages apply, in this order.
std::span<const Renaming> old_phrases() noexcept;

// Returns an explanation from the router as printable text in the current words.
std::string reworded(std::string_view text);

}  // namespace sluice::cli
