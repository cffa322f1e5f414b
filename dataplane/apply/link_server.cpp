#include "dataplane/apply/link_server.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/apply/link_socket.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/passed_descriptors.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/link/port_messages.hpp"
#include "sluice/link/rule_text.hpp"

namespace sluice::dataplane {

namespace {

struct Descriptors {
  UniqueFd memory;
  UniqueFd status;
  UniqueFd nics;
  UniqueFd wake_us;
  UniqueFd wake_client;
};

}  // namespace

struct LinkServer::Impl {
  StatusMemory& status;
  std::string socket_path;
  UniqueFd lock;
  UniqueFd listener;
  bool has_listened = false;  // so the socket's file is this process's to remove
  UniqueFd epoll;
  UniqueFd greeting;  // accepted connection that has not sent its Hello yet
  std::uint32_t greeting_pid = 0;
  UniqueFd client;
  std::uint32_t pid = 0;
  Descriptors fds;
  Offer offer;
  link::Region* region = nullptr;
  std::uint64_t connections = 0;
  RateLimit refusal_lines{8, kNsPerSecond};  // clients may connect at any rate
  std::uint64_t listen_again_ns = 0;         // 0: listening

  explicit Impl(StatusMemory& s) : status(s) {}
  ~Impl() {
    unmap();
    if (has_listened) ::unlink(socket_path.c_str());
  }

  void unmap() {
    if (region != nullptr) ::munmap(region, sizeof(link::Region));
    region = nullptr;
  }

  bool watch(int fd) {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = fd;
    return ::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, fd, &event) == 0;
  }

  void listen_to(std::uint32_t events) {
    epoll_event event{};
    event.events = events;
    event.data.fd = listener.get();
    ::epoll_ctl(epoll.get(), EPOLL_CTL_MOD, listener.get(), &event);
  }
  // Pauses listening for a second: a connection that cannot be accepted stays in the listener's
  // queue, and epoll would keep reporting it.
  void cannot_accept(int error) {
    if (error == EAGAIN || error == EINTR || error == ECONNABORTED) return;
    const std::string_view remedy = accept_remedy(error);
    log_refused("reason=\"{}\"{}", std::strerror(error),
                remedy.empty() ? "" : fmt::format(" remedy=\"{}\"", remedy));
    listen_to(0);
    listen_again_ns = monotonic_ns() + kNsPerSecond;
  }
  void listen_when_due() {
    if (listen_again_ns == 0 || monotonic_ns() < listen_again_ns) return;
    listen_again_ns = 0;
    listen_to(EPOLLIN);
  }

  void drain_doorbell() {
    std::uint64_t count = 0;
    [[maybe_unused]] const auto got = ::read(fds.wake_us.get(), &count, sizeof count);
  }

  // Reads a packet of the connected control plane. After Hello, it may only offer objects; any
  // other packet violates the protocol. Returns kDisconnected if the connection has ended or must
  // be ended, with the reason in `why`.
  Change hear_client(std::string& why) {
    link::ObjectOffer said{};
    std::vector<UniqueFd> handed;
    const ssize_t got =
        receive_with_descriptors(client.get(), said, handed, MSG_DONTWAIT | MSG_TRUNC);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return Change::kNone;
    if (got == sizeof said && link::is_offer(said) && handed.size() == 1) {
      offer = Offer{
          .kind = link::kind_of(said), .segment = said.segment, .file = std::move(handed.front())};
      return Change::kOffer;
    }
    why = got == 0  ? "closed by the control plane"
          : got < 0 ? std::strerror(errno)
                    : "unexpected data on the socket";
    return Change::kDisconnected;
  }

  // Explicitly removes the eventfd from epoll: the control plane has another descriptor for it, and
  // epoll would keep reporting the eventfd until that descriptor is closed, too.
  void close_client() {
    if (fds.wake_us) ::epoll_ctl(epoll.get(), EPOLL_CTL_DEL, fds.wake_us.get(), nullptr);
    unmap();
    fds = {};
    client = {};
    offer = {};
    pid = 0;
  }

  template <class... Args>
  void log_refused(fmt::format_string<Args...> why, Args&&... args) {
    if (!refusal_lines.allow(monotonic_ns())) return;
    spdlog::warn("event=link_refused {} suppressed={}",
                 fmt::format(why, std::forward<Args>(args)...), refusal_lines.take_refused());
  }

