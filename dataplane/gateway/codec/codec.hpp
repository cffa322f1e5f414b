// Parses HTTP/1.1 requests, and reads and writes WebSocket messages (RFC 6455), without sockets or
// a clock. The implementation in beast.cpp uses Boost.Beast and compiles slowly. To avoid
// rebuilding it, it contains no policy, and this header includes no other header of Sluice. Use it
// from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace sluice::gateway {

// Reads one request after the other.
class HttpReader {
 public:
  class Sink {
   public:
    virtual void on_request(std::string_view method, std::string_view target, bool is_http11) = 0;
    // Trailers are not reported.
    virtual void on_header(std::string_view name, std::string_view value) = 0;
    virtual void on_body(std::string_view bytes) = 0;

   protected:
    ~Sink() = default;
  };
  // kMore asks for more input, kBad means invalid HTTP, and kTooLong means an oversized head.
  enum class Step : std::uint8_t { kMore, kDone, kBad, kTooLong };

  virtual ~HttpReader() = default;
  // Both functions remove what they have read from the input. After kMore, pass the rest again with
  // new bytes appended. read_head() begins a new request if the previous one is complete.
  virtual Step read_head(std::string_view& input) = 0;
  virtual Step read_body(std::string_view& input) = 0;
  // These three functions are valid once the head has been read.
  virtual bool keeps_alive() const = 0;
  virtual bool is_complete() const = 0;
  // Returns the Content-Length, if the request has one.
  virtual std::optional<std::uint64_t> length() const = 0;
};

// Implements the server side of a WebSocket. It answers ping and close frames by itself.
class WebSocket {
 public:
  // The client has closed the WebSocket, exceeded the message limit, or violated the protocol.
  enum class End : std::uint8_t { kClosed, kTooLarge, kBad };
  class Sink {
   public:
    // Receives the next bytes of a message. It may call write() and close().
    virtual void on_piece(std::string_view bytes, bool is_text, bool ends_message) = 0;
    virtual void on_end(End end) = 0;

   protected:
    ~Sink() = default;
  };

  virtual ~WebSocket() = default;
  // Parses bytes from the client, and calls the sink before it returns.
  virtual void read(std::string_view input) = 0;
  // Sends `head` followed by `payload` as one binary message.
  virtual void write(std::string_view head, std::string_view payload) = 0;
  // Sends a WebSocket ping. Its answer does not reach the sink.
  virtual void ping() = 0;
  // Does not wait for the client's answer. The sink is not called any more.
  virtual void close(std::uint16_t code) = 0;
  // Limits the size of incoming messages.
  virtual void set_limit(std::size_t message_bytes) = 0;
};

// Holds the headers of a WebSocket handshake request, and the subprotocol for the response.
struct Upgrade {
  std::string_view connection;
  std::string_view upgrade;
  std::string_view key;
  std::string_view version;
  std::string_view subprotocol;
};

// The codec must outlive the readers and WebSockets that it creates.
class Codec {
 public:
  static std::unique_ptr<Codec> create();
  virtual ~Codec() = default;

  // Creates a reader that accepts request heads of at most `head_bytes`.
  virtual std::unique_ptr<HttpReader> http(HttpReader::Sink& sink, std::uint32_t head_bytes) = 0;
  // Appends the handshake response to `output`, where the WebSocket later also writes its frames.
  // Returns nullptr if the response rejects the handshake.
  virtual std::unique_ptr<WebSocket> accept(const Upgrade& upgrade, std::string& output,
                                            WebSocket::Sink& sink) = 0;
};

}  // namespace sluice::gateway
