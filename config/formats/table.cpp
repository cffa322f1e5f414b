#include "config/formats/table.hpp"

#include <algorithm>
#include <cctype>
#include "sluice/base/misleading_text.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/selector.hpp"
#include "sluice/base/text.hpp"

namespace sluice::config {
namespace {

constexpr std::size_t kNeedsMore = std::string_view::npos;
constexpr std::string_view kNoClosingQuote = "a quoted value has no closing quote";
// Each quote that is never closed makes the reader go through the rows behind it once more.
constexpr std::uint64_t kMaxSearchedInVain = 64 * kMaxRowBytes;

constexpr std::size_t kMaxIgnoredNames = 8;  // in a message
constexpr std::string_view kTextMark = "'\t";

constexpr ColumnNames kAgent{"name", "agent", "uuid", "id"};
constexpr ColumnNames kTenant{"tenant"};
constexpr ColumnNames kEndpoint{"endpoint", "address"};
constexpr ColumnNames kCapabilities{"capabilities", "capability"};

// Returns the length of the blank with which the text begins; 0: it begins with something else.
std::size_t blank_at(std::string_view text) noexcept {
  const auto c = static_cast<unsigned char>(text[0]);
  if (c > ' ') return c < 0x80 ? 0 : foreign_blank(text);
  return c == ' ' || (c >= '\t' && c <= '\r') ? 1 : 0;
}

// Returns whether text that begins with a sign, such as "@ann", "-10%" or "+49 (30) 12-34", is
// harmless. A spreadsheet may misread it, but it can neither call a function, refer to another
// sheet or file, nor start a program.
bool is_harmless(std::string_view text) noexcept {
  const std::size_t first_word = text.find_first_not_of("0123456789 ()./+-");
  const bool can_call = text.find('(', first_word) != std::string_view::npos;
  const bool can_refer = text.find_first_of("|!") != std::string_view::npos || text.contains("'#");
  return text[0] != '=' && !can_call && !can_refer;
}

std::string_view without_blanks(std::string_view text) noexcept {
  while (const std::size_t bytes = text.empty() ? 0 : blank_at(text))
    text.remove_prefix(bytes);
  for (std::size_t bytes = 1; bytes <= std::min<std::size_t>(3, text.size()); ++bytes) {
    if (blank_at(text.substr(text.size() - bytes)) != bytes) continue;
    text.remove_suffix(std::exchange(bytes, 0));
  }
  return text;
}

// If the line begins with something like the name or the id of an agent, returns the separator
// behind that; otherwise 0.
char separator_behind_agent(std::string_view line) noexcept {
  line = without_blanks(line);
  const auto is_of_name = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("-_.:/\"").contains(c);
  };
  const std::string_view word(line.begin(), std::ranges::find_if_not(line, is_of_name));
  const bool is_id = word.size() >= 32 &&
                     word.find_first_not_of("0123456789abcdefABCDEF-\"") == std::string_view::npos;
  if (!is_id && std::ranges::count(word, '/') < 3) return 0;
  const std::string_view rest = without_blanks(line.substr(word.size()));
  return !rest.empty() && std::string_view(",;|").contains(rest[0]) ? rest[0] : ' ';
}

std::uint32_t column_at(std::size_t offset) noexcept {
  return static_cast<std::uint32_t>(offset + 1);
}

}  // namespace

std::span<const ColumnNames> agent_columns(bool with_endpoint) noexcept {
  static constexpr ColumnNames kWith[] = {kAgent, kTenant, kEndpoint, kCapabilities};
  static constexpr ColumnNames kWithout[] = {kAgent, kTenant, kCapabilities};
  if (with_endpoint) return kWith;
  return kWithout;
}

std::string_view agent_row_form(bool with_endpoint) noexcept {
  return with_endpoint ? "<name or uuid> <tenant> <endpoint> [capability,...]"
                       : "<name or uuid> <tenant> [capability,...]";
}

std::optional<std::uint16_t> tenant_in(std::string_view cell) noexcept {
  const auto number = parse_number<std::uint16_t>(cell);
  return number == 0 ? std::nullopt : number;
}

