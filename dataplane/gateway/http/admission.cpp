// Who sends a request, by its pass or token, and its trace and record.
#include <utility>

#include "dataplane/gateway/http/connection.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

constexpr std::string_view kScheme = "Bearer ";

std::string_view bearer_in(std::string_view authorization) noexcept {
  return trimmed(authorization.substr(kScheme.size()));
}

}  // namespace

void Connection::check_pass() {
  const SignIn& sign_in = server_.pool.sign_in();
  const std::string_view given = request_.header("authorization").value_or("");
  if (!equal_ignoring_case(given.substr(0, kScheme.size()), kScheme)) {
    return refuse(
        Refusal::kNoPass,
        sign_in.is_on()
            ? "sign in, and send the token, or a pass, in the header 'Authorization: Bearer'"
            : "send a pass in the header 'Authorization: Bearer PASS'");
  }
  if (!has_room_for_member()) return;
  const bool is_bound =
      binding_ && given == authorization_ &&
      (binding_->token() == nullptr || sign_in.holds(*binding_->token(), request_.path));
  if (!is_bound && !bind(given)) return;
  state_ = State::kPass;
  if (binding_->is_ready()) begin_body();
}

// Returns false if the request has been refused, or waits for a key.
bool Connection::bind(std::string_view authorization) {
  AgentPool& pool = server_.pool;
  const std::string_view bearer = bearer_in(authorization);
  binding_.reset();
  std::shared_ptr<const Token> token;
  if (pool.sign_in().takes(bearer)) {
    if (!key_timer_) {
      key_timer_ = std::make_shared<Timer>(clock(), [this] {
        if (state_ == State::kKey) check_pass();
        wake_();
      });
    }
    auto checked = pool.sign_in().check(bearer, request_.path, client_address(), key_timer_);
    token = checked.value_or(nullptr);
    if (!token) {
      set_stranger(true);
      state_ = State::kKey;
      if (!checked) fail(checked.error());
      return false;
    }
  }
  auto binding = pool.bind(bearer, {.from = client_address(), .token = token}, *this);
  if (!binding || !(*binding)->is_ready()) set_stranger(true);
  if (!binding) {
    if (token)
      pool.record_refusal(*token, new_record({.onward = context_in_head()}), binding.error());
    fail(binding.error());
    return false;
  }
  binding_ = std::move(*binding);
  authorization_ = authorization;
  request_memory_.emplace(binding_->account());
  output_memory_.emplace(binding_->account());
  return true;
}

// Why the token that the head had can begin nothing now.
std::optional<Failure> Connection::lapse_of_token() {
  const Token* token = binding_->token();
  if (token == nullptr) return std::nullopt;
  if (clock().epoch_ns() >= token->ends_s() * kNsPerSecond) return token_has_ended(*token);
  return server_.pool.sign_in().lapse_of(bearer_in(authorization_), *token);
}

void Connection::review() {
  if (state_ == State::kUpgraded) return websocket_->client().review();
  if (state_ != State::kAnswer || !handler_ || binding_->token() == nullptr) return;
  if (lapse_of_token()) return handler_->on_drain();
  token_timer_.after(binding_->token()->ends_s() * kNsPerSecond - clock().epoch_ns());
}

// Two such headers are no context: nobody knows which is meant.
std::optional<TraceContext> Connection::context_in_head() const {
  const auto text = request_.header("traceparent");
  return text && request_.count("traceparent") == 1 ? parse_traceparent(*text) : std::nullopt;
}

void Connection::follow(const std::optional<TraceContext>& of_caller) {
  // Only a POST is a call, and nothing may name a span that is never exported.
  const CallTrace trace = request_.method == "POST" ? server_.pool.spans().follow(of_caller)
                                                    : CallTrace{.onward = of_caller};
  context_ = trace.onward;
  if (record_) {
    record_->trace = trace;
  } else if (server_.pool.needs_record(*binding_, trace)) {
    record_ = new_record(trace);
  }
}

CallRecord Connection::new_record(const CallTrace& trace) {
  CallRecord call{.began_ns = clock().now_ns(), .from = client_address(), .trace = trace};
  call.is_call = request_.method == "POST";
  const std::string_view path = request_.path;
  const bool has_address = is_to_one_agent(path) || path.starts_with("/all/");
  auto address = has_address ? address_of(path) : Address{std::string(path.substr(1))};
  call.to = for_record(address ? address->to : request_.path);
  return call;
}

void Connection::end_record() {
  if (!record_) return;
  record_->in_bytes = request_.body.size();
  server_.pool.record(*binding_, *std::move(record_));
  record_.reset();
}

}  // namespace sluice::gateway
