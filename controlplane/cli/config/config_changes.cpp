#include "controlplane/cli/config/config_changes.hpp"

#include <fmt/format.h>

#include "config/change/candidate.hpp"
#include "config/change/named_files.hpp"
#include "config/config.hpp"
#include "config/os/read_file.hpp"
#include "config/schema/table_entry.hpp"
#include "controlplane/cli/config/config_keys.hpp"
#include "controlplane/cli/config/file_effects.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace {

void write_changes(std::string_view name, const std::vector<ShownChange>& changes,
                   JsonWriter& json) {
  json.key(name).begin_array();
  for (const ShownChange& change : changes) {
    json.begin_object()
        .member("key", change.key)
        .member("before", change.before)
        .member("after", change.after)
        .member("live", change.restart.empty())
        .member("restart", change.restart)
        .member("also_restart", config::also_restart_for(change.key))
        .end_object();
  }
  json.end_array();
}

// Whether "FILE:" is followed by a line number, or by a key that is missing and so has no line.
bool is_place_in_text(std::string_view rest) {
  if (!rest.starts_with(' ')) return !rest.empty() && rest[0] >= '0' && rest[0] <= '9';
  return rest.substr(0, rest.find(' ', 1)).ends_with(':');
}

}  // namespace

std::string when_effective(std::string_view restart, std::string_view also_restart,
                           std::string_view live) {
  if (also_restart == config::kDataplane)
    return fmt::format("at once in the control plane; in {} after its restart", also_restart);
  if (restart.empty()) restart = also_restart;
  return restart.empty() ? std::string(live) : fmt::format("after a restart of {}", restart);
}

std::string text_of(const config::Effects& effects, const Paint& paint, std::string_view live) {
  Table table({"KEY", "BEFORE", "AFTER", "TAKES EFFECT"});
  const auto add = [&](const std::vector<ShownChange>& changes, const char* suffix) {
    for (const ShownChange& change : changes) {
      table.row({printable(change.key), printable(change.before), printable(change.after) + suffix,
                 when_effective(change.restart, config::also_restart_for(change.key), live)});
    }
  };
  add(effects.changes, "");
  add(effects.indirect, " (indirect)");
  std::string text = table.text(paint);
  for (const std::string& note : effects.notes)
    text += fmt::format("{}: {}\n", paint.warn("note"), printable(note));
  return text;
}

void write_json_without_notes(const config::Effects& effects, JsonWriter& json) {
  write_changes("changes", effects.changes, json);
  write_changes("indirect", effects.indirect, json);
}

void write_json(const config::Effects& effects, JsonWriter& json) {
  write_json_without_notes(effects, json);
  json.list("notes", effects.notes);
}

std::string named_key(const std::string& key, const std::string& file) {
  if (!key.contains('[')) return key;
  const auto text = config::read_file(file, config::kMaxFileBytes);
  if (!text) return key;
  const auto document = config::document_of(*text, file);
  if (!document) return key;
  const auto found = find_key(key, *document, false);
  return found ? config::text_of_path(found->path) : key;
}

std::string difference_lines(const Differences& differences, const std::string& file,
                             bool restarting) {
  std::string text;
  for (const auto& difference : differences) {
    const std::string key = printable(named_key(difference.key(), file));
    if (const auto unit = config::also_restart_for(key); !unit.empty()) {
      text += fmt::format("  {}: takes effect {}\n", key, when_effective({}, unit));
      continue;
    }
    text += difference.live()
                ? fmt::format("  {}: no restart needed\n", key)
                : fmt::format("  {}: {} {}\n", key,
                              restarting ? "restarting" : "takes effect after a restart of",
                              printable(difference.restart()));
  }
  return text;
}

Error in_given_file(const Error& error, const std::string& file, const std::string& given) {
  const std::string name = given == "-" ? "standard input" : given;
  std::string text = error.message();
  const std::string place = file + ":";
  for (auto at = text.find(place); at != std::string::npos; at = text.find(place, at + 1)) {
    if (is_place_in_text(std::string_view(text).substr(at + place.size()))) {
      text.replace(at, file.size(), name);
      at += name.size();  // which can contain the name of the file
    }
  }
  return {error.code(), std::move(text), error.source(), error.retryable()};
}

std::string error_in_file(const api::ConfigStateReply& state) {
  if (!state.file_changed()) return {};
  const auto text = config::read_file(state.file(), config::kMaxFileBytes);
  if (!text) return {};
  const auto valid = config::parse(*text, state.file());
  return valid ? std::string() : valid.error().message();
}

std::vector<std::string> notices_of(const api::ConfigStateReply& state) {
  std::vector<std::string> notices;
  const bool is_overdue = state.unconfirmed() != 0 && state.confirm_by_ns() <= realtime_ns();
  if (is_overdue) {
    notices.push_back(
        fmt::format("the time to confirm revision {} has expired; {} is being restored",
                    state.unconfirmed(), state.back_to()));
  } else if (!error_in_file(state).empty()) {
    notices.push_back(state.file() +
                      " has changed since the router loaded it, and is not valid; `sluice config "
                      "check` shows its errors");
  } else if (state.file_changed()) {
    notices.push_back(state.file() +
                      " has changed since the router loaded it; `sluice config reload` applies it");
  }
  for (const auto& waiting : state.waiting()) {
    // The numbers in the key are those of the loaded text, not of a file that has changed since.
    const std::string key =
        state.file_changed() ? waiting.key() : named_key(waiting.key(), state.file());
    notices.push_back(
        fmt::format("{} takes effect only after a restart of {}", key, waiting.restart()));
  }
  if (state.unconfirmed() != 0 && !is_overdue) {
    notices.push_back(
        fmt::format("revision {} must be confirmed with `sluice config confirm` by {}; otherwise "
                    "{} is restored",
                    state.unconfirmed(), time_text(state.confirm_by_ns()), state.back_to()));
  }
  return notices;
}

std::string text_of(const api::ConfigStateReply& state, const Paint& paint) {
  std::string text;
  for (const auto& notice : notices_of(state))
    text += paint.warn(printable(notice)) + "\n";
  return text;
}

std::vector<std::string> edited_named_files(Client& client) {
  const auto status = client.call(api::StatusRequest{});
  if (!status || status->control_plane().config_loaded_ns() == 0) return {};
  const std::string& file = status->control_plane().config_file();
  const auto config = config::load(file, config::Files::kSkip);
  if (!config) return {};
  std::vector<std::string> notices;
  for (const std::string& name : config::named_files(*config)) {
    const std::string path = config::beside_configuration(file, name);
    if (!was_written_after(path, status->control_plane().config_loaded_ns())) continue;
    notices.push_back(
        path +
        " has changed since the router loaded it; `sluice config reload` applies it, and `sluice "
        "config commit --confirm 10m` applies it with automatic rollback");
  }
  return notices;
}

}  // namespace sluice::cli