void split_capabilities(std::string_view cell, std::vector<std::string_view>& names) {
  names.clear();
  if (cell.empty() || cell == "-") return;
  for (std::size_t at = 0; at <= cell.size();) {
    const std::size_t end = std::min(cell.find(',', at), cell.size());
    names.push_back(without_blanks(cell.substr(at, end - at)));
    at = end + 1;
  }
}

std::string csv_cell(std::string_view text, CsvReader reader) {
  const std::string_view start = without_blanks(text);
  const bool is_formula = start.find_first_of("=+-@") == 0 && !is_number(text) &&
                          (reader == CsvReader::kSpreadsheet || !is_harmless(start));
  if (!is_formula && text.find_first_of(",;\" ") == std::string_view::npos &&
      !has_foreign_blank(text))
    return std::string(text);
  std::string cell = "\"";
  if (is_formula) cell += kTextMark;
  for (const char c : text)
    cell.append(c == '"' ? 2 : 1, c);
  return cell + '"';
}

std::string_view csv_text(std::string_view cell) noexcept {
  // A spreadsheet may drop the apostrophe when it saves the file.
  for (const std::string_view mark : {kTextMark, kTextMark.substr(1)})
    if (cell.starts_with(mark)) return cell.substr(mark.size());
  return cell;
}

TableReader::TableReader(TextFile& file, std::span<const ColumnNames> columns)
    : file_(file), columns_(columns) {
  for (std::size_t i = 0; i < columns.size(); ++i)
    places_.push_back(i);
}

// ---- cells -------------------------------------------------------------------------------------

// Adds the cell whose opening quote is at `at`, and returns the position behind its closing quote.
std::size_t TableReader::split_quoted(std::string_view text, std::size_t at, bool is_all) {
  const std::size_t first = unquoted_.size();
  for (std::size_t from = at + 1;;) {
    const std::size_t quote = text.find('"', from);
    if (!is_all && (quote == std::string_view::npos || quote + 1 == text.size())) return kNeedsMore;
    if (quote == std::string_view::npos) {
      problem_ = kNoClosingQuote;
      return text.size();
    }
    const bool is_doubled = text.substr(quote + 1).starts_with('"');
    unquoted_ += text.substr(from, quote - from + (is_doubled ? 1 : 0));
    from = quote + 2;
    if (is_doubled) continue;
    cells_.push_back({std::string_view(unquoted_).substr(first), column_at(at + 1)});
    return quote + 1;
  }
}

std::size_t TableReader::split_at_blanks(std::string_view line) {
  for (std::size_t at = 0; at < line.size() && line[at] != '#';) {
    if (const std::size_t blank = blank_at(line.substr(at))) {
      at += blank;
    } else if (line[at] == '"') {
      at = split_quoted(line, at, true);
    } else {
      const std::size_t begin = at;
      while (at < line.size() && line[at] != '#' && blank_at(line.substr(at)) == 0)
        ++at;
      cells_.push_back({line.substr(begin, at - begin), column_at(begin)});
    }
  }
  return line.size();
}

// Splits the row with which the text begins, and returns its length without the last LF.
// `is_all`: no more text will follow.
std::size_t TableReader::split(std::string_view text, bool is_all) {
  cells_.clear();
  problem_ = {};
  unquoted_.clear();
  unquoted_.reserve(text.size());  // cells point into it, so it must not move
  const std::size_t line_end = std::min(text.find('\n'), text.size());
  if (line_end == text.size() && !is_all) return kNeedsMore;
  if (separator_ == kBlanks) return split_at_blanks(text.substr(0, line_end));
  const auto end_of_cell = [&](std::size_t at) {
    while (at < text.size() && text[at] != separator_ && text[at] != '\n')
      ++at;
    return at;
  };
  for (std::size_t at = 0;; ++at) {
    std::size_t end = end_of_cell(at);
    const std::string_view plain = without_blanks(text.substr(at, end - at));
    const auto begin = static_cast<std::size_t>(plain.data() - text.data());
    if (!plain.starts_with('"')) {
      cells_.push_back({plain, column_at(begin)});
    } else {
      const std::size_t behind = split_quoted(text, begin, is_all);
      if (behind == kNeedsMore) return kNeedsMore;
      end = end_of_cell(behind);
      if (problem_.empty() && !without_blanks(text.substr(behind, end - behind)).empty())
        problem_ = behind > line_end ? kNoClosingQuote : "text follows a quoted value";
    }
    // A stray quote costs only its own line.
    if (!problem_.empty()) {
      searched_in_vain_ += end - std::min(end, line_end);
      return line_end;
    }
    if (end == text.size() && !is_all) return kNeedsMore;
    if (end == text.size() || text[end] == '\n') return end;
    at = end;
  }
}

