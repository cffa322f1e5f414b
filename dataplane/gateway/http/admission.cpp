// Who sends a request, by its pass or token, and its trace and record.
#include <tuple>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/http/connection.hpp"
#include "dataplane/gateway/http/context_headers.hpp"
#include "dataplane/gateway/http/failures.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

constexpr std::string_view kScheme = "Bearer ";

std::string_view bearer_in(std::string_view authorization) noexcept {
  return trimmed(authorization.substr(kScheme.size()));
}

}  // namespace

void Connection::check_pass() {
  const SignIn& sign_in = server_.services.sign_in;
  const std::string_view given = request_.header("authorization").value_or("");
  if (!equal_ignoring_case(given.substr(0, kScheme.size()), kScheme)) {
    return refuse(
        Refusal::kNoPass,
        sign_in.is_on()
            ? "sign in, and send the token, or a pass, in the header 'Authorization: Bearer'"
            : "send a pass in the header 'Authorization: Bearer PASS'");
  }
  if (!check_connection_limit()) return;
  state_ = State::kPass;
  const std::string_view bearer = bearer_in(given);
  if (!authentication_.covers(bearer, request_.path))
    authentication_.present(bearer, request_.path, {.from = client_address()});
  if (state_ == State::kPass) authentication_.is_ready() ? begin_body() : set_unauthenticated(true);
}

void Connection::on_rejected(const Failure& failure) {
  if (state_ != State::kPass) return;
  set_unauthenticated(true);
  fail(failure);
}

// A body can take hours to arrive. This rejects the request if its access has ended meanwhile.
bool Connection::may_start() {
  authentication_.review();
  if (const Failure* access_error = authentication_.access_error()) {
    fail(*access_error);
  } else if (authentication_.has_changed_rights() && authentication_.denial_of(target())) {
    fail(rights_have_changed());
  } else if (const auto refusal = state_ == State::kBody ? read_call_context({}) : std::nullopt) {
    fail(*refusal);
  }
  return state_ == State::kBody;
}

std::optional<Failure> Connection::read_call_context(std::optional<std::string_view> baggage) {
  auto given = context_in(request_, server_.settings.metadata_headers, baggage);
  if (!given) return std::move(given.error());
  auto context = authentication_.agent().context_for(*given);
  if (!context) return std::move(context.error());
  call_context_ =
      context->is_empty() ? nullptr : std::make_unique<CheckedContext>(*std::move(context));
  return std::nullopt;
}

// may_start() has accepted the headers, and imported entries are dropped rather than rejected.
void Connection::prefer_baggage(std::string_view baggage) {
  std::ignore = read_call_context(baggage);
}

void Connection::review() {
  if (state_ == State::kUpgraded) return websocket_->client().review();
  if (state_ == State::kBody || state_ == State::kAnswer) authentication_.review();
}

void Connection::on_access_changed() {
  if (state_ != State::kAnswer || !handler_) return;
  const std::optional<AccessTarget> called = target();
  // A subscription never finishes by itself, and the one at /mcp watches lists for the old rights.
  if (authentication_.access_error() != nullptr ||
      (!called && authentication_.has_changed_rights()))
    handler_->on_drain();
  auto denial = authentication_.denial_of(called);
  if (!denial) return;
  if (called) {
    // Clients repeat a request after a 401 or 503, but this call may already have run.
    denial = refused(Refusal::kDenied, std::move(denial->detail));
    denial->delivered = SLUICE_MAYBE_DELIVERED;
  }
  fail(*denial);
}

std::optional<AccessTarget> Connection::target() const {
  if (auto address = address_of(request_.path); address && request_.method == "POST")
    return AccessTarget{std::move(address->to)};
  return handler_ ? handler_->target() : std::nullopt;
}

// Returns the value of WWW-Authenticate, which is empty if another credential would not help.
std::string Connection::challenge_after(const Failure& failure) const {
  const config::Gateway& settings = server_.settings;
  if (status_of(failure) == 401)
    return challenge_for(settings, request_, failure, settings.sign_in.scopes);
  const Token* token = authentication_.token();
  if (token == nullptr || failure.refusal != Refusal::kDenied ||
      failure.delivered != SLUICE_NOT_DELIVERED || !user_named_in(request_).empty())
    return {};
  const std::string_view path = without_last_slash(request_.path);
  const auto wanted = path.starts_with("/mcp/")
                          ? AccessTarget{std::string("@").append(path.substr(1)), true}
                          : target();
  const auto scopes = server_.services.sign_in.scopes_for(*token, wanted);
  return scopes.empty() ? "" : challenge_for(settings, request_, failure, scopes);
}

// Two such headers are no context: nobody knows which is meant.
std::optional<TraceContext> Connection::context_in_head() const {
  const auto text = request_.header("traceparent");
  if (!text || request_.count("traceparent") != 1) return std::nullopt;
  std::string state;
  for (const auto& [name, value] : request_.headers)
    if (name == "tracestate") state.append(value).append(",");
  return parse_traceparent(*text, state);
}

void Connection::follow(const std::optional<TraceContext>& of_caller) {
  // Only a POST is a call, and nothing may name a span that is never exported.
  const CallTrace trace = request_.method == "POST" ? server_.services.calls.spans.follow(of_caller)
                                                    : CallTrace{.onward = of_caller};
  context_ = trace.onward;
  const bool has_user = authentication_.is_user() || !user_named_in(request_).empty();
  if (record_) {
    record_->trace = trace;
  } else if (server_.services.calls.needs_record(has_user, trace)) {
    record_ = new_record(trace);
  }
}

CallRecord Connection::new_record(const CallTrace& trace) {
  CallRecord call{.began_ns = clock().now_ns(), .from = client_address(), .trace = trace};
  call.is_call = request_.method == "POST";
  call.for_user = for_record(user_named_in(request_));
  const std::string_view path = request_.path;
  const bool has_address = is_to_one_agent(path) || path.starts_with("/all/");
  auto address = has_address ? address_of(path) : CallAddress{std::string(path.substr(1))};
  call.to = for_record(address ? address->to : request_.path);
  return call;
}

void Connection::log_running_call() {
  if (state_ != State::kAnswer || !record_) return;
  record_->in_bytes = request_.body.size();
  server_.services.calls.add_running(authentication_.principal(), *record_);
}

void Connection::end_record() {
  if (!record_) return;
  record_->in_bytes = request_.body.size();
  server_.services.calls.add_finished(authentication_.principal(), *std::move(record_));
  record_.reset();
}

}  // namespace sluice::gateway
