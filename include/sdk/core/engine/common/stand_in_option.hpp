// How a stand-in tells a subscriber which program its records belong to. It sends an introduction
// before its first record. For subscribers that ignore that, plaintext records have the name in an
// envelope option if there is room. An id is the hash of a name, so the receiver can verify the
// name without a channel. Any thread.
#pragma once

#include <cstddef>
#include <cstring>
#include <optional>
#include <span>
#include <string>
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

// Returns the introduction, which is empty unless the agent is a stand-in. It consists of the name,
// and of a zero byte and EngineOptions::stands_in_for if that is set.
inline std::vector<std::byte> introduction_of(const Id& id, std::string name,
                                              std::string_view stands_in_for) {
  if (!stands_in_for.empty()) {
    name.append(1, '\0').append(stands_in_for);
  } else if (replica_id(id, name) == id) {
    return {};
  }
  const auto bytes = std::as_bytes(std::span(name));
  return {bytes.begin(), bytes.end()};
}

// Returns the id of the agent that `source` stands in for, if this is an introduction of `source`.
// That agent is of the same service, whose pass could also take its name.
inline std::optional<Id> read_introduction(std::span<const std::byte> bytes, const Id& source) {
  const std::string_view text(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  const std::string_view name = text.substr(0, text.find('\0'));
  if (id_of_name(name) != source) return std::nullopt;
  if (name.size() == text.size()) return replica_id(source, name);
  const std::string_view instance = text.substr(name.size() + 1);
  if (instance.find('/') != std::string_view::npos) return std::nullopt;
  return id_of_name(std::string(name.substr(0, name.rfind('/') + 1)).append(instance));
}

}  // namespace sluice::agentlib
