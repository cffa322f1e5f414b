// The one file with Boost.Beast. Its streams read from and write to memory, and their handlers run
// before the call that gave them bytes returns.
#define BOOST_ASIO_DISABLE_BOOST_DATE_TIME

// Asio of Boost 1.74 lacks an include of <utility>.
// clang-format off
#include <utility>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/execution.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/websocket/stream.hpp>
// clang-format on

#include <array>
#include <functional>
#include <vector>

#include "dataplane/gateway/codec/codec.hpp"

namespace sluice::gateway {
namespace beast_codec {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;
namespace websocket = beast::websocket;
using beast::error_code;
using Text = beast::string_view;
using Work = std::move_only_function<void()>;

std::string_view view(Text text) noexcept {
  return {text.data(), text.size()};
}
Text text(std::string_view view) noexcept {
  return {view.data(), view.size()};
}

// ---- HTTP.

class Parser final : public http::basic_parser<true> {
 public:
  Parser(HttpReader::Sink& sink, std::uint32_t head_bytes) : sink_(sink) {
    header_limit(head_bytes);
    body_limit(UINT64_MAX);
  }

 private:
  void on_request_impl(http::verb, Text method, Text target, int version, error_code&) override {
    sink_.on_request(view(method), view(target), version >= 11);
  }
  void on_response_impl(int, Text, int, error_code&) override {}
  void on_field_impl(http::field, Text name, Text value, error_code&) override {
    if (!has_head_) sink_.on_header(view(name), view(value));
  }
  void on_header_impl(error_code&) override { has_head_ = true; }
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error_code&) override {}
  std::size_t on_body_impl(Text body, error_code&) override {
    sink_.on_body(view(body));
    return body.size();
  }
  void on_chunk_header_impl(std::uint64_t, Text, error_code&) override {}
  std::size_t on_chunk_body_impl(std::uint64_t, Text body, error_code& error) override {
    return on_body_impl(body, error);
  }
  void on_finish_impl(error_code&) override {}

  HttpReader::Sink& sink_;
  bool has_head_ = false;
};

class Reader final : public HttpReader {
 public:
  Reader(Sink& sink, std::uint32_t head_bytes)
      : sink_(sink), head_bytes_(head_bytes), parser_(std::make_unique<Parser>(sink, head_bytes)) {}

  Step read_head(std::string_view& input) override {
    if (parser_->is_done()) parser_ = std::make_unique<Parser>(sink_, head_bytes_);
    return read(input, &Parser::is_header_done);
  }
  Step read_body(std::string_view& input) override { return read(input, &Parser::is_done); }
  bool keeps_alive() const override { return parser_->keep_alive(); }
  bool is_complete() const override { return parser_->is_done(); }
  std::optional<std::uint64_t> length() const override {
    const auto length = parser_->content_length();
    return length ? std::optional(*length) : std::nullopt;
  }

 private:
  Step read(std::string_view& input, bool (Parser::*has_all)() const) {
    while (!(*parser_.*has_all)()) {
      if (input.empty()) return Step::kMore;
      error_code error;
      input.remove_prefix(parser_->put(asio::const_buffer(input.data(), input.size()), error));
      if (error == http::error::need_more) return Step::kMore;
      if (error) return error == http::error::header_limit ? Step::kTooLong : Step::kBad;
    }
    return Step::kDone;
  }

  Sink& sink_;
  std::uint32_t head_bytes_;
  std::unique_ptr<Parser> parser_;
};

// ---- WebSocket.

struct Shared {
  asio::io_context context{1};  // has the streams' timers, which are never set; it never runs
  std::vector<Work> queue;
  std::array<char, 1 << 16> piece{};  // each is handed on before another stream reads

  void run() {
    for (std::size_t i = 0; i < queue.size(); ++i)  // NOLINT(modernize-loop-convert): it grows
      std::exchange(queue[i], nullptr)();
    queue.clear();
  }
};

struct Executor {
  Shared* shared;

  asio::execution_context& query(asio::execution::context_t) const noexcept {
    return shared->context;
  }
  static constexpr asio::execution::blocking_t::never_t query(
      asio::execution::blocking_t) noexcept {
    return {};
  }
  template <class F>
  void execute(F work) const {
    shared->queue.emplace_back(std::move(work));
  }
  bool operator==(const Executor& other) const noexcept { return shared == other.shared; }
  bool operator!=(const Executor& other) const noexcept { return shared != other.shared; }
};

struct Pipe {
  using executor_type = asio::any_io_executor;

  Pipe(Shared& its_shared, std::string& its_output) : shared(its_shared), output(its_output) {}
  executor_type get_executor() noexcept { return Executor{&shared}; }

