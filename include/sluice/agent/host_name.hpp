// Parses a router's host name with an optional UDP port, but does not resolve it. Any thread may
// use this file.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sluice/base/parse_number.hpp"

namespace sluice::agent {

struct HostName {
  std::string name;
  std::uint16_t port = 0;
};

// Reads "NAME" or "NAME:PORT". Refuses what must not reach a name server: a mistyped address, which
// ends in a number, and a pass or token. Containers may have underscores in their names.
inline std::optional<HostName> parse_host_name(std::string_view text, std::uint16_t default_port) {
  constexpr std::string_view kLetters =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
  constexpr std::size_t kMostBytes = 254;
  constexpr std::size_t kMostLabelBytes = 63;
  const std::size_t colon = std::min(text.find(':'), text.size());
  HostName host{std::string(text.substr(0, colon)), default_port};
  if (colon != text.size()) {
    host.port = parse_number<std::uint16_t>(text.substr(colon + 1)).value_or(0);
    if (host.port == 0) return std::nullopt;
  }
  std::string_view rest = host.name;
  if (rest.size() > kMostBytes || rest.starts_with("sluice-pass1.")) return std::nullopt;
  if (rest.ends_with('.')) rest.remove_suffix(1);
  for (;;) {
    const std::string_view label = rest.substr(0, rest.find('.'));
    if (label.empty() || label.size() > kMostLabelBytes || label.starts_with('-') ||
        label.find_first_not_of(kLetters) != std::string_view::npos) {
      return std::nullopt;
    }
    if (label.size() == rest.size()) break;
    rest.remove_prefix(label.size() + 1);
  }
  if (rest.find_first_not_of("0123456789") == std::string_view::npos) return std::nullopt;
  return host;
}

}  // namespace sluice::agent
