// selector import
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "controlplane/cli/agents/selector_file.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "controlplane/cli/shell/progress.hpp"

namespace sluice::cli {
namespace {

constexpr int kItemsAtOnce = 4000;
constexpr std::size_t kBytesAtOnce = 500'000;  // the control plane takes requests of 1 MiB
constexpr std::size_t kProblemsShown = 10;

class Import {
 public:
  explicit Import(Context& c) : c_(c), progress_(c, "importing") {}

  Status run(SelectorFile& file) {
    std::vector<SelectorFile::Row> rows;
    for (;;) {
      const auto more = file.read(rows);
      const bool is_stopped = !more && !more.error().retryable();
      if (is_stopped && !has_row_) return std::unexpected(more.error());
      if (is_stopped) stop_ = more.error().message() + "; the rest was not read";
      if (!more && !is_stopped) problem(more.error().message());
      if (!has_row_ && refused_ >= config::kMaxWrongRows)
        return wrong_usage("this is not a file of selectors: " + problems_[0]);
      for (const auto& row : rows)
        add(row);
      rows.clear();
      const bool is_end = is_stopped || (more && !*more);
      if (is_end || request_.add_size() >= kItemsAtOnce || bytes_ >= kBytesAtOnce) {
        if (auto ok = send(); !ok) return ok;
        progress_.say(fmt::format("{}, {}", counted(added_ + unchanged_, "selector"),
                                  bytes_text(file.bytes_read())));
      }
      if (is_end) return {};
    }
  }

  int report() {
    progress_.end();
    if (!stop_.empty()) {
      ++refused_;
      problems_.push_back(stop_);
    }
    if (c_.json) {
      JsonWriter json;
      json.begin_object().member("added", added_).member("unchanged", unchanged_);
      json.member("refused", refused_).list("problems", problems_);
      json.member("odd_numbers", doubts_[SelectorFile::kOddNumber].rows);
      json.member("odd_truth_values", doubts_[SelectorFile::kOddTruth].rows);
      json.member("with_more_cells", doubts_[SelectorFile::kMoreCells].rows);
      json.member("with_control_characters", doubts_[SelectorFile::kOddControl].rows);
      if (const auto rows = doubts_[SelectorFile::kOddBlank].rows; rows != 0)
        json.member("with_unusual_spaces", rows);
      c_.print(end_with_changed(c_, json, added_ != 0));
      return refused_ == 0 ? kDone : kFailed;
    }
    c_.print(is_idempotent(c_) && added_ == 0
                 ? std::string(kNothingChanged)
                 : fmt::format("{} added, {} already there\n", counted(added_, "selector"),
                               with_commas(unchanged_)));
    note(SelectorFile::kOddNumber, "value is a number in an unusual form",
         "values are numbers in an unusual form",
         "such a value matches only the same text in a record, not a number");
    note(SelectorFile::kOddTruth, "value is true or false with capitals",
         "values are true or false with capitals",
         "such a value matches only the same text in a record; write true and false in lower case");
    note(SelectorFile::kMoreCells, "row has more cells than the header",
         "rows have more cells than the header", "a value with a separator needs quotes");
    note(SelectorFile::kOddControl, "selector has a control character",
         "selectors have control characters", "the file may have been converted wrongly");
    note(SelectorFile::kOddBlank, "selector has a non-breaking or other unusual space",
         "selectors have a non-breaking or other unusual space",
         "it does not match an ordinary space in a record");
    for (const std::string& text : problems_)
      c_.print(c_.paint.bad(printable(text)) + "\n");
    if (refused_ > problems_.size())
      c_.print(fmt::format("{} more\n", counted(refused_ - problems_.size(), "problem")));
    return refused_ == 0 ? kDone : kFailed;
  }

 private:
  struct Doubts {
    std::uint64_t rows = 0;
    std::uint64_t first_line = 0;
  };

  void note(SelectorFile::Doubt kind, std::string_view one, std::string_view several,
            std::string_view effect) {
    if (doubts_[kind].rows == 0) return;
    c_.print(fmt::format("{}, first on line {}: {}\n", counted(doubts_[kind].rows, one, several),
                         doubts_[kind].first_line, effect));
  }

  void problem(std::string text) {
    if (++refused_ <= kProblemsShown) problems_.push_back(std::move(text));
  }

  void add(const SelectorFile::Row& row) {
    has_row_ = true;
    if (doubts_[row.doubt].rows++ == 0) doubts_[row.doubt].first_line = row.line;
    auto& to = *request_.add_add();
    to.set_agent(row.agent);
    to.set_selector(row.selector);
    lines_.push_back(row.line);
    bytes_ += row.agent.size() + row.selector.size() + 8;
  }

  Status send() {
    if (request_.add().empty()) return {};
    request_.set_in_part(true);
    const auto reply = c_.client.call(request_);
    if (!reply) {
      return fail(reply.error(),
                  fmt::format("stopped before line {}; {} have been imported, and importing them "
                              "again does no harm",
                              with_commas(lines_.front()), counted(added_, "selector")));
    }
    added_ += reply->added();
    unchanged_ += reply->unchanged();
    for (const auto& refused : reply->refused())
      problem(fmt::format("line {}: {}", lines_.at(refused.position()), refused.reason()));
    request_.Clear();
    lines_.clear();
    bytes_ = 0;
    return {};
  }

  Context& c_;
  ProgressLine progress_;
  api::ChangeSelectorsRequest request_;
  std::vector<std::uint64_t> lines_;  // of the request
  std::size_t bytes_ = 0;
  std::uint64_t added_ = 0;
  std::uint64_t unchanged_ = 0;
  std::uint64_t refused_ = 0;
  std::vector<std::string> problems_;
  std::array<Doubts, SelectorFile::kDoubts> doubts_{};
  bool has_row_ = false;
  std::string stop_;  // why the file was not read to its end
};

}  // namespace

Outcome selector_import(Context& c) {
  auto file = SelectorFile::open(c.args.text("FILE"));
  if (!file) return std::unexpected(file.error());
  c.client.set_timeout(
      std::max<std::chrono::nanoseconds>(c.args.duration("timeout"), std::chrono::seconds(60)));
  Import import(c);
  if (auto ok = import.run(*file); !ok) return std::unexpected(ok.error());
  for (const std::string& warning : {file->warning(), file->ignored_columns()})
    if (!warning.empty()) c.environment.err("warning: " + warning + "\n");
  return import.report();
}

}  // namespace sluice::cli
