// Makes the text of a file uniform, however an editor or spreadsheet saved it, and finds the values
// in its lines. text_file.hpp reads files with these functions. Also the small helpers to split and
// compare text, and to show bytes. Any thread; no state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sluice {

namespace text_detail {

inline void append_utf8(std::string& out, std::uint32_t c) {
  const auto add = [&](std::uint32_t byte) { out.push_back(static_cast<char>(byte)); };
  const auto follow = [&](unsigned shift) { add(0x80 | (c >> shift & 0x3f)); };
  if (c < 0x80) return add(c);
  if (c < 0x800) {
    add(0xc0 | c >> 6);
  } else {
    if (c < 0x10000) {
      add(0xe0 | c >> 12);
    } else {
      add(0xf0 | c >> 18);
      follow(12);
    }
    follow(6);
  }
  follow(0);
}

}  // namespace text_detail

struct Encoding {
  std::size_t unit_bytes = 1;  // UTF-8, UTF-16 or UTF-32
  bool is_big_endian = false;
  std::size_t mark_bytes = 0;  // of the byte order mark
};

// Finds the encoding as in YAML 1.2 (section 5.2): by the byte order mark, or by zero bytes beside
// the first character, which is always ASCII in our files.
inline Encoding encoding_of(std::string_view start) noexcept {
  using std::string_view_literals::operator""sv;
  if (start.starts_with("\xef\xbb\xbf")) return {1, false, 3};
  if (start.starts_with("\xff\xfe\0\0"sv)) return {4, false, 4};
  if (start.starts_with("\0\0\xfe\xff"sv)) return {4, true, 4};
  if (start.starts_with("\xff\xfe")) return {2, false, 2};
  if (start.starts_with("\xfe\xff")) return {2, true, 2};
  if (start.size() >= 4 && start.substr(1, 2) == "\0\0"sv && (start[0] == 0) != (start[3] == 0))
    return {4, start[0] == 0, 0};
  if (start.size() >= 2 && (start[0] == 0) != (start[1] == 0)) return {2, start[0] == 0, 0};
  return {};
}

// Appends the characters of `bytes`, and returns how many bytes that has used; unless `is_end`, the
// start of a character is left. Half of a surrogate pair (RFC 2781) becomes U+FFFD.
inline std::size_t append_as_utf8(std::string& out, std::string_view bytes, Encoding encoding,
                                  bool is_end) {
  const std::size_t step = encoding.unit_bytes;
  if (step == 1) {
    out += bytes;
    return bytes.size();
  }
  const auto unit = [&](std::size_t at) {
    std::uint32_t value = 0;
    for (std::size_t i = 0; i < step; ++i) {
      const char byte = bytes[at + (encoding.is_big_endian ? i : step - 1 - i)];
      value = value << 8 | static_cast<unsigned char>(byte);
    }
    return value;
  };
  std::size_t at = 0;
  for (; at + step <= bytes.size(); at += step) {
    std::uint32_t c = unit(at);
    if (step == 2 && c >= 0xd800 && c < 0xdc00) {
      const bool has_next = at + 4 <= bytes.size();
      if (!has_next && !is_end) break;
      if (const std::uint32_t low = has_next ? unit(at + 2) : 0; low >= 0xdc00 && low <= 0xdfff) {
        c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
        at += step;
      }
    }
    const bool is_character = c < 0xd800 || (c > 0xdfff && c <= 0x10ffff);
    text_detail::append_utf8(out, is_character ? c : 0xfffd);
  }
  return at;
}

// Makes LF of each CR from this position on that ends a line by itself.
inline void replace_lone_cr(std::string& text, std::size_t from = 0) noexcept {
  for (auto at = text.find('\r', from); at != std::string::npos; at = text.find('\r', at + 1))
    if (text[at + 1] != '\n') text[at] = '\n';
}

