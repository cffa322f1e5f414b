// The requests of MCP that go to one server or agent. At /mcp, the name of a tool or a prompt, or
// the mark of a link, says to which.
#include <algorithm>
#include <array>
#include <utility>

#include "dataplane/gateway/mcp/handler.hpp"
#include "dataplane/gateway/mcp/links.hpp"
#include "dataplane/gateway/mcp/replica_survey.hpp"
#include "dataplane/gateway/mcp/tool_replies.hpp"
#include "dataplane/gateway/mcp/tool_routes.hpp"
#include "sdk/core/engine/common/tool_call.hpp"

namespace sluice::gateway::mcp {
namespace {

constexpr std::size_t kMostAnswerBytes = 1 << 20;  // of the tool `ask`
// A tool call waits this long for a missing function before it tries its other routes.
constexpr std::uint32_t kFunctionWaitMs = 100;
// Only old clients have these methods, and they would change a server for all of its callers.
constexpr std::array<std::string_view, 5> kOldMethods = {
    "initialize", "ping", "logging/setLevel", "resources/subscribe", "resources/unsubscribe"};

// The bridge that has asked for input keeps the call, and names itself in the state.
std::optional<Id> member_in(Json request_state) {
  constexpr std::string_view kBegin = "\"sluice:";
  if (!request_state.raw().starts_with(kBegin)) return std::nullopt;
  const std::string_view rest = request_state.raw().substr(kBegin.size());
  return parse_id(rest.substr(0, rest.find(':')));
}

class CallHandler final : public RequestHandler {
 public:
  using RequestHandler::RequestHandler;

  void on_room() override {
    if (call_) call_->resume();
  }
  // A subscription has no end to wait for.
  void on_drain() override {
    if (message_.method != "subscriptions/listen" || has_ended()) return;
    call_.reset();
    answer(end_of_subscription(message_));
  }
  // A greeting or a list is filtered by all of the caller's rights, so it has no single target.
  std::optional<AccessTarget> target() const override {
    if ((!call_ && !routes_) || is_about_server()) return std::nullopt;
    return AccessTarget{address_, !tool_.empty(), tool_};
  }

 private:
  void work() override {
    if (routes_) return pass_on_tool_call(server_);
    if (!first_list_.empty()) return list_all_tools();
    const std::string& method = message_.method;
    if (method == "tools/call") return call_tool();
    if (message_.is_legacy && method == "ping") return answer("{}");
    if (selection_.is_joined()) {
      if (method == "resources/read") return read_resource();
      if (method == "prompts/get") return get_prompt();
      if (method == "completion/complete") return complete();
    } else if (message_.is_greeting()) {
      return pass_on(selection_.server, request_with("server/discover", JsonWriter::object()));
    }
    const bool is_only_new = method == "server/discover" || method == "subscriptions/listen";
    if (selection_.is_joined() || std::ranges::count(kOldMethods, method) != 0 ||
        (message_.is_legacy && is_only_new)) {
      return refuse(kMethodNotFound, "this method is not supported");
    }
    pass_on_to_named_server();
  }

  // ---- whom a request at /mcp means

  bool is_chosen(const std::string& server) const {
    return selection_.chosen.empty() || std::ranges::binary_search(selection_.chosen, server);
  }

  // Splits NAME__OWN.
  std::optional<ServerItem> parts_of(const std::string& name) const {
    const std::size_t split = name.find("__");
    if (split == std::string::npos) return std::nullopt;
    ServerItem parts{name.substr(0, split), name.substr(split + 2)};
    if (!is_server_name(parts.server) || !is_chosen(parts.server)) return std::nullopt;
    return parts;
  }

  void get_prompt() {
    const auto parts = parts_of(message_.params["name"].text().value_or(""));
    if (!parts) return refuse(kInvalidParams, "there is no prompt of this name; see prompts/list");
    pass_on_with(parts->server, "name", json_text(parts->name));
  }

  void complete() {
    const JsonObject reference = members_of(message_.params["ref"]);
    const std::string_view key = reference["uri"] ? "uri" : "name";
    const std::string name = reference[key].text().value_or("");
    const auto link = key == "uri" ? find_link(name) : parts_of(name);
    if (!link && key == "uri") return;
    if (!link) return refuse(kInvalidParams, "there is no prompt of this name; see prompts/list");
    pass_on_with(
        link->server, "ref",
        JsonWriter::object().fields(AllBut{reference, {key}}).member(key, link->name).take());
  }

