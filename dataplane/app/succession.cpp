#include "dataplane/app/succession.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <numeric>

#include "config/process/log.hpp"
#include "dataplane/app/kernel_waits.hpp"
#include "dataplane/io/device.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/passed_descriptors.hpp"
#include "sluice/base/text.hpp"

namespace sluice::dataplane {
namespace {

// An environment variable of the new process: the version of the protocol that the old process
// uses. A program that does not know the version ends without touching the ports.
constexpr const char* kVariable = "SLUICE_PREDECESSOR";
constexpr std::string_view kVersion = "1";
constexpr std::string_view kVersionWithRelease = "2";  // only used if there are exclusive devices
// Only used if ports are not open. Their names follow the version, separated by spaces.
constexpr std::string_view kVersionWithUnopened = "3";
constexpr int kInheritedFd = 3;
constexpr std::size_t kLaunchStack = 65536;
constexpr timespec kLongestEnd{.tv_sec = 5, .tv_nsec = 0};
constexpr timespec kLongestIntroduction{.tv_sec = 1, .tv_nsec = 0};
constexpr std::uint32_t kTapMtu = 1500;  // DPDK sets it when it opens a TAP port
constexpr std::string_view kInstead = "run: systemctl restart sluice-dataplane";

// A packet of all protocol versions, for both directions. Later versions must still accept it.
struct Packet {
  SuccessionStep step = SuccessionStep::kNone;
  std::uint8_t huge_pages = 0;
  std::uint16_t ports = 0;
  std::uint8_t physical_addresses = 0;  // since version 2
  std::array<std::uint8_t, 3> reserved{};
  std::uint64_t digest = 0;                     // of the ports' configuration
  std::array<std::uint8_t, kMaxPorts> wires{};  // descriptors of each port
  std::array<char, 464> text{};                 // kFailed: the reason
};
static_assert(sizeof(Packet) == 512);

// Returns the indices of the ports, sorted by their names. Both processes use this order, because
// ports that were changed at run time can have other indices in the old process.
std::vector<std::size_t> by_name(std::span<const config::Port> ports) {
  std::vector<std::size_t> order(ports.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [&](std::size_t i) { return std::string_view(ports[i].name); });
  return order;
}

// Returns a digest of the settings that must be the same in both processes: the ports, the run
// directory, and the router's name, from which MAC addresses can be derived. All releases must
// compute the same digest. The name of a missing device can resolve differently in each process.
std::uint64_t digest_of(const config::Router& router, std::span<const config::Port> ports,
                        std::span<const std::string> unopened) {
  std::uint64_t hash = 0xcbf29ce484222325;  // FNV-1a
  const auto add = [&](std::string_view text) {
    for (const char c : text)
      hash = (hash ^ static_cast<std::uint8_t>(c)) * 0x100000001b3;
    hash = (hash ^ 0xff) * 0x100000001b3;
  };
  add(router.name);
  add(router.run_dir);
  for (const auto i : by_name(ports)) {
    const auto& port = ports[i];
    add(port.name);
    if (std::ranges::count(unopened, port.name) == 0) add(devices_text(port));
    add(port.host_interface);
    add(fmt::format("{} {}", port.mtu, port.vlan));
  }
  return hash;
}

std::unexpected<Error> refused(std::string what) {
  return fail(ErrorCode::kUnsupported, fmt::format("{}; {}", what, kInstead));
}

// Returns false if the other process has ended or has sent an invalid packet.
bool receive(int socket, Packet& packet, std::vector<UniqueFd>& descriptors, int flags = 0) {
  ssize_t got = 0;
  do {
    got = receive_with_descriptors(socket, packet, descriptors, flags);
  } while (got < 0 && errno == EINTR);
  packet.text.back() = 0;
  return got == sizeof packet;
}

std::string this_program() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored);
}

// Returns the environment for the new process: that of this one, with kVariable and without
// WATCHDOG_PID, which names this process.
std::vector<std::string> environment(std::string_view version) {
  std::vector<std::string> variables;
  for (char** at = environ; *at != nullptr; ++at) {
    const std::string_view variable = *at;
    if (!variable.starts_with("WATCHDOG_PID=") && !variable.starts_with(kVariable))
      variables.emplace_back(variable);
  }
  variables.push_back(fmt::format("{}={}", kVariable, version));
  return variables;
}

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
  std::vector<char*> all;
  all.reserve(texts.size() + 1);
  for (auto& text : texts)
    all.push_back(text.data());
  all.push_back(nullptr);
  return all;
}