// Returns a whole text in UTF-8 without a byte order mark. Lines end with LF or with CR LF.
inline std::string to_utf8(std::string text) {
  const Encoding encoding = encoding_of(text);
  text.erase(0, encoding.mark_bytes);
  const bool fits = encoding.mark_bytes != 0 || text.size() % encoding.unit_bytes == 0;
  if (encoding.unit_bytes != 1 && fits) {
    const std::string bytes = std::exchange(text, {});
    append_as_utf8(text, bytes, encoding, true);
  }
  replace_lone_cr(text);
  return text;
}

// If `text` begins with a character that looks like a space but is another one, such as the
// non-breaking space (U+00A0) that is copied from web pages, returns its length in bytes; otherwise
// 0.
inline std::size_t foreign_blank(std::string_view text) noexcept {
  if (text.starts_with("\xc2\xa0")) return 2;
  // U+2000 to U+200B, U+202F, U+205F, U+3000, U+FEFF.
  if (text.starts_with("\xe2\x80") && text.size() > 2) {
    const auto last = static_cast<unsigned char>(text[2]);
    return last <= 0x8b || last == 0xaf ? 3 : 0;
  }
  return text.starts_with("\xe2\x81\x9f") || text.starts_with("\xe3\x80\x80") ||
                 text.starts_with("\xef\xbb\xbf")
             ? 3
             : 0;
}

// Replaces such characters with spaces, one for each byte, so that all columns keep their
// positions. For texts in which only ASCII characters have a meaning.
inline std::string with_plain_blanks(std::string text) {
  const auto is_foreign = [](char c) { return static_cast<signed char>(c) < 0; };
  for (auto at = std::ranges::find_if(text, is_foreign); at != text.end();
       at = std::find_if(at, text.end(), is_foreign)) {
    const std::size_t bytes = foreign_blank({at, text.end()});
    std::fill_n(at, bytes, ' ');
    at += static_cast<std::ptrdiff_t>(std::max<std::size_t>(bytes, 1));
  }
  return text;
}

// Returns the text without leading and trailing spaces and line ends.
inline std::string_view trimmed(std::string_view text) noexcept {
  constexpr std::string_view kBlanks = " \t\r\n";
  const auto first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

// Removes the part before the next `separator` from the text, with the separator, and returns that
// part. Without a separator, it is the whole text.
constexpr std::string_view cut(std::string_view& text, char separator) noexcept {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

// These three know only the letters of ASCII, whatever the locale is.
constexpr char ascii_lower(char c) noexcept {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
inline std::string lower_case(std::string_view text) {
  std::string lower(text);
  std::ranges::transform(lower, lower.begin(), ascii_lower);
  return lower;
}
constexpr bool equal_ignoring_case(std::string_view a, std::string_view b) noexcept {
  return std::ranges::equal(a, b, {}, ascii_lower, ascii_lower);
}

// Returns two lower-case hexadecimal digits for each byte.
inline std::string hex_of(std::span<const std::uint8_t> bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  text.reserve(2 * bytes.size());
  for (const std::uint8_t byte : bytes)
    text += {kDigits[byte >> 4], kDigits[byte & 15]};
  return text;
}
inline std::string hex_of(std::string_view bytes) {
  return hex_of(std::span(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()));
}

// Returns a line without spaces around it and without its comment, which begins with a '#' at the
// start or behind a space.
inline std::string_view without_comment(std::string_view line) noexcept {
  std::size_t at = line.find('#');
  while (at != std::string_view::npos && at != 0 && line[at - 1] != ' ' && line[at - 1] != '\t')
    at = line.find('#', at + 1);
  return trimmed(line.substr(0, at));
}

struct ValueLine {
  std::size_t number;  // from 1
  std::string text;
};

// Returns the lines that have more than a comment, each as without_comment() does.
inline std::vector<ValueLine> value_lines(std::string text) {
  text = with_plain_blanks(std::move(text));
  std::vector<ValueLine> lines;
  for (std::size_t at = 0, number = 1; at < text.size(); ++number) {
    const std::size_t end = std::min(text.find('\n', at), text.size());
    const auto line = without_comment(std::string_view(text).substr(at, end - at));
    if (!line.empty()) lines.push_back({number, std::string(line)});
    at = end + 1;
  }
  return lines;
}

}  // namespace sluice