  void read_resource() {
    const std::string uri = message_.params["uri"].text().value_or("");
    const auto link = find_link(uri);
    if (!link) return;
    marks_links_ = link->name != uri;  // the client looks for the URI that it has named
    pass_on_with(link->server, "uri", json_text(link->name));
  }

  // Returns nothing if the request has to wait, or has been refused. A URI without a mark may come
  // from a text; it goes to no server that may not be meant.
  std::optional<ServerItem> find_link(const std::string& uri) {
    if (auto link = link_in(uri)) {
      if (is_chosen(link->server)) return link;
      refuse(kInvalidParams, "this resource belongs to a server that was not selected");
      return std::nullopt;
    }
    if (selection_.chosen.size() == 1) return ServerItem{selection_.chosen.front(), uri};
    if (!gather({ListKind::kResources, ListKind::kTemplates})) return std::nullopt;
    if (const auto failure = failure_to_gather()) {
      fail(*failure);
      return std::nullopt;
    }
    std::vector<std::string> servers = servers_with(uri, ListKind::kResources);
    if (servers.empty()) servers = servers_with(uri, ListKind::kTemplates);
    if (servers.size() == 1) return ServerItem{servers.front(), uri};
    refuse(kInvalidParams, servers.empty()
                               ? "no server lists this resource; read it at /mcp/NAME"
                               : "several servers list this resource; see resources/list");
    return std::nullopt;
  }

  std::vector<std::string> servers_with(std::string_view uri, ListKind kind) const {
    const auto matches = [&](const ListEntry& entry) {
      const std::string_view fixed = std::string_view(entry.name).substr(0, entry.name.find('{'));
      return kind == ListKind::kResources ? entry.name == uri
                                          : fixed.contains(':') && uri.starts_with(fixed);
    };
    std::vector<std::string> servers;
    for (const Gathered& one : gathered_) {
      const auto& list = one.awaited->list;
      if (one.kind == kind && list && std::ranges::any_of(list->entries, matches))
        servers.push_back(one.server);
    }
    return servers;
  }

  // ---- tools

  void call_tool() {
    const std::string name = message_.params["name"].text().value_or("");
    const bool has_own_tools = selection_.is_joined() && selection_.chosen.empty();
    if (has_own_tools && name == "ask") return ask_agent();
    if (has_own_tools && name == "find_capabilities") return find_capabilities();
    auto parts = selection_.is_joined() ? parts_of(name) : ServerItem{selection_.server, name};
    if (!parts) {
      return refuse(kInvalidParams,
                    "there is no tool of this name; tools/list has the names, as NAME__TOOL");
    }
    const bool is_fitted = selection_.is_joined() && may_be_fitted(name);
    if ((is_fitted || !message_.is_legacy) &&
        exchange_.caller().may_reach("mcp/" + parts->server)) {
      if (!has_tools_of(*parts, is_fitted)) return;
      // A tool that is not in the list may be new, so its server decides.
      if (const ListEntry* tool = find_tool(*parts, name, is_fitted)) {
        parts->name = tool->name;
        const auto wrong = message_.is_legacy
                               ? std::nullopt
                               : check_arguments(exchange_.request(), message_, tool->mirrored);
        if (wrong) {
          exchange_.count(wrong->refusal);
          return respond(400, wrong->response);
        }
      }
      tools_.reset();
    }
    if (CallRecord* record = exchange_.record()) {
      record->to = "mcp/" + parts->server;
      record->tool = for_record(parts->name);
    }
    if (exchange_.caller().may_reach("mcp/" + parts->server) &&
        !exchange_.caller().may_use(parts->server, parts->name)) {
      return fail(refused(Refusal::kDenied, "the tool " + cited_text(name) + " is not allowed"));
    }
    tool_ = parts->name;
    pass_on_tool_call(parts->server);
  }

  void pass_on_tool_call(const std::string& server) {
    if (!selection_.is_joined()) return pass_on_to_named_server();
    pass_on_with(server, "name", json_text(tool_));
  }

