// doctor: lists all problems of this machine and its router
#include "controlplane/cli/router/doctor.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <optional>

#include "config/gateway.hpp"
#include "config/load/device_names.hpp"
#include "config/os/store_mark.hpp"
#include "config/without_kernel.hpp"
#include "controlplane/cli/config/router_network.hpp"
#include "controlplane/cli/router/doctor_host.hpp"
#include "controlplane/cli/router/doctor_program.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

// Limits that keep the whole command below 3 s, including its start.
constexpr milliseconds kRouterTakes{1000};  // unless --timeout says otherwise
constexpr milliseconds kDiskTakes{1000};
constexpr milliseconds kChecksTake{1800};

constexpr std::string_view kDataplane = "sluice-dataplane";
constexpr std::string_view kControlPlane = "sluice-controlplane";

void append(Findings& to, Findings more) {
  for (auto& finding : more) {
    // Both daemons report the same mistakes in their configuration.
    if (std::ranges::find(to, finding) == to.end()) to.push_back(std::move(finding));
  }
}

// The file given, else the one that the running control plane has read, else the default.
std::string file_to_check(const Context& c, const Result<api::StatusReply>& status) {
  if (c.args.has("config")) return c.args.text("config");
  const auto in_use = status ? status->control_plane().config_file() : std::string();
  return ::access(in_use.c_str(), R_OK) == 0 ? in_use : c.environment.default_config;
}

Findings result_of(Result<CheckRun>& run, std::string_view program, const std::string& file,
                   Clock::time_point deadline) {
  if (run) return findings_in(run->finish(deadline), program, file);
  return {{Severity::kStops, std::string(program), run.error().message(), "apt install sluice"}};
}

Findings check_host(config::Config config, const Host& host) {
  config::resolve_devices(config.ports, config::Machine());
  Findings found = check_cores(config, host);
  append(found, check_cards(config, host));
  append(found, check_access(config));
  append(found, check_clock(config, host, clock_is_synchronised()));
  append(found, check_clock_at_boot(config, host));
  append(found, check_disk(config, write_time(config.store.directory, kDiskTakes)));
  return found;
}

// The gateway's own check names the error that the router knows only by its effect.
void add_gateway_check(Findings& found, Findings checked) {
  const auto error = std::ranges::find(checked, Severity::kStops, &Finding::severity);
  const auto effect = std::ranges::find(found, "gateway_files_bad", &Finding::name);
  if (error != checked.end() && effect != found.end()) {
    error->name = effect->name;
    if (error->remedy.empty()) error->remedy = effect->remedy;
    found.erase(effect);
  }
  append(found, std::move(checked));
}

// Returns nothing unless this router has a gateway.
std::optional<CheckRun> start_gateway_check(const std::string& file) {
  if (::access(file.c_str(), F_OK) != 0) return std::nullopt;
  auto run =
      CheckRun::start(path_of_program("sluice-gateway"), {"--check", "--tsv", "--config", file});
  if (!run) return std::nullopt;
  return std::move(*run);
}

Findings check_plain_http(const std::string& file) {
  const auto gateway = config::load_gateway(file);
  if (!gateway || !gateway->insecure || !gateway->certificate.empty()) return {};
  return {{Severity::kHarms, "gateway",
           fmt::format("accepts plain HTTP at {}, so anyone who can capture traffic on that "
                       "network can read credentials and messages",
                       to_string(gateway->listen)),
           "in production: sluice gateway set insecure=false certificate=FILE key=FILE"}};
}

Findings check_queues(const api::Port& port) {
  Findings found;
  if (port.has_device_error()) return found;
  if (port.has_queue_limit()) {
    found.push_back({Severity::kNote, "port " + port.name(),
                     fmt::format("the device rejected more than {} when it was opened",
                                 counted(port.queue_limit(), "queue")),
                     "if the device supports more, restart the dataplane"});
  }
  // Without dispatch, each queue is polled by one worker, and the others receive nothing.
  const auto workers = static_cast<std::uint32_t>(port.workers_size());
  if (!port.dispatch() && port.rx_queues() < workers) {
    found.push_back(
        {Severity::kNote, "port " + port.name(),
         fmt::format("has {} for {} workers, which leaves {} without traffic from it",
                     counted(port.rx_queues(), "receive queue"), workers,
                     counted(workers - port.rx_queues(), "worker")),
         fmt::format("list only {} cores in ports[].workers, and use the others for another port",
                     port.rx_queues())});
  }
  return found;
}

// The status reports the ports that are not open, unless the operator has disabled them.
void remove_device_warnings(Findings& found, const auto& ports) {
  for (const api::Port& port : ports) {
    if (!port.has_device_error()) continue;
    std::erase_if(found, [&](const Finding& f) {
      return f.severity == Severity::kHarms && f.check == "port " + port.name();
    });
  }
}

