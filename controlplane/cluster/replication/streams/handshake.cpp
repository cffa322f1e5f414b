#include "controlplane/cluster/replication/streams/handshake.hpp"

#include <netinet/tcp.h>
#include <asio/ip/address.hpp>

#include <utility>

namespace sluice::replication {

using asio::ip::tcp;

namespace {

// An idle connection ends after three of these intervals if its other end is gone.
constexpr int kProbeEveryS = 5;
constexpr int kProbes = 2;

// Ignores errors, because the connection also works without these options.
void tune(tcp::socket& socket) {
  asio::error_code ignored;
  socket.set_option(tcp::no_delay(true), ignored);  // frames are gathered before they are written
  socket.set_option(asio::socket_base::keep_alive(true), ignored);
  const int fd = socket.native_handle();
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &kProbeEveryS, sizeof kProbeEveryS);
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &kProbeEveryS, sizeof kProbeEveryS);
  ::setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &kProbes, sizeof kProbes);
}

}  // namespace

Handshake::Handshake(tcp::socket socket, const Endpoint& address, std::chrono::nanoseconds limit,
                     Done done)
    : socket_(std::move(socket)),
      address_(address),
      limit_(limit),
      timer_(socket_.get_executor()),
      done_(std::move(done)) {}

void Handshake::set_limit() {
  timer_.expires_after(limit_);
  timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    if (!error) self->finish("timed out");
  });
}

void Handshake::dial(Transports& transports, const Pair& pair) {
  set_limit();
  const tcp::endpoint to(asio::ip::make_address(to_string(address_.address)), address_.port);
  socket_.async_connect(
      to, [self = shared_from_this(), &transports, pair](const asio::error_code& error) {
        if (!self->done_) return;
        if (error) return self->finish(error.message());
        self->begin(transports.dial(self->socket_.native_handle(), pair));
      });
}

void Handshake::accept(Transports& transports) {
  set_limit();
  begin(transports.accept(socket_.native_handle()));
}

void Handshake::begin(std::unique_ptr<Transport> transport) {
  tune(socket_);
  transport_ = std::move(transport);
  asio::error_code error;
  socket_.native_non_blocking(true, error);
  if (error) return finish(error.message());
  go_on();
}

void Handshake::go_on() {
  switch (transport_->handshake()) {
    case Progress::kDone:
      return finish("");
    case Progress::kNeedsRead:
      return wait(tcp::socket::wait_read);
    case Progress::kNeedsWrite:
      return wait(tcp::socket::wait_write);
    case Progress::kClosed:
      return finish("the other end closed the connection");
    case Progress::kFailed:
      return finish(transport_->reason(), transport_->error_code());
  }
}

void Handshake::wait(tcp::socket::wait_type what) {
  socket_.async_wait(what, [self = shared_from_this()](const asio::error_code& error) {
    if (!self->done_) return;
    error ? self->finish(error.message()) : self->go_on();
  });
}

void Handshake::finish(std::string why, ErrorCode code) {
  const auto done = std::exchange(done_, nullptr);
  if (!done) return;
  timer_.cancel();
  if (why.empty()) {
    return done(Established{std::move(socket_), std::move(transport_), address_});
  }
  asio::error_code ignored;
  socket_.close(ignored);
  done(fail(code, std::move(why), ErrorSource::kRemote, true));
}

void Handshake::cancel() noexcept {
  done_ = nullptr;
  timer_.cancel();
  asio::error_code ignored;
  socket_.close(ignored);
}

}  // namespace sluice::replication
