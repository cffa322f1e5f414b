// config apply: replaces the whole configuration with a file, or shows what that would change.
#include <fmt/format.h>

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

// Implements --if-revision. The commit itself fails if the file no longer has the text `present`.
Status check_revision(const Context& c, const config::History& history,
                      const std::string& present) {
  if (!c.args.has("if-revision")) return {};
  const auto newest = history.newest(1);
  const std::uint32_t latest = newest.empty() ? 0 : newest.front();
  if (latest != c.args.number("if-revision")) {
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("nothing was changed, because the latest revision is {}, not {}; "
                            "`sluice config history` shows the revisions",
                            latest, c.args.number("if-revision")));
  }
  if (latest == 0) return {};
  const auto revision = history.read(latest);
  if (!revision) return std::unexpected(revision.error());
  if (revision->text == present) return {};
  return fail(ErrorCode::kAlreadyExists,
              fmt::format("nothing was changed, because {0} has been edited since revision {1}; "
                          "`sluice config history {1}` shows the differences",
                          history.file(), latest));
}

// Makes the checks of a commit, but takes no lock and writes nothing.
Outcome preview(Context& c, const ThisRouter& router, const std::string& text) {
  const config::History history(router.file);
  const auto present = history.text();
  if (!present) return std::unexpected(present.error());
  if (auto ok = check_revision(c, history, *present); !ok) return std::unexpected(ok.error());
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
  const config::History history(router->file);
  const auto new_text = [&](const std::string& present) -> Result<std::string> {
    const Status ok = apply_preview::check_revision(c, history, present);
    return ok ? text : std::unexpected(ok.error());
  };
  auto done = c.args.has("dry-run") ? apply_preview::preview(c, *router, *text)
                                    : commit_edit(c, *router, new_text, Detail::kValues);
  if (done) return done;
  return std::unexpected(in_given_file(done.error(), history.file(), path));
}

}  // namespace sluice::cli
