#include "controlplane/cli/agents/selector_file.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sluice/base/json_fields.hpp"
#include "sluice/base/misleading_text.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/subscription.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace {

constexpr config::ColumnNames kSelectorColumns[] = {{"agent"}, {"field"}, {"value"}};
constexpr std::string_view kJsonBlanks = " \t\r\n";

SelectorFile::Doubt doubt_about_cell(std::string_view value) {
  if (is_number(value))
    return number_text(value) == value ? SelectorFile::kNoDoubt : SelectorFile::kOddNumber;
  // 12,5 and 1,234.5 and 1.234,5 and 4,71E+11
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  const std::size_t e = std::min(value.find_first_of("eE"), value.size());
  const std::string_view mantissa = value.substr(0, e);
  if (mantissa.contains(',') &&
      mantissa.find_first_not_of("0123456789,.-+") == std::string_view::npos &&
      value.find_first_not_of("0123456789-+", e + 1) == std::string_view::npos &&
      is_digit(mantissa.back()) && is_digit(value.back())) {
    return SelectorFile::kOddNumber;
  }
  for (const std::string_view word : {"true", "false"})
    if (value != word && equal_ignoring_case(value, word)) return SelectorFile::kOddTruth;
  return SelectorFile::kNoDoubt;
}

// Whether the text begins with a list of objects, and not with a title such as [Orders].
bool begins_list(std::string_view text) {
  if (!text.starts_with('[')) return false;
  const std::size_t next = text.find_first_not_of(kJsonBlanks, 1);
  return next != std::string_view::npos && (text[next] == '{' || text[next] == ']');
}

}  // namespace

SelectorFile::SelectorFile(TextFile file)
    : file_(std::make_unique<TextFile>(std::move(file))), table_(*file_, kSelectorColumns) {}

Result<SelectorFile> SelectorFile::open(const std::string& path) {
  auto file = TextFile::open(path, config::kMaxImportBytes);
  if (!file) return std::unexpected(file.error());
  return SelectorFile(std::move(*file));
}

std::unexpected<Error> SelectorFile::bad_line(std::string_view why) const {
  return fail(ErrorCode::kInvalidArgument, fmt::format("line {}: {}", line_, why),
              ErrorSource::kLocal, true);
}

Status SelectorFile::add(Row row, std::string_view field, std::string_view value,
                         std::vector<Row>& rows) const {
  if (auto ok = parse_agent(row.agent); !ok) return bad_line(ok.error().message());
  if (field.contains('=')) return bad_line("a field must not contain '='");
  row.selector = fmt::format("{}={}", field, value);
  if (auto ok = check_subscription(row.selector); !ok) {
    const bool is_utf8 = find_bad_utf8(row.selector) == row.selector.size();
    return bad_line(ok.error().message() + (is_utf8 ? "" : "; save the file as UTF-8"));
  }
  if (row.selector.contains('\xc2') && without_controls(row.selector) != row.selector)
    row.doubt = kOddControl;
  if (row.doubt == kNoDoubt && has_foreign_blank(row.selector)) row.doubt = kOddBlank;
  rows.push_back(std::move(row));
  return {};
}

std::string SelectorFile::ignored_columns() const {
  if (ignored_field_.empty()) return table_.ignored_columns();
  return fmt::format("the field '{}' is ignored; only agent, field and value are read",
                     without_controls(ignored_field_));
}

Status SelectorFile::find_shape() {
  const auto has_header = table_.find_header();
  if (!has_header) return std::unexpected(has_header.error());
  if (*has_header) shape_ = Shape::kTable;
  // The search for the header has read the lines in which a title may stand.
  while (shape_ == Shape::kUnknown && next_line_ <= config::kHeaderWithin) {
    const std::string_view text = file_->ahead();
    const std::size_t first = text.find_first_not_of(kJsonBlanks);
    if (first == std::string_view::npos) break;
    if (text[first] == '{') {
      shape_ = Shape::kLines;
    } else if (begins_list(text.substr(first))) {
      shape_ = Shape::kList;
      skip(first + 1);
    } else {
      skip(std::min(text.find('\n', first), text.size()));
    }
  }
  if (shape_ != Shape::kUnknown) return {};
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("{} must have either a header line with the columns agent, field and "
                          "value, or JSON objects such as {{\"agent\": \"acme/prod/billing/1\", "
                          "\"field\": \"order.customer\", \"value\": 4711}}",
                          file_->name()));
}

