// What arrives, and the states of a connection.
#include "dataplane/gateway/http/connection.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint32_t kMostHeadBytes = 16 << 10;
constexpr std::size_t kMostHeaders = 100;
constexpr std::size_t kKeptBytes = 4 << 10;  // of an empty buffer
constexpr std::uint64_t kLingerNs = 2 * kNsPerSecond;

void empty_out(std::string& buffer) {
  buffer.clear();
  if (buffer.capacity() > kKeptBytes) std::string().swap(buffer);
}

}  // namespace

Connection::Connection(ServerState& server, const IpAddress& from, bool is_for_metrics,
                       std::function<void()> wake, std::function<bool()> is_host_responsive)
    : server_(server),
      from_(from),
      is_for_metrics_(is_for_metrics),
      wake_(std::move(wake)),
      is_host_responsive_(std::move(is_host_responsive)),
      timer_(server.pool.clock(), [this] { on_timeout(); }),
      reader_timer_(server.pool.clock(), [this] { drop(Refusal::kSlowReader); }),
      long_call_timer_(server.pool.clock(), [this] { log_running_call(); }),
      active_ns_(server.pool.clock().now_ns()),
      reader_(server.codec.http(*this, kMostHeadBytes)) {
  if (++server_.connections > limits().connections && !server_.strangers.empty())
    server_.strangers.front()->drop(Refusal::kConnections);
  set_unauthenticated(true);
  timer_.after(limits().start_s * kNsPerSecond);
}

Connection::~Connection() {
  if (state_ != State::kOver) --server_.connections;
  state_ = State::kOver;
  set_unauthenticated(false);
  release();
}

void Connection::set_unauthenticated(bool is_unauthenticated) {
  if (is_unauthenticated == unauthenticated_entry_.has_value()) return;
  if (unauthenticated_entry_) {
    server_.strangers.erase(*unauthenticated_entry_);
    return unauthenticated_entry_.reset();
  }
  while (server_.strangers.size() >= limits().strangers)
    server_.strangers.front()->drop(Refusal::kStrangers);
  unauthenticated_entry_ = server_.strangers.insert(server_.strangers.end(), this);
}

// ---- The end.

void Connection::drop(std::optional<Refusal> why) {
  if (state_ == State::kOver) return;
  // One that is closing has had its reason.
  if (why && record_) record_->end(*why, SLUICE_MAYBE_DELIVERED);
  if (why && (state_ != State::kClosing || why == Refusal::kSlowReader)) count(*why);
  state_ = State::kOver;
  --server_.connections;
  set_unauthenticated(false);
  wake_();
}

void Connection::close() {
  if (state_ >= State::kClosing) return;
  state_ = State::kClosing;
  timer_.at(output().empty() ? clock().now_ns() + kLingerNs : kNever);
  wrote();
}

// In this order, because each uses those behind it.
void Connection::release() {
  end_record();
  handler_.reset();
  websocket_.reset();
  request_ = {};
  request_memory_.reset();
  authentication_.reset();
}

void Connection::on_timeout() {
  if (state_ == State::kClosing) return drop(std::nullopt);
  if (state_ == State::kAnswer) return write(":\n\n");
  if (state_ == State::kBody)
    return refuse(Refusal::kSlowBody, "timed out waiting for the rest of the request body");
  if (state_ == State::kUpgraded)
    return websocket_->client().close(
        refused(Refusal::kSlowStart, "no hello frame was received in time"), CloseCode::kPolicy);
  if (is_idle_ && !output().empty()) return timer_.after(idle_ns());
  if (server_.pool.is_draining()) return drop(std::nullopt);
  drop(is_idle_ ? Refusal::kIdle : Refusal::kSlowStart);
}

std::uint64_t Connection::idle_ns() const noexcept {
  return server_.pool.is_draining() ? server_.last_request_ns : limits().idle_s * kNsPerSecond;
}

bool Connection::is_busy() const noexcept {
  return !output().empty() || (state_ < State::kClosing && !is_for_metrics_);
}

void Connection::drain() {
  if (state_ == State::kHead) timer_.at(std::min(timer_.due_ns, active_ns_ + idle_ns()));
  if (state_ == State::kAnswer && handler_) handler_->on_drain();
  if (state_ == State::kUpgraded) websocket_->client().drain();
}

