// The routes of durable jobs. Each request becomes one operation of the jobs protocol.
#include <algorithm>
#include <array>
#include <set>
#include <span>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/job_result.hpp"
#include "dataplane/gateway/http/routes.hpp"
#include "sdk/core/jobs/client.hpp"
#include "sluice/agent/conversation.hpp"

namespace sluice::gateway {
namespace job_routes {
namespace {

using Header = std::pair<std::string_view, std::string_view>;
using Parsed = std::expected<job_client::Request, Failure>;

constexpr std::string_view kJson = "application/json";
constexpr Header kNoStore{"Cache-Control", "no-store"};

std::unexpected<Failure> rejection(std::string text, Refusal refusal = Refusal::kInvalid) {
  return std::unexpected(refused(refusal, std::move(text)));
}

std::string time_json(std::uint64_t ms) {
  return ms == 0 ? "null" : job_client::seconds_text(ms);
}

std::string error_json(const std::optional<agentlib::Failure>& error) {
  return error ? to_json(failure_from(agentlib::Failure(*error))) : "null";
}

std::string status_json(const job_client::JobStatus& status, bool has_history) {
  auto json = JsonWriter::object();
  json.member("id", status.id).member("state", status.state).member("to", status.to);
  json.member("attempt", status.attempt).raw("due", time_json(status.due_ms));
  json.raw("ends", time_json(status.ends_ms)).raw("error", error_json(status.error));
  if (!status.warning.empty()) json.member("warning", status.warning);
  if (!status.key.empty()) json.member("key", status.key);
  if (!status.user.empty()) json.member("user", status.user);
  if (status.size) json.member("size", *status.size);
  if (status.submitted_ms != 0) json.raw("submitted", time_json(status.submitted_ms));
  if (!status.obstacle.empty()) json.member("obstacle", status.obstacle);
  if (!has_history) return json.take();
  json.key("history").begin_array();
  for (const job_client::AttemptStatus& attempt : status.history) {
    json.begin_object().member("attempt", attempt.number).member("worker", attempt.worker);
    json.raw("started", time_json(attempt.started_ms)).raw("ended", time_json(attempt.ended_ms));
    json.raw("error", error_json(attempt.error)).end_object();
  }
  return json.end_array().take();
}

class JobCall final : public Handler {
 public:
  JobCall(Exchange& exchange, const job_client::Request& request)
      : exchange_(exchange),
        op_(request.op),
        operation_(request, exchange.clock().now_ns()),
        pause_(exchange.clock(), [this] { send(); }) {}

  void send() {
    pause_.stop();
    call_.reset();
    const auto next = operation_.next_call(exchange_.clock().now_ns());
    auto call = exchange_.caller().ask(
        {.to = job_client::kDaemon,
         .payload = next.payload,
         .timeout_ms = next.timeout_ms,
         .conversation = 0,
         .joined = true,
         .borrows = true,
         .wait_ms = next.wait_ms,
         .context = exchange_.context(),
         .call_context = op_ == "submit" ? exchange_.call_context() : nullptr},
        [this](const auto& part) { part ? take(*part) : take(part.error()); });
    if (!call) return take(call.error());
    call_ = std::move(*call);
  }
  void on_room() override {
    if (result_) result_->on_room();
  }
  // A client that waits for a result gets the status now, and asks another gateway.
  void on_drain() override {
    if (op_ != "result" || result_) return;
    operation_.expire(exchange_.clock().now_ns());
    send();
  }

 private:
  void take(const Failure& failure) {
    if (failure.refusal && failure.refusal != Refusal::kNoRouter && !has_resent_)
      return exchange_.fail(failure);
    auto pause_ns = operation_.after_failure({.reason = failure.reason,
                                              .delivered = failure.delivered,
                                              .code = failure.code,
                                              .text = failure.detail},
                                             exchange_.clock().now_ns());
    has_resent_ = true;
    if (pause_ns) return pause_.after(*pause_ns);
    Failure last = failure_from(std::move(pause_ns.error()));
    last.refusal = failure.refusal;
    exchange_.fail(last);
  }

