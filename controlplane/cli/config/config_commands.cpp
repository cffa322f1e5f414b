// config check, reload
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <optional>
#include <system_error>

#include "config/change/lost_agents.hpp"
#include "config/change/next_start.hpp"
#include "config/os/device.hpp"
#include "config/os/read_file.hpp"
#include "config/os/taken_cards.hpp"
#include "config/port_devices.hpp"
#include "config/seal.hpp"
#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/config/router_network.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace {

// Reading fifty million agents takes minutes. systemctl reload waits as long (TimeoutStartSec).
constexpr std::chrono::minutes kReloadTakes{15};

std::string render_check(const api::CheckConfigReply& r, const Paint& paint) {
  std::string text;
  for (const auto& d : r.diagnostics())
    text += reworded(d.text()) + '\n';
  if (r.more() != 0) text += fmt::format("and {} more\n", r.more());
  // Warnings are shown only for a valid file, but whoever plans to seal needs all at once.
  if (!r.ok() && r.seal().empty()) return text;
  if (r.ok()) {
    text += fmt::format("{}: {}{}\n", printable(r.file()), paint.good("ok"),
                        r.seal().empty() || r.seal() == "off"
                            ? ""
                            : ", also with 'seal: " + printable(r.seal()) + "'");
  }
  for (const auto& d : r.warnings())
    text += fmt::format("{}: {}\n", paint.warn("warning"), reworded(d.text()));
  if (r.differences().empty()) return text;
  return text + "differences from the configuration in effect:\n" +
         difference_lines(r.differences(), r.file());
}

std::string render_reload(const api::ReloadConfigReply& r, const Paint& paint) {
  std::string text;
  if (!r.not_recorded().empty()) {
    text = fmt::format(
        "{}: the configuration is in effect, but the store could not record which tenants were "
        "added or removed, and will do so once it works again: {}\n",
        paint.warn("warning"), printable(r.not_recorded()));
  }
  const auto lost = config::lost_agents(r.agents_before(), r.agents());
  if (!lost.empty()) {
    text += fmt::format(
        "{}: most agents were removed: {}; if this is not intended, correct the configuration and "
        "reload it\n",
        paint.warn("warning"), lost);
  }
  if (r.applied().empty()) return text + fmt::format("{}: nothing changed\n", printable(r.file()));
  return text + fmt::format("{}: changes applied\n", printable(r.file())) +
         difference_lines(r.applied(), r.file());
}

void fill(const std::vector<config::Diagnostic>& from,
          google::protobuf::RepeatedPtrField<api::Diagnostic>& into) {
  for (const auto& d : from) {
    auto& to = *into.Add();
    to.set_file(d.file);
    to.set_line(d.line);
    to.set_column(d.column);
    to.set_key(d.key);
    to.set_message(d.message);
    to.set_text(to_string(d));
  }
}

struct StartDiagnostics {
  std::vector<config::Diagnostic> all;
  bool prevent_start = false;
  std::vector<std::string> unopened;  // the problems of ports that the dataplane starts without
};

std::string text_in(const std::string& file) {
  return config::read_file(file, config::kMaxFileBytes).value_or("");
}

// Returns the problems that the dataplane would have at a start with this text on this machine.
StartDiagnostics start_diagnostics(const Context& c, const std::string& file,
                                   const std::string& text) {
  StartDiagnostics found;
  if (text.empty()) return found;
  const RouterNetwork network(c.client.socket());
  const auto add = [&](const std::string& effect, const std::vector<std::string>& problems) {
    for (const auto& problem : problems) {
      // The interfaces seen here may be those of another namespace.
      if (!network.is_reached() && problem.starts_with("port")) continue;
      found.all.push_back({file, 0, 0, {}, effect + problem});
    }
  };
  const auto problems = config::problems_at_start(text);
  add("sluice-dataplane could not start here: ", problems.obstacles);
  found.prevent_start = !found.all.empty();
  add("sluice-dataplane would start without a device of ", problems.unopened);
  if (network.is_reached()) found.unopened = problems.unopened;
  return found;
}

// This is the rule of a commit: only a device that the running router lacks already may be missing.
bool loses_device(Context& c, const std::vector<std::string>& unopened) {
  if (unopened.empty()) return false;
  const auto in_effect = settings_in_effect(c.client);
  if (!in_effect) return false;
  const RouterNetwork network(c.client.socket());
  const auto known = config::problems_at_start(*in_effect);
  return std::ranges::any_of(unopened, [&](const std::string& problem) {
    return std::ranges::count(known.unopened, problem) == 0 &&
           std::ranges::count(known.obstacles, problem) == 0;
  });
}