Findings examine(const Context& c) {
  const Host host;
  const std::chrono::nanoseconds limit =
      c.args.has("timeout") ? c.args.duration("timeout") : kRouterTakes;
  Client router(c.client.socket(), limit);
  const auto status = router.call(api::StatusRequest{});
  const std::string file = file_to_check(c, status);
  if (!status && ::access(file.c_str(), F_OK) != 0 && errno == ENOENT) {
    return {{Severity::kStops, "configuration",
             fmt::format("this machine is not a router yet: {} does not exist", file),
             file == config::kDefaultPath ? "sluice setup" : "sluice setup --config " + file}};
  }
  const auto deadline = Clock::now() + kChecksTake;
  const std::vector<std::string> arguments{"--check", "--tsv", "--config", file};
  const auto start = [&](std::string_view program) {
    const RouterNetwork network(c.client.socket());
    return CheckRun::start(path_of_program(program), arguments);
  };
  auto dataplane = start(kDataplane);
  auto control_plane = start(kControlPlane);
  const std::string gateway_file = std::filesystem::path(file).replace_filename("gateway.yaml");
  auto gateway = start_gateway_check(gateway_file);

  Findings found;
  const auto config = config::load(file, config::Files::kSkip);
  if (config) found = check_host(*config, host);
  if (config) append(found, unguarded_tenants(*config));
  if (config) append(found, check_unit(*config, file, config::Machine()));
  Findings of_dataplane = result_of(dataplane, kDataplane, file, deadline);
  const bool runs = dataplane_runs(of_dataplane);
  if (runs) forgive_running(of_dataplane, !status || status->dataplane().huge_pages());
  append(found, std::move(of_dataplane));
  append(found, result_of(control_plane, kControlPlane, file, deadline));
  // The socket of a router whose configuration is invalid may be unknown.
  const bool is_asked = config || !c.args.has("config") || c.args.has("socket") ||
                        (status && c.client.socket() != c.environment.default_socket);
  if (status && is_asked) {
    remove_device_warnings(found, status->dataplane().ports());
    append(found, problems_of(*status));
    for (const auto& port : status->dataplane().ports())
      append(found, check_queues(port));
    if (const auto tenants = router.call(api::ListTenantsRequest{}))
      append(found, advice_on_sealing(*tenants));
  } else if (is_asked) {
    const std::string state = config ? config->router.state_dir : config::Router().state_dir;
    const auto store =
        config ? config::check_store_not_lost(state, config->store.directory) : Status();
    if (!store) {  // the check of the control plane says it, too
      const auto is_same = [&](const Finding& f) {
        return f.message.contains(config::store_mark(state));
      };
      std::erase_if(found, is_same);
    }
    found.push_back(store ? no_answer(status.error(), runs, state, host)
                          : Finding{Severity::kStops, "store", store.error().message(), {}});
  }
  if (gateway)
    add_gateway_check(found,
                      findings_in(gateway->finish(deadline), "sluice-gateway", gateway_file));
  append(found, check_plain_http(gateway_file));
  if (config && !config->router.kernel) advise_for_development(found);
  std::ranges::stable_sort(found, {}, &Finding::severity);
  return found;
}

std::string render(const Findings& findings, const Paint& paint) {
  std::string text;
  std::size_t passed = 0;
  for (const auto& f : without_repetitions(findings)) {
    if (f.severity == Severity::kGood) {
      ++passed;
      continue;
    }
    const auto name = label(f.severity);
    text += fmt::format("{}  {}: {}\n",
                        f.severity == Severity::kStops   ? paint.bad(name)
                        : f.severity == Severity::kHarms ? paint.warn(name)
                                                         : paint.faint(name),
                        printable(f.check), reworded(f.message));
    if (!f.remedy.empty()) text += fmt::format("      {}\n", paint.strong(reworded(f.remedy)));
  }
  if (passed == 0 && is_wrong(findings)) return text;
  const bool has_fault = is_wrong(findings) || std::ranges::any_of(findings, health::is_impairment);
  return text + fmt::format("{}{} passed\n", has_fault ? "" : "nothing is wrong; ",
                            counted(passed, "check"));
}

}  // namespace

std::string_view label(Severity severity) noexcept {
  constexpr std::array<std::string_view, 4> kLabels = {"FAIL", "WARN", "NOTE", "PASS"};
  return kLabels[static_cast<std::size_t>(severity)];
}

bool is_wrong(const Findings& findings) noexcept {
  return std::ranges::any_of(findings,
                             [](const auto& f) { return f.severity <= Severity::kHarms; });
}

Findings without_repetitions(const Findings& findings) {
  Findings kept = findings;
  std::erase_if(kept, [&](const Finding& note) {
    const auto repeats = [&](const Finding& own) {
      return own.name != note.name && own.service == note.service && own.tenant == note.tenant &&
             own.message.starts_with("is affected by ");
    };
    return note.name == "service_affected" && std::ranges::any_of(findings, repeats);
  });
  return kept;
}

void write_problems(JsonWriter& json, const Findings& findings) {
  json.key("problems").begin_array();
  for (const auto& f : findings) {
    if (f.severity == Severity::kGood) continue;
    json.begin_object().member("severity", word_of(f.severity));
    json.member("check", f.check).member("message", f.message).member("remedy", f.remedy);
    json.member("name", f.name)
        .member("service", f.service)
        .member("tenant", f.tenant)
        .end_object();
  }
  json.end_array();
}

bool may_examine(const Context& c) {
  return ::geteuid() == 0 ||
         config::lacks_kernel(c.args.has("config") ? c.args.text("config")
                                                   : c.environment.default_config);
}

Outcome doctor(Context& c) {
  if (!may_examine(c)) {
    return fail(ErrorCode::kPermissionDenied, "some checks need root; run: sudo sluice doctor");
  }
  auto findings = examine(c);
  for (auto& finding : findings)
    if (health::is_impairment(finding) && c.args.has("strict")) finding.severity = Severity::kHarms;
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("ok", !is_wrong(findings));
    write_problems(json, findings);
    c.print(json.end_object().take());
  } else {
    c.print(render(findings, c.paint));
  }
  return is_wrong(findings) ? kFailed : kDone;
}

}  // namespace sluice::cli