std::string cannot_start(const std::string& program, int error) {
  return fmt::format("cannot start {}: {}", program, std::strerror(error));
}

// Checks that systemd started this process: it must be notified that the new process is the service
// before this one ends.
Status check_parent() {
  if (::getpid() != 1 && ::getenv("NOTIFY_SOCKET") != nullptr) return {};
  return fail(ErrorCode::kUnsupported,
              "a dataplane can only be replaced if systemd started it; restart the dataplane, or "
              "its container");
}

// Returns when the descriptor is readable. Signals do not end the wait: net_tap gets one for each
// frame.
void await(const UniqueFd& fd, timespec longest) {
  sigset_t all;
  ::sigfillset(&all);
  pollfd readable{.fd = fd.get(), .events = POLLIN, .revents = 0};
  ::ppoll(&readable, 1, &longest, &all);
}

bool has_ended(const UniqueFd& process) {
  pollfd readable{.fd = process.get(), .events = POLLIN, .revents = 0};
  return ::poll(&readable, 1, 0) > 0;
}

}  // namespace

Status check_replaceable(std::span<const config::Port> ports) {
  for (const auto& port : ports) {
    const auto device = parse_device(devices_of(port).front());
    if (device && !device->is_pci() && device->driver->needs_tun && port.mtu != kTapMtu) {
      return refused(fmt::format("port {}: DPDK would reset its mtu from {} to {} for a short time",
                                 port.name, port.mtu, kTapMtu));
    }
  }
  return {};
}

// ---- the old process ---------------------------------------------------------------------------

// What the new process needs until execve(). It shares the memory of this one until then, and the
// manager does not wait for that, because the program must be read from a disk.
struct Successor::Launch {
  std::vector<std::string> words;
  std::vector<std::string> variables;
  int socket;
  cpu_set_t cores;
  std::vector<char*> word_list = pointers_to(words);
  std::vector<char*> variable_list = pointers_to(variables);
  std::vector<std::byte> stack = std::vector<std::byte>(kLaunchStack);
  std::atomic<int> error{0};  // read when the process has ended

  static int run(void* argument) {
    auto& wanted = *static_cast<Launch*>(argument);
    sigset_t none;
    ::sigemptyset(&none);
    ::sched_setaffinity(0, sizeof wanted.cores, &wanted.cores);
    // DPDK's descriptors would stay open in the new process, and with them the devices.
    if (::dup2(wanted.socket, kInheritedFd) >= 0 && ::close_range(kInheritedFd + 1, ~0U, 0) == 0 &&
        ::sigprocmask(SIG_SETMASK, &none, nullptr) == 0)
      ::execve(wanted.word_list[0], wanted.word_list.data(), wanted.variable_list.data());
    wanted.error = errno;
    ::_exit(EXIT_FAILURE);
  }
};

Successor::Successor(std::string config_file, const config::Router& router)
    : program_(this_program()),
      config_file_(std::move(config_file)),
      router_(router),
      refusal_file_(router.run_dir + "/dataplane.refusal") {
  ::sched_getaffinity(0, sizeof cores_, &cores_);
}

Successor::~Successor() = default;

