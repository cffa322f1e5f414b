// config set, add, delete, move, edit, diff, merge, discard: they change the candidate, a text that
// is not in effect yet, and compare it with the file.
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <optional>
#include <utility>

#include "config/change/candidate.hpp"
#include "config/change/key_edits.hpp"
#include "config/change/named_key.hpp"
#include "config/change/next_start.hpp"
#include "config/change/rewrite.hpp"
#include "config/change/spelling.hpp"
#include "config/load/lost_traffic.hpp"
#include "config/os/read_file.hpp"
#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/config/config_keys.hpp"
#include "controlplane/cli/config/task_edits.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"

namespace sluice::cli {
namespace {

using config::Candidate;
using config::History;
using config::Node;

Result<History> history_of(Context& c) {
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  return History(router->file);
}

Result<Candidate> candidate_of(const History& history) {
  auto candidate = config::read_candidate(history);
  if (!candidate && candidate.error().code() != ErrorCode::kNotFound) return candidate;
  auto text = history.text();
  // A candidate without changes follows the file, so that a repeated command sees the real state.
  if (candidate && (candidate->text != candidate->base || !text || *text == candidate->base))
    return candidate;
  if (!text) return std::unexpected(text.error());
  return config::begin_candidate(std::move(*text));
}

// Tells the user if others have changes in the candidate, too.
void tell_others(const Context& c, const Candidate& candidate, const std::string& me) {
  for (const std::string& author : candidate.by) {
    if (author == me) continue;
    c.environment.err(fmt::format(
        "note: the candidate also contains changes by {}; `sluice config diff` shows all\n",
        printable(author)));
  }
}

Status save(const History& history, Candidate candidate, std::string text) {
  candidate.text = std::move(text);
  const std::string me = author_name();
  if (std::ranges::find(candidate.by, me) == candidate.by.end()) candidate.by.push_back(me);
  if (auto ok = write_candidate(history, candidate); !ok) return ok;
  record_task_edit(history);
  return {};
}

Outcome show_changes(Context& c, const History& history, const std::string& before,
                     const std::string& after) {
  const auto effects = config::effects_of(before, after, history.file());
  if (!effects) return std::unexpected(effects.error());
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("file", history.target());
    write_json(*effects, json);
    c.print(json.member("changed", !effects->changes.empty()).end_object().take());
  } else {
    c.print(effects->changes.empty() ? "nothing changed\n" : text_of(*effects, c.paint));
  }
  return kDone;
}

// Returns the candidate's text with the wanted values. Aliases follow the value that they stand
// for, and then `wanted` does so, too.
Result<std::string> text_with(const Context& c, Candidate& candidate, Node& wanted) {
  if (!config::shares_values(candidate.text)) return config::rewrite(candidate.stem, wanted);
  auto changed = config::rewrite_shared(candidate.text, wanted);
  if (!changed) return std::unexpected(changed.error());
  if (!changed->followers.empty()) {
    c.environment.err(fmt::format("note: through an alias or a merge key (<<), this also sets {}\n",
                                  printable(config::text_of_paths(changed->followers))));
  }
  wanted = std::move(changed->document);
  return candidate.stem = std::move(changed->text);
}

// An item that is deleted and added again returns to its place, unless the order was changed.
void restore_places(Node& after, Node before, const Candidate& candidate) {
  const auto stem = config::document_of(candidate.stem, "the candidate");
  if (!stem) return;
  const Node as_given = before;
  order_items_like(before, *stem);
  if (same_value(before, as_given)) order_items_like(after, *stem);
}

enum class Places : std::uint8_t { kAsEdited, kRestored };

// Changes the document of the candidate, and shows the changes.
Outcome change(Context& c, const std::function<Status(Node& document)>& apply,
               Places places = Places::kAsEdited) {
  auto history = history_of(c);
  if (!history) return std::unexpected(history.error());
  auto lock = history->lock();
  if (!lock) return std::unexpected(lock.error());
  auto candidate = candidate_of(*history);
  if (!candidate) return std::unexpected(candidate.error());
  const auto before = config::document_of(candidate->text, "the candidate");
  if (!before) return fail(Error(before.error()), "correct it with `sluice config edit`");
  Node after = *before;
  if (auto ok = apply(after); !ok) return std::unexpected(ok.error());
  keep_spelling(after, *before);
  if (places == Places::kRestored) restore_places(after, *before, *candidate);
  auto text = text_with(c, *candidate, after);
  if (!text) {
    return fail(std::move(text.error()),
                fmt::format("cannot change {}; use `sluice config edit`", history->file()));
  }
  tell_others(c, *candidate, author_name());
  if (auto ok = save(*history, *candidate, *text); !ok) return std::unexpected(ok.error());
  *lock = UniqueFd();
  auto shown = show_changes(c, *history, candidate->text, *text);
  warn_of_obstacles(c, *history, {.base = candidate->base, .text = *text});
  return shown;
}

Result<config::KeyEdit> edit_of(const Context& c) {
  using enum config::RulePosition::Kind;
  config::KeyEdit edit{.key = c.args.all("KEY").front(),
                       .words = c.args.all("VALUE"),
                       .is_idempotent = is_idempotent(c)};
  for (const auto& [option, kind] :
       {std::pair{"before", kBefore}, {"after", kAfter}, {"first", kFirst}, {"last", kLast}}) {
    if (!c.args.has(option)) continue;
    if (edit.position.kind != kAny)
      return wrong_usage("specify only one of --before, --after, --first and --last");
    edit.position = {kind, c.args.text(option)};
  }
  return edit;
}

// Explains why a rule of the rules file cannot be named in a position.
Outcome with_rules_file_hint(Context& c, const config::KeyEdit& edit, Outcome done) {
  std::string_view other = edit.position.other;
  if (other.starts_with("rules.")) other.remove_prefix(other.find('.') + 1);
  if (done || other.empty() || !done.error().message().starts_with("there is no rule")) return done;
  const auto history = history_of(c);
  if (!history) return done;
  const auto candidate = candidate_of(*history);
  if (!candidate) return done;
  const auto config = config::parse(candidate->text, history->file(), config::Files::kRead);
  const auto is_other = [&](const auto& rule) { return rule.name == other; };
  if (!config || std::ranges::none_of(config->file_rules, is_other)) return done;
  return wrong_usage(
      fmt::format("rule '{}' is in the rules file {}, whose rules always come after those in "
                  "`rules`; omit the position, or edit that file",
                  other, printable(config->rules_file)));
}

// Names the commands that delete the `allow` entries for a tenant that has been deleted.
void note_allow_entries(const Context& c, const Node& document, const Node& deleted) {
  const Node* const tenants = document.find("tenants");
  if (tenants == nullptr) return;
  for (const std::string& tenant : config::names_of_items(*tenants)) {
    for (const Node& own : deleted.children) {
      const config::KeyPath entry{"tenants", tenant, "allow", own.text};
      if ((own.key != "id" && own.key != "name") || find_value(document, entry) == nullptr)
        continue;
      c.environment.err(fmt::format(
          "note: tenant {} still allows the deleted tenant; run `sluice config delete {}`\n",
          printable(tenant), printable(config::text_of_path(entry))));
    }
  }
}

// The effects of a change are found without reading the rules file, whose rules come last.
void note_hidden_file_rules(const History& history, const Candidate& candidate,
                            std::vector<std::string>& notes) {
  if (!candidate.text.contains("rules-file")) return;
  const auto config = config::parse(candidate.text, history.file(), config::Files::kRead);
  if (!config) return;
  for (const config::TrafficWarning& warning : config::hidden_rules(*config)) {
    std::string note = "rules: " + warning.message;
    if (std::ranges::count(notes, note) == 0) notes.push_back(std::move(note));
  }
}

std::string temporary_copy(const std::string& text) {
  std::string path = "/tmp/sluice-XXXXXX.yaml";
  const int fd = ::mkostemps(path.data(), 5, O_CLOEXEC);  // mode 0600
  if (fd < 0) return {};
  ::close(fd);
  std::ofstream(path) << text;
  return path;
}

// Checks that the file is valid YAML, because somebody may have edited it by hand.
Status check_edited(const config::History& history, const std::string& text) {
  const auto document = config::document_of(text, history.file());
  if (document) return {};
  return fail(document.error().code(),
              document.error().message() +
                  "\ncorrect the file, or restore the previous one: `sluice config rollback`");
}

}  // namespace

