#include "controlplane/cli/setup/daemons.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>

#include <array>
#include <filesystem>
#include <ranges>
#include <thread>

#include "sluice/base/unique_fd.hpp"

namespace sluice::cli::setup {
namespace {

using std::chrono::seconds;

constexpr std::array kDaemons = {Daemon{"sluice-dataplane", "dataplane.lock"},
                                 Daemon{"sluice-controlplane", "controlplane.pid"}};
// Reading a large store takes minutes; see TimeoutStartSec in the control plane's unit.
constexpr seconds kLongestStart{900};

Words for_units(const char* verb) {
  return {"systemctl", verb, kDaemons[0].program, kDaemons[1].program};
}

}  // namespace

Daemons::Daemons(System& system, std::string file, std::string run_dir)
    : system_(system),
      file_(std::move(file)),
      run_dir_(std::move(run_dir)),
      has_units_(file_ == config::kDefaultPath && system.machine().exists("/run/systemd/system") &&
                 system.must_run(for_units("cat")).has_value()) {}

bool Daemons::is_enabled() const {
  return std::ranges::all_of(kDaemons, [&](const Daemon& daemon) {
    return system_.machine().exists(
        fmt::format("/etc/systemd/system/multi-user.target.wants/{}.service", daemon.program));
  });
}

// Returns 0 if nobody holds the lock, and -1 if its holder is unknown.
pid_t Daemons::holder_of(std::string_view lock) const {
  const auto path = fmt::format("{}/{}", run_dir_, lock);
  const UniqueFd file(::open(system_.machine().path(path).c_str(), O_RDONLY | O_CLOEXEC));
  if (!file || ::flock(file.get(), LOCK_SH | LOCK_NB) == 0) return 0;
  const auto pid = static_cast<pid_t>(number_in(system_.line(path)));
  return pid > 0 ? pid : -1;
}

int Daemons::running() const {
  return static_cast<int>(std::ranges::count_if(
      kDaemons, [&](const Daemon& daemon) { return holder_of(daemon.lock) != 0; }));
}

Status Daemons::enable(bool on) {
  return system_.must_run(for_units(on ? "enable" : "disable"));
}

std::string Daemons::log_of(std::string_view program) {
  return fmt::format("/var/log/{}.log", program);
}

Result<pid_t> Daemons::spawn(const Daemon& daemon, const Words& words) {
  auto pid = system_.spawn(words, log_of(daemon.program));
  if (pid) spawned_[daemon.program] = *pid;
  return pid;
}

Status Daemons::end(const Daemon& daemon) {
  const auto child = spawned_.extract(daemon.program);
  if (child && !system_.has_ended(child.mapped())) {
    if (auto ok = system_.end(child.mapped()); !ok) return ok;
  }
  const pid_t holder = holder_of(daemon.lock);
  return holder == 0 ? Status() : system_.end(holder);
}

Status Daemons::check() {
  const auto output = system_.run({kDaemons[0].program, "--check", "--config", file_}, seconds(60));
  if (!output) return std::unexpected(output.error());
  Words failures;
  warnings_.clear();
  for (const auto& line : split(output->text, '\n')) {
    if (line.empty() || line.starts_with("PASS  ")) continue;
    const bool warns = line.starts_with("WARN  ");
    (warns ? warnings_ : failures)
        .push_back(warns || line.starts_with("FAIL  ") ? line.substr(6) : line);
  }
  const bool only_lacks_devices = output->status == 1 && failures.empty() && !warnings_.empty();
  if (output->status == 0 || only_lacks_devices) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("the dataplane cannot start:\n{}", fmt::join(failures, "\n")));
}

Status Daemons::start() {
  if (holder_of(kDaemons[0].lock) == 0) {
    // A unit that fails is restarted again and again, and would be in the way of the check.
    if (has_units_) {
      if (auto ok = system_.must_run({"systemctl", "stop", kDaemons[0].program}); !ok) return ok;
    }
    if (auto ok = check(); !ok) return ok;
  }
  Status ok = has_units_ ? system_.must_run(for_units("start"), kLongestStart) : Status();
  std::vector<pid_t> spawned;
  for (const Daemon& daemon : kDaemons) {
    if (has_units_ || holder_of(daemon.lock) != 0) continue;
    const auto pid = spawn(daemon, {daemon.program, "--config", file_});
    if (!pid) return std::unexpected(pid.error());
    spawned.push_back(*pid);
  }
  if (ok) ok = wait_until_ready(spawned);
  if (ok) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("{}\nthe log ends with:\n{}", ok.error().message(), end_of_logs()));
}

