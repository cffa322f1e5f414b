// The words for the state of a bond's member, which log, API and metrics share. Any thread.
// The words are part of the API, and never change.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "sluice/link/status.hpp"

namespace sluice::link {

// A newer dataplane may report a state that has no word here.
constexpr std::string_view to_string(BondState state) noexcept {
  constexpr std::array<std::string_view, 8> kWords = {"unknown",       "active",     "standby",
                                                      "down",          "no-partner", "negotiating",
                                                      "other-partner", "looped"};
  const auto index = static_cast<std::size_t>(state);
  return kWords[index < kWords.size() ? index : 0];
}

// In BondMemberInfo::flags, for a member that is down: its device is not there, or does not
// open.
inline constexpr std::uint32_t kMemberMissing = 1;
// For a member that is down: it has a link, but the bond has left it because it does not transmit.
inline constexpr std::uint32_t kMemberStalled = 2;
// In the last second, more than 0.1 % of the member's frames were lost, mostly for this reason.
inline constexpr std::uint32_t kMemberOverflows = 4;
inline constexpr std::uint32_t kMemberReceivesDamaged = 8;

constexpr std::string_view state_word(const BondMemberInfo& member) noexcept {
  return (member.flags & kMemberStalled) != 0 ? "stalled" : to_string(member.state);
}

// Whether the member carries frames, or is ready to.
constexpr bool is_usable(BondState state) noexcept {
  return state == BondState::kActive || state == BondState::kStandby;
}

}  // namespace sluice::link