  // Returns false if the request has to wait, or has failed. Only the list knows a fitted name.
  bool has_tools_of(const ServerItem& parts, bool is_fitted) {
    using Need = ServerLists::Need;
    const std::string& server = parts.server;
    if (!tools_) tools_ = ServerLists::of(exchange_)->list(server, ListKind::kTools, Need::kToCall);
    // A call does not wait for the slowest replica of an App to confirm a known tool.
    if (auto last = ServerLists::of(exchange_)->last_of_app(server);
        !tools_->is_ready && last && last->find(parts.name) != nullptr)
      tools_ = std::make_shared<AwaitedList>(AwaitedList{true, std::move(last)});
    if (waits_for(*tools_)) return false;
    if (is_fitted && tools_->failure && !std::exchange(is_patient_, true)) {
      tools_ = ServerLists::of(exchange_)->list(server, ListKind::kTools, Need::kAtAll);
      keep_alive();
      if (waits_for(*tools_)) return false;
    }
    const std::optional<Failure>& failure = tools_->failure;
    if (!is_fitted || !failure) return true;
    exchange_.caller().count_unsent_call({.to = "@mcp/" + server, .tool = parts.name}, *failure);
    fail({.reason = failure->reason, .detail = failure->detail, .refusal = failure->refusal});
    return false;
  }

  const ListEntry* find_tool(const ServerItem& parts, const std::string& name,
                             bool is_fitted) const {
    if (!tools_->list) return nullptr;
    const std::vector<ListEntry>& tools = tools_->list->entries;
    auto tool = is_fitted ? std::ranges::find(tools, name, &ListEntry::listed_name) : tools.end();
    if (tool == tools.end()) tool = std::ranges::find(tools, parts.name, &ListEntry::name);
    if (tool == tools.end() && is_fitted) {
      tool = std::ranges::find_if(tools, [&](const ListEntry& one) {
        return listed_name_of(parts.server, one.name, kMostLegacyListedName) == name;
      });
    }
    return tool == tools.end() ? nullptr : &*tool;
  }

  void find_capabilities() {
    if (!names_) {
      const JsonObject given = members_of(message_.params["arguments"]);
      const std::string match = given["match"].text().value_or("");
      names_ = Listings::of(exchange_)->capabilities(match.empty() ? "**" : match,
                                                     given["after"].text().value_or(""));
    }
    if (waits_for(*names_)) return;
    if (const auto& failure = names_->failure) return fail(*failure);
    answer(text_result(names_->list.to_json(exchange_.caller()), false));
  }

  void ask_agent() {
    const JsonObject given = members_of(message_.params["arguments"]);
    const auto to = given["to"].text();
    const auto text = given["text"].text();
    if (!to || !text) {
      if (CallRecord* record = exchange_.record()) record->end("invalid", SLUICE_NOT_DELIVERED);
      return answer(text_result("`to` and `text` must be strings", true));
    }
    address_ = to->starts_with('@') ? *to : "@" + *to;
    call({.to = address_, .payload = *text, .joined = true}, [this](const Part& part) {
      const bool fits = part.data.size() <= kMostAnswerBytes;
      answer(text_result(fits ? part.data : "The call has run; its reply exceeds 1 MiB.", !fits));
    });
  }

  // ---- calls

  std::string request_with(std::string_view method, JsonWriter params) const {
    return request_for(message_, method, std::move(params), exchange_.context());
  }
  std::string as_sent() const {
    return in_current_revision(message_, exchange_.request().body, exchange_.context());
  }

  // A client may use a link at /mcp/NAME that it has received at /mcp, with the server's mark.
  void pass_on_to_named_server() {
    const std::string& server = selection_.server;
    for (const std::string_view key : {"uri", "ref", "arguments"}) {
      const auto plain = without_marks(server, message_.params[key]);
      if (!plain) continue;
      marks_links_ = key == "uri";  // the client looks for the URI that it has named
      auto params = JsonWriter::object();
      params.raw(key, *plain).fields(AllBut{message_.params, {key, "_meta"}});
      return pass_on(server, request_with(message_.method, std::move(params)));
    }
    pass_on(server, as_sent());
  }

