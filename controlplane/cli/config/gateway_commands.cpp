// gateway show, set, add, delete, unset, apply: the file of sluice-gateway. They need no router.
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <functional>
#include <ranges>

#include "config/change/gateway_edit.hpp"
#include "config/change/gateway_grants.hpp"
#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "config/without_kernel.hpp"
#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/config/config_keys.hpp"
#include "controlplane/cli/config/directory_lock.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace gateway_file {
namespace {

constexpr std::size_t kMaxBytes = 1 << 20;

bool exists(const std::string& path) {
  return ::access(path.c_str(), F_OK) == 0;
}

std::string beside(const std::string& file, const char* name) {
  return std::filesystem::path(file).replace_filename(name);
}

std::string path_for(const Context& c) {
  return c.args.has("file") ? c.args.text("file")
                            : beside(c.environment.default_config, "gateway.yaml");
}

// The gateway's user must be able to read a new file, which has no secret.
Status replace(const std::string& path, const std::string& text) {
  const bool is_new = !exists(path);
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (auto ok = is_new ? Status() : file->take_attributes_of(path); !ok) return ok;
  if (auto ok = file->write(text); !ok) return ok;
  if (auto ok = file->commit(); !ok) return ok;
  if (!is_new || ::chmod(path.c_str(), 0644) == 0) return {};
  return fail(ErrorCode::kUnavailable, "cannot make " + path + " readable for the gateway");
}

// A template or a pipeline that has failed leaves such a text.
bool has_no_content(std::string_view text) {
  return std::ranges::all_of(std::views::split(text, '\n'), [](const auto& range) {
    std::string_view line(range.begin(), range.end());
    line = line.substr(0, line.find('#'));
    return line.find_first_not_of(" \t\r-.") == std::string_view::npos;
  });
}

using NewText =
    std::function<Result<std::string>(const std::string& present, const std::string& path)>;

Outcome change_text(Context& c, const NewText& new_text) {
  const std::string path = path_for(c);
  // The file itself is replaced, so it cannot hold the lock.
  const UniqueFd lock = await_turn(beside(path, "."), std::chrono::seconds(10));
  const auto text = exists(path) ? config::read_file(path, kMaxBytes) : std::string();
  if (!text) return std::unexpected(text.error());
  const auto next = new_text(*text, path);
  if (!next) return std::unexpected(next.error());
  const auto before = config::parse_gateway(*text, path);
  const auto after = config::parse_gateway(*next, path);
  if (!after) return std::unexpected(after.error());
  const bool is_dry_run = c.args.has("dry-run");
  if (auto ok = *next == *text || is_dry_run ? Status() : replace(path, *next); !ok) {
    return std::unexpected(ok.error());
  }
  for (const std::string& pem : {after->certificate, after->key}) {
    if (pem.empty() || exists(pem) || errno != ENOENT) continue;
    c.environment.err(fmt::format(
        "warning: {} does not exist; once it does, run: sluice-gateway --check --config {}\n",
        printable(pem), printable(path)));
  }
  for (const std::string& warning : config::gateway_warnings(*after))
    c.environment.err(fmt::format("warning: {}\n", printable(warning)));
  const bool is_live =
      !text->empty() && before && config::gateway_restart_keys(*before, *after).empty();
  const config::Effects effects = config::gateway_effects(*text, *next, path);
  if (!c.json && !effects.changes.empty())
    c.print(text_of(effects, c.paint, "after a reload of sluice-gateway"));
  if (c.json) {
    JsonWriter json;
    json.begin_object()
        .member("file", path)
        .member("changed", *next != *text)
        .member("dry_run", is_dry_run);
    write_json(effects, json);
    json.member("needs_restart", !is_live).member("needs_reload", is_live && *next != *text);
    c.print(json.end_object().take());
  } else if (*next == *text) {
    c.print(c.args.has("idempotent") ? "nothing changed\n" : "nothing to change\n");
  } else if (is_dry_run) {
    c.print(fmt::format("{} is unchanged because of --dry-run\n", printable(path)));
  } else if (config::lacks_kernel(beside(path, "sluice.yaml"))) {
    c.print(
        fmt::format("changed {}\nRestart `sluice dev` to apply this change\n", printable(path)));
    if (before && before->listen != after->listen)
      c.print(fmt::format("Add --listen {}, because `sluice dev` sets this key at each start\n",
                          to_string(after->listen)));
  } else {
    c.print(fmt::format("changed {}\nTo apply this change, run: systemctl {} sluice-gateway\n",
                        printable(path), is_live ? "reload" : "restart"));
    if (is_live) c.print("If an earlier change is still waiting for a restart, restart instead.\n");
    const std::string pid_file =
        std::filesystem::path(after->router).parent_path().replace_filename("gateway.pid");
    if (exists(pid_file)) {
      c.print(fmt::format("If the gateway runs without systemd: kill {}$(cat {}){}\n",
                          is_live ? "-HUP " : "", printable(pid_file),
                          is_live ? "" : ", and after it has exited: sluice setup"));
    }
  }
  return kDone;
}

Outcome change(Context& c, const config::GatewayEdit& edit) {
  return change_text(c, [&](const std::string& present, const std::string& path) {
    return config::edit_gateway(present, path, edit);
  });
}

enum class Action : std::uint8_t { kSet, kAdd, kRemove, kRemoveIfPresent };

Status assign_grants(config::Node& section, const Assignment& given, Action action) {
  const auto grants = config::grants_of_words(given.words);
  if (!grants) return std::unexpected(grants.error());
  if (action == Action::kSet) return config::set_grants(section, *grants);
  if (action == Action::kAdd) return config::add_grants(section, *grants);
  return config::remove_grants(section, *grants, action == Action::kRemoveIfPresent);
}

Status assign(config::Node& section, const Assignment& given, Action action) {
  if (config::is_grants_key(given.key)) return assign_grants(section, given, action);
  const auto key = config::find_gateway_key(given.key);
  if (!key) return std::unexpected(key.error());
  if (action != Action::kSet && key->info->kind != config::KeyInfo::Kind::kValues)
    return wrong_usage(given.key + " is not a list; use `sluice gateway set` or `unset`");
  // Scripts rely on KEY=VALUE to keep blanks, and the name of a user can contain some.
  const bool is_literal = given.is_joined || key->info->name == "blocked";
  std::string text;
  for (const std::string& word : given.words)
    text += (text.empty() || text.ends_with(',') ? "" : ",") + word;
  const auto value = is_literal ? config::literal_value(*key->info, text)
                                : config::value_of_key(*key->info, given.words, section);
  if (!value) return fail(value.error().code(), value.error().message(), ErrorSource::kConfig);
  if (action == Action::kSet) return config::put_value(section, key->path, *value);
  if (action == Action::kAdd) return config::add_values(section, *key, *value);
  return config::remove_values(section, *key, *value, action == Action::kRemoveIfPresent);
}

Outcome assign_all(Context& c, Action action) {
  const auto assignments = assignments_of(c.args);
  if (!assignments) return std::unexpected(assignments.error());
  return change(c, [&](config::Node& section) -> Status {
    for (const Assignment& given : *assignments)
      if (auto ok = assign(section, given, action); !ok) return ok;
    return {};
  });
}

}  // namespace
}  // namespace gateway_file