  void take(const Part& part) {
    auto reply = job_client::Reply::read(part.data, part.caller);
    if (!reply) return exchange_.fail(failure_from(std::move(reply.error())));
    if (!operation_.ends_with(*reply, exchange_.clock().now_ns())) return pause_.after(0);
    if (op_ == "list") return write_page(*reply);
    const auto status =
        job_client::JobStatus::of(reply->fields, op_ == "status" ? reply->bytes : "");
    if (CallRecord* record = exchange_.record()) record->job = for_record(status.id);
    if (op_ == "payload")
      return exchange_.respond(200, stored_content_type(exchange_.request(), reply->bytes),
                               reply->bytes, std::array{kNoStore});
    if (op_ == "result" && !status.is_open())
      return write_result(status, reply->bytes, reply->fields["chunks"]);
    const bool is_accepted = op_ == "result" || op_ == "submit";
    const std::string location =
        std::string(exchange_.url()) + "/jobs/" + percent_encoded(status.id);
    const std::array headers{kNoStore, Header{"Location", location}};
    exchange_.respond(is_accepted ? 202 : 200, kJson, status_json(status, op_ == "status") + '\n',
                      Headers(headers).first(is_accepted ? 2 : 1));
  }

  void write_page(const job_client::Reply& reply) {
    auto page = job_client::JobPage::of(reply);
    if (!page) return exchange_.fail(failure_from(std::move(page.error())));
    auto json = JsonWriter::object();
    json.key("jobs").begin_array();
    for (const job_client::JobStatus& job : page->jobs)
      json.raw(status_json(job, false));
    json.end_array().key("next");
    page->next.empty() ? json.null() : json.value(page->next);
    exchange_.respond(200, kJson, json.take() + '\n', std::array{kNoStore});
  }

  void write_result(const job_client::JobStatus& status, std::string_view bytes,
                    std::string_view chunks) {
    if (auto failure = status.why_no_result())
      return exchange_.fail(failure_from(*std::move(failure)));
    result_ = write_job_result(exchange_, status.from, bytes, chunks);
  }

