// The program sluice-dataplane: parses its arguments, checks configuration and machine, and runs
// the router.
#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <cstdlib>
#include <memory>
#include <string>
#include <utility>

#include "config/check_record.hpp"
#include "config/config.hpp"
#include "config/load/device_names.hpp"
#include "config/process/arguments.hpp"
#include "config/process/hangup.hpp"
#include "config/process/log.hpp"
#include "dataplane/app/footprint.hpp"
#include "dataplane/app/leftovers.hpp"
#include "dataplane/app/preflight.hpp"
#include "dataplane/app/router.hpp"
#include "dataplane/app/succession.hpp"
#include "sluice/base/version.hpp"

namespace sluice::dataplane {
namespace {

const Program kProgram{
    .name = "sluice-dataplane",
    .version = build::version(),
    .check = "check the configuration and the machine, report what is missing",
    .notes =
        "Runs in the foreground until SIGTERM or SIGINT; SIGHUP reopens the log file;\n"
        "SIGUSR2 lets the installed program take over (sluice dataplane replace).\n"
        "Exit status: 0 stopped normally, or the check passed; 1 refused to start, or failed;\n"
        "2 wrong usage.\n",
    .clean = "remove the interfaces, filters and sockets that a crash has left"};

int complain(std::string_view message) {
  return sluice::complain(kProgram, message);
}

CheckRecord record_of(const Finding& finding) {
  const auto level = finding.level == Level::kPass   ? CheckRecord::Level::kPass
                     : finding.level == Level::kWarn ? CheckRecord::Level::kWarn
                                                     : CheckRecord::Level::kFail;
  return {level, finding.check, finding.message, finding.remedy, finding.cause};
}

int check(const config::Config& config, const Machine& machine, bool tsv) {
  auto report = preflight(config, machine);
  // Scripts rely on this status to find a missing NIC, although the start would tolerate it.
  const int status = report.ok() ? kExitOk : kExitFailed;
  tolerate_unusable_devices(report, config, machine);
  for (const auto& finding : report.findings)
    tsv ? record_of(finding).print() : fmt::print("{}\n", to_string(finding));
  return status;
}

int clean(config::Config config, const Machine& machine) {
  if (other_dataplane_runs(config, machine)) return complain("the dataplane is running");
  config.ports.clear();  // so that none keeps its interface
  remove_leftovers(config, machine);
  ::unlink(footprint_file(config.router).c_str());
  return kExitOk;
}

// Logs every warning and failure, and returns the first failure; empty: there is none. Failures
// also go to standard error, for users who start the program by hand. A dataplane that replaces
// another one is not the only one.
std::string refusal(const config::Config& config, const Machine& machine,
                    const Predecessor* predecessor) {
  std::string first;
  auto report = preflight(config, machine);
  if (predecessor == nullptr) {
    tolerate_unusable_devices(report, config, machine);
  } else {
    std::erase_if(report.findings, [](const auto& f) { return f.check == "single"; });
    // A replacement must not lose a port that the running dataplane has open.
    for (const auto& port : config.ports)
      if (!predecessor->has_open(port)) tolerate_port(report, port);
  }
  for (const auto& finding : report.findings) {
    if (finding.level == Level::kPass) continue;
    const bool fails = finding.level == Level::kFail;
    spdlog::log(fails ? spdlog::level::err : spdlog::level::warn,
                "event=preflight check={} message={} remedy={}", quoted_value(finding.check),
                quoted_value(finding.message), quoted_value(finding.remedy));
    if (fails && !config.log.file.empty()) complain(to_string(finding));
    if (fails && first.empty()) first = to_string(finding);
  }
  return first;
}

int run(const config::Config& config, const Machine& machine, const std::string& config_file,
        std::unique_ptr<Predecessor> predecessor) {
  // DPDK makes a folder there. Its other places may not exist, or not be writable, for this user.
  if (!config.router.kernel) ::setenv("RUNTIME_DIRECTORY", config.router.run_dir.c_str(), 1);
  auto log = ProcessLog::open(config.log, "dataplane");
  if (!log) {  // which is no reason to forward nothing
    complain(log.error().message() + "; logging to standard error instead");
    log = ProcessLog::open({.level = config.log.level, .file = {}}, "dataplane");
  }
  if (!log) return complain(log.error().message());
  spdlog::info("event=version release={} commit={}", build::release(), build::commit());
  remove_leftovers(config, machine);
  if (const auto why = refusal(config, machine, predecessor.get()); !why.empty()) {
    if (predecessor) predecessor->fail(why);
    return kExitFailed;
  }
  Router router(config, machine, **log, config_file, std::move(predecessor));
  if (auto ok = router.start(); !ok) {
    spdlog::error("event=start_failed message={}", quoted_value(ok.error().message()));
    if (!config.log.file.empty()) complain(ok.error().message());
    return kExitFailed;
  }
  router.run();
#ifndef SLUICE_SANITIZED  // the sanitizers look for leaks at a normal end
  router.end_process();
#endif
  return kExitOk;
}

int run_program(int argc, char** argv) {
  const auto arguments = parse_arguments(argc, argv);
  if (const auto status = answer(arguments, kProgram)) return *status;
  if (arguments.action == Arguments::Action::kRun) hold_hangup();
  auto predecessor = Predecessor::find();
  // Skips the other files that a configuration names, because the dataplane does not need them.
  auto config = config::load(arguments.config, config::Files::kSkip);
  if (!config && arguments.tsv) {
    print_check_records(CheckRecord::Level::kFail, "configuration", config.error().message());
    return kExitFailed;
  }
  if (!config) {
    if (predecessor) predecessor->fail(config.error().message());
    return complain(config.error().message());
  }
  const Machine machine;
  if (arguments.action == Arguments::Action::kClean) return clean(std::move(*config), machine);
  config::resolve_devices(config->ports, machine);
  return arguments.action == Arguments::Action::kCheck
             ? check(*config, machine, arguments.tsv)
             : run(*config, machine, arguments.config, std::move(predecessor));
}

}  // namespace
}  // namespace sluice::dataplane

int main(int argc, char** argv) {
  return sluice::dataplane::run_program(argc, argv);
}