Outcome config_set(Context& c) {
  const auto assignments = assignments_of(c.args);
  if (!assignments) return std::unexpected(assignments.error());
  return change(c, [&](Node& document) -> Status {
    for (const Assignment& given : *assignments) {
      if (auto ok = config::set_key(document, {.key = given.key, .words = given.words}); !ok)
        return ok;
    }
    return {};
  });
}

Outcome config_add(Context& c) {
  const auto edit = edit_of(c);
  if (!edit) return std::unexpected(edit.error());
  const auto add = [&](Node& document) -> Status {
    const auto note = config::add_to_key(document, *edit);
    if (!note) return std::unexpected(note.error());
    if (!note->empty()) c.environment.err(fmt::format("note: {}\n", printable(*note)));
    return {};
  };
  const bool has_position = edit->position.kind != config::RulePosition::Kind::kAny;
  return with_rules_file_hint(c, *edit,
                              change(c, add, has_position ? Places::kAsEdited : Places::kRestored));
}

Outcome config_delete(Context& c) {
  const auto edit = edit_of(c);
  if (!edit) return std::unexpected(edit.error());
  return change(c, [&](Node& document) {
    const auto key = config::find_key(edit->key, document, false);
    const bool is_tenant = key && key->is_item && key->info->name == "tenants";
    const Node* const found = is_tenant ? find_value(document, key->path) : nullptr;
    const Node tenant = found != nullptr ? *found : Node();
    auto deleted = config::delete_key(document, *edit);
    if (deleted && is_tenant) note_allow_entries(c, document, tenant);
    return deleted;
  });
}