  Exchange& exchange_;
  const std::string op_;
  bool has_resent_ = false;
  job_client::Operation operation_;
  Timer pause_;
  std::unique_ptr<Handler> result_;
  std::unique_ptr<CallHandle> call_;  // borrows the operation's payload
};

constexpr std::array kDaemonOptions{"key",      "delay",    "attempts", "attempt_timeout",
                                    "lifetime", "priority", "type"};
constexpr std::array kGatewayOptions{"mode", "conversation", "timeout", "wait", "A2A-Version"};
constexpr std::array kListOptions{"state", "to", "after", "limit"};

// A mistyped delay or key must not yield a job that runs at once, or twice.
std::optional<std::string> wrong_parameter(std::string_view query,
                                           std::span<const char* const> options) {
  for (std::set<std::string_view> seen; !query.empty();) {
    std::string_view pair = cut(query, '&');
    if (pair.empty()) continue;
    const std::string_view name = cut(pair, '=');
    const bool is_known =
        std::ranges::count(options, name) + std::ranges::count(kGatewayOptions, name) != 0;
    if (!is_known || !seen.insert(name).second) return percent_encoded(name.substr(0, 40));
  }
  return std::nullopt;
}

// The daemon checks the values.
Parsed read_submission(const HttpRequest& request) {
  auto address = address_of(request.path);
  if (!address) return std::unexpected(std::move(address.error()));
  if (address->member) return rejection("a job cannot name a replica of a capability; use /agent/");
  if (request.body.size() > jobs::kMaxPayloadBytes)
    return rejection("the payload of a job can have at most 15 MiB", Refusal::kTooLarge);
  if (const auto name = wrong_parameter(request.query, kDaemonOptions))
    return rejection("the parameter '" + *name + "' is repeated, or is not an option of jobs");
  jobs::Fields fields{{"to", address->to}};
  if (const std::uint16_t type = a2a_version_of(request)) fields["type"] = std::to_string(type);
  for (const char* name : kDaemonOptions)
    if (auto value = request.parameter(name)) fields[name] = *std::move(value);
  if (const auto text = request.parameter("conversation"))
    fields["conversation"] = std::to_string(agent::conversation_key(*text));
  if (request.count("idempotency-key") + fields.count("key") > 1)
    return rejection("a job has one key: send one header Idempotency-Key, or the parameter 'key'");
  if (auto key = request.header("idempotency-key")) {
    // Clients send this header both with and without quotes.
    const bool is_quoted = key->size() >= 2 && key->starts_with('"') && key->ends_with('"');
    fields["key"] = is_quoted ? key->substr(1, key->size() - 2) : *key;
  }
  return job_client::Request{.op = "submit", .fields = std::move(fields), .bytes = request.body};
}

Parsed read_list(const HttpRequest& request) {
  if (request.method != "GET" && request.method != "HEAD")
    return rejection("use GET for this path", Refusal::kMethod);
  if (const auto name = wrong_parameter(request.query, kListOptions))
    return rejection("the parameter '" + *name + "' is repeated, or is not an option of this list");
  job_client::Request list{.op = "list"};
  for (const char* name : kListOptions)
    if (auto value = request.parameter(name)) list.fields[name] = *std::move(value);
  return list;
}

Parsed read_operation(const HttpRequest& request) {
  if (request.path == kJobListPath) return read_list(request);
  std::string_view op = without_last_slash(std::string_view(request.path).substr(kJobsPath.size()));
  const auto id = parse_id(cut(op, '/'));
  if (!id ||
      !(op.empty() || op == "result" || op == "payload" || op == "cancel" || op == "retry")) {
    return rejection(
        "the paths of jobs are /jobs, /jobs/ID, /jobs/ID/result, /jobs/ID/payload, "
        "/jobs/ID/cancel and /jobs/ID/retry, where ID is a UUID",
        Refusal::kNotFound);
  }
  const std::string method(method_for(request.path));
  if (method != (request.method == "HEAD" ? "GET" : request.method))
    return rejection("use " + method + " for this path", Refusal::kMethod);
  return job_client::Request{.op = op.empty() ? "status" : op, .fields = {{"id", to_string(*id)}}};
}

Parsed read_request(Exchange& exchange) {
  const HttpRequest& request = exchange.request();
  if (exchange.caller().is_user())
    return rejection(
        "signed-in users cannot use jobs; let a service submit the job with its own pass",
        Refusal::kDenied);
  auto parsed = is_to_one_agent(request.path) ? read_submission(request) : read_operation(request);
  if (!parsed) return parsed;
  if (!read_seconds(request, "timeout", parsed->timeout_ms) ||
      !read_seconds(request, "wait", parsed->wait_ms))
    return rejection("'timeout' and 'wait' must be numbers of seconds, such as 30 or 0.5");
  if (parsed->op == "result") parsed->timeout_ms = std::max(parsed->timeout_ms, 1U);
  if (auto refusal = exchange.charge(parsed->bytes.size()))
    return std::unexpected(*std::move(refusal));
  return parsed;
}

}  // namespace
}  // namespace job_routes

std::unique_ptr<Handler> serve_job(Exchange& exchange) {
  if (CallRecord* record = exchange.record()) record->is_call = true;  // A GET can read a result.
  const auto request = job_routes::read_request(exchange);
  if (!request) {
    exchange.fail(request.error());
    return nullptr;
  }
  auto handler = std::make_unique<job_routes::JobCall>(exchange, *request);
  handler->send();
  return handler;
}

}  // namespace sluice::gateway
