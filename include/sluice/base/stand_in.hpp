// A client that moves between gateways serves through a second agent for a moment: its stand-in.
// The stand-in's name extends the client's name, so routers can give both the same routing keys,
// and only a credential for the same service can create one. Any thread may call these functions.
#pragma once

#include <cstddef>
#include <string_view>

#include "sluice/base/names.hpp"

namespace sluice {

// The suffix of the name is this mark and 16 random characters.
inline constexpr std::string_view kStandInMark = ".stand-in-";
inline constexpr std::size_t kStandInSuffixBytes = kStandInMark.size() + 16;

// Returns the id under which the agent with this id and name owns routing keys and subscriptions.
inline Id replica_id(const Id& id, std::string_view name) noexcept {
  if (name.size() <= kStandInSuffixBytes) return id;
  const std::string_view suffix = name.substr(name.size() - kStandInSuffixBytes);
  if (!suffix.starts_with(kStandInMark) || suffix.find('/') != std::string_view::npos) return id;
  return id_of_name(name.substr(0, name.size() - kStandInSuffixBytes));
}

}  // namespace sluice
