#include "controlplane/api/health/probes.hpp"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <filesystem>

#include "config/change/history.hpp"
#include "config/config.hpp"
#include "config/gateway.hpp"
#include "config/os/check_run.hpp"
#include "config/os/file_stamp.hpp"
#include "config/os/read_file.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"

namespace sluice::health {
namespace probing {
namespace {

constexpr int kAnswerSeconds = 4;

std::uint64_t number_in(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// Returns the rest of the line that begins so; empty if there is none.
std::string_view after(std::string_view text, std::string_view start) {
  while (!text.empty()) {
    const std::string_view line = cut(text, '\n');
    if (line.starts_with(start)) return line.substr(start.size());
  }
  return {};
}

std::string stamp_of(const std::vector<std::string>& files, std::string_view text) {
  return to_string(id_of_name(text)) + config::stamp_of_files(files);
}

// Files with millions of agents would take as much memory again, so they only have to be there.
bool can_be_loaded(const std::vector<std::string>& files) {
  std::uintmax_t bytes = 0;
  for (const std::string& file : files) {
    std::error_code error;
    bytes += std::filesystem::file_size(file, error);
    if (error) return false;
  }
  return bytes > config::kMaxCopiedBytes || config::check(files.front()).ok();
}

}  // namespace
}  // namespace probing

std::optional<DiskSpace> look_at_disk(const std::string& use, const std::string& directory) {
  struct statvfs about{};
  if (::statvfs(directory.c_str(), &about) != 0) return std::nullopt;
  DiskSpace disk{.bytes = {}, .free_inodes = about.f_favail, .inodes = about.f_files};
  disk.bytes.set_use(use);
  disk.bytes.set_directory(directory);
  disk.bytes.set_free_bytes(about.f_bavail * about.f_frsize);
  disk.bytes.set_total_bytes(about.f_blocks * about.f_frsize);
  return disk;
}

FileVerdict look_at_files(const std::string& file, const config::LoadedFiles& loaded,
                          const FileVerdict& before) {
  if (loaded.text.empty()) return {};  // it came from no file
  if (probing::stamp_of(before.files, loaded.text) == before.stamp) return before;
  FileVerdict verdict{.files = {file}, .stamp = {}};
  const std::string own_stamp = probing::stamp_of(verdict.files, loaded.text);
  const auto parsed = config::load(file, config::Files::kSkip);
  if (parsed) {
    for (const std::string& name : config::named_files(*parsed))
      verdict.files.push_back(config::beside_configuration(file, name));
  }
  verdict.stamp = probing::stamp_of(verdict.files, loaded.text);
  if (!verdict.stamp.starts_with(own_stamp)) verdict.stamp.clear();  // changed meanwhile
  verdict.is_invalid =
      !loaded.changed(file).empty() && (!parsed || !probing::can_be_loaded(verdict.files));
  return verdict;
}

std::uint32_t overdue_trial(const std::string& file) {
  constexpr std::int64_t kLateNs = 5 * kNsPerSecond;
  const auto trial = config::History(file).trial();
  return trial && trial->left_ns <= -kLateNs ? trial->revision : 0;
}

GatewayFile look_at_gateway_file(const std::string& file, const GatewaySockets& ports) {
  GatewayFile look;
  if (ports.empty() || ::access(file.c_str(), F_OK) != 0) return look;
  look.path = file;
  const auto text = config::read_file(file, config::kMaxFileBytes);
  if (!text) return look;
  const auto settings = config::parse_gateway(*text, file);
  if (!settings) {
    std::string_view lines = settings.error().message();
    look.error = cut(lines, '\n');
    return look;
  }
  const auto is_named = [&](const auto& port) {
    std::error_code error;
    return std::filesystem::weakly_canonical(port.first, error) ==
           std::filesystem::weakly_canonical(settings->router, error);
  };
  if (std::ranges::none_of(ports, is_named)) look.other_router = settings->router;
  return look;
}

std::vector<AgentUnit> units_in(std::string_view shown, std::uint64_t monotonic_now_ns) {
  using probing::after;
  using probing::number_in;
  std::vector<AgentUnit> units;
  while (!shown.empty()) {
    const std::string_view block = shown.substr(0, shown.find("\n\n"));
    shown.remove_prefix(std::min(block.size() + 2, shown.size()));
    const std::string_view name = after(block, "Id=");
    if (name.empty()) continue;
    const std::uint64_t since_ns = number_in(after(block, "ActiveEnterTimestampMonotonic=")) * 1000;
    units.push_back({.name = std::string(name.substr(0, name.rfind(".service"))),
                     .is_enabled = after(block, "UnitFileState=") == "enabled",
                     .state = std::string(after(block, "SubState=")),
                     .restarts = number_in(after(block, "NRestarts=")),
                     .runs_ns = monotonic_now_ns - std::min(since_ns, monotonic_now_ns)});
  }
  return units;
}

std::vector<AgentUnit> look_at_units(const std::string& directory) {
  namespace fs = std::filesystem;
  std::error_code error;
  fs::directory_iterator at(directory, error);
  while (at != fs::directory_iterator() && at->path().extension() != ".env")
    at.increment(error);
  if (at == fs::directory_iterator() || !fs::exists("/run/systemd/system", error)) return {};
  auto run = config::CheckRun::start(
      "/bin/systemctl", {"show", "--all", "--property=Id,UnitFileState,SubState,NRestarts",
                         "--property=ActiveEnterTimestampMonotonic", "sluice-agent@*.service"});
  if (!run) return {};
  const auto shown =
      run->finish(std::chrono::steady_clock::now() + std::chrono::seconds(probing::kAnswerSeconds));
  return units_in(shown.text, monotonic_ns());
}

}  // namespace sluice::health