bool names_unknown_interface(const Context& c, const config::Config& config) {
  const RouterNetwork network(c.client.socket());
  const auto is_unknown = [](const std::string& device) {
    return !config::interface_name_of(config::resolve_device(device, config::Machine())).empty();
  };
  return network.is_reached() && std::ranges::any_of(config.ports, [&](const config::Port& port) {
           return std::ranges::any_of(devices_of(port), is_unknown);
         });
}

// Checks a file on this machine; no control plane needs to run. What the machine lacks is only a
// warning: it may still change before the start, or the file is for another machine. But a device
// that is only a word, and no interface here, is most likely misspelt.
api::CheckConfigReply check_here(const Context& c, const std::string& file,
                                 const std::optional<std::string>& piped = std::nullopt) {
  const std::string seal = c.args.text("seal");
  const Seal at_least = config::parse_seal(seal).value_or(Seal::kOff);
  const auto checked =
      config::with_sizes_required(piped ? config::check_text_as_sealed(*piped, file, at_least)
                                        : config::check_as_sealed(file, at_least));
  api::CheckConfigReply reply;
  reply.set_seal(seal);
  reply.set_ok(checked.ok());
  reply.set_file(file);
  reply.set_more(checked.more);
  fill(checked.diagnostics, *reply.mutable_diagnostics());
  fill(checked.warnings, *reply.mutable_warnings());
  if (!reply.ok()) return reply;
  const auto obstacles = start_diagnostics(c, file, piped ? *piped : text_in(file)).all;
  reply.set_ok(obstacles.empty() || !names_unknown_interface(c, checked.config));
  fill(obstacles, reply.ok() ? *reply.mutable_warnings() : *reply.mutable_diagnostics());
  return reply;
}

// Checks the running router's file, with which the dataplane must be able to start again.
Result<api::CheckConfigReply> check_running(Context& c) {
  api::CheckConfigRequest request;
  request.set_seal(c.args.text("seal"));
  Result<api::CheckConfigReply> reply = c.client.call(request);
  if (reply && reply->seal() != request.seal())
    return fail(ErrorCode::kUnsupported,
                "the router's release does not support end-to-end encryption; upgrade it");
  if (!reply || !reply->ok()) return reply;
  const auto found = start_diagnostics(c, reply->file(), text_in(reply->file()));
  reply->set_ok(!found.prevent_start && !loses_device(c, found.unopened));
  fill(found.all, reply->ok() ? *reply->mutable_warnings() : *reply->mutable_diagnostics());
  return reply;
}

// Checks the file that the daemons would read; used if no control plane answers. If the user named
// a socket, returns the error about that socket instead.
Outcome check_usual_file(Context& c, Error unreachable) {
  if (c.args.has("socket") || unreachable.code() != ErrorCode::kUnavailable) {
    return std::unexpected(std::move(unreachable));
  }
  const std::string file =
      c.args.has("config") ? c.args.text("config") : c.environment.default_config;
  if (!c.args.has("config") && ::access(file.c_str(), F_OK) != 0) {
    return fail(ErrorCode::kNotFound,
                fmt::format("cannot open {}: {}; while no control plane is running, specify the "
                            "file to check: sluice config check FILE",
                            file, std::generic_category().message(errno)),
                ErrorSource::kConfig);
  }
  const Result<api::CheckConfigReply> reply = check_here(c, file);
  auto shown = show(c, reply, render_check);
  if (!shown || !reply->ok()) return shown ? Outcome(kFailed) : shown;
  if (!c.json) {
    c.print(
        fmt::format("not compared with the configuration in effect: {}\n", unreachable.message()));
  }
  return shown;
}

}  // namespace

Outcome config_check(Context& c) {
  std::string file = c.args.text("FILE");
  std::optional<std::string> piped;
  if (file == "-") {
    auto text = read_text(file, config::kMaxFileBytes);
    if (!text) return fail(text.error().code(), text.error().message(), ErrorSource::kConfig);
    piped = std::move(*text);
    file = "standard input";
  }
  const Result<api::CheckConfigReply> reply =
      c.args.has("FILE") ? check_here(c, file, piped) : check_running(c);
  if (!reply) return check_usual_file(c, reply.error());
  auto shown = show(c, reply, render_check);
  return shown && !reply->ok() ? Outcome(kFailed) : shown;
}

Outcome config_reload(Context& c) {
  if (!c.args.has("timeout")) c.client.set_timeout(kReloadTakes);
  const Result<api::ReloadConfigReply> reply = c.client.call(api::ReloadConfigRequest{});
  auto shown = show(c, reply, render_reload);
  if (shown && reply) {
    const auto found = start_diagnostics(c, reply->file(), text_in(reply->file()));
    for (const auto& obstacle : found.all)
      c.environment.err(fmt::format("warning: {}\n", printable(to_string(obstacle))));
  }
  return shown;
}

}  // namespace sluice::cli