TableReader::Cell TableReader::cell(std::size_t column) const noexcept {
  return has(column) ? cells_[places_[column]] : Cell{{}, end_column_};
}

TableReader::Cell TableReader::surplus() const noexcept {
  for (std::size_t i = header_.empty() ? columns_.size() : header_.size(); i < cells_.size(); ++i)
    if (!cells_[i].text.empty()) return cells_[i];
  return {{}, end_column_};
}

bool TableReader::ends_with_other_column() const noexcept {
  return !header_.empty() && std::ranges::find(places_, header_.size() - 1) == places_.end();
}

// ---- header ------------------------------------------------------------------------------------

Result<std::vector<std::string_view>> TableReader::first_lines() {
  for (bool more = true;;) {
    const std::string_view text = file_.ahead().substr(0, kMaxRowBytes);
    std::vector<std::string_view> lines;
    std::size_t at = 0;
    while (at < text.size() && lines.size() < kHeaderWithin) {
      const std::size_t end = std::min(text.find('\n', at), text.size());
      lines.push_back(text.substr(at, end - at));
      at = end + 1;
    }
    if (!more || at < text.size() || text.size() == kMaxRowBytes) return lines;
    const auto read = file_.read_more();
    if (!read) return std::unexpected(read.error());
    more = *read;
  }
}

// Finds the columns among the cells.
bool TableReader::match_header(std::size_t required) {
  std::vector<std::size_t> places(columns_.size(), kNowhere);
  std::string doubt;
  for (std::size_t column = 0; column < columns_.size(); ++column) {
    for (const std::string_view name : columns_[column]) {
      const auto is_it = [&](const Cell& one) {
        return equal_ignoring_case(without_blanks(one.text), name);
      };
      const auto found = std::ranges::find_if(cells_, is_it);
      if (name.empty() || found == cells_.end()) continue;
      places[column] = static_cast<std::size_t>(found - cells_.begin());
      if (std::ranges::count_if(cells_, is_it) > 1)
        doubt = "the header has the column " + std::string(name) + " twice; the first one is used";
      break;
    }
    if (places[column] == kNowhere && column < required) return false;
  }
  const auto known = places.size() - static_cast<std::size_t>(std::ranges::count(places, kNowhere));
  // A title may have these words, too.
  if (separator_ == kBlanks && places[0] != 0 && cells_.size() > known) return false;
  for (std::size_t i = 0; i < cells_.size(); ++i) {
    if (std::ranges::find(places, i) != places.end()) continue;
    const std::string name = "'" + without_controls(cells_[i].text.substr(0, 48)) + "'";
    if (cells_[i].text.empty()) {
      unnamed_.push_back(i);
    } else if (known < places.size() && doubt.empty()) {
      doubt = "the header has no column " + std::string(columns_.back()[0]) + ", and the column " +
              name + " is ignored";
    } else {
      ignored_.push_back(name);
    }
  }
  places_ = std::move(places);
  warning_ = std::move(doubt);
  return true;
}

std::string TableReader::ignored_columns() const {
  if (ignored_.empty()) return {};
  std::string text = ignored_.size() == 1 ? "the column " : "the columns ";
  for (std::size_t i = 0; i < std::min(ignored_.size(), kMaxIgnoredNames); ++i)
    text.append(i == 0 ? "" : ", ").append(ignored_[i]);
  if (ignored_.size() > kMaxIgnoredNames) text += " and others";
  text += ignored_.size() == 1 ? " is ignored" : " are ignored";
  const auto is_port = [](const std::string& name) { return lower_case(name).ends_with("port'"); };
  if (std::ranges::count(columns_, kEndpoint) != 0 && std::ranges::any_of(ignored_, is_port))
    text += "; write a port as part of the endpoint, as in 10.0.0.5:7601";
  return text;
}

