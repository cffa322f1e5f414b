// ZeroMQ, with a DEALER socket at each end and no broker. WHERE is a ZeroMQ endpoint. Messages are
// not acknowledged: the reply to a final request shows that the server has received all of them.
#include <zmq.h>

#include <cstddef>
#include <memory>
#include <string>

#include "perf/agent/peer.hpp"

namespace {

using sluice::perf::Clock;

constexpr char kOneWay = 'o';  // The server does not reply to a payload that begins with this.

int checked(int result) {
  if (result < 0) throw std::runtime_error(zmq_strerror(zmq_errno()));
  return result;
}

class Socket {
 public:
  Socket() {
    set(ZMQ_LINGER, 0);
    zmq_msg_init(&received_);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket() { zmq_msg_close(&received_); }

  void* get() const { return socket_.get(); }
  void set(int option, int value) { checked(zmq_setsockopt(get(), option, &value, sizeof value)); }
  void send(const std::string& bytes) { checked(zmq_send(get(), bytes.data(), bytes.size(), 0)); }
  // The message is valid until the next call.
  zmq_msg_t* receive() {
    checked(zmq_msg_recv(&received_, get(), 0));
    return &received_;
  }

 private:
  using Handle = std::unique_ptr<void, int (*)(void*)>;

  Handle context_{zmq_ctx_new(), zmq_ctx_term};
  Handle socket_{zmq_socket(context_.get(), ZMQ_DEALER), zmq_close};
  zmq_msg_t received_{};
};

class Client {
 public:
  explicit Client(const char* where) {
    socket_.set(ZMQ_RCVTIMEO, 10'000);
    checked(zmq_connect(socket_.get(), where));
  }

  std::size_t request(const std::string& payload) {
    socket_.send(payload);
    return zmq_msg_size(socket_.receive());
  }

  std::uint64_t messages(const std::string& payload, Clock::time_point until) {
    const std::string message(payload.size(), kOneWay);
    return sluice::perf::in_rounds(until, 1, [&](std::uint64_t count) {
      for (; count != 0; --count)
        socket_.send(message);
      (void)request("?");
    });
  }

  std::uint64_t at_once(const std::string& payload, Clock::time_point until) {
    return sluice::perf::pipelined(
        until, [&] { socket_.send(payload); }, [&] { socket_.receive(); });
  }

 private:
  Socket socket_;
};

void serve(const char* where) {
  Socket socket;
  checked(zmq_bind(socket.get(), where));
  for (;;) {
    zmq_msg_t* message = socket.receive();
    if (zmq_msg_size(message) == 0 || *static_cast<char*>(zmq_msg_data(message)) != kOneWay)
      checked(zmq_msg_send(message, socket.get(), 0));
  }
}

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Client>(argc, argv, serve);
}