  template <class Buffers, class Handler>
  void async_read_some(const Buffers& buffers, Handler&& handler) {
    reader = [this, buffers, then = std::forward<Handler>(handler)]() mutable {
      const std::size_t bytes =
          asio::buffer_copy(buffers, asio::buffer(input.data(), input.size()));
      input.remove_prefix(bytes);
      then(error_code(), bytes);
    };
  }
  template <class Buffers, class Handler>
  void async_write_some(const Buffers& buffers, Handler&& handler) {
    const std::size_t bytes = write_some(buffers);
    shared.queue.emplace_back(
        [bytes, then = std::forward<Handler>(handler)]() mutable { then(error_code(), bytes); });
  }
  // Only close() reads like this.
  template <class Buffers>
  std::size_t read_some(const Buffers&, error_code& error) {
    error = asio::error::eof;
    return 0;
  }
  template <class Buffers>
  std::size_t read_some(const Buffers&) {
    return 0;
  }
  template <class Buffers>
  std::size_t write_some(const Buffers& buffers, error_code& error) {
    error = {};
    return write_some(buffers);
  }
  template <class Buffers>
  std::size_t write_some(const Buffers& buffers) {
    const std::size_t before = output.size();
    for (const asio::const_buffer one : beast::buffers_range_ref(buffers))
      output.append(static_cast<const char*>(one.data()), one.size());
    return output.size() - before;
  }

  Shared& shared;
  std::string& output;
  std::string_view input;
  Work reader;  // waits for input
};

// Beast finds these three by their arguments. Whoever has the socket closes it.
void beast_close_socket(Pipe&) {}
void teardown(beast::role_type, Pipe&, error_code& error) {
  error = {};
}
template <class Handler>
void async_teardown(beast::role_type, Pipe& pipe, Handler&& handler) {
  pipe.shared.queue.emplace_back(
      [then = std::forward<Handler>(handler)]() mutable { then(error_code()); });
}

class Socket final : public WebSocket {
 public:
  Socket(Shared& shared, std::string& output, Sink& sink)
      : shared_(shared), sink_(sink), stream_(shared, output) {
    stream_.binary(true);
    stream_.auto_fragment(false);
  }

  bool accept(const Upgrade& upgrade) {
    http::request<http::empty_body> request(http::verb::get, "/", 11);
    request.set(http::field::host, "gateway");  // was checked
    request.set(http::field::connection, text(upgrade.connection));
    request.set(http::field::upgrade, text(upgrade.upgrade));
    request.set(http::field::sec_websocket_key, text(upgrade.key));
    request.set(http::field::sec_websocket_version, text(upgrade.version));
    stream_.set_option(websocket::stream_base::decorator(
        [subprotocol = upgrade.subprotocol](websocket::response_type& response) {
          response.set(http::field::server, "sluice-gateway");
          response.set(http::field::sec_websocket_protocol, text(subprotocol));
        }));
    error_code error;
    stream_.accept(request, error);
    if (!error) read_next();
    return !error;
  }

  void read(std::string_view input) override {
    Pipe& pipe = stream_.next_layer();
    pipe.input = input;
    for (shared_.run(); is_open_ && !pipe.input.empty() && pipe.reader; shared_.run())
      std::exchange(pipe.reader, nullptr)();
    pipe.input = {};
  }
  void write(std::string_view head, std::string_view payload) override {
    const std::array buffers{asio::const_buffer(head.data(), head.size()),
                             asio::const_buffer(payload.data(), payload.size())};
    error_code ignored;
    if (is_open_) stream_.write(buffers, ignored);
  }
  void ping() override {
    error_code ignored;
    if (is_open_) stream_.ping({}, ignored);
  }
  void close(std::uint16_t code) override {
    error_code ignored;
    if (std::exchange(is_open_, false)) stream_.close(websocket::close_reason(code), ignored);
  }
  void set_limit(std::size_t message_bytes) override { stream_.read_message_max(message_bytes); }

 private:
  void read_next() {
    stream_.async_read_some(asio::buffer(shared_.piece),
                            [this](const error_code& error, std::size_t n) { take(error, n); });
  }
  void take(const error_code& error, std::size_t bytes) {
    if (!is_open_) return;
    if (error) {
      is_open_ = false;
      return sink_.on_end(error == websocket::error::closed            ? End::kClosed
                          : error == websocket::error::message_too_big ? End::kTooLarge
                                                                       : End::kBad);
    }
    sink_.on_piece({shared_.piece.data(), bytes}, stream_.got_text(), stream_.is_message_done());
    if (is_open_) read_next();
  }

  Shared& shared_;
  Sink& sink_;
  websocket::stream<Pipe, false> stream_;
  bool is_open_ = true;
};

class BeastCodec final : public Codec {
 public:
  std::unique_ptr<HttpReader> http(HttpReader::Sink& sink, std::uint32_t head_bytes) override {
    return std::make_unique<Reader>(sink, head_bytes);
  }
  std::unique_ptr<WebSocket> accept(const Upgrade& upgrade, std::string& output,
                                    WebSocket::Sink& sink) override {
    auto socket = std::make_unique<Socket>(shared_, output, sink);
    if (socket->accept(upgrade)) return socket;
    return nullptr;
  }

 private:
  Shared shared_;
};

}  // namespace beast_codec

std::unique_ptr<Codec> Codec::create() {
  return std::make_unique<beast_codec::BeastCodec>();
}

}  // namespace sluice::gateway