void Connection::service_changed() {
  if (state_ == State::kUpgraded) websocket_->client().service_changed();
  if (state_ == State::kAnswer && handler_ && server_.pool.is_out_of_service())
    handler_->on_drain();
}

void Connection::give_up() {
  Failure failure = refused(Refusal::kClosing, "the gateway has stopped");
  if (state_ >= State::kAnswer) failure.delivered = SLUICE_MAYBE_DELIVERED;
  if (state_ == State::kUpgraded) return websocket_->client().close(failure, CloseCode::kGoingAway);
  if (state_ != State::kHead) fail(failure);
  close();
}

void Connection::on_end(const Failure& failure) {
  keeps_alive_ = false;
  if (state_ != State::kHead && is_answering()) {
    Failure told = failure;
    if (state_ == State::kAnswer) told.delivered = SLUICE_MAYBE_DELIVERED;
    fail(told);
  } else if (state_ < State::kClosing) {
    server_.pool.counters().count(failure);
  }
  close();
}

// ---- Bytes.

bool Connection::wants_input() const noexcept {
  if (has_input_ended_) return false;
  if (state_ != State::kUpgraded) return input_.size() <= kMostHeadBytes;
  // Frames and pings get answers.
  return has_room() || (output_memory_ && !output_memory_->excess());
}

void Connection::take(std::string_view input) {
  const bool is_first = input_.empty();
  if (!is_first) input = input_ += input;
  read(input);
  if (input.empty()) return empty_out(input_);
  if (is_first) {
    input_ = input;
  } else {
    input_.erase(0, input_.size() - input.size());
  }
}

void Connection::take_end() {
  has_input_ended_ = true;
  work();
}

void Connection::read(std::string_view& input) {
  if (state_ == State::kHead && !read_head(input)) return;
  if (state_ == State::kBody && !read_body(input)) return;
  if (state_ == State::kUpgraded && !input.empty()) {
    websocket_->take(input);
    if (!output().empty()) wrote();
  }
  if (state_ >= State::kUpgraded) input = {};
}

bool Connection::has_work() const noexcept {
  return state_ == State::kAnswered ||
         (state_ == State::kClosing && (authentication_.is_bound() || websocket_));
}

void Connection::work() {
  if (state_ == State::kAnswered) next_request();
  if (state_ == State::kPass && authentication_.is_ready()) begin_body();
  if (state_ >= State::kClosing) release();
  if (was_full_ && has_room()) {
    was_full_ = false;
    if (handler_) handler_->on_room();
    if (websocket_) websocket_->client().on_room();
  }
  if (!input_.empty() || state_ == State::kBody) take({});
  if (has_input_ended_ && state_ != State::kAnswered)
    output().empty() ? drop(std::nullopt) : close();
}

void Connection::sent(std::size_t bytes) {
  sent_ += bytes;
  if (sent_ == output_.size()) {
    sent_ = 0;
    empty_out(output_);
    reader_timer_.stop();
    if (state_ == State::kClosing && bytes != 0) timer_.after(kLingerNs);
    if (has_input_ended_) wake_();
  } else {
    if (bytes != 0 || reader_timer_.due_ns == kNever)
      reader_timer_.after(limits().reader_s * kNsPerSecond);
    if (sent_ > output_.size() / 2) output_.erase(0, std::exchange(sent_, 0));
  }
  if (output_memory_) output_memory_->set(output().size());
  if (was_full_ && has_room()) wake_();
}

// ---- Requests.

void Connection::next_request() {
  handler_.reset();
  call_context_.reset();
  if (!keeps_alive_) return close();
  request_.method.clear();
  request_.headers.clear();
  empty_out(request_.body);
  if (request_memory_) request_memory_->set(0);
  head_bytes_ = 0;
  keeps_alive_ = has_origin_ = false;
  stream_ = Stream::kNone;
  state_ = State::kHead;
  is_idle_ = true;
  active_ns_ = clock().now_ns();
  timer_.after(idle_ns());
}

void Connection::on_header(std::string_view name, std::string_view value) {
  if (request_.headers.size() > kMostHeaders) return;
  request_.headers.emplace_back(lower_case(name), value);
}

