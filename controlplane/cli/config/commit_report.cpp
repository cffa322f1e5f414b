#include "controlplane/cli/config/commit_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/config/file_effects.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"

namespace sluice::cli {
namespace commit_report {
namespace {

Result<config::Effects> effects_on_router(Client& client, const std::string& text,
                                          const std::string& file) {
  const auto before = settings_in_effect(client);
  if (!before) return std::unexpected(before.error());
  const auto next = config::parse(text, file, config::Files::kSkip);
  if (!next) return std::unexpected(next.error());
  const auto after = config::loadable_settings(config::show_json(*next));
  if (!after) return std::unexpected(after.error());
  return config::effects_of(*before, *after, file);
}

bool needs_restart(const CommitReport& report) {
  if (!report.is_running || report.reply.restarting()) return false;
  if (!std::ranges::all_of(report.reply.differences(), &api::ConfigDifference::live)) return true;
  const auto waits = [](const ShownChange& change) { return !change.restart.empty(); };
  return report.is_dry_run && report.effects &&
         (std::ranges::any_of(report.effects->changes, waits) ||
          std::ranges::any_of(report.effects->indirect, waits));
}

std::string json_of(const CommitReport& report) {
  JsonWriter json;
  json.begin_object().fields(report.reply);
  json.member("changed", report.changed).member("dry_run", report.is_dry_run);
  json.member("router_running", report.is_running).member("needs_restart", needs_restart(report));
  if (report.effects) write_json_without_notes(*report.effects, json);
  return json.end_object().take();
}

std::string_view top_level_key(std::string_view key) {
  return key.substr(0, key.find_first_of(".["));
}

// The router also knows of changed rule or key files, and decides what needs a restart.
Differences beyond_table(const Differences& differences, const config::Effects& effects) {
  Differences others;
  for (const auto& difference : differences) {
    const auto is_listed = [&](const ShownChange& change) {
      return top_level_key(change.key) == top_level_key(difference.key());
    };
    if (!difference.live() || std::ranges::none_of(effects.changes, is_listed))
      *others.Add() = difference;
  }
  return others;
}

std::string headline(const CommitReport& report, const Paint& paint) {
  const std::string file = printable(report.reply.file());
  const std::uint32_t revision = report.reply.revision();
  if (report.is_dry_run) return file + " is unchanged because of --dry-run\n";
  if (!report.is_running) return fmt::format("revision {} is in {}\n", revision, file);
  if (revision == 0) return file + " is in effect\n";
  return fmt::format("revision {} is {}\n", revision, paint.good("in effect"));
}

std::string text_of_report(const CommitReport& report, const Paint& paint) {
  const api::CommitConfigReply& r = report.reply;
  if (!report.changed) {
    return fmt::format("{}: nothing {}\n", printable(r.file()),
                       report.is_dry_run ? "would change" : "changed") +
           difference_lines(r.differences(), r.file());
  }
  std::string text;
  Differences differences = r.differences();
  if (report.detail == Detail::kValues && report.effects) {
    differences = beyond_table(differences, *report.effects);
    if (!report.effects->changes.empty()) {
      text = text_of(*report.effects, paint, report.is_running ? "at once" : "at the next start");
    } else if (differences.empty() && report.file_effects.empty()) {
      text = "the text of the file differs, but its settings are the same\n";
    }
  }
  for (const std::string& effect : report.file_effects)
    text += printable(effect) + '\n';
  text += headline(report, paint) + difference_lines(differences, r.file(), r.restarting());
  for (const auto& note : r.notes())
    text += fmt::format("{}: {}\n", paint.warn("warning"), reworded(note));
  if (r.confirm_by_ns() != 0) {
    text += paint.warn(fmt::format("run `sluice config confirm` by {}; otherwise the previous "
                                   "configuration is restored",
                                   time_text(r.confirm_by_ns()))) +
            "\n";
  }
  return text;
}

}  // namespace
}  // namespace commit_report

CommitReport expected_report(Context& c, const ThisRouter& router,
                             const config::Candidate& candidate, Detail detail) {
  CommitReport report{
      .reply = {}, .effects = {}, .detail = detail, .is_running = router.is_running};
  if (router.is_running) {
    const auto state = c.client.call(api::ConfigStateRequest{});
    // Another commit may be replacing the file at this moment, and it then differs from the base.
    report.changed =
        state && state->file_changed() && config::History(router.file).text() == candidate.base;
  }
  auto effects = report.changed
                     ? commit_report::effects_on_router(c.client, candidate.text, router.file)
                     : config::effects_of(candidate.base, candidate.text, router.file);
  // Nothing can be read from a file with a syntax error, so every key counts as new.
  if (!effects) effects = config::effects_of({}, candidate.text, router.file);
  if (effects) report.effects = std::move(*effects);
  if (detail == Detail::kValues && report.effects) {
    FileEffects files = file_effects(c.client, router, candidate, report.changed);
    report.file_effects = std::move(files.changes);
    std::ranges::move(files.warnings, std::back_inserter(report.effects->notes));
  }
  return report;
}

void print_report(Context& c, CommitReport report) {
  if (c.json && report.changed)
    report.reply.mutable_notes()->Add(report.file_effects.begin(), report.file_effects.end());
  if (report.effects) {
    for (const std::string& note : std::exchange(report.effects->notes, {}))
      if (std::ranges::count(report.reply.notes(), note) == 0) report.reply.add_notes(note);
  }
  // Scripts compare the line "nothing changed", so its warnings go to standard error.
  if (!report.changed && !c.json) {
    for (const std::string& note : report.reply.notes())
      c.environment.err(fmt::format("warning: {}\n", reworded(note)));
  }
  c.print(c.json ? commit_report::json_of(report) : commit_report::text_of_report(report, c.paint));
}

}  // namespace sluice::cli
