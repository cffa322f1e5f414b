#include "dataplane/io/local_port.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <pthread.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <spdlog/spdlog.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <span>
#include <utility>
#include <vector>

#include "config/os/users.hpp"
#include "dataplane/io/buffer_room.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/passed_descriptors.hpp"
#include "sluice/base/random.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/wire/flow_port.hpp"

namespace sluice::dataplane {
namespace {

using agent::LocalGreeting;
using agent::LocalReader;
using agent::LocalRingPlace;
using agent::LocalWriter;

static_assert(agent::kLastProgramPort + 1 == kFirstFlowPort);

// With long frames a gateway gets fewer, because no program maps more than 64 MiB.
std::uint32_t slots_for(const config::Port& port) noexcept {
  return !port.gateway ? 512 : port.mtu <= 8000 ? 4096 : 2048;
}

std::unexpected<Error> system_error(const std::string& what) {
  return fail(ErrorCode::kUnavailable, what + ": " + std::strerror(errno), ErrorSource::kDataplane);
}

ucred peer_of(int connection) noexcept {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0) return peer;
  return {.pid = 0, .uid = ~uid_t{0}, .gid = ~gid_t{0}};
}

// Readable when the process at the other end has ended; empty if the kernel does not know it.
UniqueFd process_behind(int connection) noexcept {
  const ucred peer = peer_of(connection);
  if (peer.pid <= 0) return {};
  return UniqueFd(static_cast<int>(::syscall(SYS_pidfd_open, peer.pid, 0)));
}

}  // namespace

