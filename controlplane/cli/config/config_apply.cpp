// config apply: replaces the whole configuration with a file, or shows what that would change.
#include <algorithm>
#include <string>
#include <utility>

#include "config/change/next_start.hpp"
#include "controlplane/cli/config/commit_report.hpp"
#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/config/config_commit.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace apply_preview {
namespace {

// If the text stays the same, keys may still wait for a restart, and an apply would load the
// changes in rule, key and agent files.
Status add_pending_changes(Context& c, CommitReport& report) {
  const auto state = c.client.call(api::ConfigStateRequest{});
  if (!state) return std::unexpected(state.error());
  Differences& differences = *report.reply.mutable_differences();
  differences = state->waiting();
  report.changed = report.changed || (c.args.has("restart") && !differences.empty());
  const auto checked = c.client.call(api::CheckConfigRequest{});
  if (!checked) return std::unexpected(checked.error());
  for (const auto& difference : checked->differences()) {
    if (std::ranges::count(state->waiting(), difference.key(), &api::ConfigDifference::key) != 0)
      continue;
    *differences.Add() = difference;
    report.changed = report.changed || difference.live();
  }
  return {};
}

// Makes the checks of a commit, but takes no lock and writes nothing.
Outcome preview(Context& c, const ThisRouter& router, const std::string& text) {
  const config::History history(router.file);
  const auto present = history.text();
  if (!present) return std::unexpected(present.error());
  if (auto ok = history.check_settled(); !ok) return std::unexpected(ok.error());
  auto checked = config::check_text(text, history.file(), config::Files::kRead);
  const auto warnings = checked.warnings;
  if (const auto valid = config::as_result(config::with_sizes_required(std::move(checked))); !valid)
    return std::unexpected(valid.error());
  const config::Candidate candidate{.base = *present, .stem = text, .text = text, .by = {}};
  if (auto ok = router.is_running ? check_next_start(c, candidate) : check_without_router(c); !ok)
    return std::unexpected(ok.error());
  CommitReport report = expected_report(c, router, candidate, Detail::kValues);
  report.is_dry_run = true;
  report.changed = report.changed || text != *present;
  report.reply.set_file(router.is_running ? router.file : history.target());
  if (router.is_running) {
    if (auto ok = text == *present ? add_pending_changes(c, report) : Status(); !ok)
      return std::unexpected(ok.error());
    for (const config::Diagnostic& warning : warnings)
      if (config::is_shown_at_commit(warning))
        report.reply.add_notes(warning.key + ": " + warning.message);
  }
  print_report(c, std::move(report));
  return kDone;
}

}  // namespace
}  // namespace apply_preview

Outcome config_apply(Context& c) {
  const std::string path = c.args.text("FILE");
  const auto text = read_text(path, config::kMaxFileBytes);
  if (!text) return fail(text.error().code(), text.error().message(), ErrorSource::kConfig);
  const auto router = find_router(c, *text);
  if (!router) return std::unexpected(router.error());
  const auto new_text = [&](const std::string& /*present*/) { return *text; };
  auto done = c.args.has("dry-run") ? apply_preview::preview(c, *router, *text)
                                    : commit_edit(c, *router, new_text, Detail::kValues);
  if (done) return done;
  return std::unexpected(in_given_file(done.error(), config::History(router->file).file(), path));
}

}  // namespace sluice::cli
