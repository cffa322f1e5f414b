// Serves one client connection, after TLS: a sequence of HTTP requests, or a WebSocket. It enforces
// the limits on time and size, and reads no body before the credential is verified. It has no
// socket: give it the received bytes, send its output, and call work() after it has called `wake`.
// Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/codec/codec.hpp"
#include "dataplane/gateway/http/exchange.hpp"
#include "dataplane/gateway/http/server_state.hpp"
#include "dataplane/gateway/websocket/frame_socket.hpp"

namespace sluice::gateway {

// Returns whether a Host header names the gateway at this URL. Ports are ignored.
bool is_host_of(std::string_view url, std::string_view host) noexcept;

class Connection final : private Exchange,
                         private Authentication::Listener,
                         private HttpReader::Sink,
                         private WebSocketTransport {
 public:
  // With `is_for_metrics`, it serves only /metrics and /healthz. `wake` must not call any function
  // of the connection. `is_host_responsive` implements that function of FrameSink.
  Connection(ServerState& server, const IpAddress& from, bool is_for_metrics,
             std::function<void()> wake, std::function<bool()> is_host_responsive);
  virtual ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Returns false after the input has ended, and while too much input or output is buffered.
  bool wants_input() const noexcept;
  void take(std::string_view input);
  // Reports the end of the input. That cancels the client's calls, but pending output is still
  // sent.
  void take_end();
  bool has_input_ended() const noexcept { return has_input_ended_; }
  // Does the work that callbacks have deferred, such as starting the next request, parsing buffered
  // input, and resuming a paused response.
  void work();
  // Returns whether work() must be called again. Pending output does not count.
  bool has_work() const noexcept;
  std::string_view output() const noexcept { return std::string_view(output_).substr(sent_); }
  // Removes the sent bytes from output(). Call this after each attempt to send, even with 0.
  void sent(std::size_t bytes);
  // Returns whether the output is complete. Keep reading until is_over(), because closing a socket
  // with unread bytes could make the client lose the response.
  bool is_closing() const noexcept { return state_ == State::kClosing; }
  // Returns whether the socket should now be closed, and this object destroyed.
  bool is_over() const noexcept { return state_ == State::kOver; }
  // Returns whether the socket must be reset instead of closed, because an HTTP/1.0 client would
  // mistake the truncated response for a complete one.
  bool needs_reset() const noexcept {
    return ends_by_closing_ && (!has_ended_stream_ || !output().empty());
  }
  // Ends the connection without a response, and counts `why` as a refusal.
  void drop(std::optional<Refusal> why);
  // Returns whether the client could lose a request or response if the gateway exited now.
  bool is_busy() const noexcept;
  // Call this when the listening port has closed. A request that is already on its way is still
  // served, as the last one.
  void drain();
  // Call this when AgentPool::is_out_of_service() has changed.
  void service_changed();
  // Fails any open request and closes, because the time for draining has run out.
  void give_up();
  // Applies changed sign-in settings to the open calls; see SignIn::review.
  void review();

 private:
  enum class State : std::uint8_t {
    kHead,  // The connection waits for the head of a request.
    kPass,  // The pass or token is being verified.
    kBody,
    kAnswer,    // A route is handling the request.
    kAnswered,  // The response is complete, and work() prepares for the next request.
    kUpgraded,  // The connection is a WebSocket.
    kClosing,
    kOver,
  };
  // Says how the current response is streamed: not at all, in chunks, or as server-sent events.
  enum class Stream : std::uint8_t { kNone, kChunks, kEvents };

  // These functions implement Exchange (response.cpp).
  const HttpRequest& request() const override { return request_; }
  FleetCaller& caller() override;
  Clock& clock() override { return server_.pool.clock(); }
  IpAddress client_address() const override;
  std::string_view url() const override { return server_.settings.url; }
  CallRecord* record() override { return record_ ? &*record_ : nullptr; }
  std::optional<TraceContext> context() const override { return context_; }
  const CheckedContext* call_context() const override { return call_context_.get(); }
  // These two functions are defined in admission.cpp.
  void follow(const std::optional<TraceContext>& of_caller) override;
  void prefer_baggage(std::string_view baggage) override;
  void respond(unsigned status, std::string_view type, std::string_view body,
               Headers headers) override;
  void fail(const Failure& failure) override;
  void count(Refusal refusal) override;
  std::optional<Failure> charge(std::size_t bytes) override;
  void begin(std::string_view type, Headers headers) override;
  void write(std::string_view bytes) override;
  void begin_events(Headers headers) override;
  void event(std::string_view name, std::string_view data, std::string_view id) override;
  void end() override;
  bool has_room() const override;  // This function also implements WebSocketTransport.
  // These functions implement Authentication::Listener.
  void on_admitted() override { wake_(); }
  void on_rejected(const Failure& failure) override;
  void on_access_changed() override;
  CallRecord attempt() override { return new_record({.onward = context_in_head()}); }
  void on_end(const Failure& failure) override;
  // These functions implement HttpReader::Sink.
  void on_request(std::string_view method, std::string_view target, bool is_http11) override;
  void on_header(std::string_view name, std::string_view value) override;
  void on_body(std::string_view bytes) override;
  // These functions implement WebSocketTransport.
  bool is_upgraded() const override { return state_ == State::kUpgraded; }
  void wrote() override;
  void admit(const std::shared_ptr<Account>& account) override;
  void close() override;

  // The following functions are defined in connection.cpp.

  const config::GatewayLimits& limits() const noexcept { return server_.settings.limits; }
  // Parses as much input as the state allows, and removes it from `input`.
  void read(std::string_view& input);
  // These two functions return false while they cannot finish, for example for lack of input.
  bool read_head(std::string_view& input);
  bool read_body(std::string_view& input);
  // Checks the size limit. If the body is too large, it refuses the request and returns false.
  bool check_body_size(std::uint64_t bytes);
  void begin_body();
  void upgrade();
  // Checks the limit on authenticated connections. At the limit, it refuses the request and returns
  // false.
  bool check_connection_limit();
  // Adds the connection to the server's list of unauthenticated ones, or removes it. If the list is
  // full, its oldest connection is dropped.
  void set_unauthenticated(bool is_unauthenticated);
  void next_request();
  // Handles the timeout of the current state, or sends a keep-alive comment in an event stream.
  void on_timeout();
  // Returns how long the connection may wait for its next request.
  std::uint64_t idle_ns() const noexcept;
  // Logs the open call, and destroys the handler, the WebSocket and the binding to the agent.
  void release();

  // The following functions are defined in admission.cpp.

  // Starts verifying the pass or token in the Authorization header.
  void check_pass();
  // Rejects the request and returns false if its access has ended while the body was arriving, or
  // if its metadata or user is not acceptable.
  bool may_start();
  // Sets `call_context_` from the headers, or returns why they are not acceptable.
  std::optional<Failure> read_call_context(std::optional<std::string_view> baggage);
  // Returns what the request calls, or nullopt if it has no single destination.
  std::optional<AccessTarget> target() const;
  // Returns the value of WWW-Authenticate, which is empty if another credential would not help.
  std::string challenge_after(const Failure& failure) const;
  std::optional<TraceContext> context_in_head() const;
  CallRecord new_record(const CallTrace& trace);
  void log_running_call();
  // Writes the request's audit line and span, if it has a record.
  void end_record();

  // The following functions are defined in head.cpp.

  // Validates a complete head. It then answers, upgrades, or chooses a route and authenticates.
  void handle_head();
  // Answers health checks, metrics and CORS preflights, and rejects a wrong host or origin. Returns
  // whether it has responded.
  bool answer_without_route();
  // Answers a path that has no route, with the OAuth metadata or 404.
  void answer_other_path();

  // The following functions are defined in response.cpp.

  // Returns whether a response can still be written.
  bool is_answering() const noexcept { return state_ <= State::kAnswer; }
  void refuse(Refusal refusal, std::string detail) { fail(refused(refusal, std::move(detail))); }
  // Writes the status line and the headers, but neither the length nor the final empty line.
  void write_head(unsigned status, std::string_view type, Headers headers);
  void write_content(std::string_view bytes);
  void write_whole(unsigned status, std::string_view type, std::string_view body, Headers headers);
  void write_chunk(std::string_view bytes);
  // Fails the response and returns false if buffering a large output would exceed a memory limit.
  bool has_memory_for(std::size_t bytes);
  // Marks the response as complete, and logs the call.
  void finish();

  ServerState& server_;
  const IpAddress from_;
  const bool is_for_metrics_;
  std::function<void()> wake_;
  std::function<bool()> is_host_responsive_;
  State state_ = State::kHead;
  Timer timer_;            // This timer runs on_timeout().
  Timer reader_timer_;     // This timer drops a client that does not read its output.
  Timer long_call_timer_;  // This timer runs log_running_call().
  // While the connection is unauthenticated, this is its position in the server's list.
  std::optional<std::list<Connection*>::iterator> unauthenticated_entry_;
  std::string input_;  // These bytes could not be parsed yet.
  std::string output_;
  std::size_t sent_ = 0;   // This many bytes of `output_` have been sent.
  bool was_full_ = false;  // has_room() was false, so the handler or WebSocket needs on_room().
  bool has_input_ended_ = false;
  bool is_idle_ = false;  // The connection is between two requests.
  // Bytes of a head last arrived, or a response last ended, at this time.
  std::uint64_t active_ns_;

  Authentication authentication_{server_.services, *this};
  std::optional<CallRecord> record_;
  std::optional<TraceContext> context_;
  std::unique_ptr<const CheckedContext> call_context_;
  std::optional<MemoryCharge> output_memory_;
  std::optional<MemoryCharge> request_memory_;

  std::unique_ptr<HttpReader> reader_;
  std::size_t head_bytes_ = 0;
  HttpRequest request_;
  // This is set if the request target is an absolute URL, and replaces the Host header.
  std::optional<std::string> target_host_;
  bool is_http11_ = true;
  bool keeps_alive_ = false;
  // The request has an allowed Origin, so the response gets CORS headers.
  bool has_origin_ = false;
  Stream stream_ = Stream::kNone;
  bool ends_by_closing_ = false;  // The response is an HTTP/1.0 stream, which only closing can end.
  bool has_ended_stream_ = false;  // That stream has been written completely.
  Route route_ = nullptr;
  std::unique_ptr<Handler> handler_;

  std::unique_ptr<FrameSocket> websocket_;
};

}  // namespace sluice::gateway
