#include "dataplane/gateway/websocket/frame_socket.hpp"

#include <utility>

namespace sluice::gateway {

std::optional<Failure> FrameSocket::check(const HttpRequest& request, bool is_plain) {
  if (request.method != "GET") return refused(Refusal::kMethod, "/connect requires GET");
  if (!request.lists("upgrade", "websocket") || !request.lists("connection", "upgrade") ||
      !is_plain) {
    return refused(Refusal::kInvalid,
                   "/connect is a WebSocket endpoint, but the request has no upgrade; a proxy must "
                   "speak HTTP/1.1 and forward the headers Upgrade and Connection");
  }
  if (request.lists("sec-websocket-protocol", kSubprotocol)) return std::nullopt;
  return refused(Refusal::kInvalid, "/connect is a WebSocket with the subprotocol sluice.1");
}

FrameSocket::FrameSocket(Services& services, WebSocketTransport& transport, const IpAddress& from,
                         std::function<bool()> is_host_responsive)
    : counters_(services.pool.counters()),
      transport_(transport),
      is_host_responsive_(std::move(is_host_responsive)),
      client_(services, *this, from) {}

bool FrameSocket::accept(Codec& codec, const HttpRequest& request, std::string& output) {
  const auto value = [&](std::string_view name) { return request.header(name).value_or(""); };
  // A list can be spread over several headers.
  const auto listed = [&](std::string_view name, std::string_view item) {
    return request.lists(name, item) ? item : value(name);
  };
  socket_ = codec.accept({.connection = listed("connection", "upgrade"),
                          .upgrade = listed("upgrade", "websocket"),
                          .key = value("sec-websocket-key"),
                          .version = value("sec-websocket-version"),
                          .subprotocol = kSubprotocol},
                         output, *this);
  if (!socket_) {
    counters_.count(Refusal::kBadHttp);
    return false;
  }
  socket_->set_limit(kMaxHelloBytes);
  return true;
}

void FrameSocket::on_piece(std::string_view bytes, bool is_text, bool ends_message) {
  if (transport_.is_upgraded()) client_.take(bytes, is_text, ends_message);
}

void FrameSocket::on_end(WebSocket::End end) {
  client_.on_closed();
  if (end != WebSocket::End::kClosed)
    counters_.count(end == WebSocket::End::kTooLarge ? Refusal::kTooLarge : Refusal::kBadFrame);
  transport_.close();
}

void FrameSocket::send(std::string_view head, std::string_view payload) {
  if (!transport_.is_upgraded()) return;
  socket_->write(head, payload);
  transport_.wrote();
}

void FrameSocket::ping() {
  if (!transport_.is_upgraded()) return;
  socket_->ping();
  transport_.wrote();
}

void FrameSocket::close(CloseCode code) {
  if (transport_.is_upgraded()) socket_->close(std::to_underlying(code));
  transport_.close();
}

void FrameSocket::admit(const std::shared_ptr<Account>& account, std::size_t most_bytes) {
  if (!transport_.is_upgraded()) return;
  transport_.admit(account);
  socket_->set_limit(most_bytes);
}

}  // namespace sluice::gateway
