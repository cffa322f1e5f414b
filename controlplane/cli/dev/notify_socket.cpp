#include "controlplane/cli/dev/notify_socket.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "sluice/base/bytes.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli::dev {

Result<NotifySocket> NotifySocket::create() {
  UniqueFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int on = 1;
  // Binding without a name makes the kernel choose a free abstract address.
  if (!socket || ::setsockopt(socket.get(), SOL_SOCKET, SO_PASSCRED, &on, sizeof on) != 0 ||
      ::bind(socket.get(), generic, sizeof address.sun_family) != 0 ||
      ::getsockname(socket.get(), generic, &size) != 0 ||
      ::fcntl(socket.get(), F_SETOWN, ::getpid()) != 0 ||
      ::fcntl(socket.get(), F_SETFL, O_NONBLOCK | O_ASYNC) != 0) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot create a notification socket: {}", std::strerror(errno)));
  }
  return NotifySocket(std::move(socket), std::string("@").append(&address.sun_path[1]));
}

void NotifySocket::receive(std::vector<std::pair<std::string, std::string>>& assignments) const {
  std::array<char, 16384> bytes{};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
  for (;;) {
    iovec buffer{.iov_base = bytes.data(), .iov_len = bytes.size()};
    msghdr message{};
    message.msg_iov = &buffer;
    message.msg_iovlen = 1;
    message.msg_control = control.data();
    message.msg_controllen = control.size();
    const ssize_t size = ::recvmsg(socket_.get(), &message, 0);
    if (size < 0) return;
    const cmsghdr* sender = CMSG_FIRSTHDR(&message);
    if (sender == nullptr || sender->cmsg_type != SCM_CREDENTIALS ||
        load<ucred>(CMSG_DATA(sender)).uid != ::getuid())
      continue;
    for (std::string_view text(bytes.data(), static_cast<std::size_t>(size)); !text.empty();) {
      std::string_view value = cut(text, '\n');
      const std::string_view name = cut(value, '=');
      assignments.emplace_back(name, value);
    }
  }
}

}  // namespace sluice::cli::dev
