// dev: a router for an ordinary user, until Ctrl-C or around one command
#include <fcntl.h>
#include <fmt/format.h>
#include <pthread.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <functional>

#include "config/gateway.hpp"
#include "config/os/check_run.hpp"
#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "controlplane/cli/dev/build_tree.hpp"
#include "controlplane/cli/dev/files.hpp"
#include "controlplane/cli/dev/jobs.hpp"
#include "controlplane/cli/dev/mcp_servers.hpp"
#include "controlplane/cli/dev/router.hpp"
#include "controlplane/cli/setup/system.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace dev {
namespace {

constexpr const char* kVariablesFile = "/dev.env";  // lines NAME=VALUE, without quotes
constexpr std::uint16_t kConsolePort = 9465;
constexpr int kCannotRun = 126;  // as in a shell
constexpr int kNoSuchCommand = 127;

std::string folder_of(const std::string& file) {
  return std::filesystem::path(file).parent_path();
}

std::string for_shell(std::string_view value) {
  std::string text = "'";
  for (const char c : value)
    text += c == '\'' ? R"('\'')" : std::string(1, c);
  return text + "'";
}

// Otherwise curl and the clients would send the pass to the user's proxy.
Variables past_proxies(Variables variables) {
  if ((variable("http_proxy") + variable("HTTP_PROXY") + variable("all_proxy") +
       variable("ALL_PROXY"))
          .empty())
    return variables;
  std::string hosts = variable("no_proxy").empty() ? variable("NO_PROXY") : variable("no_proxy");
  if (hosts == "*" || setup::has(setup::split(hosts, ','), "127.0.0.1")) return variables;
  hosts += hosts.empty() ? "127.0.0.1" : ",127.0.0.1";
  for (const char* name : {"no_proxy", "NO_PROXY"})
    variables.emplace_back(name, hosts);
  return variables;
}

std::string variables_text(const Context& c, const Variables& variables) {
  JsonWriter json(false);
  json.begin_object();
  std::string lines;
  for (const auto& [name, value] : past_proxies(variables)) {
    if (!value.empty()) json.member(name, value);
    lines += value.empty() ? fmt::format("unset {}\n", name)
                           : fmt::format("export {}={}\n", name, for_shell(value));
  }
  return c.json ? json.end_object().take() : lines;
}

// ---- --env

Result<std::string> folder_to_ask(const Context& c) {
  if (c.args.has("dir")) return c.args.text("dir");
  std::string named = folder_of(c.environment.default_config);
  return state_of(named) != State::kStopped ? named : usual_folder();
}

PassHolder holder_of(const Context& c) {
  PassHolder holder{.act_for = c.args.all("act-for")};
  if (c.args.has("name")) holder.name = c.args.text("name");
  return holder;
}

Status replace_pass(Variables& variables, const std::string& folder, const PassHolder& holder) {
  const auto config = config::load(fmt::format("{}/{}", folder, kRouterFile), config::Files::kSkip);
  if (!config) return std::unexpected(config.error());
  const auto pass = create_pass(*config, holder);
  if (!pass) return std::unexpected(pass.error());
  for (auto& [name, value] : variables)
    if (name == "SLUICE_PASS") value = *pass;
  return {};
}

Outcome print_variables(Context& c) {
  using namespace std::chrono_literals;
  if (c.args.has("COMMAND") || c.args.has("listen") || c.args.has("share") || c.args.has("mcp") ||
      c.args.has("seal"))
    return wrong_usage(
        "--env only prints environment variables, so it can be combined only with --dir, "
        "--name and --act-for");
  const auto folder = folder_to_ask(c);
  if (!folder) return std::unexpected(folder.error());
  // A script may ask before its `sluice dev &` has begun.
  const auto until = std::chrono::steady_clock::now() + c.args.duration("timeout");
  for (State state{}; (state = state_of(*folder)) != State::kReady; c.environment.sleep(10ms)) {
    if (state == State::kStarting || std::chrono::steady_clock::now() < until) continue;
    return fail(ErrorCode::kUnavailable,
                fmt::format("no router is running in {}; start one with: sluice dev{}", *folder,
                            c.args.has("dir") ? " --dir " + for_shell(*folder) : ""));
  }
  const auto text = config::read_file(*folder + kVariablesFile, config::kMaxFileBytes);
  if (!text) return std::unexpected(text.error());
  Variables variables;
  for (const std::string& line : setup::split(*text, '\n')) {
    const std::size_t sign = line.find('=');
    if (sign != std::string::npos)
      variables.emplace_back(line.substr(0, sign), line.substr(sign + 1));
  }
  if (c.args.has("name") || c.args.has("act-for")) {
    if (auto ok = replace_pass(variables, *folder, holder_of(c)); !ok)
      return std::unexpected(ok.error());
  }
  // The JSON describes only the router, because programs pass it on to other environments.
  c.print(variables_text(c, c.json ? variables : with_search_paths(variables)));
  return kDone;
}

Status keep_variables(Folder& folder, const Variables& variables) {
  std::string text;
  for (const auto& [name, value] : variables)
    text += fmt::format("{}={}\n", name, value);
  folder.remove_at_end(folder.path() + kVariablesFile);
  return config::replace_private_file(folder.path() + kVariablesFile, text);
}

// ---- running

// Returns nullopt if the gateway is not installed, and was not asked for.
Result<std::optional<ReservedPort>> reserve_gateway(const Context& c) {
  std::optional<Endpoint> wanted = config::Gateway().listen;
  if (c.args.has("listen")) {
    wanted = parse_listen(c.args.text("listen"), *wanted);
    if (!wanted) return wrong_usage("--listen must be like 127.0.0.1:7680, 0.0.0.0:7680 or 7680");
  } else if (c.args.has("COMMAND")) {
    wanted->port = 0;
  }
  if (const auto ok = check_installed("sluice-gateway", "sluice-gateway"); !ok) {
    if (c.args.has("listen") || c.args.has("mcp")) return std::unexpected(ok.error());
    c.environment.err(
        fmt::format("warning: HTTP and MCP are unavailable: {}\n", ok.error().message()));
    return std::nullopt;
  }
  auto reserved = reserve(*wanted);
  if (reserved) return std::move(*reserved);
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot listen at {}: {}; specify another address with --listen, or a "
                          "free port with --listen 0",
                          to_string(*wanted), reserved.error().message()));
}

