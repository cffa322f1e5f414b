// sluice-jobs: stores calls, and makes them in their submitter's name until they are answered.
#include <fmt/format.h>
#include <getopt.h>
#include <spdlog/spdlog.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>

#include <csignal>

#include "config/process/arguments.hpp"
#include "config/process/log.hpp"
#include "config/process/service.hpp"
#include "controlplane/jobs/daemon/daemon.hpp"
#include "controlplane/jobs/daemon/directory.hpp"
#include "sluice/base/version.hpp"

namespace sluice::jobs {
namespace {

constexpr std::string_view kUsage =
    "usage: sluice-jobs [--socket FILE] [--user NAME] [--pid-file FILE] | --snapshot DIR\n"
    "\n"
    "      --socket FILE    the control plane's socket, default /run/sluice/jobs.sock\n"
    "      --user NAME      without systemd: become this user\n"
    "      --pid-file FILE  without systemd: lock this file, and write the process id into it\n"
    "      --snapshot DIR   copy DIR/jobs.db to DIR/jobs.snapshot, and exit\n"
    "  -V, --version        print the version\n"
    "  -h, --help           print this help\n"
    "\n"
    "The settings are in the section 'jobs' of the router's configuration.\n"
    "SIGTERM gives running attempts 30 s to finish.\n";

struct Options {
  std::string socket = "/run/sluice/jobs.sock";
  std::string user;
  std::string pid_file;
  std::string snapshot;
};

// Returns the exit status if there is nothing more to do.
std::optional<int> read_options(int argc, char** argv, Options& options) {
  static constexpr option kOptions[] = {{"socket", required_argument, nullptr, 's'},
                                        {"user", required_argument, nullptr, 'u'},
                                        {"pid-file", required_argument, nullptr, 'p'},
                                        {"snapshot", required_argument, nullptr, 'c'},
                                        {"version", no_argument, nullptr, 'V'},
                                        {"help", no_argument, nullptr, 'h'},
                                        {nullptr, 0, nullptr, 0}};
  int letter = 0;
  while ((letter = ::getopt_long(argc, argv, "hV", kOptions, nullptr)) != -1 && letter != '?') {
    if (letter == 'h') fmt::print("{}", kUsage);
    if (letter == 'V') fmt::print("sluice-jobs {}\n", build::version());
    if (letter == 'h' || letter == 'V') return kExitOk;
    if (letter == 's') options.socket = ::optarg;
    if (letter == 'u') options.user = ::optarg;
    if (letter == 'p') options.pid_file = ::optarg;
    if (letter == 'c') options.snapshot = ::optarg;
  }
  if (letter == -1 && ::optind == argc) return std::nullopt;
  fmt::print(stderr, "{}", kUsage);
  return kExitUsage;
}

Status run(const Options& options) {
  const auto lock =
      options.pid_file.empty() ? UniqueFd() : lock_pid_file(options.pid_file, "jobs daemon");
  if (!lock) return std::unexpected(lock.error());
  ::umask(0077);
  if (!options.snapshot.empty()) return snapshot_directory(options.snapshot);
  if (auto ok = options.user.empty() ? Status() : become_user(options.user); !ok) return ok;
  for (const int ignored : {SIGHUP, SIGPIPE, SIGXFSZ})
    std::signal(ignored, SIG_IGN);
  sigset_t stops{};
  ::sigaddset(&stops, SIGTERM);
  ::sigaddset(&stops, SIGINT);
  ::pthread_sigmask(SIG_BLOCK, &stops, nullptr);
  const UniqueFd signals(::signalfd(-1, &stops, SFD_NONBLOCK | SFD_CLOEXEC));
  const auto log = ProcessLog::open({}, "sluice-jobs");
  if (!log) return std::unexpected(log.error());
  spdlog::info("event=started version={}", quoted_value(build::version()));
  ::sd_notify(0, "READY=1");
  Status ok = run_daemon(options.socket, signals.get());
  if (ok) spdlog::info("event=stopped");
  return ok;
}

}  // namespace
}  // namespace sluice::jobs

int main(int argc, char** argv) {
  sluice::jobs::Options options;
  if (const auto status = sluice::jobs::read_options(argc, argv, options)) return *status;
  const auto ok = sluice::jobs::run(options);
  return ok ? sluice::kExitOk : sluice::complain({.name = "sluice-jobs"}, ok.error().message());
}
