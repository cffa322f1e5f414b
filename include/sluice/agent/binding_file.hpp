// Defines the file in which a control plane tells its gateways which MCP servers have rules or
// policies. Like the dataplane's tables, the file outlives the control plane. After the header,
// each line has a tenant, a destination's id and a Binding. Any thread may use these functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "sluice/agent/binding.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agent::binding_file {

inline constexpr std::string_view kSuffix = ".bindings";  // It follows the path of a port's socket.
inline constexpr std::string_view kHeader = "sluice-bindings 1\n";

inline std::string key_of(std::uint16_t tenant, const Id& destination) {
  return std::to_string(tenant) + " " + sluice::to_string(destination) + " ";
}

// The nil id stands for all destinations. A file has at most one line for each key.
inline std::string line_of(std::uint16_t tenant, const Id& destination, Binding binding) {
  return key_of(tenant, destination) + std::to_string(static_cast<int>(binding)) + "\n";
}

// If the text has an unknown format, no rule can be excluded, and the result is kSteered.
inline Binding find(std::string_view text, std::uint16_t tenant, const Id& destination) {
  using enum Binding;
  if (!text.starts_with(kHeader) || !text.ends_with('\n')) return kSteered;
  const auto listed = [&](const Id& id) {
    const std::size_t at = text.find("\n" + key_of(tenant, id));
    if (at == std::string_view::npos) return kFree;
    return text.substr(at + 1).starts_with(line_of(tenant, id, kBound)) ? kBound : kSteered;
  };
  return std::max(listed(destination), listed(Id{}));
}

}  // namespace sluice::agent::binding_file
