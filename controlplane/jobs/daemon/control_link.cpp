#include "controlplane/jobs/daemon/control_link.hpp"

#include <spdlog/spdlog.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <cerrno>
#include <cstring>
#include <tuple>
#include <utility>
#include "config/process/log.hpp"

namespace sluice::jobs {

bool ControlLink::connect() {
  if (socket_) return true;
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  path_.copy(address.sun_path, sizeof address.sun_path - 1);
  UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (socket &&
      ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) {
    socket_ = std::move(socket);
    return true;
  }
  const std::string why = std::strerror(errno);
  if (!std::exchange(has_warned_, true))
    spdlog::warn("event=no_control_plane socket={} reason={}", quoted_value(path_),
                 quoted_value(why));
  return false;
}

void ControlLink::send(const link::FromDaemon& message) const {
  const std::string bytes = message.SerializeAsString();
  if (socket_) std::ignore = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
}

void ControlLink::request_pass(std::uint16_t tenant, const std::string& claims) const {
  link::FromDaemon message;
  message.mutable_pass()->set_tenant(tenant);
  message.mutable_pass()->set_claims(claims);
  send(message);
}

std::optional<link::ToDaemon> ControlLink::receive() {
  if (!socket_) return std::nullopt;
  const ssize_t size = ::recv(socket_.get(), buffer_.data(), buffer_.size(), 0);
  if (size < 0 && errno == EAGAIN) return std::nullopt;
  if (link::ToDaemon message;
      size > 0 && message.ParseFromArray(buffer_.data(), static_cast<int>(size))) {
    has_warned_ = false;
    return message;
  }
  socket_ = UniqueFd();
  if (!std::exchange(has_warned_, true))
    spdlog::warn("event=no_control_plane reason=\"it has stopped, or does not admit this user\"");
  return std::nullopt;
}

}  // namespace sluice::jobs
