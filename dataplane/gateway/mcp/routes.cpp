// The routes of MCP. /mcp/NAME passes requests to one member of the capability mcp/NAME. /mcp is a
// server of its own, with all that they offer. Neither stores a session, so any gateway can take
// any request.
#include "dataplane/gateway/http/routes.hpp"

#include <algorithm>
#include <ranges>

#include "dataplane/gateway/mcp/handler.hpp"

namespace sluice::gateway {
namespace mcp {
namespace {

std::expected<ServerSelection, Failure> selection_of(const HttpRequest& request) {
  std::string_view name = std::string_view(request.path).substr(std::string_view("/mcp").size());
  if (name.ends_with('/')) name.remove_suffix(1);
  constexpr std::string_view kRule = "must have 1 to 24 lower-case letters, digits and hyphens";
  if (!name.empty()) {
    if (is_server_name(name.substr(1))) return ServerSelection{std::string(name.substr(1)), {}};
    return std::unexpected(refused(Refusal::kNotFound, "a server's name " + std::string(kRule)));
  }
  ServerSelection selection;
  const std::string servers = request.parameter("servers").value_or("");
  for (const auto one : std::views::split(servers, ',')) {
    selection.chosen.emplace_back(one.begin(), one.end());
    if (!is_server_name(selection.chosen.back()) || selection.chosen.size() > kMostServers) {
      return std::unexpected(
          refused(Refusal::kInvalid, "servers: at most 500 names; each " + std::string(kRule)));
    }
  }
  std::ranges::sort(selection.chosen);
  selection.chosen.erase(std::ranges::unique(selection.chosen).begin(), selection.chosen.end());
  return selection;
}

// Ids are small numbers, so the call is cancelled only if no other one could be meant.
void take_cancellation(Exchange& exchange, const ClientMessage& message) {
  const auto lists = ServerLists::of(exchange);
  const std::string key = legacy_call_key(exchange, message.params["requestId"]);
  if (lists->legacy_calls.count(key) != 1) return;
  const std::function<void()> cancel = lists->legacy_calls.find(key)->second;  // it erases itself
  cancel();
}

// A GET without a session is that of the transport HTTP+SSE, which needs the refusal.
bool asks_for_changes(const HttpRequest& request, const ServerSelection& selection) {
  return request.method == "GET" && selection.is_joined() && request.header(kSessionHeader) &&
         request.accepts("text/event-stream");
}

// One HTTP request of a host may be in another trace than the call that it carries.
void note_request(Exchange& exchange, const ClientMessage& message) {
  if (const auto context = message.context()) exchange.follow(context);
  if (const auto baggage = message.meta["baggage"].text()) exchange.prefer_baggage(*baggage);
  CallRecord* record = exchange.record();
  if (record == nullptr) return;
  record->is_call = static_cast<bool>(message.id);
  record->set_rpc_id(message.id);
  record->method = for_record(message.method);
  if (message.method == "tools/call")
    record->tool = for_record(message.params["name"].text().value_or(""));
}

// The record says what was tried.
Failure denial_of_server(Exchange& exchange, const std::string& server) {
  if (const auto message = read_message(exchange.request())) note_request(exchange, *message);
  return refused(Refusal::kDenied, "this caller may not call mcp/" + server);
}

std::unique_ptr<RequestHandler> handler_for(Exchange& exchange, ServerSelection selection) {
  if (asks_for_changes(exchange.request(), selection))
    return changes_handler(exchange, std::move(selection), {.is_legacy = true});
  auto message = read_message(exchange.request());
  if (!message) {
    exchange.count(message.error().refusal);
    exchange.respond(400, "application/json", message.error().response, {});
    return nullptr;
  }
  note_request(exchange, *message);
  if (!message->id) {
    if (message->method == "notifications/cancelled") take_cancellation(exchange, *message);
    exchange.respond(202, {}, {}, {});
    return nullptr;
  }
  if (selection.is_joined()) {
    if (const auto kind = joined_list_for(*message))
      return joined_handler(exchange, std::move(selection), *std::move(message), *kind);
    if (!message->is_legacy && message->method == "subscriptions/listen")
      return changes_handler(exchange, std::move(selection), *std::move(message));
  }
  return call_handler(exchange, std::move(selection), *std::move(message));
}

}  // namespace
}  // namespace mcp

std::unique_ptr<Handler> serve_mcp(Exchange& exchange) {
  const HttpRequest& request = exchange.request();
  auto selection = mcp::selection_of(request);
  if (selection && request.method != "POST" && !mcp::asks_for_changes(request, *selection)) {
    selection =
        std::unexpected(refused(Refusal::kMethod, "use POST: the gateway stores no sessions"));
  } else if (selection && !selection->server.empty() &&
             !exchange.caller().may_reach("mcp/" + selection->server)) {
    selection = std::unexpected(mcp::denial_of_server(exchange, selection->server));
  }
  if (!selection) {
    exchange.fail(selection.error());
    return nullptr;
  }
  auto handler = mcp::handler_for(exchange, *std::move(selection));
  if (handler) handler->begin();
  return handler;
}

}  // namespace sluice::gateway
