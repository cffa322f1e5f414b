#include "config/change/candidate.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "config/change/record_file.hpp"
#include "config/change/rewrite.hpp"
#include "config/change/spelling.hpp"
#include "config/schema/yaml_hints.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::config {
namespace {

constexpr std::string_view kAnd = "; ";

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
                      .changed_ns = record->number("changed-ns")};
  const std::string by = record->field("by");
  for (std::string_view rest = by; !rest.empty();) {
    const auto end = rest.find(kAnd);
    candidate.by.emplace_back(rest.substr(0, end));
    rest = end == std::string_view::npos ? std::string_view() : rest.substr(end + kAnd.size());
  }
  return candidate;
}

Status write_candidate(const History& history, const Candidate& candidate, std::string_view name) {
  return write_record(fmt::format("{}/{}", history.folder(), name),
                      {.fields = {{"by", fmt::format("{}", fmt::join(candidate.by, kAnd))},
                                  {"changed-ns", std::to_string(realtime_ns())},
                                  {"base-bytes", std::to_string(candidate.base.size())},
                                  {"stem-bytes", std::to_string(candidate.stem.size())}},
                       .text = candidate.base + candidate.stem + candidate.text});
}

void drop_candidate(const History& history, std::string_view name) {
  ::unlink(fmt::format("{}/{}", history.folder(), name).c_str());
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
