// Parses a list of cores that a user has typed, in which a mistake must not be skipped silently.
// Any thread; no state.
#pragma once

#include <algorithm>
#include <string_view>

#include "config/os/machine.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {

// Accepts a list such as "2-5,8". Unlike parse_core_list(), returns no cores if any part is
// invalid.
inline CoreSet parse_strict_core_list(std::string_view text) {
  if (text.find_first_not_of("0123456789,-") != std::string_view::npos || text.ends_with(','))
    return {};
  for (std::string_view rest = text; !rest.empty();) {
    const std::string_view part = cut(rest, ',');
    if (std::ranges::count(part, '-') > 1 || parse_core_list(part).empty()) return {};
  }
  return parse_core_list(text);
}

}  // namespace sluice::config