  // Passes a request at /mcp on, with this value in place of the client's.
  void pass_on_with(const std::string& server, std::string_view key, std::string_view json) {
    auto params = JsonWriter::object();
    params.raw(key, json);
    const auto arguments = without_marks(server, message_.params["arguments"]);
    if (arguments) {
      params.raw("arguments", *arguments)
          .fields(AllBut{message_.params, {key, "arguments", "_meta"}});
    } else {
      params.fields(AllBut{message_.params, {key, "_meta"}});
    }
    pass_on(server, request_with(message_.method, std::move(params)));
  }

  // Whether the result may name what the caller must not use.
  bool is_about_server() const { return message_.is_greeting() || message_.method == "tools/list"; }

  void pass_on(const std::string& server, std::string request) {
    server_ = server;
    address_ = "@mcp/" + server;
    const auto member = member_in(message_.params["requestState"]);
    if (!tool_.empty() && !member) return try_next_route(std::move(request));
    call({.to = address_,
          .payload = request,
          .member = member,
          .is_tool_access = message_.method == "tools/call" || is_about_server(),
          .tool = tool_,
          .is_reported = message_.method != "subscriptions/listen"},  // it lasts for hours
         [this](const Part& part) { take_part(part); });
  }

  void try_next_route(std::string request) {
    const auto lists = ServerLists::of(exchange_);
    if (!routes_) {
      routes_ = std::make_unique<ToolRoutes>(*lists, exchange_.clock(), server_, tool_,
                                             !message_.is_legacy);
    }
    if (!routes_->advance(*lists, work_timer())) return keep_alive();
    const ToolRoute& route = routes_->current();
    if (route.invites_redirection) request += agentlib::tool_call::kRoutableSuffix;
    call({.to = address_,
          .payload = request,
          .member = route.replica,
          .wait_ms = route.has_fallback() ? kFunctionWaitMs : 0,
          .is_tool_access = true,
          .tool = tool_,
          .may_move = route.has_fallback(),
          .function = route.function},
         [this](const Part& part) { take_part(part); });
  }

  // Ends the current call, and continues in work().
  void continue_later() {
    work_after(0);
    call_.reset();
  }

  void call(Ask ask, std::function<void(const Part&)> take) {
    ask.context = exchange_.context();
    ask.call_context = exchange_.call_context();
    ask.is_retry = std::exchange(has_called_, true);
    if (CallRecord* record = exchange_.record()) {
      record->to = for_record(ask.to);
      if (server_.empty()) record->read_payload(ask.payload);  // the text of the tool `ask`
    }
    read_route_options(exchange_.request(), ask);
    auto begun = exchange_.caller().ask(
        ask, [this, take = std::move(take)](const std::expected<Part, Failure>& part) {
          if (CallRecord* record = exchange_.record(); record != nullptr && part)
            record->member = to_string(part->from);
          if (has_ended()) return;
          if (part) return take(*part);
          routes_ && routes_->retries_after(part.error()) ? continue_later() : fail(part.error());
        });
    if (!begun) return fail(begun.error());
    call_ = *std::move(begun);
    keep_alive();
  }

  void reject_reply(std::string why) {
    fail({.reason = SLUICE_REFUSED, .delivered = SLUICE_DELIVERED, .detail = std::move(why)});
  }

  void reject_server(std::string why) {
    call_->conclude(CallFailure::kHandlerError, "the reply is not an MCP response", 0);
    reject_reply(std::move(why));
  }

  // The parts of a reply are notifications, and then the response.
  void take_part(const Part& part) {
    const auto said = JsonObject::parse(part.data);
    if (!said) return reject_server("the server's reply cannot be read: " + said.error().message());
    if ((*said)["method"].is_text() && !(*said)["id"] && !part.is_last) {
      if (!begin_events()) return;
      exchange_.event("message", part.data, {});
      if (!exchange_.has_room()) call_->pause();
      return;
    }
    if (const Json error = (*said)["error"]; error.is_object()) {
      // Clients try out the other methods, and are often told that there is no such thing.
      const std::string_view code = members_of(error)["code"].raw();
      if (routes_ && code == std::to_string(kInvalidParams) && routes_->has_next() &&
          says_unknown_tool(error))
        return continue_later();
      const bool is_failure =
          message_.method == "tools/call" || code == std::to_string(kInternalError);
      const auto counted = is_failure ? std::optional(CallFailure::kHandlerError) : std::nullopt;
      if (CallRecord* record = exchange_.record()) record->end_with_error(counted, code);
      call_->conclude(counted, rpc_error_text(code), code_of_rpc_error(code));
      return respond(status_for(code), response_with_error(message_.id, error.raw()));
    }
    if (!(*said)["result"].is_object())
      return reject_server("the server's reply is not an MCP response");
    const Json result = (*said)["result"];
    conclude(result);
    if (!is_list_of_app(result)) return take_allowed(result);
    first_list_ = result.raw();
    // A response for a delegated user, or for some metadata, must not enter the agent's cache.
    const auto lists = ServerLists::of(exchange_);
    tools_ = exchange_.call_context() != nullptr
                 ? lists->list(server_, ListKind::kTools, ServerLists::Need::kNew)
                 : lists->complete_tools(server_, part);
    continue_later();
  }

