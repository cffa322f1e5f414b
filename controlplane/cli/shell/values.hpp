// Checks and parses the values of arguments according to their kind, and suggests similar names for
// misspelt ones. Any thread; no state.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "config/schema/units.hpp"
#include "controlplane/cli/shell/command.hpp"
#include "sluice/agent/auth.hpp"

namespace sluice::cli {

// Returns "echo" for "@echo" if this kind of value needs no @ to mark a capability.
std::string_view without_at_sign(Kind kind, std::string_view text) noexcept;
// Checks that `text` is a value of this kind; if not, the Error says what is expected.
Status check_value(Kind kind, std::string_view text);

using config::parse_bytes;
using config::parse_count;
using config::parse_duration;
Result<agent::Token> parse_token(std::string_view text);
// Returns the envelope's lifetime code for the shortest lifetime that is at least as long as
// requested; 0: no limit.
Result<std::uint8_t> lifetime_code(std::chrono::nanoseconds lifetime);

// Returns the values that a kind allows, for completion and help; empty: any value.
std::span<const std::string_view> choices(Kind kind) noexcept;

// Returns at most three elements of `known` that are similar to `text`, the most similar first.
std::vector<std::string_view> nearest(std::string_view text,
                                      std::span<const std::string_view> known);
// Returns " Did you mean 'a' or 'b'?"; empty if there is no similar name.
std::string did_you_mean(std::string_view text, std::span<const std::string_view> known);

}  // namespace sluice::cli
