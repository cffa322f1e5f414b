// Finds characters that make a text look like another one: bidirectional controls, which reorder
// the rest of a line, and spaces that are not U+0020. Such a text is valid, so these functions are
// only for what people read. Any thread; no state.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "sluice/base/text.hpp"

namespace sluice {

namespace misleading_text {

// Replaces the embeddings, overrides and isolates of Unicode Standard Annex #9: U+202A to U+202E
// and U+2066 to U+2069. Right-to-left letters and the marks U+200E and U+200F remain, because they
// cannot reverse other letters.
inline std::string replace_bidi_controls(std::string text, bool with_escapes) {
  for (auto at = text.find('\xe2'); at != std::string::npos && at + 2 < text.size();
       at = text.find('\xe2', at + 1)) {
    const auto last = static_cast<unsigned char>(text[at + 2]);
    const bool embeds = text[at + 1] == '\x80' && last >= 0xaa && last <= 0xae;
    const bool isolates = text[at + 1] == '\x81' && last >= 0xa6 && last <= 0xa9;
    if (!embeds && !isolates) continue;
    const std::string escape = std::string(embeds ? "\\u202" : "\\u206") + "6789abcde"[last - 0xa6];
    text.replace(at, 3, with_escapes ? escape : "?");
  }
  return text;
}

}  // namespace misleading_text

// Replaces each bidirectional control by '?'.
inline std::string without_bidi_controls(std::string text) {
  return misleading_text::replace_bidi_controls(std::move(text), false);
}

// Writes each bidirectional control as an escape sequence, which keeps the meaning of JSON.
inline std::string with_escaped_bidi_controls(std::string text) {
  return misleading_text::replace_bidi_controls(std::move(text), true);
}

inline bool has_foreign_blank(std::string_view text) noexcept {
  for (std::size_t at = 0; at < text.size(); ++at)
    if (static_cast<unsigned char>(text[at]) >= 0xc2 && foreign_blank(text.substr(at)) != 0)
      return true;
  return false;
}

// Follows the text in a warning.
inline constexpr std::string_view kHasForeignBlank =
    "contains a non-breaking or other unusual space, which does not match an ordinary one";

}  // namespace sluice