Outcome config_move(Context& c) {
  const auto edit = edit_of(c);
  if (!edit) return std::unexpected(edit.error());
  if (edit->position.kind == config::RulePosition::Kind::kAny)
    return wrong_usage("specify the position with --before, --after, --first or --last");
  return with_rules_file_hint(
      c, *edit, change(c, [&](Node& document) { return config::move_rule(document, *edit); }));
}

Outcome config_diff(Context& c) {
  auto history = history_of(c);
  if (!history) return std::unexpected(history.error());
  const auto candidate = candidate_of(*history);
  if (!candidate) return std::unexpected(candidate.error());
  auto effects = config::effects_of(candidate->base, candidate->text, history->file());
  if (!effects) return std::unexpected(effects.error());
  if (!effects->changes.empty()) note_hidden_file_rules(*history, *candidate, effects->notes);
  const auto state = c.client.call(api::ConfigStateRequest{});
  const auto wrong = effects->changes.empty()
                         ? std::vector<std::string>{}
                         : obstacles(c, *history, *candidate, state.has_value());
  const bool outdated = candidate->base != history->text().value_or("");
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("file", history->target()).list("by", candidate->by);
    write_json(*effects, json);
    json.list("errors", wrong).member("file_changed", outdated);
    if (state) json.member("running", *state);
    c.print(json.end_object().take());
    return kDone;
  }
  c.print(effects->changes.empty() ? "the candidate has no changes\n" : text_of(*effects, c.paint));
  for (const auto& error : wrong)
    c.print(c.paint.bad("fix before a commit: ") + error + "\n");
  if (const auto ok = check_edited(*history, history->text().value_or("")); outdated && !ok) {
    c.print(c.paint.bad(ok.error().message()) + "\n");
  } else if (outdated) {
    c.print(c.paint.warn(fmt::format("{} has changed since the candidate was created; `sluice "
                                     "config merge` applies these changes to it",
                                     history->file())) +
            "\n");
  }
  if (!state) return kDone;
  c.print(text_of(*state, c.paint));
  for (const std::string& notice : edited_named_files(c.client))
    c.print(c.paint.warn(printable(notice)) + "\n");
  return kDone;
}