// These two return whether they have read all that they are for.
bool Connection::read_head(std::string_view& input) {
  if (!has_room()) return false;
  if (head_bytes_ == 0)  // some clients add a line end to a body; it begins no request
    input.remove_prefix(std::min(input.find_first_not_of("\r\n"), input.size()));
  if (input.empty()) return false;
  active_ns_ = clock().now_ns();
  if (std::exchange(is_idle_, false)) timer_.after(limits().start_s * kNsPerSecond);
  const std::size_t before = input.size();
  const HttpReader::Step step = reader_->read_head(input);
  head_bytes_ += before - input.size();
  const std::size_t bytes = head_bytes_ + (step == HttpReader::Step::kMore ? input.size() : 0);
  if (step == HttpReader::Step::kTooLong || bytes > kMostHeadBytes ||
      request_.headers.size() > kMostHeaders) {
    refuse(Refusal::kLongHeaders,
           "a request may have at most 100 headers of 16 KiB in total, including the token");
  } else if (step == HttpReader::Step::kBad) {
    refuse(Refusal::kBadHttp, "this is not a valid HTTP/1.1 request");
  } else if (step == HttpReader::Step::kDone) {
    handle_head();
  }
  return state_ != State::kHead;
}

// Refuses the request if it does not.
bool Connection::check_body_size(std::uint64_t bytes) {
  if (bytes <= std::uint64_t{limits().message_mb} << 20) return true;
  refuse(Refusal::kTooLarge,
         "a request body may have at most " + std::to_string(limits().message_mb) + " MiB");
  return false;
}

// Refuses the request if there is none.
bool Connection::check_connection_limit() {
  if (unauthenticated_entry_ &&
      server_.connections - server_.strangers.size() >= limits().connections) {
    keeps_alive_ = false;
    refuse(Refusal::kConnections, "the gateway has reached its connection limit");
  }
  return state_ == State::kHead;
}

void Connection::begin_body() {
  set_unauthenticated(false);
  state_ = State::kBody;
  const std::shared_ptr<Account>& account = authentication_.account();
  if (!request_memory_ || &request_memory_->account() != account.get()) {
    request_memory_.emplace(account);
    output_memory_.emplace(account);
  }
  follow(context_in_head());
  timer_.after(limits().body_pause_s * kNsPerSecond);
  const auto expect = request_.header("expect");
  if (!expect || !is_http11_ || reader_->is_complete() ||
      !equal_ignoring_case(*expect, "100-continue"))
    return;
  output_ += "HTTP/1.1 100 Continue\r\n\r\n";
  wrote();
}

void Connection::on_body(std::string_view bytes) {
  if (state_ != State::kBody) return;
  const std::size_t size = request_.body.size() + bytes.size();
  if (!check_body_size(size) || !request_memory_) return;
  if (const auto refusal = request_memory_->try_set(size)) return fail(*refusal);
  request_.body += bytes;
  timer_.after(limits().body_pause_s * kNsPerSecond);
}

bool Connection::read_body(std::string_view& input) {
  const HttpReader::Step step = reader_->read_body(input);
  if (state_ != State::kBody) return true;
  if (step == HttpReader::Step::kMore && input.size() <= kMostHeadBytes) return false;
  if (step != HttpReader::Step::kDone) {
    refuse(Refusal::kBadHttp, "the chunks of the body are not valid");
    return true;
  }
  if (!may_start()) return true;
  state_ = State::kAnswer;
  timer_.stop();
  handler_ = route_(*this);
  if (record_) long_call_timer_.after(CallLog::kLongCallNs);
  if (server_.pool.is_draining()) drain();
  return true;
}

// ---- The change to a WebSocket.

void Connection::upgrade() {
  if (const auto wrong = FrameSocket::check(request_, is_http11_ && reader_->is_complete()))
    return fail(*wrong);
  if (server_.pool.is_draining()) return refuse(Refusal::kClosing, "this gateway is stopping");
  if (!check_connection_limit()) return;
  auto websocket =
      std::make_unique<FrameSocket>(server_.services, static_cast<WebSocketTransport&>(*this),
                                    client_address(), is_host_responsive_);
  if (!websocket->accept(server_.codec, request_, output_)) return close();
  release();
  output_memory_.reset();
  reader_.reset();
  set_unauthenticated(true);
  websocket_ = std::move(websocket);
  state_ = State::kUpgraded;
  wrote();
}

void Connection::admit(const std::shared_ptr<Account>& account) {
  set_unauthenticated(false);
  timer_.stop();
  output_memory_.emplace(account);
}

}  // namespace sluice::gateway