Status Successor::start(std::span<const config::Port> ports, std::span<const Wire> wires,
                        std::vector<std::string> unopened) {
  disk_.post("refusal", [file = refusal_file_] { ::unlink(file.c_str()); });
  if (auto ok = check_parent(); !ok) return ok;
  if (auto ok = check_replaceable(ports); !ok) return ok;
  if (process_ && !has_ended(process_)) {  // it may still use `launch_`
    return fail(ErrorCode::kUnavailable, fmt::format("the process from the previous replacement "
                                                     "attempt has not exited; check the disk of {}",
                                                     program_));
  }
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return fail(ErrorCode::kExhausted, fmt::format("socketpair: {}", std::strerror(errno)));
  socket_ = UniqueFd(ends[0]);
  const UniqueFd theirs(ends[1]);
  unopened_ = std::move(unopened);
  digest_ = digest_of(router_, ports, unopened_);
  order_ = by_name(ports);
  wires_.assign(wires.begin(), wires.end());
  for (const auto& wire : wires_)
    steering_.emplace_back(wire);
  // The new process copies the descriptor to kInheritedFd. If it already had this number, it would
  // keep its close-on-exec flag.
  const UniqueFd moved(::fcntl(theirs.get(), F_DUPFD_CLOEXEC, kInheritedFd + 1));
  has_answered_ = false;
  needs_release_ = std::ranges::any_of(ports, [](const auto& port) { return is_exclusive(port); });
  return spawn(moved.get());
}

// Starts the process as a child of this one's parent, because systemd only waits for the end of the
// main process if that is its own child.
Status Successor::spawn(int socket) {
  std::string version(needs_release_ ? kVersionWithRelease : kVersion);
  if (!unopened_.empty())
    version = fmt::format("{} {}", kVersionWithUnopened, fmt::join(unopened_, " "));
  launch_.reset(
      new Launch{{program_, "--config", config_file_}, environment(version), socket, cores_});
  int fd = -1;
  const pid_t pid = ::clone(&Launch::run, launch_->stack.data() + launch_->stack.size(),
                            CLONE_VM | CLONE_PARENT | CLONE_PIDFD | SIGCHLD, launch_.get(), &fd);
  if (pid < 0) return fail(ErrorCode::kUnavailable, cannot_start(program_, errno));
  pid_ = pid;
  process_ = UniqueFd(fd);
  return {};
}

SuccessionStep Successor::read() {
  Packet packet;
  std::vector<UniqueFd> unexpected;
  if (!receive(socket_.get(), packet, unexpected)) {
    why_ = "the new process exited; run: journalctl -u sluice-dataplane";
    if ((needs_release_ || !unopened_.empty()) && !has_answered_)
      why_ += fmt::format("; if the installed program is from an earlier release, {}", kInstead);
    if (const int error = launch_->error) why_ = cannot_start(program_, error);
    return SuccessionStep::kFailed;
  }
  has_answered_ = true;
  if (packet.step == SuccessionStep::kProgram) steering_.clear();
  if (packet.step == SuccessionStep::kFailed) why_ = packet.text.data();
  if (packet.step != SuccessionStep::kInherit || packet.digest == digest_) return packet.step;
  why_ = fmt::format(
      "the configuration file has other ports, or another router.name or router.run-dir, than the "
      "running dataplane; run \"sluice config reload\" first, or {}",
      kInstead);
  return SuccessionStep::kFailed;
}

Status Successor::bequeath(const Estate& estate) {
  Packet packet{.step = SuccessionStep::kInherit,
                .huge_pages = static_cast<std::uint8_t>(estate.huge_pages ? 1 : 0),
                .ports = static_cast<std::uint16_t>(wires_.size()),
                .physical_addresses = static_cast<std::uint8_t>(estate.physical_addresses ? 1 : 0)};
  std::vector<int> descriptors{estate.lock};
  for (const auto port : order_)
    descriptors.push_back(estate.host_interfaces[port]);
  for (std::size_t i = 0; i < order_.size(); ++i) {
    const auto own = wires_[order_[i]].descriptors();
    packet.wires[i] = static_cast<std::uint8_t>(own.size());
    descriptors.insert(descriptors.end(), own.begin(), own.end());
  }
  if (descriptors.size() > kMostPassedDescriptors)
    return refused("the ports have too many queues to hand over to a new dataplane");
  if (!send_with_descriptors(socket_.get(), packet, descriptors))
    return refused("the new dataplane process is not responding");
  return {};
}

void Successor::released() noexcept {
  send_with_descriptors(socket_.get(), Packet{.step = SuccessionStep::kRelease}, {});
}

