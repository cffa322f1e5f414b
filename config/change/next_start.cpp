#include "config/change/next_start.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>

#include "config/check_record.hpp"
#include "config/config.hpp"
#include "config/os/check_run.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::config {
namespace {

constexpr std::chrono::seconds kCheckTakes{3};

// Whether a failed check is caused by the configuration. The check runs as a child of this process,
// which can have fewer privileges, devices and cores than the dataplane will have, so failures that
// can be caused by these are ignored.
bool depends_on_configuration(std::string_view check, std::string_view cause) {
  if (!cause.empty()) return cause == "configuration";
  return check == "cores" || check.starts_with("port ") || check == "manager" || check == "buffers";
}

// Returns an empty text unless the line reports a failure that the configuration causes.
std::string obstacle_in(std::string_view line) {
  const auto record = CheckRecord::parse(line);
  if (!record || record->level != CheckRecord::Level::kFail ||
      !depends_on_configuration(record->check, record->cause))
    return {};
  const std::string place =
      record->check.starts_with("port ") ? fmt::format("{}: ", record->check) : "";
  return place + record->message_and_remedy();
}

std::vector<std::string> unopened_in(std::string_view output) {
  std::vector<std::string> found;
  while (!output.empty()) {
    const auto record = CheckRecord::parse(cut(output, '\n'));
    if (record && record->cause == "device")
      found.push_back(fmt::format("{}: {}", record->check, record->message_and_remedy()));
  }
  return found;
}

bool same_for_dataplane(const std::string& before, const std::string& after) {
  const auto old = parse(before, {});
  const auto next = parse(after, {});
  return old && next && old->dataplane == next->dataplane && old->ports == next->ports &&
         old->hold == next->hold;
}

}  // namespace

std::vector<std::string> obstacles_in(std::string_view output) {
  std::vector<std::string> found;
  for (std::string_view rest = output; !rest.empty();) {
    const auto line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(rest.size(), line.size() + 1));
    if (auto obstacle = obstacle_in(line); !obstacle.empty()) found.push_back(std::move(obstacle));
  }
  return found;
}

StartProblems problems_at_start(const std::string& text) {
  const std::string program = path_of_program("sluice-dataplane");
  if (::access(program.c_str(), X_OK) != 0) return {};
  // The dataplane inherits the descriptor, and reads the text through it.
  const UniqueFd file(::memfd_create("configuration", 0));
  if (!file || ::write(file.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    return {};
  }
  auto run = CheckRun::start(
      program, {"--check", "--tsv", "--config", fmt::format("/proc/self/fd/{}", file.get())});
  if (!run) return {};
  const auto output = run->finish(std::chrono::steady_clock::now() + kCheckTakes);
  return {obstacles_in(output.text), unopened_in(output.text)};
}

Checked with_sizes_required(Checked checked) {
  const auto sizes = std::ranges::find(checked.warnings, "dataplane", &Diagnostic::key);
  if (sizes == checked.warnings.end()) return checked;
  checked.diagnostics.push_back(*sizes);
  checked.warnings.erase(sizes);
  return checked;
}

Status check_next_start(const std::string& before, const std::string& after) {
  if (same_for_dataplane(before, after)) return {};
  auto found = problems_at_start(after);
  if (found.obstacles.empty() && found.unopened.empty()) return {};
  const auto known = problems_at_start(before);
  for (const auto& problem : known.obstacles) {
    std::erase(found.obstacles, problem);
    std::erase(found.unopened, problem);
  }
  for (const auto& problem : known.unopened)
    std::erase(found.unopened, problem);
  const bool starts = found.obstacles.empty();
  if (starts && found.unopened.empty()) return {};
  return fail(
      ErrorCode::kInvalidArgument,
      fmt::format("with this configuration, the next start of sluice-dataplane would fail{} {}",
                  starts ? " to open" : ":",
                  fmt::join(starts ? found.unopened : found.obstacles, "\n")),
      ErrorSource::kConfig);
}

}  // namespace sluice::config