bool TableReader::take_header(std::string_view line, std::uint64_t number,
                              std::string_view separators, std::size_t required) {
  for (const char separator : separators) {
    separator_ = separator;
    split(line, true);
    if (!problem_.empty() || !match_header(required)) continue;
    for (const Cell& name : cells_)
      header_.emplace_back(name.text);
    skip_through(line, number);
    return true;
  }
  separator_ = kBlanks;
  return false;
}

void TableReader::skip_through(std::string_view line, std::uint64_t number) {
  const std::string_view text = file_.ahead();
  const auto end = static_cast<std::size_t>(line.data() - text.data()) + line.size();
  file_.skip(std::min(end + 1, text.size()));
  lines_read_ = number;
}

Result<bool> TableReader::find_header() {
  const auto lines = first_lines();
  if (!lines) return std::unexpected(lines.error());
  for (std::size_t i = 0; i < lines->size(); ++i)
    if (take_header((*lines)[i], i + 1, ",;\t|", columns_.size())) return true;
  return false;
}

Status TableReader::find_agents() {
  const auto lines = first_lines();
  if (!lines) return std::unexpected(lines.error());
  for (std::size_t i = 0; i < lines->size(); ++i) {
    const std::string_view line = (*lines)[i];
    if (without_blanks(line).starts_with('#') && !line.starts_with("#,") && !line.starts_with("#;"))
      continue;
    if (const char separator = separator_behind_agent(line)) {
      separator_ = separator;
      break;
    }
    // Two tabs in a header align it; they have no empty cell between them.
    const std::string_view separators = line.contains("\t\t") ? ",;| \t" : ",;\t| ";
    if (take_header(line, i + 1, separators, columns_.size() - 1)) break;
  }
  return {};
}

// ---- rows --------------------------------------------------------------------------------------

bool TableReader::is_skipped(std::string_view row) const {
  if (separator_ == kBlanks && header_.empty()) return cells_.empty() && problem_.empty();
  row = without_blanks(row);
  // In other columns than that of the agent, a value may begin with '#'.
  if (row.starts_with('#') && (places_[0] == 0 || separator_behind_agent(cell(0).text) == 0))
    return true;
  if (row.find_first_not_of(" \t,;|\"") == std::string_view::npos) return true;
  return !header_.empty() && std::ranges::equal(cells_, header_, equal_ignoring_case, &Cell::text);
}

void TableReader::find_ignored_cells() {
  // Only the cells of this row are visited, because a header can be much wider than its rows.
  for (auto at = unnamed_.begin(); at != unnamed_.end() && *at < cells_.size();) {
    if (cells_[*at].text.empty()) {
      ++at;
      continue;
    }
    ignored_.push_back("number " + std::to_string(*at + 1) + " (without a name)");
    at = unnamed_.erase(at);
    if (ignored_.size() > kMaxIgnoredNames) return unnamed_.clear();
  }
}

Result<bool> TableReader::next() {
  const auto stop = [&](const std::string& why) {
    return fail(ErrorCode::kInvalidArgument,
                file_.name() + ": line " + std::to_string(lines_read_ + 1) + why);
  };
  for (bool has_ended = false;;) {
    const std::string_view text = file_.ahead().substr(0, kMaxRowBytes + 1);
    if (text.empty() && has_ended) return false;
    const bool is_full = text.size() > kMaxRowBytes;
    const std::size_t bytes = split(text, has_ended || is_full);
    if (bytes == kNeedsMore) {
      const auto more = file_.read_more();
      if (!more) return more;
      has_ended = !*more;
      continue;
    }
    if (bytes > kMaxRowBytes) return stop(" is longer than " + limit_text(kMaxRowBytes));
    if (searched_in_vain_ > kMaxSearchedInVain) return stop(": too many quotes are not closed");
    const std::string_view row = text.substr(0, bytes);
    line_ = lines_read_ + 1;
    lines_read_ = line_;
    if (!unquoted_.empty())
      lines_read_ += static_cast<std::uint64_t>(std::ranges::count(row, '\n'));
    end_column_ = column_at(bytes);
    file_.skip(std::min(bytes + 1, text.size()));
    if (is_skipped(row)) continue;
    find_ignored_cells();
    return true;
  }
}

}  // namespace sluice::config
