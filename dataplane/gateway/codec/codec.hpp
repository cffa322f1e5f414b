// HTTP/1.1 requests and WebSocket (RFC 6455), from bytes and to bytes. Boost.Beast does the work,
// in beast.cpp, which takes long to compile: so this header includes none of ours, and that file
// decides nothing. No sockets and no clock. One thread.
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
    virtual void on_header(std::string_view name, std::string_view value) = 0;  // no trailers
    virtual void on_body(std::string_view bytes) = 0;

   protected:
    ~Sink() = default;
  };
  enum class Step : std::uint8_t { kMore, kDone, kBad, kTooLong };

  virtual ~HttpReader() = default;
  // Both remove what they have read from the input. kMore: give them the rest again, with more
  // behind it. read_head() begins a new request after one that is complete.
  virtual Step read_head(std::string_view& input) = 0;
  virtual Step read_body(std::string_view& input) = 0;
  // These three are known after the head.
  virtual bool keeps_alive() const = 0;
  virtual bool is_complete() const = 0;
  virtual std::optional<std::uint64_t> length() const = 0;
};

// The server's end. It answers pings and closes by itself.
class WebSocket {
 public:
  enum class End : std::uint8_t { kClosed, kTooLarge, kBad };
  class Sink {
   public:
    // May write and close.
    virtual void on_piece(std::string_view bytes, bool is_text, bool ends_message) = 0;
    virtual void on_end(End end) = 0;

   protected:
    ~Sink() = default;
  };

  virtual ~WebSocket() = default;
  virtual void read(std::string_view input) = 0;
  // One binary message of both.
  virtual void write(std::string_view head, std::string_view payload) = 0;
  // Does not wait for the client's answer. The sink is not called any more.
  virtual void close(std::uint16_t code) = 0;
  virtual void set_limit(std::size_t message_bytes) = 0;
};

// The values of a request's headers, and the subprotocol of the response.
struct Upgrade {
  std::string_view connection;
  std::string_view upgrade;
  std::string_view key;
  std::string_view version;
  std::string_view subprotocol;
};

// Must outlive all that it makes.
class Codec {
 public:
  static std::unique_ptr<Codec> create();
  virtual ~Codec() = default;

  virtual std::unique_ptr<HttpReader> http(HttpReader::Sink& sink, std::uint32_t head_bytes) = 0;
  // Appends the response to `output`, and later all that is to be sent. Returns nullptr if the
  // response is a refusal.
  virtual std::unique_ptr<WebSocket> accept(const Upgrade& upgrade, std::string& output,
                                            WebSocket::Sink& sink) = 0;
};

}  // namespace sluice::gateway