  void conclude(Json result) {
    if (const auto lists = lists_.lock(); lists && message_.method == "tools/call") {
      lists->mark_stale(server_);  // Some tools switch others on.
      if (routes_) routes_->note_result(*lists);
    }
    if (!result.raw().contains("isError") || !members_of(result)["isError"].is_true())
      return call_->conclude(std::nullopt, {}, 0);
    // An App sends the code 0 for an unexpected exception. The statistics show that as 500, because
    // 0 there means that the server has sent no code.
    const auto given = members_of(members_of(result)["_meta"])["sluice/code"].number();
    const auto code = static_cast<std::uint16_t>(given && *given <= 0x7fffU ? *given : 0);
    call_->conclude(CallFailure::kToolError, {}, given == 0U ? std::uint16_t{500} : code);
    if (CallRecord* record = exchange_.record()) record->end_with_tool_error(code);
  }

  bool is_list_of_app(Json result) const {
    if (message_.method != "tools/list" || message_.params["cursor"].is_text()) return false;
    const auto lists = lists_.lock();
    return digest_in(members_of(result)) || (lists && lists->last_of_app(server_));
  }

  void list_all_tools() {
    if (waits_for(*tools_)) return;
    if (tools_->list && tools_->list->is_of_app)
      first_list_ =
          with_all_tools(JsonObject::parse(first_list_).value_or(JsonObject()), *tools_->list);
    const std::string response = response_with(message_.id, first_list_);
    take_allowed(JsonObject::parse(response).value_or(JsonObject())["result"]);
  }

  void take_allowed(Json result) {
    if (!is_about_server() || exchange_.caller().may_call("mcp/" + server_))
      return take_result(result);
    const std::string narrowed = response_with(
        message_.id, message_.is_greeting()
                         ? with_only_tools(members_of(result))
                         : with_allowed_tools(members_of(result), exchange_.caller(), server_));
    take_result(JsonObject::parse(narrowed).value_or(JsonObject())["result"]);
  }

  void take_result(Json result) {
    const auto marked = marks_links_ ? result_with_marks(server_, result) : std::nullopt;
    const std::string_view text = marked ? std::string_view(*marked) : result.raw();
    if (!message_.is_legacy && !message_.is_greeting()) return answer(text);
    const JsonObject members =
        marked ? JsonObject::parse(text).value_or(JsonObject()) : members_of(result);
    if (members["resultType"].text().value_or("complete") != "complete")
      return reject_reply("the server asks for input, which needs a client of MCP 2026-07-28");
    const auto changed = message_.is_greeting()            ? greeting_for(message_, members, false)
                         : message_.method == "tools/list" ? tools_for_legacy_client(members)
                                                           : for_legacy_client(members);
    answer(changed ? std::string_view(*changed) : text);
  }

  std::string address_;
  std::string server_;
  std::string tool_;  // as the server names it
  std::shared_ptr<AwaitedList> tools_;
  std::unique_ptr<ToolRoutes> routes_;
  std::string first_list_;  // One replica of an App has sent this result of tools/list.
  bool is_patient_ = false;
  bool has_called_ = false;
  bool marks_links_ = selection_.is_joined();
};

}  // namespace

std::unique_ptr<RequestHandler> call_handler(Exchange& exchange, ServerSelection selection,
                                             ClientMessage message) {
  return std::make_unique<CallHandler>(exchange, std::move(selection), std::move(message));
}

}  // namespace sluice::gateway::mcp
