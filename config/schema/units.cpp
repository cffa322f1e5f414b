#include "config/schema/units.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <optional>
#include <span>

#include "sluice/base/parse_number.hpp"

namespace sluice::config {
namespace {

std::unexpected<Error> is_not(std::string_view text, std::string_view expected) {
  return fail(ErrorCode::kInvalidArgument, fmt::format("'{}' is not {}", text, expected));
}

// Splits a text such as "1.5M" into number and unit; nullopt if it does not begin with a number.
struct Scaled {
  double number = 0;
  std::string_view unit;
};

std::optional<Scaled> scaled(std::string_view text) {
  Scaled s;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), s.number, std::chars_format::fixed);
  if (error != std::errc{} || !std::isfinite(s.number) || s.number < 0 || text.starts_with('-')) {
    return std::nullopt;
  }
  s.unit = {end, static_cast<std::size_t>(text.data() + text.size() - end)};
  return s;
}

struct Unit {
  std::string_view name;
  double factor;
};
constexpr Unit kCounts[] = {{"", 1}, {"k", 1e3}, {"K", 1e3}, {"M", 1e6}, {"G", 1e9}};
constexpr Unit kBytes[] = {{"", 1},         {"K", 0x1p10},   {"M", 0x1p20},
                           {"G", 0x1p30},   {"T", 0x1p40},   {"KiB", 0x1p10},
                           {"MiB", 0x1p20}, {"GiB", 0x1p30}, {"TiB", 0x1p40}};
constexpr Unit kTimes[] = {{"", 1e9},   {"s", 1e9},    {"ms", 1e6},   {"us", 1e3},   {"ns", 1.0},
                           {"m", 60e9}, {"min", 60e9}, {"h", 3600e9}, {"d", 86400e9}};

std::optional<double> in_units(std::string_view text, std::span<const Unit> units) {
  const auto s = scaled(text);
  if (!s) return std::nullopt;
  const auto unit = std::ranges::find(units, s->unit, &Unit::name);
  if (unit == units.end()) return std::nullopt;
  const double value = s->number * unit->factor;
  return value < 9e18 ? std::optional(value) : std::nullopt;
}

bool has_unit(std::string_view text) {
  return !text.empty() && std::isdigit(static_cast<unsigned char>(text[0])) != 0 &&
         std::isalpha(static_cast<unsigned char>(text.back())) != 0;
}

}  // namespace

Result<std::uint64_t> parse_count(std::string_view text) {
  if (const auto whole = parse_number<std::uint64_t>(text)) return *whole;  // A double may round.
  const auto value = in_units(text, kCounts);
  // A decimal such as 4.1 has no exact binary form.
  if (!value || std::abs(*value - std::round(*value)) > *value * 1e-15)
    return is_not(text, "a number such as 1000, 10k or 2M");
  return static_cast<std::uint64_t>(std::round(*value));
}

Result<std::uint64_t> parse_bytes(std::string_view text) {
  const auto value = in_units(text, kBytes);
  if (!value) return is_not(text, "a size such as 512M, 24G or 1T");
  return static_cast<std::uint64_t>(*value);
}

Result<std::chrono::nanoseconds> parse_duration(std::string_view text) {
  const auto value = in_units(text, kTimes);
  if (!value) return is_not(text, "a time such as 2, 2s, 500ms or 1.5m");
  return std::chrono::nanoseconds(std::llround(*value));
}

std::string_view unit_hint(std::string_view unit, const std::string& text) {
  if (!has_unit(text) || in_unit(unit, text) != text) return {};
  if (unit.starts_with("MiB")) return "; the units are M, G and T, as in 25G";
  if (unit == "s" || unit == "ms" || unit == "us")
    return "; the units are us, ms, s, m, h and d, as in 90m";
  return {};
}

std::string in_unit(std::string_view unit, const std::string& text) {
  if (!has_unit(text)) return text;
  const auto whole = [&](std::uint64_t value, std::uint64_t step) {
    return value % step == 0 ? std::to_string(value / step) : text;
  };
  const auto time = [&](std::uint64_t step) {
    const auto duration = parse_duration(text);
    return duration ? whole(static_cast<std::uint64_t>(duration->count()), step) : text;
  };
  if (unit == "s") return time(1'000'000'000);
  if (unit == "ms") return time(1'000'000);
  if (unit == "us") return time(1'000);
  if (unit.starts_with("MiB")) {
    const auto bytes = parse_bytes(text);
    return bytes ? whole(*bytes, 1 << 20) : text;
  }
  const auto count = parse_count(text);
  return count ? whole(*count, unit == "Mbit/s" ? 1'000'000 : 1) : text;
}

}  // namespace sluice::config
