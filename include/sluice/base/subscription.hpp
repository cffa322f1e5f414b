// A subscription is a selector, such as "topic=orders", or a selector in a subscriber group, such
// as "=billing=topic=orders". No selector begins with '=', so the two forms cannot be confused. Any
// thread may call these functions.
#pragma once

#include <cstddef>
#include <string_view>

#include "sluice/base/selector.hpp"

namespace sluice {

struct Subscription {
  std::string_view group;  // The group is empty for a plain selector.
  std::string_view selector;
};

constexpr Subscription split_subscription(std::string_view text) noexcept {
  const std::size_t end = text.starts_with('=') ? text.find('=', 1) : 0;
  if (end <= 1 || end == std::string_view::npos) return {{}, text};
  return {text.substr(1, end - 1), text.substr(end + 1)};
}

inline Status check_subscription(std::string_view text) {
  const auto [group, selector] = split_subscription(text);
  if (auto ok = check_selector(selector); !ok || group.empty()) return ok;
  return check_selector(text.substr(1));  // The name counts towards the length.
}

}  // namespace sluice
