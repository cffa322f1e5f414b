// setup: from installed packages to a running router, and back
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <iostream>

#include "config/os/check_run.hpp"
#include "config/without_kernel.hpp"
#include "controlplane/cli/setup/kernel.hpp"
#include "controlplane/cli/setup/plan.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli {
namespace setup {
namespace {

// Options that describe a new configuration, and those that say how to take the cards.
constexpr const char* kOfConfiguration[] = {"default-route", "tenant", "workers", "kernel-driver",
                                            "replace"};
constexpr const char* kOfCards[] = {"port",        "local",   "force", "no-iommu",
                                    "boot-loader", "gateway", "jobs"};

// systemd runs these modes, possibly while another setup waits for the router to start.
bool is_for_unit(const Invocation& args) {
  return args.has("at-boot") || args.has("huge-pages");
}

Status check_options(const Invocation& args) {
  Words given;
  for (const char* name : {"list", "undo", "at-boot", "huge-pages", "drop-ins"}) {
    if (args.has(name)) given.emplace_back(name);
  }
  if (!given.empty()) {
    const auto is_given = [&](const char* name) { return args.has(name); };
    std::ranges::copy_if(kOfConfiguration, std::back_inserter(given), is_given);
    std::ranges::copy_if(kOfCards, std::back_inserter(given), is_given);
    if (args.has("undo")) std::erase(given, "force");
  }
  if (is_for_unit(args) && args.has("dry-run")) given.emplace_back("dry-run");
  if (args.has("kernel-driver") && args.has("no-iommu")) given = {"kernel-driver", "no-iommu"};
  if (given.size() < 2) return {};
  return wrong_usage(fmt::format("--{} cannot be combined with --{}", given[0], given[1]));
}

Result<Wishes> wishes_of(const Context& c) {
  const auto& args = c.args;
  std::error_code error;
  const auto file = std::filesystem::absolute(
      args.has("config") ? args.text("config") : c.environment.default_config, error);
  if (error) return wrong_usage("--config: " + error.message());
  Wishes wishes{.file = file.lexically_normal(),
                .local = args.has("local"),
                .default_next_hops = args.all("default-route"),
                .tenant = args.text("tenant"),
                .forced = args.all("force"),
                .kernel_driver = args.has("kernel-driver"),
                .no_iommu = args.has("no-iommu"),
                .boot_loader = args.has("boot-loader"),
                .replace = args.has("replace"),
                .with_gateway = args.has("gateway"),
                .with_jobs = args.has("jobs")};
  for (const auto& text : args.all("port")) {
    auto port = parse_port(text);
    if (!port) return std::unexpected(port.error());
    wishes.ports.push_back(std::move(*port));
  }
  if (args.has("workers")) {
    auto workers = parse_workers(args.text("workers"));
    if (!workers) return std::unexpected(workers.error());
    wishes.workers = std::move(*workers);
  }
  return wishes;
}

void print_cards(const Context& c, const Cards& cards) {
  if (!c.json) {
    c.print(cards_text(cards, c.paint));
    return;
  }
  JsonWriter json;
  json.begin_object().key("cards").begin_array();
  for (const Card& card : cards) {
    json.begin_object().member("name", card.name);
    json.member("pci_address", card.pci ? card.pci->address : "").member("driver", card.driver);
    json.member("speed_mbit", card.speed_mbit).member("link", to_string(card.link));
    json.member("numa_node", card.node()).member("free", card.is_free());
    json.member("taken", card.is_taken).member("state", state_of(card)).end_object();
  }
  c.print(json.end_array().end_object().take());
}

std::optional<std::string> ask_user(const Context& c, const std::string& prompt) {
  std::string line;
  if (c.print(prompt) && std::getline(std::cin, line)) return line;
  c.print("\n");
  return std::nullopt;
}

// Finds out which ports are wanted if the command line names none. Returns whether it has asked.
Result<bool> complete_wishes(const Context& c, const Cards& cards, bool is_configured,
                             Wishes& wishes) {
  if (wishes.names_ports()) return false;
  if (is_configured && !wishes.replace) {
    for (const char* name : kOfConfiguration) {
      if (!c.args.has(name) || (wishes.with_jobs && std::string_view(name) == "tenant")) continue;
      return wrong_usage(fmt::format(
          "{} exists; --{} applies only when ports are set up, so it needs --port or --local",
          wishes.file, name));
    }
    return false;
  }
  if (!c.json) c.print(cards_text(cards, c.paint) + "\n");
  const auto usable = [](const Card& card) { return card.is_free() || card.is_taken; };
  const auto card = std::ranges::find_if(cards, usable);
  if (card == cards.end() && !is_configured) {
    if (!c.json) c.print("No NIC is free, so the router gets a port for programs on this host.\n");
    wishes.local = true;
    return false;
  }
  if (c.json || !c.environment.terminal || ::isatty(STDIN_FILENO) != 1) {
    return wrong_usage(
        fmt::format("choose a NIC, as in --port agents={},10.0.0.1/24, or use --local to serve "
                    "only programs on this host",
                    card == cards.end() ? "eth1" : card->name));
  }
  const auto ok = ask_wishes(cards, [&](const auto& text) { return ask_user(c, text); }, wishes);
  return ok ? Result<bool>(true) : std::unexpected(ok.error());
}

void print_change(const Context& c, const Change& change, bool with_content) {
  if (c.json) return;
  c.print(printable(change.what) + "\n");
  if (!with_content || change.content.empty()) return;
  for (const auto& line : split(trimmed(change.content), '\n'))
    c.print(c.paint.faint("    " + printable(line)) + "\n");
}

void print_json(const Context& c, const Plan& plan, bool answered) {
  JsonWriter json;
  json.begin_object().member("dry_run", c.args.has("dry-run")).key("changes").begin_array();
  for (const Change& change : plan.changes)
    json.begin_object().member("what", change.what).member("content", change.content).end_object();
  json.end_array().key("agents").begin_array();
  for (const FirstAgent& agent : plan.agents) {
    json.begin_object().member("name", agent.name).member("file", agent.file);
    json.member("router", agent.router).end_object();
  }
  json.end_array().member("answered", answered).member("needs_reboot", plan.starts_after_reboot);
  if (!plan.gateway_url.empty()) {
    json.key("gateway").begin_object().member("url", plan.gateway_url);
    json.member("pass_file", plan.gateway_pass).end_object();
  }
  json.list("warnings", plan.daemons ? plan.daemons->warnings() : Words());
  c.print(json.list("notes", plan.notes).end_object().take());
}

std::string how_to_try(const std::vector<FirstAgent>& agents) {
  if (agents.size() < 2 || !agents[1].port.empty()) return {};
  std::string text = fmt::format(
      "\nTry it here:\n  sluice answer echo --file {} &\n  sluice ask @echo --file {} --data "
      "hello\n",
      agents[0].file, agents[1].file);
  for (const FirstAgent& agent : agents) {
    if (agent.port.empty()) continue;
    text += fmt::format(
        "From a host behind port {}, with a copy of {}:\n  python3 -m sluice {} @echo hello\n",
        agent.port, agent.file, std::filesystem::path(agent.file).filename().string());
  }
  return text;
}

std::string how_to_try_gateway(const Plan& plan) {
  if (plan.gateway_url.empty() || plan.starts_after_reboot) return {};
  const std::string pass = plan.gateway_pass.empty() ? "PASS" : "$(cat " + plan.gateway_pass + ")";
  return fmt::format(
      "Through the gateway, whose address for MCP clients is {0}/mcp:\n"
      "  curl -H \"Authorization: Bearer {1}\" -d hello {0}/any/echo\n",
      plan.gateway_url, pass);
}

void print_result(const Context& c, const Plan& plan, bool answered) {
  if (c.json) return print_json(c, plan, answered);
  std::string text = plan.changes.empty() ? "nothing to change\n" : "";
  for (const auto& warning : plan.daemons ? plan.daemons->warnings() : Words())
    text += fmt::format("{}: {}\n", c.paint.warn("warning"), printable(warning));
  if (!c.args.has("undo") && !c.args.has("drop-ins")) {
    text += plan.starts_after_reboot
                ? "\nReboot the machine. The router then starts by itself.\n"
                : fmt::format("\nThe router is running{}.\n",
                              answered ? ", and a first request was answered" : "");
  }
  for (const auto& note : plan.notes)
    text += printable(note) + "\n";
  c.print(text + printable_lines(how_to_try(plan.agents) + how_to_try_gateway(plan)));
}

// Only one setup at a time.
Result<UniqueFd> take_turn() {
  UniqueFd lock(::open("/run/sluice-setup.lock", O_RDONLY | O_CREAT | O_CLOEXEC, 0600));
  if (!lock || ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) return lock;
  return fail(ErrorCode::kUnavailable, "another `sluice setup` is running");
}

// The dataplane starts without a port whose driver fails, but if the user has just named that port,
// setup has not succeeded.
Status check_ports_are_open(const Context& c, const config::Config& config, const Wishes& wishes) {
  Client router(config.api.socket, std::chrono::seconds(10));
  const auto status = router.call(api::StatusRequest{});
  if (!status) return {};  // not every plan leaves a router running
  for (const auto& port : status->dataplane().ports()) {
    if (!port.has_device_error() || port.disabled()) continue;
    const auto problem = fmt::format("the router is running, but cannot open port {}: {}",
                                     port.name(), port.device_error());
    if (std::ranges::count(wishes.ports, port.name(), &PortWish::name) != 0)
      return fail(ErrorCode::kUnavailable, problem);
    c.environment.err(fmt::format("warning: {}\n", printable(problem)));
  }
  return {};
}

Outcome make_changes(Context& c, System& system, const Plan& plan, const Wishes& wishes,
                     bool has_asked) {
  if (has_asked) {
    const auto answer = ask_user(c, "Make these changes? [y/N]: ").value_or("");
    if (!has({"y", "Y", "yes"}, trimmed(answer)))
      return fail(ErrorCode::kUnavailable, "nothing was changed");
  }
  const auto with_notes = [&](const Error& error) {
    for (const auto& note : plan.doubts)
      c.environment.err(fmt::format("warning: {}\n", printable(note)));
    return std::unexpected(error);
  };
  // The caller's connection may end with its card, and the machine would be left without a router.
  std::signal(SIGHUP, SIG_IGN);
  std::signal(SIGPIPE, SIG_IGN);
  ThisSystem::hold_interrupts(true);
  const auto done =
      carry_out(system, plan, [&](const Change& change) { print_change(c, change, false); });
  if (!done) return with_notes(done.error());
  ThisSystem::hold_interrupts(false);
  if (auto ok = plan.daemons ? check_ports_are_open(c, plan.config, wishes) : Status(); !ok)
    return with_notes(ok.error());
  const bool tries = !plan.agents.empty() && !plan.starts_after_reboot;
  if (auto ok = tries ? send_first_request(system, plan.config, wishes.file) : Status(); !ok) {
    return fail(
        ErrorCode::kUnavailable,
        fmt::format(
            "the router is running, but a test request was not answered: {}; run: sluice doctor",
            ok.error().message()));
  }
  print_result(c, plan, tries);
  return kDone;
}

Outcome run(Context& c, System& system) {
  if (auto ok = check_options(c.args); !ok) return std::unexpected(ok.error());
  auto wishes = wishes_of(c);
  if (!wishes) return std::unexpected(wishes.error());
  const bool only_looks = c.args.has("list") || c.args.has("dry-run");
  if (!only_looks && ::geteuid() != 0) {
    return fail(ErrorCode::kPermissionDenied,
                "only root can set up a router; use sudo, or preview with --list or --dry-run");
  }
  const auto turn = only_looks || is_for_unit(c.args) ? UniqueFd() : take_turn();
  if (!turn) return std::unexpected(turn.error());
  const auto taken = config::read_taken(system.machine());
  if (!taken) return std::unexpected(taken.error());
  if (is_for_unit(c.args)) {
    const auto ok =
        c.args.has("at-boot") ? take_all(system, *taken) : grow_pages(system, *taken, wishes->file);
    return ok ? Outcome(kDone) : std::unexpected(ok.error());
  }
  const Cards cards = list_cards(system, *taken);
  if (c.args.has("list")) {
    print_cards(c, cards);
    return kDone;
  }
  if (c.environment.quick_build && !c.args.has("undo"))
    c.environment.err(fmt::format("warning: {}\n", kQuickBuildWarning));
  const bool undoes = c.args.has("undo");
  const bool only_drop_ins = c.args.has("drop-ins");
  const auto has_asked =
      undoes || only_drop_ins
          ? false
          : complete_wishes(c, cards, system.machine().exists(wishes->file), *wishes);
  if (!has_asked) return std::unexpected(has_asked.error());
  const auto plan = undoes          ? plan_undo(system, wishes->file, wishes->forced)
                    : only_drop_ins ? plan_drop_ins(system, wishes->file, *taken)
                                    : plan_setup(system, *wishes);
  if (!plan) return std::unexpected(plan.error());
  if (only_looks || *has_asked) {
    for (const Change& change : plan->changes)
      print_change(c, change, true);
    for (const auto& note : c.json || plan->changes.empty() ? Words() : plan->notes)
      c.print(printable(note) + "\n");
  }
  if (!only_looks) return make_changes(c, system, *plan, *wishes, *has_asked);
  if (c.json) print_json(c, *plan, false);
  if (!c.json) c.print(plan->changes.empty() ? "nothing to change\n" : "\nNothing was changed.\n");
  return kDone;
}

}  // namespace
}  // namespace setup

Outcome set_up(Context& c) {
  const bool starts = !c.args.has("list") && !c.args.has("undo") && !setup::is_for_unit(c.args) &&
                      !c.args.has("dry-run") && !c.args.has("drop-ins");
  if (starts && ::access(config::path_of_program("sluice-dataplane").c_str(), X_OK) != 0) {
    return fail(
        ErrorCode::kNotFound,
        "this machine has only the command-line client; a router also needs the package sluice");
  }
  if (!c.args.has("config") && !c.args.has("list") &&
      config::lacks_kernel(c.environment.default_config)) {
    return fail(ErrorCode::kUnsupported,
                "SLUICE_CONFIG points to the router of 'sluice dev'; to set up a production "
                "router, unset the variable");
  }
  setup::ThisSystem system;
  return setup::run(c, system);
}

}  // namespace sluice::cli
