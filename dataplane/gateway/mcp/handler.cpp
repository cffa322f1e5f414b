#include "dataplane/gateway/mcp/handler.hpp"

#include <algorithm>

#include "sluice/base/random.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway::mcp {

std::string legacy_call_key(const Exchange& exchange, Json id) {
  const HttpRequest& request = exchange.request();
  std::string key = std::string(id.raw()) + '\n';
  // Delegated users share an agent, and their names contain no zero byte.
  if (const CheckedContext* context = exchange.call_context()) key += context->user();
  key += '\0';
  if (const auto session = request.header(kSessionHeader)) return std::move(key.append(*session));
  // It was greeted by an earlier release, or not at all.
  return key + '\n' + request.path + '\n' + request.query + '\n' +
         std::string(request.header("user-agent").value_or("")) + '\n' +
         to_string(exchange.client_address());
}

RequestHandler::RequestHandler(Exchange& exchange, ServerSelection selection, ClientMessage message)
    : exchange_(exchange),
      selection_(std::move(selection)),
      message_(std::move(message)),
      lists_(ServerLists::of(exchange)),
      keep_alive_timer_(exchange.clock(), [this] { begin_events(); }),
      ready_(std::make_shared<Timer>(exchange.clock(), [this] {
        if (!lists_.expired()) work();  // else the agent has ended, and so does the exchange
      })) {}

void RequestHandler::begin() {
  if (message_.is_legacy && message_.is_greeting()) {
    session_ = hex_of(random_bytes<16>());  // nothing is stored for it
    session_header_ = {"Mcp-Session-Id", session_};
  } else if (message_.is_legacy && message_.id) {
    legacy_call_ = ServerLists::of(exchange_)->legacy_calls.emplace(
        legacy_call_key(exchange_, message_.id), [this] { cancel(); });
  }
  work();
}

// ---- lists

bool RequestHandler::gather(std::initializer_list<ListKind> kinds, ServerLists::Need need) {
  if (!has_asked_all_) {
    if (selection_.chosen.empty()) {
      if (!names_) names_ = Listings::of(exchange_)->capabilities("mcp/*", "");
      if (waits_for(*names_)) return false;
      if (names_->failure) return true;
    }
    const auto lists = ServerLists::of(exchange_);
    for (const auto& server :
         selection_.chosen.empty() ? lists->servers_in(names_->list) : selection_.chosen) {
      if (!exchange_.caller().may_reach("mcp/" + server)) continue;
      for (const ListKind kind : kinds) {
        if (is_tool_access(kind) || exchange_.caller().may_call("mcp/" + server))
          gathered_.push_back({server, kind, lists->list(server, kind, need)});
      }
      // A client that asks for explanations is only inspecting the servers.
      if (!selection_.chosen.empty() && !message_.meta["sluice/explain"].is_true())
        lists->expect(server);
    }
    has_asked_all_ = true;
  }
  return std::ranges::none_of(gathered_,
                              [this](const Gathered& one) { return waits_for(*one.awaited); });
}

std::optional<Failure> RequestHandler::failure_to_gather() const {
  if (names_ && names_->failure) return names_->failure;
  for (const Gathered& one : gathered_) {
    const std::optional<Failure>& failure = one.awaited->failure;
    if (failure && failure->refusal) return failure;  // not the server's fault
  }
  return std::nullopt;
}

void RequestHandler::reset_gathered() {
  names_.reset();
  gathered_.clear();
  has_asked_all_ = false;
}

// ---- responses

bool RequestHandler::begin_events() {
  if (!in_events_ && exchange_.request().accepts("text/event-stream")) {
    in_events_ = true;
    exchange_.begin_events(headers());
  }
  return in_events_;
}

void RequestHandler::keep_alive() {
  keep_alive_timer_.after(kEventsAfterSilenceNs);
}

unsigned RequestHandler::status_for(std::string_view code) const {
  const auto is = [&](Code other) { return code == std::to_string(other); };
  if (message_.is_legacy) return 200;  // for them, 404 is the end of a session
  if (is(kMethodNotFound)) return 404;
  return is(kHeaderMismatch) || is(kMissingCapability) || is(kUnsupportedVersion) ? 400 : 200;
}

void RequestHandler::refuse(Code code, std::string_view text) {
  exchange_.count(Refusal::kNotFound);
  if (CallRecord* record = exchange_.record()) record->rpc_code = std::to_string(code);
  respond(status_for(std::to_string(code)), error_response(message_.id, code, text));
}

// A model reads the result of a tool and can act on it. The gateway's limits concern its host.
void RequestHandler::fail(const Failure& failure) {
  if (CallRecord* record = exchange_.record()) record->end(failure);
  const bool is_tool = message_.method == "tools/call";
  const bool is_about_call =
      failure.refusal == Refusal::kInvalid || failure.refusal == Refusal::kDenied;
  if (failure.refusal && !in_events_ && !(is_tool && is_about_call)) {
    end();
    return exchange_.fail(failure);
  }
  if (failure.refusal) exchange_.count(*failure.refusal);
  if (!is_tool) {
    return respond(
        200, error_response(message_.id, kInternalError, detail_of(failure), to_json(failure)));
  }
  const std::string_view verdict = failure.delivered == SLUICE_NOT_DELIVERED
                                       ? "The call has not run: "
                                       : "The call has failed, but it may have run: ";
  answer(text_result(std::string(verdict) + detail_of(failure), true));
}

void RequestHandler::respond(unsigned status, std::string_view response) {
  end();
  if (!in_events_) return exchange_.respond(status, "application/json", response, headers());
  exchange_.event("message", response, {});
  exchange_.end();
}

// The client ignores the response, unless it was another one that has cancelled.
void RequestHandler::cancel() {
  call_.reset();
  if (CallRecord* record = exchange_.record()) record->end("cancelled", SLUICE_MAYBE_DELIVERED);
  respond(200, error_response(message_.id, kInternalError, "a client has cancelled the call"));
}

void RequestHandler::end() {
  keep_alive_timer_.stop();
  ready_.reset();
  forget_legacy_call();
}

void RequestHandler::forget_legacy_call() {
  const auto lists = lists_.lock();
  if (lists && legacy_call_) lists->legacy_calls.erase(*legacy_call_);
  legacy_call_.reset();
}

}  // namespace sluice::gateway::mcp
