// Numbers with units, as they are written in configuration files and on the command line.
// Any thread; no state.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "sluice/base/result.hpp"

namespace sluice::config {

// Parses a count such as 1500, 10k, 2.5M or 1G; suffixes are powers of 1000. The result must be a
// whole number and not negative.
Result<std::uint64_t> parse_count(std::string_view text);
// Parses a size such as 4096, 512M, 1.5G, 2T or 2TiB; suffixes are powers of 1024.
Result<std::uint64_t> parse_bytes(std::string_view text);
// Parses a duration such as 2s, 500ms, 100us, 1.5m, 1h or 7d; a number without a unit means
// seconds.
Result<std::chrono::nanoseconds> parse_duration(std::string_view text);

// Converts 2s, 512M or 10k to a whole number of a key's unit. Returns other texts unchanged.
std::string in_unit(std::string_view unit, const std::string& text);
// Returns the end of an error message for a text whose unit does not fit, or else an empty text.
std::string_view unit_hint(std::string_view unit, const std::string& text);

}  // namespace sluice::config
