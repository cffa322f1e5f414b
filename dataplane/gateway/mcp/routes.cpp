// The routes of MCP. /mcp/NAME passes requests to one member of the capability mcp/NAME. /mcp is a
// server of its own, with the tools of all of them. Neither has sessions, so any gateway can take
// any request.
#include <algorithm>
#include <array>
#include <ranges>

#include "dataplane/gateway/http/listings.hpp"
#include "dataplane/gateway/http/routes.hpp"
#include "dataplane/gateway/mcp/request.hpp"
#include "sluice/agent.h"

namespace sluice::gateway {
namespace mcp {
namespace {

constexpr std::uint64_t kEventsAfterNs = 15 * kNsPerSecond;  // proxies cut what is silent for long
constexpr std::size_t kMostAnswerBytes = 1 << 20;            // of the tool `ask`
// Only old clients have these methods, and they would change a server for all of its callers.
constexpr std::array<std::string_view, 5> kOldMethods = {
    "initialize", "ping", "logging/setLevel", "resources/subscribe", "resources/unsubscribe"};

constexpr std::string_view kAskTool =
    R"({"name":"ask","description":"Sends a text to one of the agents that offer a capability, )"
    R"(and returns its reply. find_capabilities lists them.","inputSchema":{"type":"object",)"
    R"("properties":{"to":{"type":"string","description":"A capability, such as translate/en-fr"},)"
    R"("text":{"type":"string"}},"required":["to","text"]}})";
constexpr std::string_view kFindTool =
    R"({"name":"find_capabilities","description":"Lists the capabilities that agents offer.",)"
    R"("inputSchema":{"type":"object","properties":{"match":{"type":"string","description":)"
    R"("A pattern such as translate/*: * stands for one part of a name, ** at the end for the )"
    R"(rest"},"after":{"type":"string","description":"The value of next in the list before"}}},)"
    R"("annotations":{"readOnlyHint":true}})";

// Whom a path and its query name.
struct Place {
  std::string server;               // empty: /mcp
  std::vector<std::string> chosen;  // by ?servers=; empty: all
};

std::expected<Place, Failure> place_of(const Request& request) {
  std::string_view name = std::string_view(request.path).substr(std::string_view("/mcp").size());
  if (name.ends_with('/')) name.remove_suffix(1);
  constexpr std::string_view kRule = "has 1 to 24 small letters, digits and hyphens";
  if (!name.empty()) {
    if (is_server_name(name.substr(1))) return Place{std::string(name.substr(1)), {}};
    return std::unexpected(refused(Refusal::kNotFound, "a server's name " + std::string(kRule)));
  }
  Place place;
  const std::string servers = request.parameter("servers").value_or("");
  for (const auto one : std::views::split(servers, ',')) {
    place.chosen.emplace_back(one.begin(), one.end());
    if (!is_server_name(place.chosen.back()) || place.chosen.size() > kMostServers) {
      return std::unexpected(
          refused(Refusal::kInvalid, "servers: at most 500 names; each " + std::string(kRule)));
    }
  }
  std::ranges::sort(place.chosen);
  place.chosen.erase(std::ranges::unique(place.chosen).begin(), place.chosen.end());
  return place;
}

// Without sessions, this is all that tells the calls of one old client from those of another.
std::string old_call_key(const Exchange& exchange, Json id) {
  const Request& request = exchange.request();
  return json_array({json_text(request.path), json_text(request.query), std::string(id.raw()),
                     json_text(request.header("user-agent").value_or("")),
                     to_string(exchange.client_address())});
}

JsonWriter& as_cacheable(JsonWriter& result) {
  return result.member("resultType", "complete")
      .member("ttlMs", 10'000)
      .member("cacheScope", "private");
}

std::string own_discovery() {
  const std::string server =
      JsonWriter::object().member("name", "sluice").member("version", sluice_version()).take();
  auto result = JsonWriter::object();
  return as_cacheable(result)
      .raw("capabilities", R"({"tools":{}})")
      .raw("_meta", JsonWriter::object().raw(kServerInfo, server).take())
      .take();
}

// Works on one request.
class RequestHandler final : public Handler {
 public:
  RequestHandler(Exchange& exchange, Place place, Message message)
      : exchange_(exchange),
        place_(std::move(place)),
        message_(std::move(message)),
        listings_(Listings::of(exchange)),
        quiet_(exchange.clock(), [this] { begin_events(); }),
        ready_(std::make_shared<Timer>(exchange.clock(), [this] { (this->*next_step_)(); })) {}
  ~RequestHandler() override { forget_old_call(); }
  RequestHandler(const RequestHandler&) = delete;
  RequestHandler& operator=(const RequestHandler&) = delete;

  void begin() {
    const std::string& method = message_.method;
    const bool is_own = place_.server.empty();
    if (message_.is_old && method == "ping") return answer("{}");
    if (method == (message_.is_old ? "initialize" : "server/discover")) {
      is_greeting_ = true;
      if (is_own) return answer(own_discovery());
      return pass_on(place_.server, request_of(message_.id.raw(), "server/discover",
                                               JsonWriter::object(), message_.meta));
    }
    if (message_.is_old) {
      old_call_ = Listings::of(exchange_)->old_calls.emplace(old_call_key(exchange_, message_.id),
                                                             [this] { cancel(); });
    }
    if (method == "tools/call") return call_tool();
    if (is_own && method == "tools/list") return list_tools();
    const bool is_only_new = method == "server/discover" || method == "subscriptions/listen";
    if (is_own || std::ranges::count(kOldMethods, method) != 0 || (message_.is_old && is_only_new))
      return refuse(kMethodNotFound, "this method is not supported");
    pass_on(place_.server, as_sent());
  }

  void on_room() override {
    if (call_) call_->resume();
  }

 private:
  using Step = void (RequestHandler::*)();

  // Returns true if the list is not ready; `step` then runs when it is.
  template <class List>
  bool waits_for(Awaited<List>& awaited, Step step) {
    next_step_ = step;
    return awaited.wakes(ready_);
  }

  // ---- tools

  void list_tools() {
    if (place_.chosen.empty()) {
      if (!names_) names_ = Listings::of(exchange_)->capabilities("mcp/*", "");
      if (waits_for(*names_, &RequestHandler::list_tools)) return;
      if (const auto& failure = names_->failure) return fail(*failure);
    }
    const auto listings = Listings::of(exchange_);
    for (const auto& server : names_ ? listings->servers_in(names_->list) : place_.chosen)
      if (exchange_.caller().may_call("mcp/" + server)) lists_.push_back(listings->tools(server));
    join_lists();
  }

  void join_lists() {
    std::vector<std::pair<std::string_view, std::string_view>> tools;
    for (const auto& awaited : lists_)
      if (waits_for(*awaited, &RequestHandler::join_lists)) return;
    for (const auto& awaited : lists_) {
      const std::optional<Failure>& failure = awaited->failure;
      if (failure && failure->refusal) return fail(*failure);  // not the server's fault
    }
    if (place_.chosen.empty()) tools = {{"ask", kAskTool}, {"find_capabilities", kFindTool}};
    for (const auto& awaited : lists_)
      for (const Tool& tool : awaited->list)
        tools.emplace_back(tool.listed_name, tool.json);
    std::ranges::sort(tools);
    std::string array = "[";
    for (const auto& [name, json] : tools)
      array.append(array.size() > 1 ? "," : "").append(json);
    if (const auto failure = exchange_.charge(array.size())) return fail(*failure);
    auto result = JsonWriter::object();
    answer(as_cacheable(result).raw("tools", array + "]").take());
  }

  void call_tool() {
    const std::string name = message_.params["name"].text().value_or("");
    const bool is_own = place_.server.empty();
    if (is_own && place_.chosen.empty() && name == "ask") return ask_agent();
    if (is_own && place_.chosen.empty() && name == "find_capabilities") return find_capabilities();
    const std::size_t split = name.find("__");
    const std::string server = is_own ? name.substr(0, split) : place_.server;
    const bool is_chosen = place_.chosen.empty() || std::ranges::count(place_.chosen, server) != 0;
    if (is_own && (split == std::string::npos || !is_server_name(server) || !is_chosen)) {
      return refuse(kInvalidParams,
                    "there is no tool of this name; tools/list has the names, as NAME__TOOL");
    }

    std::string own_name = is_own ? name.substr(split + 2) : name;
    const bool needs_list = !message_.is_old || (is_own && may_be_fitted(name));
    if (needs_list && exchange_.caller().may_call("mcp/" + server)) {
      if (lists_.empty()) lists_.push_back(Listings::of(exchange_)->tools(server));
      if (waits_for(*lists_.front(), &RequestHandler::call_tool)) return;
      const auto last = Listings::of(exchange_)->last_tools(server);
      const std::optional<Failure>& failure = lists_.front()->failure;
      if (failure && !last && is_own && may_be_fitted(name))
        return fail(
            {.reason = failure->reason, .detail = failure->detail, .refusal = failure->refusal});
      // A tool that is not in the list may be new, so its server decides.
      const ToolList& tools = (last ? last : lists_.front())->list;
      const auto tool = std::ranges::find(tools, name, is_own ? &Tool::listed_name : &Tool::name);
      if (tool != tools.end()) own_name = tool->name;
      if (tool != tools.end() && !message_.is_old) {
        if (const auto wrong = check_arguments(exchange_.request(), message_, tool->mirrored)) {
          exchange_.count(wrong->refusal);
          return respond(400, wrong->response);
        }
      }
      lists_.clear();
    }
    if (!is_own) return pass_on(server, as_sent());
    auto params = JsonWriter::object();
    params.member("name", own_name).fields(AllBut{message_.params, {"name", "_meta"}});
    pass_on(server,
            request_of(message_.id.raw(), message_.method, std::move(params), message_.meta));
  }

  JsonObject arguments() const {
    return message_.params["arguments"].object().value_or(JsonObject());
  }

  void find_capabilities() {
    if (!names_) {
      const JsonObject given = arguments();
      const std::string match = given["match"].text().value_or("");
      names_ = Listings::of(exchange_)->capabilities(match.empty() ? "**" : match,
                                                     given["after"].text().value_or(""));
    }
    if (waits_for(*names_, &RequestHandler::find_capabilities)) return;
    if (const auto& failure = names_->failure) return fail(*failure);
    answer(text_result(names_->list.to_json(), false));
  }

  void ask_agent() {
    const JsonObject given = arguments();
    const auto to = given["to"].text();
    const auto text = given["text"].text();
    if (!to || !text) return answer(text_result("`to` and `text` must be texts", true));
    const std::string address = to->starts_with('@') ? *to : "@" + *to;
    call({.to = address, .payload = *text, .joined = true}, [this](const Part& part) {
      const bool fits = part.data.size() <= kMostAnswerBytes;
      answer(text_result(fits ? part.data : "The call has run; its reply is above 1 MiB.", !fits));
    });
  }

  // ---- calls

  // The client's request in the fleet's form.
  std::string as_sent() const {
    if (!message_.is_old) return exchange_.request().body;
    auto params = JsonWriter::object();
    params.fields(AllBut{message_.params, {"_meta"}});
    return request_of(message_.id.raw(), message_.method, std::move(params), message_.meta);
  }

  void call(Ask ask, std::function<void(const Part&)> take) {
    ask.conversation = exchange_.caller().pass_id();
    auto begun = exchange_.caller().ask(
        ask, [this, take = std::move(take)](const std::expected<Part, Failure>& part) {
          if (!has_ended_) part ? take(*part) : fail(part.error());
        });
    if (!begun) return fail(begun.error());
    call_ = *std::move(begun);
    quiet_.after(kEventsAfterNs);
  }

  void pass_on(const std::string& server, const std::string& request) {
    const std::string address = "@mcp/" + server;
    call({.to = address, .payload = request}, [this](const Part& part) { take_part(part); });
  }

  // The parts of a reply are notifications, and then the response.
  void take_part(const Part& part) {
    const JsonObject said = JsonObject::parse(part.data).value_or(JsonObject());
    if (said["method"].is_text() && !said["id"] && !part.is_last) {
      if (!begin_events()) return;
      exchange_.event("message", part.data, {});
      if (!exchange_.has_room()) call_->pause();
      return;
    }
    const auto error = said["error"].object();
    if (!error && !said["result"].is_object()) {
      return fail({.reason = SLUICE_REFUSED,
                   .delivered = SLUICE_DELIVERED,
                   .detail = "the server's reply is no response of MCP"});
    }
    if (!error) return answer(said["result"].raw());
    respond(status_for(error.value()["code"].raw()), JsonWriter::object()
                                                         .member("jsonrpc", "2.0")
                                                         .raw("id", message_.id.raw())
                                                         .raw("error", said["error"].raw())
                                                         .take());
  }

  // The client ignores the response, unless it was another one that has cancelled.
  void cancel() {
    call_.reset();
    respond(200, error_response(message_.id, kInternalError, "a client has cancelled the call"));
  }

  // ---- responses

  // Returns false if the client takes no events.
  bool begin_events() {
    if (!in_events_ && exchange_.request().accepts("text/event-stream")) {
      in_events_ = true;
      exchange_.begin_events({});
    }
    return in_events_;
  }

  unsigned status_for(std::string_view code) const {
    const auto is = [&](Code other) { return code == std::to_string(other); };
    if (message_.is_old) return 200;  // for them, 404 is the end of a session
    if (is(kMethodNotFound)) return 404;
    return is(kHeaderMismatch) || is(kMissingCapability) || is(kUnsupportedVersion) ? 400 : 200;
  }

  void answer(std::string_view result) {
    if (!message_.is_old && !is_greeting_) return respond(200, response_with(message_.id, result));
    const JsonObject members = JsonObject::parse(result).value_or(JsonObject());
    if (members["resultType"].text().value_or("complete") != "complete") {
      return fail({.reason = SLUICE_REFUSED,
                   .delivered = SLUICE_DELIVERED,
                   .detail = "the server asks for input, which needs a client of MCP 2026-07-28"});
    }
    const auto changed = is_greeting_ ? greeting_for(message_, members) : for_old_client(members);
    respond(200, response_with(message_.id, changed ? *changed : result));
  }

  void refuse(Code code, std::string_view text) {
    exchange_.count(Refusal::kNotFound);
    respond(status_for(std::to_string(code)), error_response(message_.id, code, text));
  }

  // A model reads the result of a tool and can act on it. The gateway's limits concern its host.
  void fail(const Failure& failure) {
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
    respond(200, response_with(message_.id,
                               text_result(std::string(verdict) + detail_of(failure), true)));
  }

  void respond(unsigned status, std::string_view response) {
    end();
    if (!in_events_) return exchange_.respond(status, "application/json", response, {});
    exchange_.event("message", response, {});
    exchange_.end();
  }

  void end() {
    has_ended_ = true;
    quiet_.stop();
    ready_.reset();
    forget_old_call();
  }

  void forget_old_call() {
    const auto listings = listings_.lock();
    if (listings && old_call_) listings->old_calls.erase(*old_call_);
    old_call_.reset();
  }

  Exchange& exchange_;
  Place place_;
  Message message_;
  std::weak_ptr<Listings> listings_;
  std::optional<decltype(Listings::old_calls)::iterator> old_call_;
  std::shared_ptr<Awaited<CapabilityList>> names_;
  std::vector<std::shared_ptr<Awaited<ToolList>>> lists_;
  std::unique_ptr<Call> call_;
  Step next_step_ = nullptr;
  bool is_greeting_ = false;
  bool in_events_ = false;
  bool has_ended_ = false;
  Timer quiet_;
  std::shared_ptr<Timer> ready_;
};

// Ids are small numbers, so the call is cancelled only if no other one could be meant.
void take_cancellation(Exchange& exchange, const Message& message) {
  const auto listings = Listings::of(exchange);
  const std::string key = old_call_key(exchange, message.params["requestId"]);
  if (listings->old_calls.count(key) != 1) return;
  const std::function<void()> cancel = listings->old_calls.find(key)->second;  // it erases itself
  cancel();
}

}  // namespace
}  // namespace mcp

std::unique_ptr<Handler> serve_mcp(Exchange& exchange) {
  const Request& request = exchange.request();
  auto place = mcp::place_of(request);
  if (place && request.method != "POST") {
    place = std::unexpected(refused(Refusal::kMethod, "use POST: MCP has no sessions here"));
  } else if (place && !place->server.empty() &&
             !exchange.caller().may_call("mcp/" + place->server)) {
    place =
        std::unexpected(refused(Refusal::kDenied, "the pass may not call mcp/" + place->server));
  }
  if (!place) {
    exchange.fail(place.error());
    return nullptr;
  }
  auto message = mcp::read_message(request);
  if (!message) {
    exchange.count(message.error().refusal);
    exchange.respond(400, "application/json", message.error().response, {});
    return nullptr;
  }
  if (!message->id) {
    if (message->method == "notifications/cancelled") mcp::take_cancellation(exchange, *message);
    exchange.respond(202, {}, {}, {});
    return nullptr;
  }
  auto handler =
      std::make_unique<mcp::RequestHandler>(exchange, *std::move(place), *std::move(message));
  handler->begin();
  return handler;
}

}  // namespace sluice::gateway
