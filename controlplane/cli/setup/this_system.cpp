// The system calls behind ThisSystem.
#include <fcntl.h>
#include <fmt/format.h>
#include <ifaddrs.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <netdb.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <cstring>

#include "config/os/spawn.hpp"
#include "controlplane/cli/setup/system.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli::setup {
namespace {

std::unexpected<Error> cannot(std::string_view what, int error) {
  return fail(ErrorCode::kUnavailable, fmt::format("cannot {}: {}", what, std::strerror(error)));
}

// Does not use PATH, which lacks sbin after `su`.
Result<std::string> program_named(const std::string& name) {
  if (name.starts_with("sluice")) return config::path_of_program(name);
  for (const char* folder : {"/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"}) {
    if (::access((folder + name).c_str(), X_OK) == 0) return folder + name;
  }
  return fail(ErrorCode::kNotFound, fmt::format("the program {} is not installed", name));
}

bool ask_interface(const std::string& interface, unsigned long what, ifreq& request) {
  const UniqueFd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  interface.copy(request.ifr_name, IFNAMSIZ - 1);
  return socket && ::ioctl(socket.get(), what, &request) == 0;
}

// The speeds of the link modes of servers' cards, by their bits in linux/ethtool.h.
struct LinkModes {
  unsigned first;
  unsigned last;
  std::uint32_t gbit;
};
constexpr LinkModes kLinkModes[] = {
    {4, 5, 1},     {17, 17, 1},   {41, 41, 1},   {12, 12, 10},  {18, 19, 10},  {42, 46, 10},
    {23, 26, 40},  {31, 33, 25},  {34, 35, 50},  {40, 40, 50},  {52, 56, 50},  {36, 39, 100},
    {57, 61, 100}, {75, 79, 100}, {62, 66, 200}, {80, 84, 200}, {69, 73, 400}, {85, 89, 400}};

sigset_t interrupts() {
  sigset_t set;
  ::sigemptyset(&set);
  ::sigaddset(&set, SIGINT);
  ::sigaddset(&set, SIGTERM);
  return set;
}

}  // namespace

Words ThisSystem::addresses_of(const std::string& interface) const {
  Words found;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return found;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    const std::string_view label = one->ifa_name;  // "eth0:1" for an alias
    if (one->ifa_addr == nullptr || label.substr(0, label.find(':')) != interface) continue;
    const auto family = one->ifa_addr->sa_family;
    std::array<char, NI_MAXHOST> text{};
    if ((family != AF_INET && family != AF_INET6) ||
        ::getnameinfo(one->ifa_addr, family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6),
                      text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0) {
      continue;
    }
    const std::string_view address = text.data();
    if (!address.starts_with("fe80:") && !address.starts_with("169.254."))
      found.emplace_back(address);
  }
  ::freeifaddrs(all);
  return found;
}

std::string ThisSystem::session_address() const {
  // The address and port of the client, then those of the server.
  const char* const connection = std::getenv("SSH_CONNECTION");
  const Words parts = split(connection == nullptr ? "" : connection, ' ');
  return parts.size() == 4 ? parts[2] : std::string();
}

std::uint32_t ThisSystem::top_speed_mbit(const std::string& interface) const {
  // The settings, then three masks of at most 127 words; the first has the supported modes.
  constexpr std::size_t kHead = sizeof(ethtool_link_settings) / sizeof(std::uint32_t);
  constexpr std::size_t kWordsAt = offsetof(ethtool_link_settings, link_mode_masks_nwords);
  std::array<std::uint32_t, kHead + 3 * 127> buffer{ETHTOOL_GLINKSETTINGS};
  auto* const bytes = reinterpret_cast<char*>(buffer.data());
  ifreq request{};
  request.ifr_data = bytes;
  // The first answer only has the length of the masks, as a negative number.
  if (!ask_interface(interface, SIOCETHTOOL, request)) return 0;
  const int words = -static_cast<std::int8_t>(bytes[kWordsAt]);
  bytes[kWordsAt] = static_cast<char>(words);
  if (words <= 0 || !ask_interface(interface, SIOCETHTOOL, request)) return 0;
  std::uint32_t gbit = 0;
  for (const auto& modes : kLinkModes) {
    for (auto bit = modes.first; bit <= modes.last && bit / 32 < unsigned(words); ++bit) {
      if ((buffer[kHead + bit / 32] >> bit % 32 & 1) != 0) gbit = std::max(gbit, modes.gbit);
    }
  }
  return gbit * 1000;
}

Status ThisSystem::set(const std::string& path, const std::string& value) {
  const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  const std::string text = value + "\n";
  if (file && ::write(file.get(), text.data(), text.size()) >= 0) return {};
  const int error = errno;
  return cannot(fmt::format("write '{}' to {}", value, path), error);
}

Status ThisSystem::switch_on(const std::string& interface) {
  ifreq request{};
  if (ask_interface(interface, SIOCGIFFLAGS, request)) {
    request.ifr_flags |= IFF_UP;
    if (ask_interface(interface, SIOCSIFFLAGS, request)) return {};
  }
  const int error = errno;
  return cannot("bring up " + interface, error);
}

Result<config::CheckOutput> ThisSystem::run(const Words& words, std::chrono::seconds limit) {
  const auto program = program_named(words.front());
  if (!program) return std::unexpected(program.error());
  auto running = config::CheckRun::start(*program, {words.begin() + 1, words.end()});
  if (!running) return std::unexpected(running.error());
  return running->finish(std::chrono::steady_clock::now() + limit);
}

Result<pid_t> ThisSystem::spawn(const Words& words, const std::string& log) {
  const auto program = config::path_of_program(words.front());
  const UniqueFd output(::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640));
  if (!output) {
    const int error = errno;
    return cannot(fmt::format("start {} with the log {}", program, log), error);
  }
  return config::spawn(program, words,
                       {.descriptors = {config::SpawnOptions::kDevNull, output.get(), output.get()},
                        .closes_other_descriptors = true,
                        .is_daemon = true,
                        .resets_signals = true});
}

bool ThisSystem::has_ended(pid_t spawned) {
  return ::waitpid(spawned, nullptr, WNOHANG) != 0;
}

Status ThisSystem::end(pid_t daemon) {
  constexpr int kEndsWithinMs = 45'000;  // the longest TimeoutStopSec of the units
  // The header of glibc 2.36 declares pidfd_open() for C only.
  const UniqueFd process(static_cast<int>(::syscall(SYS_pidfd_open, daemon, 0)));
  // A daemon in another container has written the process id that it has there.
  if (!process || !line(fmt::format("/proc/{}/comm", daemon)).starts_with("sluice-")) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("the router's process {} is not visible here; stop it first", daemon));
  }
  pollfd ended{process.get(), POLLIN, 0};
  if (::kill(daemon, SIGTERM) == 0 && ::poll(&ended, 1, kEndsWithinMs) > 0) return {};
  return fail(ErrorCode::kTimeout, fmt::format("the router's process {} did not exit", daemon));
}

void ThisSystem::hold_interrupts(bool hold) {
  const sigset_t set = interrupts();
  ::pthread_sigmask(hold ? SIG_BLOCK : SIG_UNBLOCK, &set, nullptr);
}

Status ThisSystem::check_interrupt() {
  const sigset_t set = interrupts();
  const timespec at_once{};
  if (::sigtimedwait(&set, nullptr, &at_once) < 0) return {};
  return fail(ErrorCode::kUnavailable, "interrupted");
}

}  // namespace sluice::cli::setup
