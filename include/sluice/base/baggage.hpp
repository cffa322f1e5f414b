// Encodes and parses a call's metadata, which is W3C Baggage without properties, as in
// "request=7,city=K%C3%B6ln". Keys are HTTP tokens, and values are UTF-8 without zero bytes. Errors
// never repeat the input, because metadata must not reach a log. A plain value; any thread.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice {

// A map that keeps the order of its entries, and is always valid and within the limits.
class Baggage {
 public:
  static constexpr std::size_t kMaxEntries = 64;
  static constexpr std::size_t kMaxBytes = 8192;  // This limits the encoded text.

  struct Entry {
    std::string key;
    std::string value;  // It is not encoded.

    bool operator==(const Entry&) const = default;
  };

  // Rejects properties, repeated keys, empty entries and text beyond the limits. Spaces and tabs
  // around keys and values are ignored.
  static Result<Baggage> parse(std::string_view text) {
    if (text.size() > kMaxBytes) return too_large();
    Baggage all;
    if (trimmed(text).empty()) return all;
    for (std::size_t at = 0; at <= text.size();) {
      const std::size_t end = std::min(text.find(',', at), text.size());
      if (auto ok = all.add_encoded(text.substr(at, end - at)); !ok)
        return fail(ok.error(), "metadata entry " + std::to_string(all.entries_.size() + 1));
      at = end + 1;
    }
    return all;
  }

  // Parses one "KEY=VALUE", or returns nullopt if it is malformed or has properties.
  static std::optional<Entry> parse_entry(std::string_view text) {
    const std::size_t equals = text.find('=');
    if (equals == std::string_view::npos) return std::nullopt;
    const std::string_view key = trimmed(text.substr(0, equals));
    auto value = decoded(trimmed(text.substr(equals + 1)));
    if (!is_valid_key(key) || !value || !is_valid_value(*value)) return std::nullopt;
    return Entry{std::string(key), std::move(*value)};
  }

  static bool is_valid_key(std::string_view key) noexcept {
    return !key.empty() && std::ranges::all_of(key, [](char c) {
      return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
             std::string_view("!#$%&'*+-.^_`|~").contains(c);
    });
  }
  static bool is_valid_value(std::string_view value) noexcept {
    return !value.contains('\0') && find_bad_utf8(value) == value.size();
  }

  // Adds an entry, or replaces the value of its key. After an error, nothing has changed.
  Status set(std::string_view key, std::string_view value) {
    if (!is_valid_key(key)) {
      return fail(ErrorCode::kInvalidArgument,
                  "a metadata key must consist of ASCII letters, digits and the characters "
                  "!#$%&'*+-.^_`|~");
    }
    if (!is_valid_value(value)) {
      return fail(ErrorCode::kInvalidArgument,
                  "a metadata value must be UTF-8 text without zero bytes");
    }
    if (find(key) == nullptr) return append({std::string(key), std::string(value)});
    Baggage changed;
    for (const Entry& entry : entries_) {
      auto ok = changed.append(entry.key == key ? Entry{entry.key, std::string(value)} : entry);
      if (!ok) return ok;
    }
    *this = std::move(changed);
    return {};
  }

  // Returns the value of the key, or null. Keys are case-sensitive.
  const std::string* find(std::string_view key) const noexcept {
    const auto found = std::ranges::find(entries_, key, &Entry::key);
    return found == entries_.end() ? nullptr : &found->value;
  }
  const std::vector<Entry>& entries() const noexcept { return entries_; }
  bool empty() const noexcept { return entries_.empty(); }
  // Returns the shortest encoding, which is printable ASCII and safe as the value of a header.
  const std::string& text() const noexcept { return text_; }

  bool operator==(const Baggage&) const = default;

 private:
  static std::unexpected<Error> too_large() {
    return fail(ErrorCode::kInvalidArgument,
                "metadata can have at most 64 entries, and 8192 bytes when it is encoded");
  }

  static std::string_view trimmed(std::string_view text) noexcept {
    const std::size_t first = text.find_first_not_of(" \t");
    if (first == std::string_view::npos) return {};
    return text.substr(first, text.find_last_not_of(" \t") + 1 - first);
  }

  // These are the baggage-octets of the specification, except for the percent sign.
  static bool is_literal(char c) noexcept {
    return c > ' ' && c <= '~' && c != '"' && c != '%' && c != ',' && c != ';' && c != '\\';
  }

  static std::optional<std::string> decoded(std::string_view text) {
    std::string value;
    value.reserve(text.size());
    for (std::size_t at = 0; at < text.size(); ++at) {
      if (is_literal(text[at])) {
        value += text[at];
        continue;
      }
      if (text[at] != '%' || text.size() - at < 3) return std::nullopt;
      const char* digits = &text[at + 1];
      std::uint8_t byte = 0;
      if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return std::nullopt;
      value += static_cast<char>(byte);
      at += 2;
    }
    return value;
  }

  Status add_encoded(std::string_view text) {
    auto entry = parse_entry(text);
    if (!entry) {
      return fail(ErrorCode::kInvalidArgument,
                  "expected KEY=VALUE as in W3C Baggage, without properties; percent-encode the "
                  "UTF-8 value, with %2C for a comma and %20 for a space");
    }
    if (find(entry->key) != nullptr)
      return fail(ErrorCode::kInvalidArgument, "an earlier entry has the same key");
    return append(std::move(*entry));
  }

  Status append(Entry entry) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    if (entries_.size() == kMaxEntries || entry.key.size() + entry.value.size() > kMaxBytes)
      return too_large();
    std::string added = (empty() ? "" : ",") + entry.key + '=';
    for (const char c : entry.value) {
      const auto byte = static_cast<unsigned char>(c);
      if (is_literal(c)) {
        added += c;
      } else {
        added += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
      }
    }
    if (text_.size() + added.size() > kMaxBytes) return too_large();
    text_ += added;
    entries_.push_back(std::move(entry));
    return {};
  }

  std::vector<Entry> entries_;
  std::string text_;
};

}  // namespace sluice
