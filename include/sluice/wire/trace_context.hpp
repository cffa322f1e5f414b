// The context of a distributed trace: as the text `traceparent` of W3C Trace Context, and as the
// option that carries it in a message. An invalid one is left out, and is never an error. Plain
// values; any thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "sluice/wire/options.hpp"

namespace sluice {

struct TraceContext {
  static constexpr std::uint8_t kSampled = 1;  // a bit of `flags`

  std::array<std::uint8_t, 16> trace_id{};
  std::array<std::uint8_t, 8> parent_id{};  // the sender's span
  std::uint8_t flags = 0;

  bool is_valid() const noexcept {
    return trace_id != decltype(trace_id){} && parent_id != decltype(parent_id){};
  }
  bool is_sampled() const noexcept { return (flags & kSampled) != 0; }
  friend bool operator==(const TraceContext&, const TraceContext&) = default;
};

inline constexpr std::size_t kTraceparentBytes = 55;

namespace trace_detail {

inline constexpr std::string_view kDigits = "0123456789abcdef";

// Removes the digits for `bytes` from the text, and the dash behind them unless the text ends.
inline bool take_field(std::string_view& text, std::span<std::uint8_t> bytes) noexcept {
  if (text.size() < 2 * bytes.size()) return false;
  for (std::uint8_t& byte : bytes) {
    const std::size_t high = kDigits.find(text[0]);
    const std::size_t low = kDigits.find(text[1]);
    if (high == std::string_view::npos || low == std::string_view::npos) return false;
    byte = static_cast<std::uint8_t>(high << 4 | low);
    text.remove_prefix(2);
  }
  if (text.empty()) return true;
  if (text.front() != '-') return false;
  text.remove_prefix(1);
  return true;
}

}  // namespace trace_detail

// Blanks around the text are ignored. Of a later version than 00, the fields of 00 are read.
inline std::optional<TraceContext> parse_traceparent(std::string_view text) noexcept {
  using trace_detail::take_field;
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  text = text.substr(0, text.find_last_not_of(" \t") + 1);
  const bool is_longer = text.size() > kTraceparentBytes;
  std::uint8_t version = 0;
  TraceContext context;
  if (!take_field(text, {&version, 1}) || !take_field(text, context.trace_id) ||
      !take_field(text, context.parent_id) || !take_field(text, {&context.flags, 1}) ||
      version == 0xff || (version == 0 && is_longer) || !context.is_valid()) {
    return std::nullopt;
  }
  return context;
}

// Returns the text with a zero byte behind it.
inline std::array<char, kTraceparentBytes + 1> traceparent_chars(
    const TraceContext& context) noexcept {
  std::array<char, kTraceparentBytes + 1> text{'0', '0'};
  std::size_t at = 2;
  const auto add = [&](std::span<const std::uint8_t> bytes) {
    text[at++] = '-';
    for (const std::uint8_t byte : bytes) {
      text[at++] = trace_detail::kDigits[byte / 16U];
      text[at++] = trace_detail::kDigits[byte % 16U];
    }
  };
  add(context.trace_id);
  add(context.parent_id);
  add({&context.flags, 1});
  return text;
}

struct TraceOption {
  OptionKind kind = OptionKind::kTrace;
  std::uint8_t units = 2;
  std::uint8_t flags = 0;
  std::array<std::uint8_t, 5> zero{};
  std::array<std::uint8_t, 16> trace_id{};
  std::array<std::uint8_t, 8> parent_id{};
};
static_assert(sizeof(TraceOption) == 2 * kHeaderUnitBytes && alignof(TraceOption) == 1);

inline TraceOption option_of(const TraceContext& context) noexcept {
  return {.flags = context.flags, .trace_id = context.trace_id, .parent_id = context.parent_id};
}

// `header`: envelope and options. A later release may make the option longer.
inline std::optional<TraceContext> find_trace(std::span<const std::byte> header) noexcept {
  const std::span<const std::byte> bytes = find_option(header, OptionKind::kTrace);
  if (bytes.size() < sizeof(TraceOption)) return std::nullopt;
  const auto option = load<TraceOption>(bytes.data());
  const TraceContext context{option.trace_id, option.parent_id, option.flags};
  return context.is_valid() ? std::optional(context) : std::nullopt;
}

}  // namespace sluice
