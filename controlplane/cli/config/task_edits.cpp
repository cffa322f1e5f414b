#include "controlplane/cli/config/task_edits.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "config/change/record_file.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace task_edits {
namespace {

constexpr std::uint64_t kExpiresNs = 600 * kNsPerSecond;

// The time of each task's latest edit, by the task's ancestry.
using Edits = std::map<std::string, std::uint64_t>;

struct Process {
  std::string identity;  // "PID@START", because the kernel reuses process IDs
  std::string parent;    // its process ID
};

// Returns nothing if the process has ended. proc_pid_stat(5) describes the fields.
std::optional<Process> running_process(std::string_view pid) {
  std::string stat;
  std::getline(std::ifstream(fmt::format("/proc/{}/stat", pid)), stat, '\0');
  const std::size_t name_end = stat.rfind(") ");
  if (name_end == std::string::npos) return std::nullopt;
  std::string_view rest = std::string_view(stat).substr(name_end + 2);
  std::array<std::string_view, 20> fields;  // from the state to the start time
  for (std::string_view& field : fields)
    field = cut(rest, ' ');
  if (fields.front() == "Z") return std::nullopt;
  return Process{fmt::format("{}@{}", pid, fields.back()), std::string(fields[1])};
}

// Returns the identities of this process and its ancestors, each followed by a comma.
std::string own_ancestry() {
  std::string ancestry;
  for (auto process = running_process(std::to_string(::getpid())); process;
       process = running_process(process->parent))
    ancestry += process->identity + ',';
  return ancestry;
}

// Returns the rest of an ancestry, from the first process that still runs.
std::string_view task_of(std::string_view ancestry) {
  for (; !ancestry.empty(); cut(ancestry, ',')) {
    const auto process = running_process(ancestry.substr(0, ancestry.find('@')));
    if (process && ancestry.starts_with(process->identity + ',')) break;
  }
  return ancestry;
}

std::string path_of(const config::History& history) {
  return history.folder() + "/task-edits";
}

Edits read(const config::History& history) {
  const auto record = config::read_record(path_of(history)).value_or(config::Record());
  Edits edits;
  for (const auto& field : record.fields) {
    const std::uint64_t time_ns = record.number(field.first);
    const std::string task(task_of(field.first));
    if (!task.empty() && realtime_ns() - time_ns < kExpiresNs)
      edits[task] = std::max(edits[task], time_ns);
  }
  return edits;
}

// Without the record, a commit that finds no candidate fails, which is the safe outcome.
void write(const config::History& history, const Edits& edits) {
  config::Record record;
  for (const auto& [task, time_ns] : edits)
    record.fields[task] = std::to_string(time_ns);
  if (edits.empty() || !config::write_record(path_of(history), record)) forget_task_edits(history);
}

bool may_be_undone(const config::History& history, std::uint64_t edit_ns) {
  bool is_replaced = false;
  for (const config::Revision& revision : history.list()) {  // newest first
    if (revision.how != "commit") {
      is_replaced = true;
    } else if (revision.time_ns < edit_ns) {
      break;
    } else if (is_replaced) {
      return true;
    }
  }
  return false;
}

}  // namespace
}  // namespace task_edits

void record_task_edit(const config::History& history) {
  task_edits::Edits edits = task_edits::read(history);
  edits[task_edits::own_ancestry()] = realtime_ns();
  task_edits::write(history, edits);
}

bool take_task_edits(const config::History& history) {
  const std::string ancestry = ',' + task_edits::own_ancestry();
  std::optional<std::uint64_t> earliest_ns;
  task_edits::Edits others;
  for (const auto& [task, time_ns] : task_edits::read(history)) {
    if (ancestry.contains(',' + task.substr(0, task.find(',') + 1))) {
      earliest_ns = std::min(earliest_ns.value_or(time_ns), time_ns);
    } else {
      others.emplace(task, time_ns);
    }
  }
  task_edits::write(history, others);
  return earliest_ns && !task_edits::may_be_undone(history, *earliest_ns);
}

void forget_task_edits(const config::History& history) {
  ::unlink(task_edits::path_of(history).c_str());
}

}  // namespace sluice::cli
