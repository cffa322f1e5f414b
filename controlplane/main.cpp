// The main program of sluice-controlplane: parses the arguments, checks the configuration and runs
// the control plane.
#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <vector>

#include "config/change/history.hpp"
#include "config/check_record.hpp"
#include "config/config.hpp"
#include "config/load/running_rules.hpp"
#include "config/process/arguments.hpp"
#include "config/process/hangup.hpp"
#include "controlplane/app/controlplane.hpp"
#include "controlplane/state/reload/config_log.hpp"
#include "sluice/base/version.hpp"

namespace sluice::controlplane {
namespace {

const Program kProgram{
    .name = "sluice-controlplane",
    .version = build::version(),
    .check = "check the configuration, and the files and directories that it names",
    .notes =
        "Runs in the foreground until SIGTERM or SIGINT; SIGHUP reopens the log file and reloads\n"
        "the configuration. Must run in the network namespace of the dataplane, and needs\n"
        "CAP_NET_ADMIN to change addresses. With CAP_NET_RAW, it learns from the ICMP\n"
        "errors of hosts that an agent has exited.\n"
        "Exit status: 0 stopped normally, or the check passed; 1 refused to start, or failed;\n"
        "2 wrong usage.\n"};

using Warnings = std::vector<config::Diagnostic>;

int run(config::Config config, const Warnings& warnings, const std::string& file) {
  auto control_plane = ControlPlane::create(std::move(config), file, build::release());
  if (!control_plane) return complain(kProgram, control_plane.error().message());
  spdlog::info("event=version release={} commit={}", build::release(), build::commit());
  log_warnings(warnings);
  if (auto ok = (*control_plane)->run(); !ok) return complain(kProgram, ok.error().message());
  return kExitOk;
}

int parse_and_run(int argc, char** argv) {
  const auto arguments = parse_arguments(argc, argv);
  if (const auto status = answer(arguments, kProgram)) return *status;
  if (arguments.action == Arguments::Action::kRun) {
    hold_hangup();  // reading agents can take minutes
    // A revision that nobody has confirmed in time must not be used. If the disk is read-only, the
    // control plane tries again and logs the error.
    const auto ended = config::History(arguments.config).take_back_if_due();
    if (ended && *ended) {
      for (const std::string& line : (*ended)->files.in_words())
        fmt::print(stderr, "warning: {}\n", line);
    }
  }
  auto checked = arguments.action == Arguments::Action::kRun
                     ? config::check_for_start(arguments.config)
                     : config::check(arguments.config, config::Files::kStart);
  const Warnings warnings = std::move(checked.warnings);
  auto config = config::as_result(std::move(checked));
  if (!config && arguments.tsv) {
    print_check_records(CheckRecord::Level::kFail, "configuration", config.error().message());
    return kExitFailed;
  }
  if (!config) return complain(kProgram, config.error().message());
  if (arguments.tsv) {
    for (const auto& warning : warnings)
      print_check_records(CheckRecord::Level::kNote, "configuration", to_string(warning), "; run ");
    print_check_records(CheckRecord::Level::kPass, "configuration", arguments.config + ": ok");
    return kExitOk;
  }
  if (arguments.action == Arguments::Action::kCheck) {
    for (const auto& warning : warnings)
      fmt::print("warning: {}\n", to_string(warning));
    fmt::print("{}: ok\n", arguments.config);
    return kExitOk;
  }
  return run(std::move(*config), warnings, arguments.config);
}

}  // namespace
}  // namespace sluice::controlplane

int main(int argc, char** argv) {
  return sluice::controlplane::parse_and_run(argc, argv);
}