  void refuse(int socket, link::WelcomeResult result) {
    const link::Welcome welcome{.magic = link::kRegionMagic,
                                .layout_version = link::kLayoutVersion,
                                .result = result,
                                .other_pid = pid,
                                .reserved = 0};
    send_with_descriptors(socket, welcome, {});
  }

  void accept_one() {
    UniqueFd fd(::accept4(listener.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!fd) return cannot_accept(errno);
    ucred credentials{};
    socklen_t length = sizeof credentials;
    const bool known = ::getsockopt(fd.get(), SOL_SOCKET, SO_PEERCRED, &credentials, &length) == 0;
    if (!known || (credentials.uid != 0 && credentials.uid != ::geteuid())) {
      log_refused(R"(reason="user {} is not allowed to connect" pid={})", credentials.uid,
                  credentials.pid);
      return;
    }
    if (client) {
      log_refused("reason=busy pid={} connected_pid={}", credentials.pid, pid);
      return refuse(fd.get(), link::WelcomeResult::kBusy);
    }
    // The new connection replaces one that has not sent its Hello yet.
    greeting = std::move(fd);
    greeting_pid = static_cast<std::uint32_t>(credentials.pid);
    watch(greeting.get());
  }

  bool take_hello(std::uint8_t last_sync_id) {
    link::Hello hello{};
    const ssize_t got = ::recv(greeting.get(), &hello, sizeof hello, MSG_DONTWAIT | MSG_TRUNC);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return false;
    UniqueFd socket = std::exchange(greeting, UniqueFd{});
    if (got == 0) return false;
    if (got != sizeof hello || hello.magic != link::kRegionMagic) {
      log_refused(R"(reason="invalid hello" bytes={} pid={})", got, greeting_pid);
      refuse(socket.get(), link::WelcomeResult::kBadHello);
      return false;
    }
    if (hello.layout_version != link::kLayoutVersion ||
        hello.region_bytes != sizeof(link::Region) ||
        hello.status_bytes != sizeof(link::StatusRegion)) {
      log_refused(
          R"(reason="link version {} does not match {}" region_bytes={} status_bytes={} pid={})",
          hello.layout_version, link::kLayoutVersion, hello.region_bytes, hello.status_bytes,
          greeting_pid);
      refuse(socket.get(), link::WelcomeResult::kWrongVersion);
      return false;
    }
    return welcome(std::move(socket), greeting_pid, last_sync_id);
  }

  bool make_region(Descriptors& made, std::uint8_t last_sync_id) {
    made.memory = UniqueFd(::memfd_create("sluice-region", MFD_CLOEXEC | MFD_ALLOW_SEALING));
    made.wake_us = UniqueFd(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
    made.wake_client = UniqueFd(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
    if (auto readable = status.open_read_only()) made.status = std::move(*readable);
    if (auto readable = status.open_nics_read_only()) made.nics = std::move(*readable);
    if (!made.memory || !made.wake_us || !made.wake_client || !made.status || !made.nics)
      return false;
    constexpr int kSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;
    if (::ftruncate(made.memory.get(), sizeof(link::Region)) != 0 ||
        ::fcntl(made.memory.get(), F_ADD_SEALS, kSeals) != 0)
      return false;
    void* at = ::mmap(nullptr, sizeof(link::Region), PROT_READ | PROT_WRITE, MAP_SHARED,
                      made.memory.get(), 0);
    if (at == MAP_FAILED) return false;
    region = static_cast<link::Region*>(at);
    region->magic = link::kRegionMagic;
    region->layout_version = link::kLayoutVersion;
    region->features = link::kSourceVariants | link::kFlagTraces | link::kLinkProbes |
                       link::kMemberGroups | link::kDeadLetters | link::kContentRules |
                       link::kUnreadRules | link::kAdjacencyPairs | link::kLivePorts |
                       link::kHasGauges | link::kSeveralWays | link::kShortHeartbeats |
                       link::kCallReports | link::kFlowTests | link::kNameMatches;
    region->bytes = sizeof(link::Region);
    region->dataplane_instance = status.segment().instance;
    region->connection = ++connections;
    region->last_sync_id = last_sync_id;
    region->dataplane_heartbeat_ns = region->controlplane_heartbeat_ns = monotonic_ns();
    return true;
  }

  bool welcome(UniqueFd socket, std::uint32_t client_pid, std::uint8_t last_sync_id) {
    Descriptors made;
    if (!make_region(made, last_sync_id)) {
      spdlog::error("event=link_refused reason=\"cannot create the shared memory: {}\"",
                    std::strerror(errno));
      refuse(socket.get(), link::WelcomeResult::kNoMemory);
      unmap();
      return false;
    }
    const std::array<int, 5> handed{made.memory.get(), made.status.get(), made.wake_us.get(),
                                    made.wake_client.get(), made.nics.get()};
    const link::Welcome accepted{.magic = link::kRegionMagic,
                                 .layout_version = link::kLayoutVersion,
                                 .result = link::WelcomeResult::kAccepted,
                                 .other_pid = 0,
                                 .reserved = 0};
    if (!send_with_descriptors(socket.get(), accepted, handed) || !watch(made.wake_us.get())) {
      unmap();
      return false;
    }
    client = std::move(socket);  // already in the epoll set since accept4()
    pid = client_pid;
    fds = std::move(made);
    spdlog::info("event=link_connected pid={} connection={}", pid, connections);
    return true;
  }
};

LinkServer::LinkServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
LinkServer::~LinkServer() = default;

Result<std::unique_ptr<LinkServer>> LinkServer::create(const std::string& run_dir,
                                                       StatusMemory& status, UniqueFd lock) {
  auto impl = std::make_unique<Impl>(status);
  if (!lock) {
    auto taken = take_lock(run_dir + "/dataplane.lock");
    if (!taken) return std::unexpected(std::move(taken.error()));
    lock = std::move(*taken);
  }
  impl->lock = std::move(lock);
  impl->socket_path = run_dir + "/dataplane.sock";
  impl->epoll = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
  if (!impl->epoll) return system_error("epoll");
  std::unique_ptr<LinkServer> server(new LinkServer(std::move(impl)));
  if (auto ok = server->listen_again(); !ok) return std::unexpected(std::move(ok.error()));
  return server;
}

Status LinkServer::listen_again() {
  if (auto ok = sign_lock(impl_->lock.get()); !ok) return ok;
  auto listener = listen_at(impl_->socket_path);
  if (!listener) return std::unexpected(std::move(listener.error()));
  impl_->listener = std::move(*listener);
  impl_->has_listened = true;
  if (!impl_->watch(impl_->listener.get())) return system_error("epoll");
  return {};
}

void LinkServer::leave(std::string_view why) {
  disconnect(why, spdlog::level::info);
  impl_->greeting = {};
  impl_->listener = {};
}

int LinkServer::lock() const noexcept {
  return impl_->lock.get();
}

int LinkServer::fd() const noexcept {
  return impl_->epoll.get();
}

Status LinkServer::watch(int descriptor) {
  if (!impl_->watch(descriptor)) return system_error("watching a descriptor");
  return {};
}

LinkServer::Change LinkServer::poll(std::uint8_t last_sync_id) {
  Impl& s = *impl_;
  s.listen_when_due();
  std::array<epoll_event, 8> ready;
  const int n = ::epoll_wait(s.epoll.get(), ready.data(), static_cast<int>(ready.size()), 0);
  for (const epoll_event& event :
       std::span(ready).first(static_cast<std::size_t>(std::max(n, 0)))) {
    const int fd = event.data.fd;
    if (s.client && fd == s.fds.wake_us.get()) s.drain_doorbell();
    if (s.client && fd == s.client.get()) {
      std::string why;
      const Change change = s.hear_client(why);
      if (change == Change::kNone) continue;
      if (change == Change::kOffer) return change;
      spdlog::warn("event=link_closed pid={} reason=\"{}\"", s.pid, why);
      s.close_client();
      return Change::kDisconnected;
    }
    if (s.greeting && fd == s.greeting.get() && s.take_hello(last_sync_id))
      return Change::kConnected;
    if (fd == s.listener.get()) s.accept_one();
  }
  return Change::kNone;
}

LinkServer::Offer LinkServer::take_offer() {
  return std::exchange(impl_->offer, Offer{});
}

link::Region* LinkServer::region() noexcept {
  return impl_->region;
}
std::uint32_t LinkServer::client_pid() const noexcept {
  return impl_->pid;
}

void LinkServer::wake_client() noexcept {
  const std::uint64_t one = 1;
  // This write can fail only if the eventfd's count is at its maximum, and then the control plane
  // is already being woken.
  [[maybe_unused]] const auto written = ::write(impl_->fds.wake_client.get(), &one, sizeof one);
}

void LinkServer::disconnect(std::string_view why, spdlog::level::level_enum level) {
  if (!impl_->client) return;
  spdlog::log(level, "event=link_disconnected pid={} reason=\"{}\"", impl_->pid, why);
  impl_->close_client();
}

}  // namespace sluice::dataplane