Outcome gateway_show(Context& c) {
  const std::string path = gateway_file::path_for(c);
  if (!gateway_file::exists(path)) {
    return fail(ErrorCode::kNotFound, path + " does not exist; run: sluice setup --gateway");
  }
  const auto gateway = config::load_gateway(path);
  if (!gateway) return std::unexpected(gateway.error());
  std::string given = c.args.text("KEY");
  if (given.starts_with("gateway.")) given.erase(0, given.find('.') + 1);
  const auto wanted = config::find_key(given, {}, false, false, config::gateway_section());
  if (!wanted) return std::unexpected(wanted.error());
  const auto is_wanted = [&](const std::string& name) {
    return wanted->path.empty() ||
           (name + '.').starts_with(config::text_of_path(wanted->path) + '.');
  };
  JsonWriter json;
  json.begin_object();
  Table table({"KEY", "VALUE", "MEANING"});
  for (const config::GatewayKey& key : config::gateway_keys(*gateway)) {
    if (!is_wanted(key.name)) continue;
    if (!c.json && !wanted->info->has_keys()) {
      c.print(printable(key.value) + '\n');
      return kDone;
    }
    json.member(key.name, key.value);
    table.row({key.name, key.value.empty() ? "-" : printable(key.value), key.help});
  }
  const auto grants =
      is_wanted("sign-in.grants") ? gateway->sign_in.grants : std::vector<config::Grant>();
  Table rights({"GRANT FOR", "CALL", "TOOLS"});
  const auto listed = [](const std::vector<std::string>& patterns) {
    return patterns.empty() ? "-" : printable(fmt::format("{}", fmt::join(patterns, " ")));
  };
  if (!grants.empty()) json.key("sign-in.grants").begin_array();
  for (const config::Grant& grant : grants) {
    json.begin_object().member("claim", grant.claim).member("has", grant.has);
    json.list("call", grant.call).list("tools", grant.tools).end_object();
    rights.row({grant.claim.empty() ? "everybody" : printable(grant.claim + " has " + grant.has),
                listed(grant.call), listed(grant.tools)});
  }
  if (!grants.empty()) json.end_array();
  c.print(c.json ? json.end_object().take()
                 : table.text(c.paint) + (grants.empty() ? "" : '\n' + rights.text(c.paint)));
  return kDone;
}

