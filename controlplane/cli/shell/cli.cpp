#include "controlplane/cli/shell/cli.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "config/schema/endpoint_hint.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/hints.hpp"
#include "controlplane/cli/shell/help.hpp"
#include "controlplane/cli/shell/router_socket.hpp"
#include "controlplane/cli/shell/tenant_names.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/misleading_text.hpp"

namespace sluice::cli {

Result<std::string> socket_of(const Invocation& args, const Environment& environment) {
  if (args.has("socket")) return args.text("socket");
  const bool asked = args.has("config");
  const std::string path = asked ? args.text("config") : environment.default_config;
  if (!asked && ::access(path.c_str(), R_OK) != 0) return environment.default_socket;
  auto checked = config::check(path, config::Files::kSkip);
  // The router goes on when its file becomes invalid, and the values that can be read may find it.
  const std::string run_dir = checked.config.router.run_dir;
  const std::string socket = run_dir + "/api.sock";
  const auto config = config::as_result(std::move(checked));
  if (config) return config->api.socket;
  if (run_dir != config::Router().run_dir && ::access(socket.c_str(), F_OK) == 0) return socket;
  if (auto found = socket_serving(path, asked ? environment.default_socket : "")) return *found;
  const bool reads_it = args.noun == "doctor" || args.noun == "setup" || args.noun == "report" ||
                        args.noun == "restore";
  if (!asked || reads_it || args.noun == "help") return environment.default_socket;
  // `sluice config` also writes files that are not valid yet. Nothing can listen at this path.
  const std::string_view verb = args.command != nullptr ? args.command->verb : "";
  if (args.noun == "config" && verb != "show" && verb != "reload") return path + "/api.sock";
  return fail(ErrorCode::kNotFound, config.error().message(), ErrorSource::kConfig);
}

namespace {

int fail_with(const Environment& environment, int status, const std::string& message) {
  environment.err(fmt::format("sluice: {}\n",
                              shortened_lines(agent::without_passes(printable_lines(message)))));
  return status;
}

// SLUICE_CONFIG alone, as in the image, also names the agent of `sluice dev`.
void add_development_agent(Invocation& args, const Environment& environment) {
  constexpr std::string_view kAgents[] = {"ask", "answer", "ping", "send", "listen", "job"};
  if (!environment.default_socket.empty() || std::ranges::count(kAgents, args.noun) == 0 ||
      args.has("file") || args.has("name") || args.has("id") ||
      (args.noun == "job" && args.has("tenant")) || std::getenv(agent::kPassVariable) != nullptr) {
    return;
  }
  const std::string file =
      std::filesystem::path(environment.default_config).replace_filename("dev.agent");
  if (::access(file.c_str(), R_OK) == 0) args.values["file"] = {file};
}

Outcome perform(const Invocation& args, const Environment& environment, Output& output) {
  if (args.help) {
    output.print(help_for(args, environment.columns));
    return kDone;
  }
  const auto socket = socket_of(args, environment);
  if (!socket) return std::unexpected(socket.error());
  // Some commands have a --timeout of their own, without a default.
  constexpr std::chrono::nanoseconds kUsual = std::chrono::seconds(10);
  const auto limit = args.duration("timeout");
  Client client(*socket, limit.count() != 0 ? limit : kUsual);
  const auto resolved = with_tenant_numbers(args, client);
  if (!resolved) return std::unexpected(resolved.error());
  Context context{*resolved,
                  environment,
                  output,
                  client,
                  Paint(environment.terminal && !args.has("no-color")),
                  args.has("json")};
  return args.command->run(context);
}

void warn_of_addresses(const Invocation& args, const Environment& environment) {
  for (const std::string_view name : {"ENDPOINT", "ADDRESS", "router"}) {
    if (!args.has(name)) continue;
    for (const auto& text : args.all(name)) {
      if (const auto hint = config::port_hint(text); !hint.empty()) {
        environment.err(fmt::format("warning: {}\n", hint));
      }
    }
  }
}

int cannot_write(const Environment& environment, int error) {
  if (error == EPIPE) return kFailed;  // the reader closed the pipe, which needs no message
  return fail_with(environment, kFailed,
                   "cannot write to standard output: " + std::generic_category().message(error));
}

// Output that must stay exact for programs, such as JSON and CSV, cannot use printable().
Environment without_reordering(const Environment& environment) {
  Environment safe = environment;
  safe.err = [&](std::string_view text) {
    environment.err(with_escaped_bidi_controls(std::string(text)));
  };
  if (!environment.terminal) return safe;
  safe.out = [&](std::string_view text) {
    return environment.out(with_escaped_bidi_controls(std::string(text)));
  };
  return safe;
}

int parse_and_perform(std::span<const std::string> words, const Environment& environment) {
  if (words.empty()) {
    environment.err(help_for({}, environment.columns));
    return kWrongUsage;
  }
  auto args = parse(words);
  if (!args) {
    return fail_with(environment, kWrongUsage, args.error().text());
  }
  warn_of_addresses(*args, environment);
  add_development_agent(*args, environment);
  Output output(environment.out);
  const auto outcome = perform(*args, environment, output);
  if (output.error() != 0) return cannot_write(environment, output.error());
  if (outcome) return *outcome;
  const auto& error = outcome.error();
  const bool usage =
      error.code() == ErrorCode::kInvalidArgument && error.source() == ErrorSource::kLocal;
  const std::string hint = failure_hint(*args, error);
  return fail_with(environment, usage ? kWrongUsage : kFailed,
                   hint.empty() ? error.message() : error.message() + '\n' + hint);
}

}  // namespace

int run(std::span<const std::string> words, const Environment& environment) {
  return parse_and_perform(words, without_reordering(environment));
}

int write_all(int fd, std::string_view text) {
  while (!text.empty()) {
    const auto written = ::write(fd, text.data(), text.size());
    if (written >= 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno != EINTR) {
      return errno;
    }
  }
  return 0;
}

}  // namespace sluice::cli
