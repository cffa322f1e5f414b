#include "controlplane/cli/dev/listener.hpp"

#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "sluice/base/bytes.hpp"

namespace sluice::cli::dev {

std::optional<Endpoint> parse_listen(std::string_view text, Endpoint usual) {
  std::string whole(text);
  if (text.find_first_not_of("0123456789") == std::string_view::npos) whole.insert(0, "localhost:");
  if (whole.starts_with("localhost")) whole.replace(0, whole.find(':'), to_string(usual.address));
  if (const auto endpoint = parse_endpoint(whole, usual.port)) return endpoint;
  if (!whole.ends_with(":0")) return std::nullopt;
  whole.back() = '1';
  const auto endpoint = parse_endpoint(whole);
  return endpoint ? std::optional(Endpoint{endpoint->address, 0}) : std::nullopt;
}

Result<ReservedPort> reserve(Endpoint endpoint) {
  sockaddr_in6 v6{.sin6_family = AF_INET6, .sin6_port = htons(endpoint.port)};
  v6.sin6_addr = load<in6_addr>(endpoint.address.bytes.data());
  sockaddr_in v4{.sin_family = AF_INET, .sin_port = v6.sin6_port};
  v4.sin_addr.s_addr = endpoint.address.v4_part().raw();
  const bool is_v4 = endpoint.address.is_v4();
  auto* address = is_v4 ? reinterpret_cast<sockaddr*>(&v4) : reinterpret_cast<sockaddr*>(&v6);
  socklen_t size = is_v4 ? sizeof v4 : sizeof v6;
  UniqueFd socket(::socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int yes = 1;
  if (!socket || ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) != 0 ||
      ::bind(socket.get(), address, size) != 0 ||
      ::getsockname(socket.get(), address, &size) != 0) {
    return fail(ErrorCode::kUnavailable, std::strerror(errno));
  }
  endpoint.port = ntohs(is_v4 ? v4.sin_port : v6.sin6_port);
  return ReservedPort{endpoint, std::move(socket)};
}

}  // namespace sluice::cli::dev
