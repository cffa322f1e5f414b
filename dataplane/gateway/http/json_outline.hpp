// Follows the brackets and strings of one streamed JSON object or array, in constant memory. This
// detects other text, a second document and truncation, but not every syntax error. Use it from one
// thread only.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

namespace sluice::gateway {

class JsonOutline {
 public:
  void add(std::string_view chunk) noexcept {
    for (const char c : chunk) {
      if (is_broken_) return;
      if (!is_in_string_) {
        add_token(c);
      } else if (!std::exchange(is_escaped_, false)) {
        is_escaped_ = c == '\\';
        is_in_string_ = c != '"';
      }
    }
  }
  // Returns whether a document has begun, and has neither ended nor proved invalid.
  bool is_open() const noexcept { return !is_broken_ && depth_ != 0; }
  bool is_complete() const noexcept { return !is_broken_ && has_ended_; }

 private:
  void add_token(char c) noexcept {
    if (c == ' ' || c == '\n' || c == '\r' || c == '\t') return;
    if (!has_ended_ && (c == '{' || c == '[')) {
      ++depth_;
    } else if (depth_ != 0 && (c == '}' || c == ']')) {
      has_ended_ = --depth_ == 0;
    } else {
      is_in_string_ = c == '"';
      is_broken_ = depth_ == 0 || !std::string_view("\",:0123456789.-+Etruefalsn").contains(c);
    }
  }

  std::size_t depth_ = 0;
  bool is_in_string_ = false;
  bool is_escaped_ = false;
  bool has_ended_ = false;
  bool is_broken_ = false;  // The text cannot be a single JSON object or array.
};

}  // namespace sluice::gateway