Result<ReservedPort> reserve_console(const Context& c) {
  const IpAddress loopback = config::Gateway().listen.address;
  if (!c.args.has("COMMAND") && !c.args.has("dir")) {
    if (auto usual = reserve({loopback, kConsolePort})) return usual;
  }
  auto free = reserve({loopback, 0});
  if (free) return free;
  return fail(free.error(), "cannot listen at 127.0.0.1; is the interface lo up?");
}

// Logs never get the pass, nor the console's secret.
std::string welcome(const Context& c, const Folder& folder, const Variables& variables,
                    const McpServers& servers) {
  const auto value_of = [&](std::string_view name) {
    return std::ranges::find(variables, name, &Variables::value_type::first)->second;
  };
  const std::string url = value_of("SLUICE_URL");
  Fields fields;
  fields.add("files and logs", printable(folder.path()));
  if (!url.empty()) fields.add("gateway", fmt::format("{0}, and MCP at {0}/mcp", url));
  if (c.args.has("mcp")) fields.add("MCP servers", printable(servers.summary));
  fields.add("console", c.environment.terminal
                            ? value_of("SLUICE_CONSOLE")
                            : "its link is in the environment variable SLUICE_CONSOLE");
  std::string text = fmt::format(
      "{}\n\n"
      "{}\n"
      "In another shell, load the credentials and addresses, and try it:\n"
      "  eval \"$({} dev --env{})\"\n"
      "  sluice ask @{} --data hello\n",
      c.paint.strong("The router is ready. Ctrl-C or SIGTERM stops it."), fields.text(c.paint),
      find_program("sluice").empty() ? printable(for_shell(find_command("sluice"))) : "sluice",
      c.args.has("dir") ? " --dir " + printable(for_shell(folder.path())) : "", kEcho);
  if (c.args.has("mcp")) text += "  sluice-bridge --list\n";
  if (url.empty()) return text;
  return text + fmt::format("  curl -H \"Authorization: Bearer $SLUICE_PASS\" -d hello {}/any/{}\n",
                            url, kEcho);
}

// gRPC is silenced only for this program.
Variables for_command(Variables variables) {
  if (variable("GRPC_VERBOSITY") == "NONE") variables.emplace_back("GRPC_VERBOSITY", "");
  return past_proxies(with_search_paths(std::move(variables)));
}

Outcome run_command(Context& c, Processes& processes, const std::string& program,
                    const Variables& variables, const std::function<void()>& meanwhile) {
  const auto ok = processes.start_command(program, c.args.all("COMMAND"), for_command(variables));
  if (ok) return processes.wait_for_end(meanwhile);
  c.environment.err(fmt::format("sluice: {}\n", printable(ok.error().message())));
  return kCannotRun;
}

std::function<void()> notification_handler(Context& c, Processes& processes, JobsLauncher& jobs) {
  return [&c, &processes, &jobs] {
    jobs.handle_notifications();
    for (const std::string& text : take_bridge_messages(processes))
      c.environment.err(fmt::format("{}: {}\n", kBridge, printable(text)));
  };
}

