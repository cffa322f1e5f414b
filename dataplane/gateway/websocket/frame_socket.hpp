// Performs the WebSocket handshake at /connect, and then passes messages between the codec and a
// FrameClient. It has no socket, and writes into the connection's output buffer. Use it from one
// thread only.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/codec/codec.hpp"
#include "dataplane/gateway/common/request.hpp"
#include "dataplane/gateway/websocket/frames.hpp"

namespace sluice::gateway {

// A WebSocket uses its connection through this interface. No function calls back or destroys the
// WebSocket.
class WebSocketTransport {
 public:
  // Returns false once the connection is closing or was dropped, which can happen at any time.
  virtual bool is_upgraded() const = 0;
  // Returns false while too much output waits for the client.
  virtual bool has_room() const = 0;
  // Reports that bytes were appended to the output.
  virtual void wrote() = 0;
  // Reports that the client is authenticated, so that its output is charged to this account.
  virtual void admit(const std::shared_ptr<Account>& account) = 0;
  // Closes the connection once the output has been sent.
  virtual void close() = 0;

 protected:
  ~WebSocketTransport() = default;
};

class FrameSocket final : private WebSocket::Sink, private FrameSink {
 public:
  // Returns why a request for /connect is not a valid handshake. `is_plain` says that it uses
  // HTTP/1.1 and has no body.
  static std::optional<Failure> check(const HttpRequest& request, bool is_plain);

  FrameSocket(Services& services, WebSocketTransport& transport, const IpAddress& from,
              std::function<bool()> is_host_responsive);
  virtual ~FrameSocket() = default;
  FrameSocket(const FrameSocket&) = delete;
  FrameSocket& operator=(const FrameSocket&) = delete;

  // Appends the handshake response to `output`, where the frames are later written too. If it
  // returns false, the handshake was rejected, and nothing else may be called.
  bool accept(Codec& codec, const HttpRequest& request, std::string& output);
  void take(std::string_view input) {
    client_.on_input();
    socket_->read(input);
  }
  FrameClient& client() noexcept { return client_; }

 private:
  // These functions implement WebSocket::Sink.
  void on_piece(std::string_view bytes, bool is_text, bool ends_message) override;
  void on_end(WebSocket::End end) override;
  // These functions implement FrameSink.
  void send(std::string_view head, std::string_view payload) override;
  void ping() override;
  bool is_host_responsive() const override { return is_host_responsive_(); }
  void close(CloseCode code) override;
  bool has_room() const override { return transport_.has_room(); }
  void admit(const std::shared_ptr<Account>& account, std::size_t most_bytes) override;

  GatewayCounters& counters_;
  WebSocketTransport& transport_;
  std::function<bool()> is_host_responsive_;
  std::unique_ptr<WebSocket> socket_;
  FrameClient client_;
};

}  // namespace sluice::gateway
