// Defines the limits on the capabilities of one agent, and the encoding of a list that is too long
// for a registration (LongList in agent.proto). Any thread may call these functions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/names.hpp"
#include "sluice/base/result.hpp"

namespace sluice::agent {

inline constexpr std::size_t kMaxCapabilities = 1000;
// This applies to all names together, so that an agent fits into one record of the store.
inline constexpr std::size_t kMaxCapabilityBytes = 60'000;
// An encoded list also has a line feed after each name.
inline constexpr std::size_t kMaxListBytes = kMaxCapabilityBytes + kMaxCapabilities;
// Routers of every release accept this many in Register.capabilities.
inline constexpr std::size_t kMaxInlineCapabilities = 32;
// Precedes a Register that has a LongList. No protobuf message begins with this byte.
inline constexpr char kLongListPrefix = '\0';

inline Status check_capability_limits(std::size_t count, std::size_t name_bytes) {
  if (count > kMaxCapabilities) {
    return fail(ErrorCode::kInvalidArgument,
                "an agent can offer at most " + std::to_string(kMaxCapabilities) + " capabilities");
  }
  if (name_bytes > kMaxCapabilityBytes) {
    return fail(ErrorCode::kInvalidArgument,
                "the names of an agent's capabilities can have at most " +
                    std::to_string(kMaxCapabilityBytes) + " bytes together");
  }
  return {};
}

inline std::string encode_list(std::vector<std::string_view> names) {
  std::ranges::sort(names);
  std::string text;
  for (const std::string_view name : names)
    text.append(name).push_back('\n');
  return text;
}

// The caller must validate the names.
inline std::vector<std::string> decode_list(std::string_view text) {
  std::vector<std::string> names;
  while (!text.empty()) {
    const std::size_t length = names.emplace_back(text.substr(0, text.find('\n'))).size();
    text.remove_prefix(std::min(length + 1, text.size()));
  }
  return names;
}

inline std::string digest_of_list(std::string_view text) {
  const Id id = id_of_name(text);
  return {id.bytes.begin(), id.bytes.end()};
}

}  // namespace sluice::agent
