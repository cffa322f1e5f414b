#include "controlplane/cli/shell/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "controlplane/cli/shell/json.hpp"
#include "sluice/base/misleading_text.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace {

// Columns on the terminal: code points of UTF-8, escape sequences not counted.
std::size_t width(std::string_view text) {
  std::size_t columns = 0;
  bool escape = false;
  for (const char c : text) {
    if (c == '\x1b') escape = true;
    if (!escape && (c & 0xc0) != 0x80) ++columns;
    if (escape && c == 'm') escape = false;
  }
  return columns;
}

std::string each_line(std::string_view text, std::string (*change)(std::string_view line)) {
  std::string changed;
  for (std::size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    changed += change(text.substr(0, end)) + '\n';
    text.remove_prefix(end + 1);
  }
  return changed + change(text);
}

std::string shortened(std::string_view line) {
  constexpr std::size_t kEnd = 400;  // bytes that stay at either end
  if (line.size() <= 2 * kEnd) return std::string(line);
  const auto within = [&](std::size_t at) { return (line[at] & 0xc0) == 0x80; };  // UTF-8
  std::size_t begin = kEnd;
  std::size_t end = line.size() - kEnd;
  while (begin > 0 && within(begin))
    --begin;
  while (end < line.size() && within(end))
    ++end;
  return fmt::format("{} ... {}", line.substr(0, begin), line.substr(end));
}

}  // namespace

std::string time_text(std::uint64_t ns) {
  if (ns == 0) return "never";
  const auto seconds = static_cast<std::time_t>(ns / 1'000'000'000);
  std::tm parts{};
  ::localtime_r(&seconds, &parts);
  std::array<char, 32> text;
  return {text.data(), std::strftime(text.data(), text.size(), "%F %T", &parts)};
}

std::string yes_no(bool value) {
  return value ? "yes" : "no";
}

std::string name_or_id(std::string_view name, std::string_view id_bytes) {
  return name.empty() ? bytes_as_text(id_bytes) : printable(name);
}

std::string words(std::string_view label) {
  std::string text(label);
  std::ranges::replace(text, '_', ' ');
  return text;
}

std::string printable(std::string_view text) {
  return without_bidi_controls(without_controls(text));
}

std::string printable_lines(std::string_view text) {
  std::string safe;
  for (std::size_t end; (end = text.find_first_of("\n\t")) != std::string_view::npos;) {
    safe += printable(text.substr(0, end)) + text[end];
    text.remove_prefix(end + 1);
  }
  return safe + printable(text);
}

std::string shortened_lines(std::string_view text) {
  return each_line(text, shortened);
}

std::string Paint::with(std::string_view code, std::string_view text) const {
  return on_ ? fmt::format("\x1b[{}m{}\x1b[0m", code, text) : std::string(text);
}

void Table::drop_if_empty(std::string_view heading) {
  const auto title = [](std::string_view text) {
    return text.substr(text.starts_with('>') ? 1 : 0);
  };
  const auto found = std::ranges::find(headings_, title(heading), title);
  if (found == headings_.end()) return;
  const auto column = found - headings_.begin();
  const auto is_empty = [&](const auto& row) { return row.begin()[column].empty(); };
  if (!std::ranges::all_of(rows_, is_empty)) return;
  headings_.erase(found);
  for (auto& row : rows_)
    row.erase(row.begin() + column);
}

std::string Table::text(const Paint& paint) const {
  std::vector<std::size_t> widths;
  std::vector<bool> right;
  std::vector<std::string> headings;
  for (const auto& heading : headings_) {
    right.push_back(heading.starts_with('>'));
    headings.push_back(right.back() ? heading.substr(1) : heading);
    widths.push_back(headings.back().size());
  }
  for (const auto& row : rows_) {
    for (std::size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], width(row[i]));
  }
  const auto line = [&](const std::vector<std::string>& cells, bool heading) {
    std::string text;
    for (std::size_t i = 0; i < cells.size(); ++i) {
      const std::string blanks(widths[i] - width(cells[i]), ' ');
      const std::string cell = heading ? paint.strong(cells[i]) : cells[i];
      text += i == 0 ? "" : "  ";
      text += right[i] ? blanks + cell : cell + blanks;
    }
    text.erase(text.find_last_not_of(' ') + 1);
    return text + '\n';
  };
  std::string text = line(headings, true);
  for (const auto& row : rows_)
    text += line(row, false);
  return text;
}

std::string Fields::text(const Paint& paint) const {
  std::size_t widest = 0;
  for (const auto& [label, value] : lines_)
    widest = std::max(widest, label.size());
  std::string text;
  for (const auto& [label, value] : lines_) {
    text += paint.faint(label) + std::string(widest - label.size() + 2, ' ') + value + '\n';
  }
  return text;
}

}  // namespace sluice::cli