Result<std::unique_ptr<LocalPort>> LocalPort::create(const LocalPortOptions& options,
                                                     const config::Port& port) {
  std::unique_ptr<LocalPort> made(new LocalPort(options, port));
  if (port.vlan != 0) {
    return fail(ErrorCode::kInvalidArgument, "a local port cannot have a VLAN; remove ports[].vlan",
                ErrorSource::kConfig);
  }
  if (made->most_programs_ == 0) {
    return fail(ErrorCode::kInvalidArgument,
                "a local port needs an IPv4 address in a subnet with free addresses for local "
                "programs, such as addresses: [169.254.1.1/24]",
                ErrorSource::kConfig);
  }
  if (auto ok = made->listen(); !ok) return std::unexpected(ok.error());
  if (auto ok = made->add_callbacks(); !ok) return std::unexpected(ok.error());
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);  // signals are for the main thread
  made->thread_ = std::thread([self = made.get()] { self->serve(); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return made;
}

// The programs get the addresses that follow the router's address, up to the end of the network.
LocalPort::LocalPort(const LocalPortOptions& options, const config::Port& port)
    : options_(options),
      mtu_(port.mtu),
      is_for_gateway_(port.gateway),
      slots_(slots_for(port)),
      wake_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      udp_ports_(load<std::uint32_t>(random_bytes<4>().data())) {
  refusals_.set(1000, 50, cpu::cycles_per_second());  // as in a host's kernel
  const auto own = std::ranges::find_if(port.addresses,
                                        [](const auto& prefix) { return prefix.address.is_v4(); });
  if (own == port.addresses.end()) return;
  router_ = own->address.v4_part();
  first_ = Big32(router_.get() + 1);
  const unsigned length = own->length;
  const std::uint32_t last = router_.get() | (length >= 32 ? 0 : UINT32_MAX >> length);
  const std::uint32_t broadcast = length < 31 ? 1 : 0;
  const std::uint32_t left = last - router_.get();
  most_programs_ = std::min<std::uint32_t>(left - std::min(left, broadcast), kMostPrograms);
}

LocalPort::~LocalPort() {
  if (thread_.joinable()) {
    must_stop_ = true;
    ::eventfd_write(wake_.get(), 1);
    thread_.join();
  }
  if (receive_callback_ != nullptr)
    ::rte_eth_remove_rx_callback(options_.dpdk_port, 0, receive_callback_);
  if (transmit_callback_ != nullptr)
    ::rte_eth_remove_tx_callback(options_.dpdk_port, 0, transmit_callback_);
  for (const auto& answer : answers_)
    ::rte_pktmbuf_free(answer.load(std::memory_order_relaxed));
  for (Program& program : programs_)
    free(program);
  if (listener_) ::unlink(options_.socket.c_str());
}

Status LocalPort::add_callbacks() {
  receive_callback_ = ::rte_eth_add_rx_callback(options_.dpdk_port, 0, receive, this);
  transmit_callback_ = ::rte_eth_add_tx_callback(options_.dpdk_port, 0, transmit, this);
  if (receive_callback_ != nullptr && transmit_callback_ != nullptr) return {};
  return fail(ErrorCode::kUnavailable,
              std::string("cannot register the local port's callbacks with DPDK: ") +
                  ::rte_strerror(rte_errno),
              ErrorSource::kDataplane);
}

Status LocalPort::listen() {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (options_.socket.size() >= sizeof address.sun_path) {
    return fail(ErrorCode::kInvalidArgument, "the socket path is too long: " + options_.socket);
  }
  std::ranges::copy(options_.socket, address.sun_path);
  const std::filesystem::path folder = std::filesystem::path(options_.socket).parent_path();
  // Programs of all users may attach: an agent's token determines what a program may send. The
  // operator can restrict access by creating the directory in advance.
  if (::mkdir(folder.c_str(), 0755) == 0) {
    if (::chmod(folder.c_str(), 0755) != 0) return system_error("cannot open " + folder.string());
  } else if (errno != EEXIST) {
    return system_error("cannot make " + folder.string());
  }
  std::error_code ignored;
  if (std::filesystem::is_socket(options_.socket, ignored)) ::unlink(options_.socket.c_str());
  UniqueFd made(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!made || ::bind(made.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      ::chmod(options_.socket.c_str(), 0666) != 0 || ::listen(made.get(), kMostPrograms) != 0) {
    return system_error("cannot listen at " + options_.socket);
  }
  listener_ = std::move(made);
  return {};
}

void LocalPort::set_out_of_service(bool is_out) noexcept {
  if (is_out_of_service_.exchange(is_out) != is_out) ::eventfd_write(wake_.get(), 1);
}

void LocalPort::announce_state() {
  eventfd_t changes = 0;
  ::eventfd_read(wake_.get(), &changes);
  for (const Program& program : programs_) {
    if (program.memory != nullptr && program.to.set_out_of_service(is_out_of_service_) &&
        is_for_gateway_)
      (void)!::send(program.connection_fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
  }
}

void LocalPort::serve() {
  constexpr int kWhileLeavingMs = 1;
  constexpr std::uint64_t kMostWaitNs = 100 * kNsPerMs;
  constexpr int kPauseMs = 1000;
  for (;;) {
    const bool none_leaves = let_all_go();
    if (newcomer_) place_newcomer();
    const bool accepts = !newcomer_ && monotonic_ns() >= accepts_from_ns_;
    std::vector<pollfd> polls = {{wake_.get(), POLLIN, 0},
                                 {accepts ? listener_.get() : -1, POLLIN, 0}};
    for (const Program& program : programs_) {
      polls.push_back({program.is_leaving ? -1 : program.connection.get(), POLLIN, 0});
      polls.push_back({program.is_leaving ? -1 : program.process.get(), POLLIN, 0});
    }
    const int longest_ms = accepts ? -1 : kPauseMs;
    ::poll(polls.data(), polls.size(), none_leaves && !newcomer_ ? longest_ms : kWhileLeavingMs);
    if (polls[0].revents != 0) announce_state();
    if (must_stop_) return;
    // Programs never send data on the socket, so an event means the end of the connection.
    for (unsigned number = 0; number < kMostPrograms; ++number) {
      if (polls[2 * number + 2].revents == 0 && polls[2 * number + 3].revents == 0) continue;
      programs_[number].is_leaving = true;
      programs_[number].leaves_by_ns = monotonic_ns() + kMostWaitNs;
    }
    if (polls[1].revents == 0) continue;
    if (!accept_program()) accepts_from_ns_ = monotonic_ns() + kPauseMs * kNsPerMs;
  }
}

// Returns false if this process has no descriptor left. The program then continues to wait, and
// poll() would report it again at once.
bool LocalPort::accept_program() {
  UniqueFd connection(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!connection) {
    if (errno == EAGAIN || errno == ECONNABORTED || errno == EINTR) return true;
    if (!std::exchange(is_exhausted_, true)) {
      spdlog::warn("event=local_attach_failed socket={} error=\"{}\"", options_.socket,
                   std::strerror(errno));
    }
    return false;
  }
  is_exhausted_ = false;
  const uid_t user = peer_of(connection.get()).uid;
  const bool is_refused = is_for_gateway_ && !config::is_trusted_user(user, agent::kGatewayUser);
  if (!std::exchange(has_refused_, is_refused) && is_refused) {
    spdlog::warn("event=local_attach_failed socket={} error=\"user {} is neither {} nor root\"",
                 options_.socket, user, agent::kGatewayUser);
  }
  if (!is_refused) newcomer_ = std::move(connection);
  return true;
}

// Attaches the program that was accepted last, refuses it, or lets it wait for a place that is
// being left.
void LocalPort::place_newcomer() {
  const auto all = std::span(programs_).first(most_programs_);
  const auto is_free = [](const Program& one) { return !one.connection && !one.is_leaving; };
  auto free = std::find_if(all.begin() + next_place_, all.end(), is_free);
  if (free == all.end()) free = std::ranges::find_if(all, is_free);
  if (free == all.end()) {
    if (std::ranges::any_of(all, &Program::is_leaving)) return;
    if (make_way_for(peer_of(newcomer_.get()).uid)) return;
    newcomer_ = UniqueFd();
    if (!std::exchange(was_full_, true)) {
      spdlog::warn("event=local_port_full socket={} programs={}", options_.socket, most_programs_);
    }
    return;
  }
  const auto number = static_cast<unsigned>(free - all.begin());
  // A gateway has all UDP ports of its address. So its successor gets another address, and messages
  // for the agents that have gone are answered.
  if (is_for_gateway_) next_place_ = number + 1;
  if (auto ok = attach(*free, number, std::exchange(newcomer_, UniqueFd())); !ok) {
    spdlog::warn("event=local_attach_failed socket={} error=\"{}\"", options_.socket,
                 ok.error().message());
  }
}

// Ends the connection of the newest program of the user with most, if that user then still has as
// many as this one. The port does not know tenants: a program shows its token only later.
bool LocalPort::make_way_for(uid_t user) {
  const auto all = std::span(programs_).first(most_programs_);
  const auto count = [&](uid_t one) { return std::ranges::count(all, one, &Program::user); };
  Program& loser = *std::ranges::max_element(all, {}, [&](const Program& program) {
    return std::pair(count(program.user), program.since_ns);
  });
  if (count(loser.user) <= count(user) + 1) return false;
  spdlog::warn("event=local_program_displaced socket={} user={} programs={} for_user={}",
               options_.socket, loser.user, count(loser.user), user);
  loser.is_leaving = true;
  return true;
}

Status LocalPort::attach(Program& program, unsigned number, UniqueFd connection) {
  const std::uint32_t slot_bytes = LocalRingPlace::slot_bytes_for(frame_bytes(mtu_));
  const std::size_t ring_bytes = LocalRingPlace::bytes(slots_, slot_bytes);
  UniqueFd memory(::memfd_create("sluice-local-port", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  // Sealed, so that a program cannot take pages away from a worker.
  if (!memory || ::ftruncate(memory.get(), static_cast<off_t>(2 * ring_bytes)) != 0 ||
      ::fcntl(memory.get(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0) {
    return system_error("no memory to share");
  }
  void* start =
      ::mmap(nullptr, 2 * ring_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, memory.get(), 0);
  if (start == MAP_FAILED) return system_error("no memory to share");
  // Locks the memory, so that workers never wait for a page. If this is not permitted, they wait
  // once for each page.
  (void)::mlock(start, 2 * ring_bytes);
  program.memory = static_cast<std::byte*>(start);
  program.to = LocalWriter({program.memory, slots_, slot_bytes});
  program.to.set_out_of_service(is_out_of_service_);
  program.from = LocalReader({program.memory + ring_bytes, slots_, slot_bytes});
  program.greeting = {.magic = LocalGreeting::kMagic,
                      .slots = slots_,
                      .slot_bytes = slot_bytes,
                      .mtu = mtu_,
                      .router = router_,
                      .program = Big32(first_.get() + number),
                      .message_port = Big16(options_.message_port),
                      .program_port = next_udp_port(),
                      .program_mac = agent::kFirstProgramMac,
                      .for_gateway = Big16(std::uint16_t{is_for_gateway_})};
  program.greeting.program_mac[5] = static_cast<std::uint8_t>(number);
  program.connection_fd = connection.get();
  program.process = process_behind(connection.get());
  program.user = peer_of(connection.get()).uid;
  program.since_ns = monotonic_ns();
  program.connection = std::move(connection);
  // Both pair with the acquire loads in receive() and transmit().
  reachable_.fetch_or(std::uint64_t{1} << number, std::memory_order_release);
  attached_.fetch_or(std::uint64_t{1} << number, std::memory_order_release);
  // If this fails, the program has ended, which its connection reports.
  const int handed = memory.get();
  send_with_descriptors(program.connection.get(), program.greeting, {&handed, 1}, MSG_DONTWAIT);
  return {};
}

// Returns the UDP port for the next program. The first one is random, so that after a restart of
// the router, a program is unlikely to get a port that another one had before.
Big16 LocalPort::next_udp_port() noexcept {
  constexpr std::uint32_t kFirst = agent::kFirstProgramPort;
  constexpr std::uint32_t kCount = kFirstFlowPort - kFirst;
  std::uint32_t port = 0;
  do {
    port = kFirst + udp_ports_++ % kCount;
  } while (port == options_.message_port);
  return Big16(static_cast<std::uint16_t>(port));
}

// From here on, workers do not begin to use the program's memory.
void LocalPort::let_go(unsigned number) {
  Program& program = programs_[number];
  attached_.fetch_and(~(std::uint64_t{1} << number), std::memory_order_seq_cst);
  std::atomic_thread_fence(std::memory_order_seq_cst);
  program.received_at = receiving_.now();
  program.sent_at = sending_.now();
  program.is_let_go = true;
}

// Lets the programs go that have ended, once workers have received what they sent last, such as the
// farewell of an agent: an idle worker does so a little later. Frees their memory when no worker
// can be using it any more. Returns whether none is left.
bool LocalPort::let_all_go() {
  bool is_done = true;
  for (unsigned number = 0; number < kMostPrograms; ++number) {
    Program& program = programs_[number];
    if (!program.is_leaving) continue;
    // Relaxed: the fence in let_go() follows before the memory is freed.
    reachable_.fetch_and(~(std::uint64_t{1} << number), std::memory_order_relaxed);
    const bool is_read = !program.from.has_input() || monotonic_ns() >= program.leaves_by_ns;
    if (!program.is_let_go && is_read) let_go(number);
    if (!program.is_let_go || !receiving_.has_ended(program.received_at) ||
        !sending_.has_ended(program.sent_at)) {
      is_done = false;
      continue;
    }
    free(program);
    was_full_ = false;
  }
  return is_done;
}

void LocalPort::free(Program& program) noexcept {
  if (program.memory != nullptr) {
    const std::uint32_t slot_bytes = LocalRingPlace::slot_bytes_for(frame_bytes(mtu_));
    ::munmap(program.memory, 2 * LocalRingPlace::bytes(slots_, slot_bytes));
  }
  program = Program();
}

}  // namespace sluice::dataplane
