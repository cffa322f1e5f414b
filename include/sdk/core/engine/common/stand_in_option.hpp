// The envelope option in which a stand-in states its name in plaintext records. An id is the hash
// of a name, so the receiver can verify the name without a channel. Any thread.
#pragma once

#include <cstddef>
#include <cstring>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "sluice/base/stand_in.hpp"
#include "sluice/wire/options.hpp"

namespace sluice::agentlib {

// The name follows the option's kind and length, and is padded with zeros.
inline constexpr std::size_t kStandInNameOffset = 2;

// Returns the encoded option, which is empty unless the agent is a stand-in.
inline std::vector<std::byte> stand_in_option(const Id& id, std::string_view name) {
  if (replica_id(id, name) == id) return {};
  const std::size_t units = ((kStandInNameOffset + name.size() - 1) / kHeaderUnitBytes) + 1;
  std::vector<std::byte> option(units * kHeaderUnitBytes);
  option[0] = static_cast<std::byte>(OptionKind::kStandIn);
  option[1] = static_cast<std::byte>(units);
  std::memcpy(&option[kStandInNameOffset], name.data(), name.size());
  return option;
}

// Returns the replica_id() of `source`, if the header has this option with the name of `source`.
inline std::optional<Id> find_replica_id(std::span<const std::byte> header, const Id& source) {
  const std::span<const std::byte> option = find_option(header, OptionKind::kStandIn);
  if (option.empty()) return std::nullopt;
  std::string_view name(reinterpret_cast<const char*>(&option[kStandInNameOffset]),
                        option.size() - kStandInNameOffset);
  name = name.substr(0, name.find('\0'));
  if (id_of_name(name) != source) return std::nullopt;
  return replica_id(source, name);
}

}  // namespace sluice::agentlib