Status Daemons::wait_until_ready(const std::vector<pid_t>& spawned) {
  const auto limit = has_units_ ? seconds(60) : kLongestStart;
  for (seconds waited{1};; ++waited) {
    auto ready = system_.must_run({"sluice", "--config", file_, "status", "--wait", "1"});
    if (ready || waited == limit) return ready;
    if (auto ok = system_.check_interrupt(); !ok) return ok;
    if (std::ranges::any_of(spawned, [&](pid_t pid) { return system_.has_ended(pid); }))
      return fail(ErrorCode::kUnavailable, "a daemon has exited");
  }
}

std::string Daemons::end_of_logs() {
  constexpr std::size_t kLines = 8;
  Words logs;
  for (const Daemon& daemon : kDaemons) {
    if (!has_units_) {
      logs.push_back(last_lines(system_.machine().read(log_of(daemon.program)), kLines));
    } else if (const auto journal = system_.run({"journalctl", "--boot", "--output=cat",
                                                 "--lines=12", "--identifier", daemon.program},
                                                seconds(10))) {
      logs.push_back(last_lines(journal->text, kLines));
    }
  }
  return fmt::format("{}", fmt::join(logs, "\n"));
}

Status Daemons::stop() {
  if (has_units_) {
    if (auto ok = system_.must_run(for_units("stop")); !ok) return ok;
  }
  // Also those that somebody has started by hand: vfio does not let go of a card that is in use.
  for (const Daemon& daemon : kDaemons | std::views::reverse) {
    if (auto ok = end(daemon); !ok) return ok;
  }
  return {};
}

std::string Daemons::gateway_file() const {
  return std::filesystem::path(file_).parent_path() / "gateway.yaml";
}

bool Daemons::has_unit(const Daemon& daemon) const {
  return has_units_ && system_.must_run({"systemctl", "cat", daemon.program});
}

bool Daemons::has_user(const Daemon& daemon) const {
  return system_.machine().read("/etc/passwd").contains(fmt::format("\n{}:", daemon.program));
}

bool Daemons::runs(const Daemon& daemon) const {
  const auto is = [&](const char* state) {
    return system_.must_run({"systemctl", state, daemon.program}).has_value();
  };
  return holder_of(daemon.lock) != 0 || (has_unit(daemon) && is("is-active") && is("is-enabled"));
}

Status Daemons::start_gateway() {
  const std::string file = gateway_file();
  if (auto ok = system_.must_run({kGateway.program, "--config", file, "--check"}); !ok) return ok;
  return launch(kGateway, "the gateway", {kGateway.program, "--config", file});
}

Status Daemons::start_jobs() {
  return launch(kJobs, kJobs.program, {kJobs.program, "--socket", run_dir_ + "/jobs.sock"});
}

Status Daemons::launch(const Daemon& daemon, std::string_view title, Words words) {
  if (has_unit(daemon)) {
    const auto ok = system_.must_run({"systemctl", "enable", "--now", daemon.program});
    return ok ? ok : fail(ok.error(), fmt::format("see 'journalctl -u {}'", daemon.program));
  }
  const std::string pid_file = fmt::format("{}/{}", run_dir_, daemon.lock);
  words.insert(words.end(), {"--pid-file", pid_file});
  if (has_user(daemon)) words.insert(words.end(), {"--user", daemon.program});
  const auto pid = spawn(daemon, words);
  if (!pid) return std::unexpected(pid.error());
  // It writes its file once it has started. Trying the lock now could keep it from getting it.
  for (int tries = 0; tries < 1000 && !system_.has_ended(*pid); ++tries) {
    if (system_.line(pid_file) == std::to_string(*pid)) return {};
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return fail(ErrorCode::kUnavailable,
              fmt::format("{} failed to start; its log ends with:\n{}", title,
                          last_lines(system_.machine().read(log_of(daemon.program)), 4)));
}

Status Daemons::enable_at_boot(const Daemon& daemon) {
  return has_unit(daemon) ? system_.must_run({"systemctl", "enable", daemon.program}) : Status();
}

Status Daemons::stop(const Daemon& daemon) {
  if (holder_of(daemon.lock) != 0 || !has_unit(daemon)) return end(daemon);
  return system_.must_run({"systemctl", "disable", "--now", daemon.program});
}

}  // namespace sluice::cli::setup
