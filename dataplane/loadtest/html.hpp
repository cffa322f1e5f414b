// Puts text into the page of a load test. All text passes through escaped(), so that nothing a user
// wrote becomes markup. Any thread; no state.
#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "sluice/base/utf8.hpp"

namespace sluice::loadtest {

inline std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : without_controls(text)) {
    if (std::string_view("&<>\"'").contains(c)) {
      out += fmt::format("&#{};", int{c});
    } else {
      out += c;
    }
  }
  return out;
}

inline std::string element(std::string_view name, std::string_view text) {
  return fmt::format("<{0}>{1}</{0}>", name, escaped(text));
}

}  // namespace sluice::loadtest