Outcome gateway_set(Context& c) {
  return gateway_file::assign_all(c, gateway_file::Action::kSet);
}

Outcome gateway_add(Context& c) {
  return gateway_file::assign_all(c, gateway_file::Action::kAdd);
}

Outcome gateway_delete(Context& c) {
  if (!c.args.has("VALUE") && !c.args.text("KEY").contains('='))
    return wrong_usage("name the items to delete; `sluice gateway unset KEY` resets the whole key");
  return gateway_file::assign_all(c, c.args.has("idempotent")
                                         ? gateway_file::Action::kRemoveIfPresent
                                         : gateway_file::Action::kRemove);
}

Outcome gateway_apply(Context& c) {
  const std::string given = c.args.text("FILE");
  const auto text = read_text(given, gateway_file::kMaxBytes);
  if (!text) return fail(text.error().code(), text.error().message(), ErrorSource::kConfig);
  if (gateway_file::has_no_content(*text)) {
    return fail(ErrorCode::kInvalidArgument,
                "the new file is empty; to reset every setting, apply `gateway: {}`",
                ErrorSource::kConfig);
  }
  return gateway_file::change_text(
      c, [&](const std::string& /*present*/, const std::string& path) -> Result<std::string> {
        const auto valid = config::parse_gateway(*text, path);
        return valid ? text : std::unexpected(in_given_file(valid.error(), path, given));
      });
}

Outcome gateway_unset(Context& c) {
  return gateway_file::change(c, [&](config::Node& section) -> Status {
    for (const std::string& name : c.args.all("KEY")) {
      if (config::is_grants_key(name)) {
        if (auto ok = config::set_grants(section, config::list_of_texts({})); !ok) return ok;
        continue;
      }
      const auto key = config::find_gateway_key(name);
      if (!key) return std::unexpected(key.error());
      if (auto ok = config::put_value(section, key->path, std::nullopt); !ok) return ok;
    }
    return {};
  });
}

}  // namespace sluice::cli
