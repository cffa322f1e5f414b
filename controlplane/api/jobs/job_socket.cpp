#include "controlplane/api/jobs/job_socket.hpp"

#include <fmt/format.h>
#include <pthread.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <asio/post.hpp>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <tuple>

#include "config/os/users.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

JobSocket::~JobSocket() {
  if (path_.empty()) return;
  ::unlink(path_.c_str());
  acceptor_.request_stop();
  ::shutdown(listener_.get(), SHUT_RDWR);  // ends the wait in accept4()
}

Status JobSocket::listen(const std::string& path) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.size() >= sizeof address.sun_path)
    return fail(ErrorCode::kInvalidArgument, path + " is too long; shorten router.run-dir");
  path.copy(address.sun_path, path.size());
  struct stat about{};
  if (::lstat(path.c_str(), &about) == 0 && S_ISSOCK(about.st_mode)) ::unlink(path.c_str());
  listener_ = UniqueFd(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  if (!listener_ ||
      ::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      ::chmod(path.c_str(), 0666) != 0 || ::listen(listener_.get(), SOMAXCONN) != 0) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot listen on {}: {}", path, std::strerror(errno)));
  }
  path_ = path;
  acceptor_ = std::jthread([this](const std::stop_token& stop) { accept_all(stop); });
  return {};
}

void JobSocket::accept_all(const std::stop_token& stop) {
  ::pthread_setname_np(::pthread_self(), "jobs-accept");
  std::uint64_t next_warning_ns = 0;
  while (!stop.stop_requested()) {
    UniqueFd socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    ucred peer{};
    socklen_t size = sizeof peer;
    if (!socket || ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) {
      if (!stop.stop_requested()) std::this_thread::sleep_for(std::chrono::milliseconds(50));
    } else if (config::is_trusted_user(peer.uid, "sluice-jobs")) {
      asio::post(io_, [this, trusted = std::move(socket)]() mutable { adopt(std::move(trusted)); });
    } else if (monotonic_ns() >= next_warning_ns) {
      next_warning_ns = monotonic_ns() + (60 * kNsPerSecond);
      spdlog::warn(
          "event=jobs_connection_rejected user={} remedy=\"run sluice-jobs as the user "
          "sluice-jobs\"",
          peer.uid);
    }
  }
}

void JobSocket::adopt(UniqueFd socket) {
  constexpr std::size_t kMaxConnections = 8;
  constexpr std::size_t kMaxPacketBytes = 128 << 10;
  if (connections_.size() == kMaxConnections) return;
  asio::posix::stream_descriptor descriptor(io_);
  asio::error_code error;
  descriptor.assign(socket.get(), error);
  if (error) return;
  std::ignore = socket.release();
  buffer_.resize(kMaxPacketBytes);
  connections_.emplace(++last_connection_, std::move(descriptor));
  read(last_connection_);
}

// Reads one packet per turn of the event loop, so that a busy daemon cannot delay other work.
void JobSocket::read(std::uint64_t connection) {
  asio::posix::stream_descriptor& socket = connections_.at(connection);
  // NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): The socket is non-blocking.
  const ssize_t size = ::recv(socket.native_handle(), buffer_.data(), buffer_.size(), MSG_TRUNC);
  if (size < 0 && errno == EAGAIN) {
    socket.async_wait(asio::posix::descriptor_base::wait_read,
                      [this, connection](asio::error_code error) {
                        if (!error) read(connection);
                      });
  } else if (size <= 0 || std::cmp_greater(size, buffer_.size())) {
    connections_.erase(connection);
    callbacks_.closed(connection);
  } else {
    callbacks_.received(connection, {buffer_.data(), static_cast<std::size_t>(size)});
    asio::post(io_, [this, connection] { read(connection); });
  }
}

bool JobSocket::send(std::uint64_t connection, std::string_view packet) {
  const auto known = connections_.find(connection);
  return known != connections_.end() &&
         ::send(known->second.native_handle(), packet.data(), packet.size(), MSG_NOSIGNAL) >= 0;
}

}  // namespace sluice::controlplane
