// Writes JSON (RFC 8259): documents for the output of commands, and objects for protocols. Any text
// gives valid JSON: control characters are escaped, and bytes that are not UTF-8 become U+FFFD. The
// caller closes what it opens, and gives each member a key. One thread per writer.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/utf8.hpp"

namespace sluice {

namespace json_detail {

// `line_feed`: its escape. JSON has two, and users compare output that has either.
inline void append_quoted(std::string& out, std::string_view text, std::string_view line_feed) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  out += '"';
  std::size_t copied = 0;
  for (std::size_t at = 0; at < text.size();) {
    const char first = text[at];
    if (first >= ' ' && first <= '~' && first != '"' && first != '\\') {
      ++at;
      continue;
    }
    const std::size_t length = first_utf8(text.substr(at));
    if (length > 1 && !is_control(text.substr(at))) {
      at += length;
      continue;
    }
    out += text.substr(copied, at - copied);
    copied = at += length == 0 ? 1 : length;
    const auto last = static_cast<unsigned char>(text[at - 1]);
    if (length == 0) {
      out += "\xef\xbf\xbd";
    } else if (first == '\n') {
      out += line_feed;
    } else if (first == '"' || first == '\\') {
      out += {'\\', first};
    } else {
      out += {'\\', 'u', '0', '0', kDigits[last >> 4], kDigits[last & 15]};
    }
  }
  out.append(text.substr(copied)) += '"';
}

}  // namespace json_detail

// Returns the text in quotes, as JsonWriter::object() writes it.
inline std::string json_text(std::string_view text) {
  std::string quoted;
  quoted.reserve(text.size() + 2);
  json_detail::append_quoted(quoted, text, "\\n");
  return quoted;
}

// Returns an array of values that are JSON already.
inline std::string json_array(const std::vector<std::string>& values) {
  std::string array = "[";
  for (const std::string& value : values)
    array.append(array.size() > 1 ? "," : "").append(value);
  array += ']';
  return array;
}

class JsonWriter;

// A type is written as an object if argument-dependent lookup finds this function for it.
template <class T>
concept HasJsonFields = requires(JsonWriter& json, const T& item) { write_fields(json, item); };

class JsonWriter {
 public:
  // A document, which take() ends with a line feed. With `pretty` it has one value per line;
  // otherwise it is one line, for streams of objects.
  explicit JsonWriter(bool pretty = true) : form_(pretty ? Form::kIndented : Form::kLine) {}
  // One object without white space, for a protocol. It is open already, and take() closes it.
  static JsonWriter object() {
    JsonWriter json;
    json.form_ = Form::kObject;
    json.begin_object();
    return json;
  }

  JsonWriter& begin_object() { return open('{'); }
  JsonWriter& end_object() { return close('}'); }
  JsonWriter& begin_array() { return open('['); }
  JsonWriter& end_array() { return close(']'); }
  JsonWriter& key(std::string_view name) {
    value(name).text_ += ':';
    if (form_ == Form::kIndented) text_ += ' ';
    behind_ = Behind::kKey;
    return *this;
  }

  JsonWriter& value(std::string_view text) {
    begin_item();
    json_detail::append_quoted(text_, text, form_ == Form::kObject ? "\\n" : "\\u000a");
    return *this;
  }
  JsonWriter& value(const char* text) { return value(std::string_view(text)); }
  JsonWriter& value(const std::string& text) { return value(std::string_view(text)); }
  JsonWriter& value(bool truth) { return raw(truth ? "true" : "false"); }
  JsonWriter& value(std::uint64_t number) { return digits(number); }
  JsonWriter& value(std::uint32_t number) { return digits(number); }
  JsonWriter& value(std::int64_t number) { return digits(number); }
  JsonWriter& value(std::int32_t number) { return digits(number); }
  // Nine significant digits; null if it is infinite or not a number.
  JsonWriter& value(double number) {
    return __builtin_isfinite(number) ? digits(number, std::chars_format::general, 9) : null();
  }
  template <HasJsonFields T>
  JsonWriter& value(const T& item) {
    return begin_object().fields(item).end_object();
  }
  JsonWriter& null() { return raw("null"); }
  // A value that is JSON already.
  JsonWriter& raw(std::string_view json) {
    begin_item();
    text_ += json;
    return *this;
  }

  template <class T>
  JsonWriter& member(std::string_view name, const T& content) {
    return key(name).value(content);
  }
  // A member whose value is JSON already. If that is empty, the member is left out.
  JsonWriter& raw(std::string_view name, std::string_view json) {
    return json.empty() ? *this : key(name).raw(json);
  }
  template <class List>
  JsonWriter& list(std::string_view name, const List& items) {
    key(name).begin_array();
    for (const auto& item : items)
      value(item);
    return end_array();
  }
  // Writes the members of the item into the open object.
  template <HasJsonFields T>
  JsonWriter& fields(const T& item) {
    write_fields(*this, item);
    return *this;
  }

  // Returns the text. The writer is then used up.
  std::string take() {
    text_ += form_ == Form::kObject ? '}' : '\n';
    return std::move(text_);
  }

 private:
  enum class Form : std::uint8_t { kIndented, kLine, kObject };
  enum class Behind : std::uint8_t { kBracket, kKey, kValue };  // what the text ends with

  void new_line() {
    if (form_ == Form::kIndented) text_.append(1, '\n').append(2 * depth_, ' ');
  }
  void begin_item() {
    const Behind behind = std::exchange(behind_, Behind::kValue);
    if (behind == Behind::kKey || depth_ == 0) return;
    if (behind == Behind::kValue) text_ += ',';
    new_line();
  }
  JsonWriter& open(char bracket) {
    begin_item();
    text_ += bracket;
    ++depth_;
    behind_ = Behind::kBracket;
    return *this;
  }
  JsonWriter& close(char bracket) {
    --depth_;
    if (std::exchange(behind_, Behind::kValue) != Behind::kBracket) new_line();
    text_ += bracket;
    return *this;
  }
  template <class... Arguments>
  JsonWriter& digits(Arguments... number_and_format) {
    char text[24];
    return raw(
        std::string_view(text, std::to_chars(text, std::end(text), number_and_format...).ptr));
  }

  std::string text_;
  std::size_t depth_ = 0;  // open brackets
  Form form_;
  Behind behind_ = Behind::kValue;
};

}  // namespace sluice
