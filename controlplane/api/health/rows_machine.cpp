// Rows for the machine: store, disks, log, clock, and the files of configuration and programs.
#include <fmt/format.h>

#include <algorithm>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/table.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/quantities.hpp"

namespace sluice::health {
namespace machine {
namespace {

using quantities::bytes_text;
using quantities::counted;
using quantities::duration_text;

constexpr std::uint64_t kHangsNs = 5 * kNsPerSecond;

void store_failing(const Facts& facts, Found& found) {
  const auto& store = facts.status.store();
  const auto hangs = [](const DiskWait& wait) {
    return wait.use == "store" && wait.waits_ns >= kHangsNs;
  };
  if (store.error().empty() || std::ranges::any_of(facts.disk_waits, hangs)) return;
  found.add("store", "cannot write, so new agents are rejected: " + store.error(),
            "df -h " + store.directory());
}

void store_incomplete(const Facts& facts, Found& found) {
  const std::uint64_t lost = facts.status.store().not_restored();
  if (lost != 0)
    found.add("store",
              counted(lost, "agent or peer", "agents or peers") + " could not be restored");
}

void disk_hangs(const Facts& facts, Found& found) {
  std::vector<std::string> told;
  for (const DiskWait& wait : facts.disk_waits) {
    if (wait.waits_ns < kHangsNs || std::ranges::count(told, wait.use) != 0) continue;
    told.push_back(wait.use);
    found.add("disk",
              fmt::format("the disk of the {} has not answered for {}", wait.use,
                          duration_text(wait.waits_ns)),
              fmt::format("repair the volume that `findmnt -T {}` names; `dmesg` may say why",
                          wait.directory));
  }
}

// A control plane that keeps pausing also pauses during its writes, which is not the disk's fault.
void disk_slow(const Facts& facts, Found& found) {
  if (facts.store_delay_ns <= 2 * facts.control_delay_ns) return;
  found.add("disk",
            fmt::format("the disk of the store is slow: writes take {}, which delays registrations",
                        duration_text(facts.store_delay_ns)),
            fmt::format("reduce the other load on the volume that `findmnt -T {}` names, or move "
                        "the store to a faster one",
                        facts.status.store().directory()));
}

void controlplane_slow(const Facts& facts, Found& found) {
  if (facts.control_delay_ns == 0) return;
  found.add("control plane",
            fmt::format("it keeps pausing for {}, which delays registrations and publishers",
                        duration_text(facts.control_delay_ns)));
}

// The store has space in reserve, so its writes fail only some time after the disk has become full.
bool is_full(const api::DiskStatus& disk) {
  return disk.free_bytes() < std::min<std::uint64_t>(64 << 20, disk.total_bytes() / 50);
}

void add_disk(const api::DiskStatus& disk, std::string_view how, Found& found) {
  found.add("disk",
            fmt::format("the disk of the {} is {}: {} of {} are free", disk.use(), how,
                        bytes_text(disk.free_bytes()), bytes_text(disk.total_bytes())),
            fmt::format("delete other files on it, or enlarge it; `df -h {}` names it",
                        disk.directory()));
}

void disk_full(const Facts& facts, Found& found) {
  for (const auto& disk : facts.status.disks())
    if (is_full(disk)) add_disk(disk, "full", found);
}

void disk_nearly_full(const Facts& facts, Found& found) {
  for (const auto& disk : facts.status.disks()) {
    const auto enough_bytes = std::min<std::uint64_t>(1 << 30, disk.total_bytes() / 10);
    if (disk.free_bytes() < enough_bytes && !is_full(disk)) add_disk(disk, "nearly full", found);
  }
}

void few_inodes(const Facts& facts, Found& found) {
  for (const auto& [disk, free_inodes, inodes] : facts.disks) {
    if (free_inodes >= std::min<std::uint64_t>(1000, inodes / 10)) continue;
    found.add("disk",
              fmt::format("the disk of the {} has inodes for {}", disk.use(),
                          counted(free_inodes, "more file")),
              fmt::format("delete other files on it; `df -i {}` names it", disk.directory()));
  }
}

void log_lines_lost(const Facts& facts, Found& found) {
  for (const auto& [process, waits_ns] : facts.logs) {
    const Trend lost = facts.recent[key_of("log_lost", process)];
    if (waits_ns < kHangsNs && lost.growth == 0) continue;
    found.add("log",
              fmt::format("the log of the {} {}: {} lost so far", process,
                          waits_ns < kHangsNs ? "cannot be written"
                                              : "has been blocked for " + duration_text(waits_ns),
                          counted(lost.value, "line")));
  }
}

std::string apart(std::int64_t ns) {
  const auto bits = static_cast<std::uint64_t>(ns);  // from an agent, so it can be any value
  return duration_text((ns < 0 ? 0 - bits : bits) + kNsPerSecond / 2);
}

// The step is the cause only if the refused agents have the time from before it. Otherwise it may
// have corrected a clock that was wrong from the start.
bool has_stepped_away(const Facts& facts) {
  constexpr std::int64_t kSlackNs = 60 * kNsPerSecond;
  const std::int64_t step_ns = facts.refusing_step_ns;
  return step_ns != 0 && facts.agents_ahead_ns >= -step_ns - kSlackNs &&
         facts.agents_ahead_ns <= -step_ns + kSlackNs;
}

void clock_stepped(const Facts& facts, Found& found) {
  if (!has_stepped_away(facts)) return;
  const std::int64_t step_ns = facts.refusing_step_ns;
  found.add("clock",
            fmt::format("the clock jumped {} {}, and all agents have been rejected since then",
                        apart(step_ns), step_ns > 0 ? "ahead" : "back"));
}

void clocks_differ(const Facts& facts, Found& found) {
  if (facts.recent["wrong_times"].growth == 0 || has_stepped_away(facts)) return;
  const std::int64_t ahead_ns = facts.agents_ahead_ns;
  found.add("clock", fmt::format("agents are rejected because their clock is {} {} this router's",
                                 apart(ahead_ns), ahead_ns > 0 ? "ahead of" : "behind"));
}

void file_invalid(const Facts& facts, Found& found) {
  if (facts.file_error.empty()) return;
  found.add("configuration", "the file has changed and is not valid: " + facts.file_error);
}

void trial_overdue(const Facts& facts, Found& found) {
  if (facts.overdue_trial == 0) return;
  found.add("configuration",
            fmt::format("revision {} was not confirmed in time, but the file is not restored yet",
                        facts.overdue_trial));
}

void old_program(const Facts& facts, Found& found) {
  for (const std::string& program : facts.outdated) {
    found.add(program,
              "the old version is still running: the program was reinstalled after it started",
              program == "dataplane" ? "sluice dataplane replace"
                                     : "systemctl restart sluice-controlplane");
  }
}

// A disk shows its speed only while it is in use.
constexpr Alert kDiskSlow{.name = "SluiceDiskSlow", .after = "5m", .bridges_gaps = true};
constexpr Alert kLogLinesLost{.name = "SluiceLogLinesLost",
                              .after = "0s",
                              .also = "increase(sluice_log_lost_lines_total[15m]) > 0",
                              .also_when = "a line was lost in the last 15 minutes"};

// clang-format off
constexpr Row kRows[] = {
    {"store_failing", Severity::kStops, {"SluiceStoreFailing"},
     "The store cannot be written, so new agents are rejected",
     "free disk space, or repair the disk", store_failing},
    {"store_incomplete", Severity::kHarms, {"SluiceStoreIncomplete", "1m"},
     "Stored agents or peers could not be restored at startup",
     "`sluice peer list` and the log's lines with not_restored say why", store_incomplete},
    {"disk_hangs", Severity::kStops, {"SluiceDiskHangs", "1m"},
     "The disk of the store or the log has not answered for 5 s",
     "repair the volume; `dmesg` may say why", disk_hangs},
    {"disk_slow", Severity::kNote, kDiskSlow,
     "Writes to the store keep taking more than 100 ms",
     "reduce the other load on the volume, or move the store to a faster one", disk_slow},
    {"disk_full", Severity::kHarms, {"SluiceDiskFull", "1m"},
     "The disk of the store or the log has less than 64 MiB and 2 % free",
     "delete other files on the disk, or enlarge it", disk_full},
    {"disk_nearly_full", Severity::kHarms, {"SluiceDiskNearlyFull", "5m"},
     "The disk of the store or the log has less than 1 GiB and 10 % free",
     "delete other files on the disk, or enlarge it", disk_nearly_full},
    {"few_inodes", Severity::kHarms, {"SluiceFewInodes", "5m"},
     "The disk of the store or the log has less than 1,000 inodes and 10 % of them free",
     "delete other files on the disk", few_inodes},
    {"log_lines_lost", Severity::kHarms, kLogLinesLost,
     "Log lines are being lost, or the log has been blocked for 5 s",
     "check the disk of log.file, or restart the program that reads the log, such as "
     "systemd-journald; if the log goes to a pipe, restart this process, too",
     log_lines_lost},
    {"controlplane_slow", Severity::kNote, {"SluiceControlPlaneSlow", "5m"},
     "The control plane keeps pausing for more than 100 ms",
     "check whether sluice-controlplane has a CPU limit, shares a busy core, or is short of memory",
     controlplane_slow},
    {"clock_stepped", Severity::kStops, {"SluiceClockStepped", "1m"},
     "The router's clock has jumped, and all agents are rejected",
     "set this machine's clock, and keep it synchronised: `timedatectl set-ntp true`",
     clock_stepped},
    {"clocks_differ", Severity::kHarms, {"SluiceClocksDiffer", "1m"},
     "Agents are rejected because their clock is more than 30 s off the router's",
     "compare `date -u` here and on the agents' hosts, which the log names; synchronise all (NTP)",
     clocks_differ},
    {"configuration_invalid", Severity::kHarms, {"SluiceConfigurationInvalid", "15m"},
     "The configuration or a file that it names is missing or invalid, so the router would not "
     "start",
     "correct the file, then: sluice config reload", file_invalid},
    {"trial_overdue", Severity::kHarms, {"SluiceTrialOverdue", "1m"},
     "A change made with --confirm was not confirmed, and the previous configuration file has "
     "not been restored after 5 s",
     "make the file's disk writable; the log shows the error (event=config_not_taken_back)",
     trial_overdue},
    {"old_program", Severity::kNote, {},
     "A program was reinstalled, but its old version is still running",
     "finish the upgrade", old_program},
};
// clang-format on

}  // namespace
}  // namespace machine

std::span<const Row> machine_rows() {
  return machine::kRows;
}

}  // namespace sluice::health