Result<bool> SelectorFile::read_cells(std::vector<Row>& rows) {
  const auto more = table_.next();
  if (!more || !*more) return more;
  line_ = table_.line();
  if (!table_.problem().empty()) return bad_line(table_.problem());
  if (!table_.has(0) || !table_.has(1) || !table_.has(2))
    return bad_line("has fewer columns than the header");
  const bool has_more = !table_.surplus().text.empty();
  if (has_more && !table_.ends_with_other_column())
    return bad_line("has more columns than the header; put a value with a separator in quotes");
  const std::string_view value = config::csv_text(table_.cell(2).text);
  Row row{.line = line_,
          .agent = std::string(config::csv_text(table_.cell(0).text)),
          .doubt = has_more ? kMoreCells : doubt_about_cell(value)};
  if (row.agent.empty()) return bad_line("has no agent");
  if (auto ok = add(std::move(row), config::csv_text(table_.cell(1).text), value, rows); !ok)
    return std::unexpected(ok.error());
  return true;
}

// ---- JSON --------------------------------------------------------------------------------------

void SelectorFile::skip(std::size_t bytes) {
  next_line_ +=
      static_cast<std::uint64_t>(std::ranges::count(file_->ahead().substr(0, bytes), '\n'));
  file_->skip(bytes);
}

Status SelectorFile::skip_all(std::string_view characters) {
  for (;;) {
    const std::string_view text = file_->ahead();
    skip(std::min(text.find_first_not_of(characters), text.size()));
    if (!file_->ahead().empty()) return {};
    const auto more = file_->read_more();
    if (!more) return std::unexpected(more.error());
    if (!*more) return {};
  }
}

// Returns the length of the next line, or of the next element of the list.
Result<std::size_t> SelectorFile::length_of_item() {
  std::string_view text = file_->ahead();
  int depth = 0;
  bool is_quoted = false;
  bool is_escaped = false;
  for (std::size_t at = 0; at <= config::kMaxRowBytes; ++at) {
    if (at == text.size()) {
      const auto more = file_->read_more();
      if (!more) return std::unexpected(more.error());
      if (!*more) return at;
      text = file_->ahead();
    }
    const char c = text[at];
    if (shape_ == Shape::kLines) {
      if (c == '\n') return at;
    } else if (is_quoted) {
      is_quoted = is_escaped || c != '"';
      is_escaped = !is_escaped && c == '\\';
    } else if (depth == 0 && (c == ',' || c == ']')) {
      return at;
    } else {
      is_quoted = c == '"';
      if (c == '{' || c == '[') ++depth;
      if ((c == '}' || c == ']') && depth > 0 && --depth == 0) return at + 1;
    }
  }
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("{}: line {} is longer than {}", file_->name(), next_line_,
                          limit_text(config::kMaxRowBytes)));
}

Result<bool> SelectorFile::read_json(std::vector<Row>& rows) {
  if (auto ok = skip_all(" \t\r\n,;"); !ok) return std::unexpected(ok.error());
  line_ = next_line_;
  if (shape_ == Shape::kList && (file_->ahead().empty() || file_->ahead().starts_with(']'))) {
    shape_ = Shape::kLines;
    if (file_->ahead().empty()) return bad_line("the file ends before the end of the list");
    skip(1);
    return true;
  }
  if (file_->ahead().empty()) return false;
  const auto bytes = length_of_item();
  if (!bytes) return std::unexpected(bytes.error());
  const Status ok = read_object(file_->ahead().substr(0, *bytes), rows);
  skip(*bytes);
  if (!ok) return std::unexpected(ok.error());
  return true;
}

Status SelectorFile::read_object(std::string_view text, std::vector<Row>& rows) {
  std::string agent;
  std::string field;
  std::vector<std::string> values;
  const auto take = [&](std::string_view name, std::string value) {
    if (name == "agent") {
      agent = std::move(value);
    } else if (name == "field") {
      field = std::move(value);
    } else if (name == "value") {
      values.push_back(std::move(value));
    } else if (ignored_field_.empty()) {
      ignored_field_ = name.substr(0, 48);
    }
  };
  JsonFields fields(text, take);
  if (auto ok = fields.read(); !ok) {
    if (shape_ == Shape::kList)
      return bad_line("in this element of the list, " + ok.error().message());
    const bool is_part = fields.offset() >= text.size();
    return bad_line("column " + std::to_string(fields.offset() + 1) + ": " + fields.problem() +
                    (is_part ? "; each line must be a whole JSON object" : ""));
  }
  if (agent.empty() || field.empty() || values.empty())
    return bad_line("needs the fields agent, field and value");
  for (const std::string& value : values)
    if (auto ok = add({.line = line_, .agent = agent}, field, value, rows); !ok) return ok;
  return {};
}

Result<bool> SelectorFile::read(std::vector<Row>& rows) {
  if (shape_ == Shape::kUnknown) {
    if (auto ok = find_shape(); !ok) return std::unexpected(ok.error());
  }
  return shape_ == Shape::kTable ? read_cells(rows) : read_json(rows);
}

}  // namespace sluice::cli
