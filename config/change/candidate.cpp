#include "config/change/candidate.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "config/change/record_file.hpp"
#include "config/change/rewrite.hpp"
#include "config/change/spelling.hpp"
#include "config/schema/yaml_hints.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::config {
namespace {

constexpr std::string_view kAnd = "; ";
constexpr std::uint64_t kClaimWithinNs = 600 * kNsPerSecond;

std::vector<std::string> authors_in(const Record& record) {
  std::vector<std::string> authors;
  const std::string by = record.field("by");
  for (std::string_view rest = by; !rest.empty();) {
    const auto end = rest.find(kAnd);
    authors.emplace_back(rest.substr(0, end));
    rest = end == std::string_view::npos ? std::string_view() : rest.substr(end + kAnd.size());
  }
  return authors;
}

// This record counts the edits that were committed before their own commit command arrived.
std::string unclaimed_path(const History& history) {
  return history.folder() + "/committed-edits";
}

std::string text_digest(std::string_view text) {
  return sluice::to_string(id_of_name(text));
}

// Returns an empty record if it has expired, or describes another text than `file_text`.
Record unclaimed_edits(const History& history, std::string_view file_text) {
  const Record record = read_record(unclaimed_path(history)).value_or(Record());
  const bool is_current = record.field("digest") == text_digest(file_text) &&
                          realtime_ns() - record.number("time-ns") < kClaimWithinNs;
  return is_current ? record : Record();
}

// Whether the two paths are the same, or one is the beginning of the other.
bool overlap(const KeyPath& a, const KeyPath& b) {
  const auto [in_a, in_b] = std::ranges::mismatch(a, b);
  return in_a == a.end() || in_b == b.end();
}

bool same_end(const KeyChange& a, const KeyChange& b) {
  if (a.path != b.path || a.after.has_value() != b.after.has_value()) return false;
  return !a.after || same_value(*a.after, *b.after);
}

}  // namespace

Result<Candidate> read_candidate(const History& history, std::string_view name) {
  auto record = read_record(fmt::format("{}/{}", history.folder(), name));
  if (!record) return std::unexpected(record.error());
  const std::size_t base = record->number("base-bytes");
  const std::size_t stem = record->number("stem-bytes");
  if (base > record->text.size() || stem > record->text.size() - base) {
    return fail(ErrorCode::kCorrupt, history.folder() + "/" + std::string(name) + " is damaged",
                ErrorSource::kConfig);
  }
  Candidate candidate{.base = record->text.substr(0, base),
                      .stem = record->text.substr(base, stem),
                      .text = record->text.substr(base + stem),
                      .changed_ns = record->number("changed-ns"),
                      .edits = record->number("edits")};
  candidate.by = authors_in(*record);
  return candidate;
}

Status write_candidate(const History& history, const Candidate& candidate, std::string_view name) {
  return write_record(fmt::format("{}/{}", history.folder(), name),
                      {.fields = {{"by", fmt::format("{}", fmt::join(candidate.by, kAnd))},
                                  {"changed-ns", std::to_string(realtime_ns())},
                                  {"edits", std::to_string(candidate.edits + 1)},
                                  {"base-bytes", std::to_string(candidate.base.size())},
                                  {"stem-bytes", std::to_string(candidate.stem.size())}},
                       .text = candidate.base + candidate.stem + candidate.text});
}

void drop_candidate(const History& history, std::string_view name) {
  // A task whose edit is discarded must not take that of another task for its own.
  if (name == kSharedCandidate) ::unlink(unclaimed_path(history).c_str());
  ::unlink(fmt::format("{}/{}", history.folder(), name).c_str());
}

void retire_candidate(const History& history, const Candidate& candidate, std::string_view name) {
  if (name != kSharedCandidate) return drop_candidate(history, name);
  const Record earlier = unclaimed_edits(history, candidate.base);
  drop_candidate(history, name);
  const std::uint64_t edits = earlier.number("edits") + candidate.edits;
  if (edits <= 1) return;
  std::set<std::string> authors(candidate.by.begin(), candidate.by.end());
  for (std::string& author : authors_in(earlier))
    authors.insert(std::move(author));
  // Without this record, the other commits only report that there is nothing to commit.
  [[maybe_unused]] const Status written = write_record(
      unclaimed_path(history), {.fields = {{"by", fmt::format("{}", fmt::join(authors, kAnd))},
                                           {"edits", std::to_string(edits - 1)},
                                           {"time-ns", std::to_string(realtime_ns())},
                                           {"digest", text_digest(candidate.text)}},
                                .text = {}});
}

bool claim_committed_edit(const History& history, std::string_view author) {
  Record record = unclaimed_edits(history, history.text().value_or(""));
  const std::uint64_t edits = record.number("edits");
  if (edits == 0 || std::ranges::count(authors_in(record), user_of(author), user_of) == 0)
    return false;
  record.fields["edits"] = std::to_string(edits - 1);
  return write_record(unclaimed_path(history), record).has_value();
}

std::string_view user_of(std::string_view author) {
  return author.substr(0, author.find(" on "));
}

Candidate begin_candidate(std::string file_text) {
  Candidate candidate{.base = file_text, .stem = file_text, .text = std::move(file_text)};
  if (candidate.base.empty()) {
    candidate.stem =
        "# Configuration of this Sluice router. See sluice.yaml(5) for the meaning of each "
        "key.\n\n";
    candidate.text = candidate.stem;
  }
  return candidate;
}

Result<Node> document_of(std::string_view text, const std::string& file) {
  Report report(file);
  auto document = parse_yaml(text, report);
  if (document && report.count() == 0) {
    if (document->is_null()) document->kind = Node::Kind::kMap;
    return std::move(*document);
  }
  report_foreign_blank(text, report);
  Checked checked;
  report.finish(checked);
  return std::unexpected(as_result(std::move(checked)).error());
}

Result<Merged> merge(const Candidate& candidate, const std::string& file_text, bool overwrite) {
  const auto base = document_of(candidate.base, "the earlier file");
  const auto mine = document_of(candidate.text, "the candidate");
  auto now = document_of(file_text, "the file");
  for (const auto* document : {&base, &mine, &std::as_const(now)})
    if (!*document) return std::unexpected(document->error());
  Node present = *now;
  Node wanted = *mine;
  keep_spelling(present, *base);
  keep_spelling(wanted, present);
  const auto theirs = changes_between(*base, present);
  Merged merged{.candidate = candidate, .conflicts = {}};
  merged.candidate.base = merged.candidate.stem = file_text;
  for (const KeyChange& change : changes_between(*base, wanted)) {
    const bool conflicts = std::ranges::any_of(theirs, [&](const KeyChange& other) {
      return overlap(change.path, other.path) && !same_end(change, other);
    });
    if (conflicts && !overwrite) {
      const Node* const value = find_value(*now, change.path);
      merged.conflicts.push_back(
          {change.path, value ? std::optional(*value) : std::nullopt, change.after});
      continue;
    }
    if (auto ok = put_value(*now, change.path, change.after); !ok)
      return std::unexpected(ok.error());
  }
  auto text = rewrite(file_text, *now);
  if (!text) return std::unexpected(text.error());
  merged.candidate.text = std::move(*text);
  return merged;
}

}  // namespace sluice::config
