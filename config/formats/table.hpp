// Reads tables as editors and spreadsheets save them: CSV (RFC 4180) with commas, semicolons, tabs
// or bars, and columns between blanks. A header names the columns in any order and case, and may
// have a title above it. Empty rows, comments and repeated headers are skipped. Holds one row at a
// time, so memory does not grow with the file. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/text_file.hpp"

namespace sluice::config {

inline constexpr std::size_t kMaxRowBytes = std::size_t{1} << 20;
inline constexpr std::uint64_t kHeaderWithin = 20;  // lines
// For tables that commands pass on row by row.
inline constexpr std::uint64_t kMaxImportBytes = std::uint64_t{2} << 30;
// If a table begins with so many rows that cannot be used, it is some other file.
inline constexpr std::size_t kMaxWrongRows = 1000;

// The names by which a header may call a column, in lower case, the best first.
using ColumnNames = std::array<std::string_view, 4>;

// The columns of tables of agents, with and without endpoints. Only the last may be missing.
std::span<const ColumnNames> agent_columns(bool with_endpoint) noexcept;
// Returns the line of such a table in words, for messages.
std::string_view agent_row_form(bool with_endpoint) noexcept;
// Returns the number of a tenant; nullopt if the cell has anything else, for which kNoTenant says
// why.
std::optional<std::uint16_t> tenant_in(std::string_view cell) noexcept;
inline constexpr std::string_view kNoTenant =
    "is not a tenant; must be a whole number from 1 to 65535";
// Splits a cell with capabilities at its commas. "-" is what exports write for none.
void split_capabilities(std::string_view cell, std::vector<std::string_view>& names);

enum class CsvReader : std::uint8_t { kAny, kSpreadsheet };
// Returns a cell for CSV; the text must not contain control characters. A formula gets an
// apostrophe and a tab in front. For kSpreadsheet, so does harmless text that only begins like
// one. No value can contain a tab, so csv_text() never mistakes a value's own apostrophe for this
// protection.
std::string csv_cell(std::string_view text, CsvReader reader);
// Returns the text of a cell that has been read, without that protection.
std::string_view csv_text(std::string_view cell) noexcept;

class TableReader {
 public:
  struct Cell {
    std::string_view text;     // valid until next(); empty if the row lacks the cell
    std::uint32_t column = 0;  // in bytes from the start of the row, from 1
  };

  // The first of the columns says whom a row is about. Both arguments must outlive the reader.
  TableReader(TextFile& file, std::span<const ColumnNames> columns);

  // Call at most one of the next two functions, before next(). Without them, all columns stand in
  // their order between blanks.
  // Looks for a header of CSV with all columns. Skips nothing of the file if there is none.
  Result<bool> find_header();
  // For agent_columns(): finds the header, or without one the separator of the first row.
  Status find_agents();
  bool is_plain() const noexcept { return header_.empty() && separator_ == kBlanks; }
  // What is doubtful about the header; empty: nothing.
  const std::string& warning() const noexcept { return warning_; }
  // Names the columns that are not read, apart from one in warning(); empty if there are none. A
  // column without a name counts once a row has text in it, so call this after the last row.
  std::string ignored_columns() const;

  // Goes to the next row; false at the end of the file. An error ends the reading.
  Result<bool> next();
  std::uint64_t line() const noexcept { return line_; }  // on which the row begins
  // Why the row cannot be split into cells; empty if it can.
  std::string_view problem() const noexcept { return problem_; }
  bool has(std::size_t column) const noexcept { return places_[column] < cells_.size(); }
  Cell cell(std::size_t column) const noexcept;
  // The first cell with text behind the last column of the table.
  Cell surplus() const noexcept;
  // Whether the last column of the header is one that is not read, such as a note.
  bool ends_with_other_column() const noexcept;

 private:
  static constexpr char kBlanks = ' ';
  static constexpr std::size_t kNowhere = ~std::size_t{0};

  std::size_t split(std::string_view text, bool is_all);
  std::size_t split_at_blanks(std::string_view line);
  std::size_t split_quoted(std::string_view text, std::size_t at, bool is_all);
  Result<std::vector<std::string_view>> first_lines();
  bool take_header(std::string_view line, std::uint64_t number, std::string_view separators,
                   std::size_t required);
  bool match_header(std::size_t required);
  void find_ignored_cells();
  void skip_through(std::string_view line, std::uint64_t number);
  bool is_skipped(std::string_view row) const;

  TextFile& file_;
  std::span<const ColumnNames> columns_;
  std::vector<std::size_t> places_;  // by column: its position in a row
  std::vector<std::string> header_;
  char separator_ = kBlanks;
  std::string warning_;
  std::vector<std::size_t> unnamed_;  // positions of columns that have been empty so far
  std::vector<std::string> ignored_;  // as they are named in a message
  std::uint64_t line_ = 0;
  std::uint64_t lines_read_ = 0;
  std::uint64_t searched_in_vain_ = 0;  // bytes, for closing quotes
  std::vector<Cell> cells_;
  std::string unquoted_;  // the text of quoted cells
  std::uint32_t end_column_ = 0;
  std::string_view problem_;
};

}  // namespace sluice::config
