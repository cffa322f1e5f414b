// Establishes one connection: connects the socket if this router dials, then lets the transport
// identify the other end, all within a time limit. Reports the result once, unless it is cancelled.
// Runs on the thread of the io_context; pending operations keep it alive.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "controlplane/cluster/replication/streams/transport.hpp"
#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::replication {

// A connection whose other end is known.
struct Established {
  asio::ip::tcp::socket socket;
  std::unique_ptr<Transport> transport;
  Endpoint address;  // of the other end
};

class Handshake : public std::enable_shared_from_this<Handshake> {
 public:
  using Done = std::function<void(Result<Established>)>;

  Handshake(asio::ip::tcp::socket socket, const Endpoint& address, std::chrono::nanoseconds limit,
            Done done);

  void dial(Transports& transports, const Pair& pair);
  void accept(Transports& transports);  // the socket is connected
  void cancel() noexcept;

  const Endpoint& address() const noexcept { return address_; }

 private:
  void set_limit();
  void begin(std::unique_ptr<Transport> transport);
  void go_on();
  void wait(asio::ip::tcp::socket::wait_type what);
  // An empty `why` means that the connection is established.
  void finish(std::string why, ErrorCode code = ErrorCode::kUnavailable);

  asio::ip::tcp::socket socket_;
  Endpoint address_;
  std::chrono::nanoseconds limit_;
  asio::steady_timer timer_;
  std::unique_ptr<Transport> transport_;
  Done done_;  // empty once reported or cancelled
};

}  // namespace sluice::replication
