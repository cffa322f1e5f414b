#include "dataplane/gateway/sockets.hpp"

#include <fmt/format.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <spdlog/spdlog.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "dataplane/gateway/certificate.hpp"

namespace sluice::gateway {

std::unexpected<Error> system_error(const std::string& what) {
  return fail(ErrorCode::kUnavailable, what + ": " + std::strerror(errno));
}

Result<Tls> tls_for(const config::Gateway& settings) {
  if (settings.certificate.empty()) return Tls(nullptr, SSL_CTX_free);
  const auto wrong = [&](std::string_view what, const std::string& path) {
    const auto code = ::ERR_get_error();
    const char* why = ERR_SYSTEM_ERROR(code) ? std::strerror(ERR_GET_REASON(code))
                                             : ::ERR_reason_error_string(code);
    std::string usual = why_unusable(settings);
    if (!usual.empty()) return fail(ErrorCode::kInvalidArgument, std::move(usual));
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("gateway.{}: cannot use {}: {}", what, path,
                            why == nullptr ? "the file is not in PEM format" : why));
  };
  Tls tls(::SSL_CTX_new(::TLS_server_method()), SSL_CTX_free);
  if (!tls) return wrong("certificate", settings.certificate);
  // Nobody is there to type the password of a key.
  ::SSL_CTX_set_default_passwd_cb(tls.get(), [](char*, int, int, void*) { return 0; });
  if (::SSL_CTX_use_certificate_chain_file(tls.get(), settings.certificate.c_str()) != 1)
    return wrong("certificate", settings.certificate);
  if (::SSL_CTX_use_PrivateKey_file(tls.get(), settings.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      ::SSL_CTX_check_private_key(tls.get()) != 1) {
    return wrong("key", settings.key);
  }
  SSL_CTX_set_min_proto_version(tls.get(), TLS1_2_VERSION);
  ::SSL_CTX_set_cipher_list(tls.get(), "ECDHE+AESGCM:ECDHE+CHACHA20");
  ::SSL_CTX_set_options(tls.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  // An idle connection keeps no buffers, and one system call reads a whole record.
  SSL_CTX_set_mode(tls.get(), SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                                  SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_read_ahead(tls.get(), 1);
  SSL_CTX_set_session_cache_mode(tls.get(), SSL_SESS_CACHE_OFF);  // tickets need no memory
  ::SSL_CTX_set_num_tickets(tls.get(), 1);
  return tls;
}

Result<UniqueFd> listen_at(const Endpoint& endpoint, std::string_view key) {
  sockaddr_in6 v6{.sin6_family = AF_INET6, .sin6_port = htons(endpoint.port)};
  v6.sin6_addr = load<in6_addr>(endpoint.address.bytes.data());
  sockaddr_in v4{.sin_family = AF_INET, .sin_port = v6.sin6_port};
  v4.sin_addr.s_addr = endpoint.address.v4_part().raw();
  const bool is_v4 = endpoint.address.is_v4();
  UniqueFd socket(
      ::socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const auto set = [&](int level, int option, int value) {
    return ::setsockopt(socket.get(), level, option, &value, sizeof value) == 0;
  };
  // Connections inherit these.
  const bool ok =
      socket && set(SOL_SOCKET, SO_REUSEADDR, 1) && set(IPPROTO_TCP, TCP_NODELAY, 1) &&
      set(SOL_SOCKET, SO_KEEPALIVE, 1) && set(IPPROTO_TCP, TCP_KEEPIDLE, 60) &&
      set(IPPROTO_TCP, TCP_KEEPINTVL, 10) && (is_v4 || set(IPPROTO_IPV6, IPV6_V6ONLY, 0)) &&
      (is_v4 ? ::bind(socket.get(), reinterpret_cast<sockaddr*>(&v4), sizeof v4)
             : ::bind(socket.get(), reinterpret_cast<sockaddr*>(&v6), sizeof v6)) == 0 &&
      ::listen(socket.get(), SOMAXCONN) == 0;
  if (ok) return socket;
  return system_error(fmt::format("gateway.{}: cannot listen at {}", key, to_string(endpoint)));
}

// Closing a listener resets the connections that wait in it, and their clients cannot know whether
// the request has run. Without the filter that only happens a little more often.
void ignore_new_clients(int listener) noexcept {
  constexpr std::uint32_t kFlagsAt = 13;  // in the header of TCP
  std::array<sock_filter, 5> steps{{{BPF_LD | BPF_B | BPF_ABS, 0, 0, kFlagsAt},
                                    {BPF_ALU | BPF_AND | BPF_K, 0, 0, TH_SYN | TH_ACK},
                                    {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, TH_SYN},
                                    {BPF_RET | BPF_K, 0, 0, 0},
                                    {BPF_RET | BPF_K, 0, 0, UINT32_MAX}}};
  const sock_fprog filter{steps.size(), steps.data()};
  ::setsockopt(listener, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter);
}

void set_reset_at_close(int socket, bool resets) noexcept {
  const linger option{.l_onoff = resets ? 1 : 0, .l_linger = 0};
  ::setsockopt(socket, SOL_SOCKET, SO_LINGER, &option, sizeof option);
}

bool is_peer_acknowledging(int socket) noexcept {
  tcp_info info{};
  socklen_t size = sizeof info;
  // An acknowledgement resets both counts. The answer to one window probe may be on its way.
  return ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_retransmits == 0 && info.tcpi_probes <= 1;
}

void answer_plain_http(int socket) noexcept {
  constexpr std::string_view kResponse =
      "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\n"
      "Content-Length: 107\r\nConnection: close\r\n\r\n"
      R"({"reason":"invalid","detail":"this port takes only https:// and wss://",)"
      R"("delivered":"no","retryable":false})";
  static_assert(kResponse.size() - kResponse.find('{') == 107);
  if (ERR_GET_REASON(::ERR_peek_error()) == SSL_R_HTTP_REQUEST)
    ::send(socket, kResponse.data(), kResponse.size(), MSG_DONTWAIT);
}

IpAddress ip_of(const sockaddr_storage& peer) noexcept {
  if (peer.ss_family == AF_INET) {
    const auto v4 = load<sockaddr_in>(&peer);
    return IpAddress::v4(load<Big32>(&v4.sin_addr));
  }
  const auto v6 = load<sockaddr_in6>(&peer);
  return load<IpAddress>(&v6.sin6_addr);
}

void fit_descriptors(config::GatewayLimits& limits) {
  constexpr std::size_t kSpareDescriptors = 64;
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  if (::setrlimit(RLIMIT_NOFILE, &files) != 0) return;
  if (files.rlim_max >= limits.connections + kSpareDescriptors) return;
  limits.connections = static_cast<std::uint32_t>(std::max(files.rlim_max, 2 * kSpareDescriptors) -
                                                  kSpareDescriptors);
  spdlog::warn("event=few_descriptors connections={} remedy=\"raise LimitNOFILE\"",
               limits.connections);
}

}  // namespace sluice::gateway
