// Reads a JSON object (RFC 8259) as a list of fields and values, in the form that selector.hpp
// describes: {"order": {"customer": 4711.0}} is order.customer = "4711". Each element of a list is
// a value of its own. Numbers are never rounded. A byte order mark is skipped. An error names the
// line and the column. Any thread; the text must outlive the reader.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "sluice/base/selector.hpp"
#include "sluice/base/text.hpp"

namespace sluice {

// `take(field, value)` is called for each value: std::string_view, std::string&&.
template <class Take>
class JsonFields {
 public:
  JsonFields(std::string_view text, Take take) : text_(text), take_(std::move(take)) {
    if (text_.starts_with("\xef\xbb\xbf")) at_ = 3;
  }

  Status read() {
    skip_blanks();
    const bool good = peek() == '{' ? read_value(0) : stop("a record must be a JSON object: {");
    if (good) {
      skip_blanks();
      if (at_ != text_.size()) stop("nothing may follow the object");
    }
    if (error_.empty()) return {};
    return fail(ErrorCode::kInvalidArgument, where() + ": " + error_);
  }
  // After a failure, these return its cause and its offset in the text.
  const std::string& problem() const noexcept { return error_; }
  std::size_t offset() const noexcept { return at_; }

 private:
  static constexpr unsigned kMaxDepth = 64;

  char peek() const noexcept { return at_ < text_.size() ? text_[at_] : '\0'; }
  void skip_blanks() noexcept {
    while (at_ < text_.size() && std::string_view(" \t\r\n").contains(text_[at_]))
      ++at_;
  }
  bool stop(std::string_view why) {
    if (error_.empty()) error_ = at_ < text_.size() ? why : "the text ends too early";
    return false;
  }
  std::string where() const {
    const std::string_view before = text_.substr(0, at_);
    const auto lines = std::ranges::count(before, '\n');
    const std::size_t line = before.rfind('\n') + 1;  // 0 if there is none
    return "line " + std::to_string(lines + 1) + ", column " + std::to_string(at_ - line + 1);
  }

  bool read_value(unsigned depth) {
    if (depth > kMaxDepth) return stop("objects and lists are nested more than 64 deep");
    switch (peek()) {
      case '{':
        return read_members(depth, '}');
      case '[':
        return read_members(depth, ']');
      case '"': {
        std::string text;
        if (!read_string(text)) return false;
        take_(std::string_view(field_), std::move(text));
        return true;
      }
      case 't':
        return read_word("true", true);
      case 'f':
        return read_word("false", true);
      case 'n':
        return read_word("null", false);
      default:
        return read_number();
    }
  }

  // Reads the members of an object or the elements of a list.
  bool read_members(unsigned depth, char end) {
    ++at_;
    skip_blanks();
    if (peek() == end) return ++at_, true;
    for (;;) {
      skip_blanks();
      const std::size_t before = field_.size();
      if (end == '}' && !read_name()) return false;
      if (!read_value(depth + 1)) return false;
      field_.resize(before);
      skip_blanks();
      const char next = peek();
      if (next != ',' && next != end) return stop("expected ',' or the end of the object or list");
      ++at_;
      if (next == end) return true;
    }
  }

  bool read_name() {
    std::string name;
    if (peek() != '"') return stop("expected the name of a field in quotes");
    if (!read_string(name)) return false;
    if (!field_.empty()) field_ += '.';
    field_ += name;
    skip_blanks();
    if (peek() != ':') return stop("expected ':'");
    ++at_;
    skip_blanks();
    return true;
  }

  bool read_word(std::string_view word, bool is_value) {
    if (!text_.substr(at_).starts_with(word)) return stop("expected a value");
    at_ += word.size();
    if (is_value) take_(std::string_view(field_), std::string(word));
    return true;
  }

  bool read_number() {
    const std::size_t end = std::min(text_.find_first_not_of("0123456789+-.eE", at_), text_.size());
    const std::string_view number = text_.substr(at_, end - at_);
    if (!is_number(number)) return stop("expected a value; text must be in quotes");
    at_ = end;
    take_(std::string_view(field_), number_text(number));
    return true;
  }

  bool read_string(std::string& out) {
    for (++at_; at_ < text_.size();) {
      const std::size_t end = std::min(text_.find_first_of("\"\\", at_), text_.size());
      const std::string_view plain = text_.substr(at_, end - at_);
      const auto is_control = [](char c) { return static_cast<unsigned char>(c) < 0x20; };
      const auto control =
          static_cast<std::size_t>(std::ranges::find_if(plain, is_control) - plain.begin());
      if (const std::size_t bad = std::min(control, find_bad_utf8(plain)); bad != plain.size()) {
        at_ += bad;
        return stop(bad == control ? "a line break or tab in a string must be written as \\n or \\t"
                                   : "this byte is not valid UTF-8");
      }
      out += plain;
      at_ = end;
      if (peek() == '"') return ++at_, true;
      if (at_ < text_.size() && !read_escape(out)) return false;
    }
    return stop("the string has no closing quote");
  }

  bool read_escape(std::string& out) {
    static constexpr std::string_view kNames = "\"\\/bfnrt";
    static constexpr std::string_view kMeanings = "\"\\/\b\f\n\r\t";
    const char name = at_ + 1 < text_.size() ? text_[at_ + 1] : '\0';
    if (const std::size_t known = kNames.find(name); known != std::string_view::npos) {
      out += kMeanings[known];
      at_ += 2;
      return true;
    }
    std::uint32_t code = 0;
    if (name != 'u' || !read_unit(code)) return stop("this is not a valid escape sequence");
    if (code >= 0xd800 && code < 0xe000) {
      std::uint32_t low = 0;
      const bool is_pair = code < 0xdc00 && read_unit(low) && low >= 0xdc00 && low < 0xe000;
      if (!is_pair) return stop("this escape sequence is only half of a surrogate pair");
      code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    text_detail::append_utf8(out, code);
    return true;
  }

  // Reads "\uXXXX".
  bool read_unit(std::uint32_t& code) {
    if (!text_.substr(at_).starts_with("\\u") || text_.size() - at_ < 6) return false;
    code = 0;
    for (const char c : text_.substr(at_ + 2, 4)) {
      const std::size_t digit = std::string_view("0123456789abcdefABCDEF").find(c);
      if (digit == std::string_view::npos) return false;
      code = code << 4 | static_cast<std::uint32_t>(digit < 16 ? digit : digit - 6);
    }
    at_ += 6;
    return true;
  }

  std::string_view text_;
  Take take_;
  std::size_t at_ = 0;
  std::string field_;  // the names that lead to the present value
  std::string error_;
};

}  // namespace sluice
