// Maps the words of earlier releases (member, seal, end, want) to the current ones (replica,
// encrypt, expire, subscribe) where scripts depend on the old words: in the names of options, and
// in texts that also appear in JSON. Any thread; no state.
#pragma once

#include <string>
#include <string_view>

namespace sluice::cli {

// Returns the second name of an option or verb, or an empty text if it has none.
std::string_view alias_of(std::string_view name) noexcept;

// Returns an explanation from the router as printable text in the current words. The console's
// format.js does the same.
std::string reworded(std::string_view text);

}  // namespace sluice::cli
