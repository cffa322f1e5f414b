// Reads a file of selectors for `sluice selector import`: a table with the columns agent, field and
// value, or JSON objects with these fields, one in each line or in a list. Holds one row at a time.
// One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "config/formats/table.hpp"

namespace sluice::cli {

class SelectorFile {
 public:
  // Why a value may not match what its author expects.
  enum Doubt : std::uint8_t {
    kNoDoubt,
    kOddNumber,   // not in the form that numbers in records have: 1.50 or 1,5
    kOddTruth,    // TRUE, as spreadsheets write it
    kOddControl,  // has a character from U+0080 to U+009F, as after a wrong conversion
    kMoreCells,   // than the header has; they may belong to a note in the last column
    kOddBlank,    // has a space other than U+0020, as in text from a web page
    kDoubts
  };
  struct Row {
    std::uint64_t line = 0;
    std::string agent;
    std::string selector;
    Doubt doubt = kNoDoubt;
  };

  // Opens a file. An error names the file and the remedy.
  static Result<SelectorFile> open(const std::string& path);

  // Appends the rows of the next line or object. Returns false at the end of the file. An error
  // names the line; if it is retryable, the next call continues after this line.
  Result<bool> read(std::vector<Row>& rows);
  std::uint64_t bytes_read() const noexcept { return file_->bytes_read(); }
  const std::string& warning() const noexcept { return table_.warning(); }
  // Names the columns or JSON fields that were not read; empty if there are none.
  std::string ignored_columns() const;

 private:
  enum class Shape : std::uint8_t { kUnknown, kTable, kLines, kList };

  explicit SelectorFile(TextFile file);

  Status find_shape();
  void skip(std::size_t bytes);
  Status skip_all(std::string_view characters);
  Result<std::size_t> length_of_item();
  Result<bool> read_cells(std::vector<Row>& rows);
  Result<bool> read_json(std::vector<Row>& rows);
  Status read_object(std::string_view text, std::vector<Row>& rows);
  Status add(Row row, std::string_view field, std::string_view value, std::vector<Row>& rows) const;
  std::unexpected<Error> bad_line(std::string_view why) const;

  std::unique_ptr<TextFile> file_;  // the table refers to it
  config::TableReader table_;
  std::string ignored_field_;  // the first one in JSON
  Shape shape_ = Shape::kUnknown;
  std::uint64_t line_ = 0;       // of the present row
  std::uint64_t next_line_ = 1;  // in JSON: on which the unread text begins
};

}  // namespace sluice::cli
