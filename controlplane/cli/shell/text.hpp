// Output for people: numbers with units, colours, aligned tables and lists of fields. Plain values;
// any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::cli {

// Returns the number with commas: 1234567 -> "1,234,567".
std::string with_commas(std::uint64_t number);
// Returns a number with its unit, such as "1 member" or "2,000 members". Specify the plural unless
// it only adds an s.
std::string counted(std::uint64_t number, std::string_view one, std::string_view others = {});
// Returns a duration with three digits and a unit: "850 ns", "12.3 us", "4.56 ms", "1.23 s"; longer
// ones as "3 h 2 min".
std::string duration_text(std::uint64_t ns);
// Returns nanoseconds since the Unix epoch as local time, such as "2026-11-20 10:00:01"; "never"
// for 0.
std::string time_text(std::uint64_t ns);
// Returns a rate or another measured number in the form "1.23 M".
std::string scaled_text(double number);
// Returns a number of bytes in the form "4.50 MiB".
std::string bytes_text(std::uint64_t bytes);
std::string percent_text(std::uint64_t part, std::uint64_t whole);
std::string yes_no(bool value);
// Returns the name if there is one, else the whole id; either can be used in another command.
std::string name_or_id(std::string_view name, std::string_view id_bytes);
// Replaces underscores by spaces: "no_route" -> "no route".
std::string words(std::string_view label);
// Replaces control characters and invalid UTF-8 by '?', so that text from other sources cannot
// control the terminal.
std::string printable(std::string_view text);
// Like printable(), but keeps line breaks and tabs; for text of several lines, such as the errors
// in a configuration.
std::string printable_lines(std::string_view text);
// Removes the middle of very long lines, so that they stay readable.
std::string shortened_lines(std::string_view text);

// Colours text for a terminal, or returns it unchanged when off.
class Paint {
 public:
  explicit Paint(bool on = false) : on_(on) {}
  std::string good(std::string_view text) const { return with("32", text); }
  std::string bad(std::string_view text) const { return with("31", text); }
  std::string warn(std::string_view text) const { return with("33", text); }
  std::string strong(std::string_view text) const { return with("1", text); }
  std::string faint(std::string_view text) const { return with("2", text); }

 private:
  std::string with(std::string_view code, std::string_view text) const;
  bool on_;
};

// Columns as wide as their widest cell, two spaces between them. A heading that begins with '>' is
// aligned to the right.
class Table {
 public:
  explicit Table(std::vector<std::string> headings) : headings_(std::move(headings)) {}
  void row(std::vector<std::string> cells) { rows_.push_back(std::move(cells)); }
  bool empty() const noexcept { return rows_.empty(); }
  // Removes this column if all its cells are empty.
  void drop_if_empty(std::string_view heading);
  std::string text(const Paint& paint) const;

 private:
  std::vector<std::string> headings_;
  std::vector<std::vector<std::string>> rows_;
};

// Lines of the form "label   value", with aligned values.
class Fields {
 public:
  void add(std::string label, std::string value) {
    lines_.emplace_back(std::move(label), std::move(value));
  }
  std::string text(const Paint& paint) const;

 private:
  std::vector<std::pair<std::string, std::string>> lines_;
};

}  // namespace sluice::cli