void Successor::end() {
  socket_ = UniqueFd();
  const bool started = std::exchange(pid_, 0) != 0;
  if (started) ::syscall(SYS_pidfd_send_signal, process_.get(), SIGKILL, nullptr, 0);
  // One that has not answered has no queues or devices, and may hang on the disk of its program.
  if (started && has_answered_) await(process_, kLongestEnd);
  steering_.clear();  // only now: until its end, the new process has queues that nobody reads
  if (!started) return;
  for (const auto& wire : wires_)
    take_back(wire);
  const ShortKernelWaits left_on;  // turns off what the new process may have left on
}

void Successor::give_up(std::string_view why, std::string_view consequence) {
  end();
  const auto reason = fmt::format("{}{}", why.empty() ? why_ : why, consequence);
  spdlog::error("event=not_replaced reason={}", quoted_value(reason));
  disk_.post("refusal", [file = refusal_file_, reason] { std::ofstream(file) << reason << "\n"; });
}

// ---- the new process ---------------------------------------------------------------------------

std::unique_ptr<Predecessor> Predecessor::find() {
  const char* text = ::getenv(kVariable);
  if (text == nullptr) return nullptr;
  const std::string value = text;
  std::string_view rest = value;
  const auto version = cut(rest, ' ');
  const bool known =
      version == kVersion || version == kVersionWithRelease || version == kVersionWithUnopened;
  ::unsetenv(kVariable);
  if (!known || ::fcntl(kInheritedFd, F_SETFD, FD_CLOEXEC) != 0) return nullptr;
  std::unique_ptr<Predecessor> found(new Predecessor(UniqueFd(kInheritedFd)));
  while (!rest.empty())
    found->unopened_.emplace_back(cut(rest, ' '));
  return found;
}

bool Predecessor::has_open(const config::Port& port) const {
  return std::ranges::count(unopened_, port.name) == 0;
}

Result<Inheritance> Predecessor::inherit(const config::Router& router,
                                         std::span<const config::Port> ports) {
  const Packet wish{.step = SuccessionStep::kInherit,
                    .digest = digest_of(router, ports, unopened_)};
  Packet answer;
  std::vector<UniqueFd> all;
  if (!send_with_descriptors(socket_.get(), wish, {}) || !receive(socket_.get(), answer, all))
    return sluice::fail(ErrorCode::kUnavailable, "the running dataplane is not responding");
  std::size_t expected = 1u + answer.ports;
  for (const auto count : answer.wires)
    expected += count;
  if (answer.ports != ports.size() || all.size() != expected)
    return sluice::fail(
        ErrorCode::kUnavailable,
        "the running dataplane did not hand over the file descriptors of all ports");
  Inheritance found{.huge_pages = answer.huge_pages != 0,
                    .physical_addresses = answer.physical_addresses != 0};
  auto next = all.begin();
  found.lock = std::move(*next++);
  found.host_interfaces.resize(ports.size());
  found.wires.resize(ports.size());
  const auto order = by_name(ports);
  for (const auto port : order)
    found.host_interfaces[port] = std::move(*next++);
  for (std::size_t i = 0; i < order.size(); ++i) {
    for (unsigned n = 0; n < answer.wires[i]; ++n)
      found.wires[order[i]].push_back(std::move(*next++));
  }
  return found;
}

void Predecessor::tell(SuccessionStep step) noexcept {
  send_with_descriptors(socket_.get(), Packet{.step = step}, {});
}

Status Predecessor::await_devices(std::uint64_t longest_ns) {
  await(socket_, {.tv_sec = static_cast<time_t>(longest_ns / kNsPerSecond), .tv_nsec = 0});
  Packet answer;
  std::vector<UniqueFd> none;
  if (receive(socket_.get(), answer, none, MSG_DONTWAIT) && answer.step == SuccessionStep::kRelease)
    return {};
  return sluice::fail(ErrorCode::kUnavailable, "the running dataplane did not release its devices");
}

// Waits until the old process has closed its end of the socket, which it does after notifying the
// service manager.
void Predecessor::await_introduction() noexcept {
  await(socket_, kLongestIntroduction);
}

void Predecessor::fail(const std::string& why) noexcept {
  Packet packet{.step = SuccessionStep::kFailed};
  std::copy_n(why.begin(), std::min(why.size(), packet.text.size() - 1), packet.text.begin());
  send_with_descriptors(socket_.get(), packet, {});
}

}  // namespace sluice::dataplane
