#include "controlplane/api/health/probes.hpp"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <filesystem>

#include "config/change/history.hpp"
#include "config/check_record.hpp"
#include "config/config.hpp"
#include "config/gateway.hpp"
#include "config/os/check_run.hpp"
#include "config/os/file_stamp.hpp"
#include "config/os/read_file.hpp"
#include "sluice/agent/udp_socket.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::health {
namespace probing {
namespace {

enum class Answer : std::uint8_t { kUnknown, kRefused, kSilent, kGiven };

constexpr int kAnswerSeconds = 4;

// Returns the rest of the line that begins so; empty if there is none.
std::string_view after(std::string_view text, std::string_view start) {
  while (!text.empty()) {
    const std::string_view line = cut(text, '\n');
    if (line.starts_with(start)) return line.substr(start.size());
  }
  return {};
}

// The kernel accepts connections for a process that hangs, until their queue is full.
Answer fetch_metrics(const Endpoint& listen, std::string& text) {
  constexpr std::size_t kMostBytes = 1 << 20;
  constexpr std::string_view kRequest =
      "GET /metrics HTTP/1.0\r\nUser-Agent: sluice-controlplane\r\n\r\n";
  const auto failure = [] {
    if (errno == ECONNREFUSED) return Answer::kRefused;
    return errno == EAGAIN || errno == EINPROGRESS ? Answer::kSilent : Answer::kUnknown;
  };
  sockaddr_storage address{};
  const socklen_t size = agent::detail::to_sockaddr(listen, address);
  const UniqueFd socket(::socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval limit{.tv_sec = kAnswerSeconds, .tv_usec = 0};
  if (!socket) return Answer::kUnknown;
  for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
    ::setsockopt(socket.get(), SOL_SOCKET, option, &limit, sizeof limit);
  if (::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), size) != 0 ||
      ::send(socket.get(), kRequest.data(), kRequest.size(), MSG_NOSIGNAL) < 0) {
    return failure();
  }
  std::array<char, 8192> part{};
  while (text.size() < kMostBytes) {
    const ssize_t got = ::recv(socket.get(), part.data(), part.size(), 0);
    if (got < 0) return failure();
    if (got == 0) break;
    text.append(part.data(), static_cast<std::size_t>(got));
  }
  return after(text, "sluice_gateway_attached ").empty() ? Answer::kUnknown : Answer::kGiven;
}

// These are the metrics of release 0.4.0. New state belongs only in the reports.
void read_metrics(std::string_view text, const config::GatewayLimits& limits, GatewayFacts& to) {
  const auto value = [&](std::string_view name) {
    return leading_number<std::uint64_t>(after(text, fmt::format("sluice_gateway_{} ", name)));
  };
  to.is_attached = value("attached") != 0;
  to.reload_failed = value("reload_failed") != 0;
  to.issuer_is_away = value("issuer_away") != 0;
  to.users_pass_is_refused = value("users_pass_refused") != 0;
  to.span_receiver_is_away = value("span_receiver_away") != 0;
  to.issuer_keys = value("issuer_keys");
  to.certificate_ends_s = value("certificate_end_seconds");
  to.certificate_lasts_s = value("certificate_lifetime_seconds");
  to.certificate_is_foreign = value("certificate_foreign") != 0;
  to.log_lost = value("log_lost_lines_total");
  to.log_waits_ns = value("log_wait_seconds") * kNsPerSecond;
  // Connections without a pass, such as this one, make way for others.
  const std::uint64_t connections = value("connections");
  to.limits = {
      {"connections", connections - std::min(connections, value("strangers")), limits.connections},
      {"agents", value("agents"), limits.agents},
      {"memory-mb", value("memory_bytes") >> 20, limits.memory_mb}};
}

void scrape(const config::Gateway& settings, GatewayFile& look) {
  const std::optional<Endpoint> listen = settings.metrics_listen;
  std::string metrics;
  const Answer answer = listen ? fetch_metrics(*listen, metrics) : Answer::kUnknown;
  look.refuses_scrapes = answer == Answer::kRefused;
  if (answer != Answer::kGiven && answer != Answer::kSilent) return;
  GatewayFacts& gateway = look.scraped.emplace();
  gateway.port = look.port;
  gateway.file = look.path;
  gateway.is_silent = answer == Answer::kSilent;
  if (!gateway.is_silent) read_metrics(metrics, settings.limits, gateway);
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

// Finds out whether the gateway would start again with its certificate, key and pass. If none is in
// sight, the gateway has another view of the files, as in a container.
void check_tls_files(const config::Gateway& settings, const GatewayFile& before,
                     GatewayFile& look) {
  std::vector<std::string> files = settings.files();
  if (std::ranges::none_of(files, [](const auto& one) { return ::access(one.c_str(), F_OK) == 0; }))
    return;
  files.push_back(look.path);
  look.tls_stamp = stamp_of(files, {});
  if (look.tls_stamp == before.tls_stamp) {
    look.tls_error = before.tls_error;
    return;
  }
  auto run = config::CheckRun::start(config::path_of_program("sluice-gateway"),
                                     {"--check", "--tsv", "--config", look.path});
  if (!run) return;
  const auto checked =
      run->finish(std::chrono::steady_clock::now() + std::chrono::seconds(kAnswerSeconds));
  if (!checked.status) look.tls_stamp.clear();
  if (checked.status != 1) return;
  for (std::string_view rest = checked.text; !rest.empty() && look.tls_error.empty();) {
    if (const auto record = CheckRecord::parse(cut(rest, '\n')))
      look.tls_error = record->message_and_remedy();
  }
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

GatewayFile look_at_gateway_file(const std::string& file, const GatewaySockets& ports,
                                 const std::vector<GatewayFacts>& reporting,
                                 const GatewayFile& before) {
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
  for (const auto& [socket, name] : ports) {
    std::error_code error;
    if (std::filesystem::weakly_canonical(socket, error) ==
        std::filesystem::weakly_canonical(settings->router, error))
      look.port = name;
  }
  if (look.port.empty()) {
    look.other_router = settings->router;
  } else if (std::ranges::count(reporting, look.port, &GatewayFacts::port) == 0) {
    probing::check_tls_files(*settings, before, look);
    probing::scrape(*settings, look);
  }
  return look;
}

std::vector<AgentUnit> units_in(std::string_view shown, std::uint64_t monotonic_now_ns) {
  using probing::after;
  std::vector<AgentUnit> units;
  while (!shown.empty()) {
    const std::string_view block = shown.substr(0, shown.find("\n\n"));
    shown.remove_prefix(std::min(block.size() + 2, shown.size()));
    const std::string_view name = after(block, "Id=");
    if (name.empty()) continue;
    const std::uint64_t since_ns =
        leading_number<std::uint64_t>(after(block, "ActiveEnterTimestampMonotonic=")) * 1000;
    units.push_back({.name = std::string(name.substr(0, name.rfind(".service"))),
                     .is_enabled = after(block, "UnitFileState=") == "enabled",
                     .state = std::string(after(block, "SubState=")),
                     .restarts = leading_number<std::uint64_t>(after(block, "NRestarts=")),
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
