// The WebSocket's side of a connection: the handshake at /connect, and then the way between the
// codec's messages and a FrameClient. It has no socket and no buffer; the connection lends it its
// output. One thread.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/codec/codec.hpp"
#include "dataplane/gateway/common/request.hpp"
#include "dataplane/gateway/websocket/frames.hpp"

namespace sluice::gateway {

// The connection, as its WebSocket sees it. No function calls back or destroys the WebSocket.
class WebSocketTransport {
 public:
  // False once it is closing or was dropped, which can happen at any time.
  virtual bool is_upgraded() const = 0;
  virtual bool has_room() const = 0;
  // The output has grown.
  virtual void wrote() = 0;
  // The client has shown a good pass.
  virtual void admit(const std::shared_ptr<Account>& account) = 0;
  // The output has its end.
  virtual void close() = 0;

 protected:
  ~WebSocketTransport() = default;
};

class FrameSocket final : private WebSocket::Sink, private FrameSink {
 public:
  // Why a request for /connect is no handshake. `is_plain`: it is of HTTP/1.1 and has no body.
  static std::optional<Failure> check(const HttpRequest& request, bool is_plain);

  FrameSocket(Services& services, WebSocketTransport& transport, const IpAddress& from);
  virtual ~FrameSocket() = default;
  FrameSocket(const FrameSocket&) = delete;
  FrameSocket& operator=(const FrameSocket&) = delete;

  // Appends the response to `output`, and later all that is to be sent. If it returns false, the
  // response is a refusal, and nothing else may be called.
  bool accept(Codec& codec, const HttpRequest& request, std::string& output);
  void take(std::string_view input) { socket_->read(input); }
  FrameClient& client() noexcept { return client_; }

 private:
  // WebSocket::Sink
  void on_piece(std::string_view bytes, bool is_text, bool ends_message) override;
  void on_end(WebSocket::End end) override;
  // FrameSink
  void send(std::string_view head, std::string_view payload) override;
  void close(CloseCode code) override;
  bool has_room() const override { return transport_.has_room(); }
  void admit(const std::shared_ptr<Account>& account, std::size_t most_bytes) override;

  GatewayCounters& counters_;
  WebSocketTransport& transport_;
  std::unique_ptr<WebSocket> socket_;
  FrameClient client_;
};

}  // namespace sluice::gateway
