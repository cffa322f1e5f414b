// Reads numbers from text. Blanks, a plus sign and prefixes such as "0x" are not accepted. Any
// thread; no state.
#pragma once

#include <charconv>
#include <concepts>
#include <optional>
#include <string_view>
#include <system_error>

namespace sluice {

// Returns nothing unless the whole text is a number that fits into T. Only integers have a base.
template <class T>
std::optional<T> parse_number(std::string_view text, std::same_as<int> auto... base) noexcept {
  T number{};
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number, base...);
  return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

// Returns the number with which the text begins, or 0 if there is none that fits into T.
template <std::integral T>
T leading_number(std::string_view text) noexcept {
  T number = 0;
  std::from_chars(text.begin(), text.end(), number);
  return number;
}

}  // namespace sluice