Outcome config_discard(Context& c) {
  auto history = history_of(c);
  if (!history) return std::unexpected(history.error());
  const auto lock = history->lock();
  if (!lock) return std::unexpected(lock.error());
  const auto candidate = config::read_candidate(*history);
  const bool exists = candidate || candidate.error().code() != ErrorCode::kNotFound;
  if (exists) {
    forget_task_edits(*history);
    drop_candidate(*history);
  }
  if (c.json) {
    c.print(JsonWriter().begin_object().member("discarded", exists).end_object().take());
  } else {
    c.print(exists ? "discarded the candidate; the configuration in effect is unchanged\n"
                   : "there is no candidate\n");
  }
  return kDone;
}

Outcome config_merge(Context& c) {
  auto history = history_of(c);
  if (!history) return std::unexpected(history.error());
  const auto lock = history->lock();
  if (!lock) return std::unexpected(lock.error());
  const auto candidate = config::read_candidate(*history);
  if (!candidate) return fail(ErrorCode::kNotFound, "there is no candidate configuration");
  const auto text = history->text();
  if (!text) return std::unexpected(text.error());
  if (auto ok = check_edited(*history, *text); !ok) return std::unexpected(ok.error());
  auto merged = config::merge(*candidate, *text, c.args.has("overwrite"));
  if (!merged) return std::unexpected(merged.error());
  if (!merged->conflicts.empty()) {
    std::string names;
    for (const config::KeyChange& conflict : merged->conflicts)
      names += "\n  " + config::text_of_path(conflict.path);
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("the file and the candidate configuration have both changed these "
                            "keys, but to different "
                            "values:{}\nto use the candidate's values, run `sluice config merge "
                            "--overwrite`; to set other values, run `sluice config set`",
                            names));
  }
  if (auto ok = write_candidate(*history, merged->candidate); !ok)
    return std::unexpected(ok.error());
  return show_changes(c, *history, *text, merged->candidate.text);
}

// The lock is not held while the editor is open. If the candidate changes in the meantime, the
// edited text remains in the temporary file.
Outcome config_edit(Context& c) {
  auto history = history_of(c);
  if (!history) return std::unexpected(history.error());
  auto candidate = candidate_of(*history);
  if (!candidate) return std::unexpected(candidate.error());
  tell_others(c, *candidate, author_name());
  const std::string copy = temporary_copy(candidate->text);
  if (copy.empty()) return fail(ErrorCode::kUnavailable, "cannot create a file in /tmp");
  const auto keep = [&](Error error) {
    return fail(std::move(error), "your edits are saved in " + copy);
  };
  if (const int status = c.environment.edit(copy); status != 0)
    return keep({ErrorCode::kUnavailable, fmt::format("the editor exited with status {}", status)});
  auto text = config::read_file(copy, config::kMaxFileBytes);
  if (!text) return keep(text.error());
  const auto lock = history->lock();
  if (!lock) return keep(lock.error());
  const auto now = candidate_of(*history);
  if (!now || now->text != candidate->text) {
    return keep({ErrorCode::kAlreadyExists,
                 "another user has changed the candidate configuration in the meantime"});
  }
  candidate->stem = *text;
  if (auto ok = save(*history, *candidate, std::move(*text)); !ok) return keep(ok.error());
  ::unlink(copy.c_str());
  return config_diff(c);
}

}  // namespace sluice::cli
