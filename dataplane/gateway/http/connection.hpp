// One connection of a client, behind TLS: its requests one after the other, or its WebSocket. It
// enforces the limits on time and size, and reads no body before the pass is good. It has no
// socket: give it what arrives, send its output, and call work() after it has woken you. One
// thread.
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

// Whether a header Host names the gateway at this URL.
bool is_host_of(std::string_view url, std::string_view host) noexcept;

class Connection final : private Exchange,
                         private Authentication::Listener,
                         private HttpReader::Sink,
                         private WebSocketTransport {
 public:
  // `wake` must not call anything here.
  Connection(ServerState& server, const IpAddress& from, bool is_for_metrics,
             std::function<void()> wake);
  virtual ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  bool wants_input() const noexcept;
  void take(std::string_view input);
  // The client sends no more. That cancels its calls, but it still gets what has been answered.
  void take_end();
  bool has_input_ended() const noexcept { return has_input_ended_; }
  void work();
  // Whether take() or work() have left something for work(), apart from sending.
  bool has_work() const noexcept;
  std::string_view output() const noexcept { return std::string_view(output_).substr(sent_); }
  // Call this after each attempt to send, also if nothing has left.
  void sent(std::size_t bytes);
  // The output has its end. Go on reading until is_over(): closing a socket with unread bytes would
  // take the response from the client.
  bool is_closing() const noexcept { return state_ == State::kClosing; }
  bool is_over() const noexcept { return state_ == State::kOver; }
  // Whether closing the socket now would make a cut response look whole, as in HTTP/1.0. Reset it.
  bool needs_reset() const noexcept {
    return ends_by_closing_ && (!has_ended_stream_ || !output().empty());
  }
  // Ends it without a word.
  void drop(std::optional<Refusal> why);
  // Whether a client would lose something if the gateway ended now.
  bool is_busy() const noexcept;
  // The port is closed. A request that is on its way is still served, as the last one.
  void drain();
  // Call this when AgentPool::is_out_of_service() has changed.
  void service_changed();
  // The time for draining is over.
  void give_up();
  // Applies changed sign-in settings to the open calls; see SignIn::review.
  void review();

 private:
  enum class State : std::uint8_t {
    kHead,
    kPass,  // or token is being checked
    kBody,
    kAnswer,  // a route has the request
    kAnswered,
    kUpgraded,  // to a WebSocket
    kClosing,
    kOver,
  };
  enum class Stream : std::uint8_t { kNone, kChunks, kEvents };

  // Exchange (response.cpp)
  const HttpRequest& request() const override { return request_; }
  FleetCaller& caller() override;
  Clock& clock() override { return server_.pool.clock(); }
  IpAddress client_address() const override;
  std::string_view url() const override { return server_.settings.url; }
  CallRecord* record() override { return record_ ? &*record_ : nullptr; }
  std::optional<TraceContext> context() const override { return context_; }
  void follow(const std::optional<TraceContext>& of_caller) override;  // admission.cpp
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
  bool has_room() const override;  // also of Transport
  // Authentication::Listener
  void on_admitted() override { wake_(); }
  void on_rejected(const Failure& failure) override;
  void on_access_changed() override;
  CallRecord attempt() override { return new_record({.onward = context_in_head()}); }
  void on_end(const Failure& failure) override;
  // HttpReader::Sink
  void on_request(std::string_view method, std::string_view target, bool is_http11) override;
  void on_header(std::string_view name, std::string_view value) override;
  void on_body(std::string_view bytes) override;
  // Transport
  bool is_upgraded() const override { return state_ == State::kUpgraded; }
  void wrote() override;
  void admit(const std::shared_ptr<Account>& account) override;
  void close() override;

  // connection.cpp
  const config::GatewayLimits& limits() const noexcept { return server_.settings.limits; }
  void read(std::string_view& input);
  bool read_head(std::string_view& input);
  bool read_body(std::string_view& input);
  bool check_body_size(std::uint64_t bytes);
  void begin_body();
  void upgrade();
  bool check_connection_limit();
  void set_unauthenticated(bool is_unauthenticated);
  void next_request();
  void on_timeout();
  std::uint64_t idle_ns() const noexcept;
  void release();

  // admission.cpp
  void check_pass();
  bool may_start();
  std::optional<AccessTarget> target() const;
  std::string challenge_after(const Failure& failure) const;
  std::optional<TraceContext> context_in_head() const;
  CallRecord new_record(const CallTrace& trace);
  void log_running_call();
  void end_record();

  // head.cpp
  void handle_head();
  bool answer_without_route();
  void answer_other_path();

  // response.cpp
  bool is_answering() const noexcept { return state_ <= State::kAnswer; }
  void refuse(Refusal refusal, std::string detail) { fail(refused(refusal, std::move(detail))); }
  void write_head(unsigned status, std::string_view type, Headers headers);
  void write_whole(unsigned status, std::string_view type, std::string_view body, Headers headers);
  void write_chunk(std::string_view bytes);
  bool has_memory_for(std::size_t bytes);
  void finish();

  ServerState& server_;
  const IpAddress from_;
  const bool is_for_metrics_;
  std::function<void()> wake_;
  State state_ = State::kHead;
  Timer timer_;  // for what the state waits for
  Timer reader_timer_;
  Timer long_call_timer_;
  std::optional<std::list<Connection*>::iterator> unauthenticated_entry_;
  std::string input_;  // that could not be read yet
  std::string output_;
  std::size_t sent_ = 0;
  bool was_full_ = false;
  bool has_input_ended_ = false;
  bool is_idle_ = false;     // between two requests
  std::uint64_t active_ns_;  // of the last bytes of a head, or of the last response

  Authentication authentication_{server_.services, *this};
  std::optional<CallRecord> record_;
  std::optional<TraceContext> context_;
  std::optional<MemoryCharge> output_memory_;
  std::optional<MemoryCharge> request_memory_;

  std::unique_ptr<HttpReader> reader_;
  std::size_t head_bytes_ = 0;
  HttpRequest request_;
  std::optional<std::string> target_host_;  // if the target is a whole URL
  bool is_http11_ = true;
  bool keeps_alive_ = false;
  bool has_origin_ = false;  // an allowed one
  Stream stream_ = Stream::kNone;
  bool ends_by_closing_ = false;
  bool has_ended_stream_ = false;  // of that kind
  Route route_ = nullptr;
  std::unique_ptr<Handler> handler_;

  std::unique_ptr<FrameSocket> websocket_;
};

}  // namespace sluice::gateway
