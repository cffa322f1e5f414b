// Sets up the gateway's TLS context, listening sockets, socket options and descriptor limit. Errors
// name the configuration key. Any thread may use this file.
#pragma once

#include <openssl/ssl.h>
#include <sys/socket.h>

#include <memory>
#include <string>
#include <string_view>

#include "config/gateway.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::gateway {

using Tls = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;

// Loads the certificate and key. Returns a null pointer if no certificate is configured.
Result<Tls> tls_for(const config::Gateway& settings);

// `key` names the setting in an error.
Result<UniqueFd> listen_at(const Endpoint& endpoint, std::string_view key);
// Makes the listener ignore new clients, but complete the TCP handshakes that have begun. The
// ignored clients try again after a second, and by then find the port closed.
void ignore_new_clients(int listener) noexcept;
// Sets whether closing the socket, also by exiting, resets the TCP connection.
void set_reset_at_close(int socket, bool resets) noexcept;
// Returns false while TCP waits in vain for the peer's host. A host also acknowledges for a program
// that is blocked, or whose receive buffer is full.
bool is_peer_acknowledging(int socket) noexcept;
// Call this after an OpenSSL error. If the client has sent plaintext HTTP to the TLS port, it gets
// a plaintext 400 response.
void answer_plain_http(int socket) noexcept;
IpAddress ip_of(const sockaddr_storage& peer) noexcept;
// Raises the descriptor limit to its maximum, and lowers the connection limit if that is too low.
void fit_descriptors(config::GatewayLimits& limits);
// Returns an error that consists of `what` and the text of errno.
std::unexpected<Error> system_error(const std::string& what);

}  // namespace sluice::gateway
