// Converts the context of a distributed trace between the W3C headers `traceparent` and
// `tracestate`, and the options that carry it in a message. An invalid context is omitted, and is
// never an error. Any thread may use this file.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sluice/base/text.hpp"
#include "sluice/wire/options.hpp"

namespace sluice {

// Holds a valid `tracestate` of bounded length. Copies share the text.
class TraceState {
 public:
  // This is the space that the longest header has left beside a seal and a trace option.
  static constexpr std::size_t kMaxBytes = 110;

  TraceState() = default;
  // Skips invalid and oversized entries, and then drops entries from the end until the rest fits.
  explicit TraceState(std::string_view list) {
    std::string kept;  // lint: allow string: routers never parse a trace context
    while (!list.empty()) {
      std::string_view entry = cut(list, ',');
      entry.remove_prefix(std::min(entry.find_first_not_of(" \t"), entry.size()));
      entry = entry.substr(0, entry.find_last_not_of(" \t") + 1);
      if (entry.size() > kMaxBytes || !is_entry(entry)) continue;
      if (!kept.empty() && kept.size() + 1 + entry.size() > kMaxBytes) break;
      kept.append(kept.empty() ? "" : ",").append(entry);
    }
    // lint: allow allocation: routers never parse a trace context
    if (!kept.empty()) text_ = std::make_shared<decltype(kept)>(std::move(kept));
  }

  const char* c_str() const noexcept { return text_ ? text_->c_str() : ""; }
  std::string_view text() const noexcept { return c_str(); }
  bool operator==(const TraceState& other) const noexcept { return text() == other.text(); }

 private:
  static bool is_entry(std::string_view rest) noexcept {
    const std::string_view key = cut(rest, '=');
    return !key.empty() && !rest.empty() && key.find_first_of("_-*/@") != 0 &&
           key.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-*/@") ==
               std::string_view::npos &&
           std::ranges::all_of(rest, [](char c) { return c >= ' ' && c <= '~' && c != '='; });
  }

  std::shared_ptr<const std::string> text_;  // lint: allow string: routers never hold one
};

struct TraceContext {
  // These two are the bits of `flags` that W3C defines.
  static constexpr std::uint8_t kSampled = 1;
  static constexpr std::uint8_t kRandomId = 2;

  std::array<std::uint8_t, 16> trace_id{};
  std::array<std::uint8_t, 8> parent_id{};  // This is the id of the sender's span.
  std::uint8_t flags = 0;
  TraceState state = {};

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
inline std::optional<TraceContext> parse_traceparent(std::string_view text,
                                                     std::string_view tracestate = {}) {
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
  context.state = TraceState(tracestate);
  return context;
}

// Returns the `traceparent` as a zero-terminated text.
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

// The option kTraceState consists of its kind, its length, the text, and zeros as padding.
inline constexpr std::size_t kTraceStateOffset = 2;
static_assert(kEnvelopeBytes + sizeof(SealOption) + sizeof(TraceOption) + kTraceStateOffset +
                  TraceState::kMaxBytes ==
              15 * kHeaderUnitBytes);

// Returns the size of the options that fit into `room`. The state is omitted first.
inline std::uint32_t trace_option_bytes(const TraceContext& context,
                                        std::size_t room = SIZE_MAX) noexcept {
  const std::size_t text = context.state.text().size();
  const std::size_t units = text == 0 ? 0 : (kTraceStateOffset + text - 1) / kHeaderUnitBytes + 1;
  const std::size_t both = sizeof(TraceOption) + units * kHeaderUnitBytes;
  if (both <= room) return static_cast<std::uint32_t>(both);
  return sizeof(TraceOption) <= room ? sizeof(TraceOption) : 0;
}

// The size of `to` must be a result of trace_option_bytes() other than 0.
inline void write_trace_options(std::span<std::byte> to, const TraceContext& context) noexcept {
  store(to.data(), option_of(context));
  const std::span<std::byte> state = to.subspan(sizeof(TraceOption));
  if (state.empty()) return;
  std::ranges::fill(state, std::byte{0});
  state[0] = static_cast<std::byte>(OptionKind::kTraceState);
  state[1] = static_cast<std::byte>(state.size() / kHeaderUnitBytes);
  std::memcpy(&state[kTraceStateOffset], context.state.c_str(), context.state.text().size());
}

// `header` is the envelope with its options. A later release may make the option longer.
inline std::optional<TraceContext> find_trace(std::span<const std::byte> header) {
  const std::span<const std::byte> bytes = find_option(header, OptionKind::kTrace);
  if (bytes.size() < sizeof(TraceOption)) return std::nullopt;
  const auto option = load<TraceOption>(bytes.data());
  TraceContext context{option.trace_id, option.parent_id, option.flags};
  if (!context.is_valid()) return std::nullopt;
  if (const auto state = find_option(header, OptionKind::kTraceState); !state.empty()) {
    std::string_view padded(reinterpret_cast<const char*>(state.data()), state.size());
    padded.remove_prefix(kTraceStateOffset);
    context.state = TraceState(cut(padded, '\0'));
  }
  return context;
}

}  // namespace sluice