// `program`: the command's; empty if there is none.
Outcome run_router(Context& c, const std::string& program, bool& was_interrupted) {
  const auto path = c.args.has("dir") || !program.empty() ? c.args.text("dir") : usual_folder();
  if (!path) return std::unexpected(path.error());
  const auto opened = Folder::open(*path, c.args.text("share"));
  if (!opened) return std::unexpected(opened.error());
  Folder& folder = **opened;
  const auto gateway = reserve_gateway(c);
  if (!gateway) return std::unexpected(gateway.error());
  const auto console = reserve_console(c);
  if (!console) return std::unexpected(console.error());
  Addresses addresses{.console = console->endpoint};
  if (const auto& port = *gateway) addresses.gateway = port->endpoint;
  Processes processes(folder);
  const auto variables =
      start_router(folder, processes, addresses, c.args.text("seal"), holder_of(c));
  Result<McpServers> servers = McpServers();
  if (variables && c.args.has("mcp") && processes.stop_signal() == 0)
    servers = start_mcp_servers(processes, past_proxies(*variables), c.args.text("mcp"));
  was_interrupted = processes.was_interrupted();
  if (processes.stop_signal() != 0) return program.empty() ? kDone : 128 + processes.stop_signal();
  if (!variables) return std::unexpected(variables.error());
  if (!servers) return std::unexpected(servers.error());
  for (const std::string& problem : servers->problems)
    c.environment.err(fmt::format("warning: {}\n", printable(problem)));
  if (auto ok = keep_variables(folder, *variables); !ok) return std::unexpected(ok.error());
  if (addresses.gateway && !config::is_loopback(addresses.gateway->address)) {
    c.environment.err(fmt::format(
        "warning: the gateway accepts plain HTTP at {}; use it only on a network that you trust\n",
        to_string(*addresses.gateway)));
  }
  JobsLauncher jobs(folder, processes, c.environment.err);
  jobs.resume();
  folder.set_ready(true);
  if (program.empty())
    c.print(c.json ? variables_text(c, *variables) : welcome(c, folder, *variables, *servers));
  const auto meanwhile = notification_handler(c, processes, jobs);
  Outcome outcome = program.empty() ? processes.wait_for_end(meanwhile)
                                    : run_command(c, processes, program, *variables, meanwhile);
  folder.set_ready(false);
  was_interrupted = processes.was_interrupted();
  return outcome;
}

Outcome run(Context& c, const std::string& program) {
  // No file of the router may take the place of a standard stream that is closed.
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd)
    if (::fcntl(fd, F_GETFD) < 0) ::open("/dev/null", O_RDWR);
  bool was_interrupted = false;
  Outcome outcome = run_router(c, program, was_interrupted);
  if (!was_interrupted || outcome.value_or(0) != 128 + SIGINT) return outcome;
  // A shell's script goes on after Ctrl-C, unless its program dies of the signal.
  sigset_t interrupt;
  ::sigemptyset(&interrupt);
  ::sigaddset(&interrupt, SIGINT);
  std::signal(SIGINT, SIG_DFL);
  ::pthread_sigmask(SIG_UNBLOCK, &interrupt, nullptr);
  std::raise(SIGINT);
  return outcome;
}

}  // namespace
}  // namespace dev

Outcome run_for_development(Context& c) {
  if (c.args.has("config") || c.args.has("socket"))
    return wrong_usage(
        "this command keeps its configuration in a directory; specify the directory with --dir");
  if (c.args.has("env")) return dev::print_variables(c);
  if (c.args.has("name")) return wrong_usage("--name can be used only with --env");
  for (const char* program : {"sluice-dataplane", "sluice-controlplane", "sluice-rules"})
    if (auto ok = dev::check_installed(program, "sluice"); !ok) return std::unexpected(ok.error());
  if (c.args.has("mcp")) {
    if (auto ok = dev::check_mcp_list(c.args.text("mcp")); !ok) return std::unexpected(ok.error());
  }
  if (!c.args.has("COMMAND")) return dev::run(c, {});
  const std::string name = c.args.text("COMMAND");
  if ((name.ends_with(".json") || name.ends_with(".jsonc")) && ::access(name.c_str(), X_OK) != 0)
    return wrong_usage(fmt::format("for a list of MCP servers, write: sluice dev --mcp {}", name));
  const std::string program = dev::find_command(name);
  if (!program.empty()) return dev::run(c, program);
  if (name == "start" || name == "stop" || name == "up" || name == "down")
    return wrong_usage(
        "run 'sluice dev' without an argument to start the router; Ctrl-C or SIGTERM stops it");
  c.environment.err(fmt::format("sluice: there is no program '{}'; {}\n", printable(name),
                                name.contains(' ')
                                    ? "to run a shell command, write: -- sh -c 'LINE'"
                                    : "install it, or give its path"));
  return dev::kNoSuchCommand;
}

}  // namespace sluice::cli
