#include "dataplane/gateway/mcp/request.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway::mcp {
namespace {

constexpr std::string_view kVersionKey = "io.modelcontextprotocol/protocolVersion";
constexpr std::string_view kCapabilitiesKey = "io.modelcontextprotocol/clientCapabilities";
constexpr std::string_view kVersionHeader = "mcp-protocol-version";
// The latest comes last. Clients of the first need the other transport, but some name it all the
// same.
constexpr std::array<std::string_view, 4> kOldVersions = {"2024-11-05", "2025-03-26", "2025-06-18",
                                                          "2025-11-25"};
constexpr std::size_t kMostIdBytes = 1024;

bool is_old_version(std::string_view version) {
  return std::ranges::count(kOldVersions, version) != 0;
}

std::unexpected<Rejection> reject(Refusal refusal, Json id, Code code, std::string_view text,
                                  std::string_view data = {}) {
  return std::unexpected(Rejection{refusal, error_response(id, code, text, data)});
}

Rejection mismatch(const ClientMessage& message, std::string_view header) {
  return {Refusal::kMcpHeader,
          error_response(message.id, kHeaderMismatch,
                         "the header " + std::string(header) + " does not agree with the body")};
}

bool header_agrees(const HttpRequest& request, std::string_view name, Json value) {
  if (!value || value.is_null() || value.is_object() || value.is_array())
    return request.count(name) == 0;
  const auto header = request.decoded_header(name);
  if (!header) return false;
  if (value.is_text()) return header == value.text();
  const auto number = value.is_number() ? parse_number<double>(*header) : std::nullopt;
  return *header == value.raw() || (number && number == parse_number<double>(value.raw()));
}

// Some servers read names without regard to their case, also that of letters beyond ASCII. They
// must not find another method or tool than the gateway.
Result<JsonObject> without_twins(Result<JsonObject> object) {
  if (!object) return object;
  std::set<std::string> names;
  for (const JsonObject::Member& member : object->members()) {
    std::string name = lower_case(member.name);
    if (std::ranges::any_of(name, [](char c) { return (c & 0x80) != 0; }))
      return fail(ErrorCode::kInvalidArgument, "a JSON key is not ASCII");
    if (!names.insert(std::move(name)).second)
      return fail(ErrorCode::kInvalidArgument, "two JSON keys differ only in their case");
  }
  return object;
}

// A missing object is an empty one.
Result<JsonObject> object_or_none(Json value) {
  return value ? value.object() : JsonObject();
}

// The member of params that the header Mcp-Name repeats, if any.
std::string_view key_of_name(std::string_view method) {
  if (method == "tools/call" || method == "prompts/get") return "name";
  if (method == "resources/read") return "uri";
  const bool is_of_task =
      method == "tasks/get" || method == "tasks/update" || method == "tasks/cancel";
  return is_of_task ? "taskId" : "";
}

// Finds out which form the client speaks, and checks what the new one demands.
std::expected<ClientMessage, Rejection> with_form(const HttpRequest& request,
                                                  ClientMessage message) {
  const std::optional<std::string_view> header = request.header(kVersionHeader);
  const std::optional<std::string> named = message.meta[kVersionKey].text();
  message.is_legacy = !message.meta[kVersionKey] && (!header || is_old_version(*header));
  if (message.is_legacy || !message.id) return message;

  const auto is_only = [&](std::string_view name, std::string_view value) {
    return request.count(name) == 1 && request.header(name) == value;
  };
  if (named && !is_only(kVersionHeader, *named))
    return std::unexpected(mismatch(message, "MCP-Protocol-Version"));
  if (header && header != kVersion) {
    return reject(Refusal::kMcpVersion, message.id, kUnsupportedVersion,
                  "this version of MCP is not supported",
                  JsonWriter::object()
                      .raw("supported", json_array({json_text(kVersion)}))
                      .member("requested", *header)
                      .take());
  }
  if (!named || !message.meta[kCapabilitiesKey].is_object()) {
    return reject(Refusal::kInvalid, message.id, kInvalidParams,
                  "params._meta must have the version and the capabilities of the client");
  }
  if (!is_only("mcp-method", message.method))
    return std::unexpected(mismatch(message, "Mcp-Method"));
  const std::string_view key = key_of_name(message.method);
  if (!key.empty() && !header_agrees(request, "mcp-name", message.params[key]))
    return std::unexpected(mismatch(message, "Mcp-Name"));
  return message;
}

// Of a client or of a server.
std::string without_extensions(Json capabilities) {
  constexpr std::string_view kPages = "io.modelcontextprotocol/ui";
  if (!capabilities.is_object()) return "{}";
  if (!capabilities.raw().contains("extensions")) return std::string(capabilities.raw());
  const JsonObject members = members_of(capabilities);
  const Json pages = members_of(members["extensions"])[kPages];
  return JsonWriter::object()
      .fields(AllBut{members, {"extensions"}})
      .raw("extensions", pages ? JsonWriter::object().raw(kPages, pages.raw()).take() : "")
      .take();
}

// Empty if the client's _meta has this context already.
std::string meta_with(const ClientMessage& message, const std::optional<TraceContext>& context) {
  if (!context) return {};
  const auto given = message.context();
  if (context == given) return {};
  const std::string_view state = context->state.text();
  // A tracestate belongs to the traceparent beside it.
  return JsonWriter::object()
      .fields(AllBut{message.meta, {"traceparent", given ? "traceparent" : "tracestate"}})
      .member("traceparent", std::string(traceparent_chars(*context).data()))
      .raw("tracestate", given || state.empty() ? "" : json_text(state))
      .take();
}

}  // namespace

std::expected<ClientMessage, Rejection> read_message(const HttpRequest& request) {
  if (trimmed(request.body).starts_with('['))
    return reject(Refusal::kInvalid, {}, kInvalidRequest, "batches are not supported");
  const auto body = without_twins(JsonObject::parse(request.body));
  if (!body) return reject(Refusal::kBadJson, {}, kParseError, body.error().message());
  const Json id = (*body)["id"];
  if (id && (!(id.is_text() || id.is_number()) || id.raw().size() > kMostIdBytes))
    return reject(Refusal::kInvalid, {}, kInvalidRequest,
                  "the id must be a short string or a number");
  auto method = (*body)["method"].text();
  if ((*body)["jsonrpc"].text() != "2.0" || !method)
    return reject(Refusal::kInvalid, id, kInvalidRequest, "this is not a JSON-RPC 2.0 request");
  auto params = without_twins(object_or_none((*body)["params"]));
  if (!params)
    return reject(Refusal::kBadJson, id, kInvalidParams, "params: " + params.error().message());
  auto meta = object_or_none((*params)["_meta"]);
  if (!meta)
    return reject(Refusal::kBadJson, id, kInvalidParams, "_meta: " + meta.error().message());
  return with_form(request, {id, *std::move(method), *std::move(params), *std::move(meta)});
}

std::optional<Rejection> check_arguments(const HttpRequest& request, const ClientMessage& message,
                                         const std::vector<MirroredArgument>& mirrored) {
  // By path, so that long arguments are not read again for each header.
  std::map<std::vector<std::string>, JsonObject> objects;
  for (const MirroredArgument& argument : mirrored) {
    Json value = message.params["arguments"];
    std::vector<std::string> path;
    for (const std::string& step : argument.path) {
      const auto [known, is_new] = objects.try_emplace(path);
      if (is_new && value.is_object()) {
        auto object = value.object();
        if (!object) return mismatch(message, argument.header);
        known->second = *std::move(object);
      }
      value = known->second[step];
      path.push_back(step);
    }
    if (!header_agrees(request, argument.header, value)) return mismatch(message, argument.header);
  }
  return std::nullopt;
}

bool is_server_name(std::string_view name) {
  return !name.empty() && name.size() <= 24 &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
}

std::string request_of(std::string_view id, std::string_view method, JsonWriter params,
                       const JsonObject& meta) {
  auto whole = JsonWriter::object();
  whole.fields(AllBut{meta, {kCapabilitiesKey}});
  if (!meta[kVersionKey]) whole.member(kVersionKey, kVersion);
  whole.raw(kCapabilitiesKey, without_extensions(meta[kCapabilitiesKey]));
  return JsonWriter::object()
      .member("jsonrpc", "2.0")
      .raw("id", id)
      .member("method", method)
      .raw("params", params.raw("_meta", whole.take()).take())
      .take();
}

std::string request_for(const ClientMessage& message, std::string_view method, JsonWriter params,
                        const std::optional<TraceContext>& context) {
  const std::string meta = meta_with(message, context);
  if (meta.empty()) return request_of(message.id.raw(), method, std::move(params), message.meta);
  // With a further member, it may have more than can be read.
  return request_of(message.id.raw(), method, std::move(params),
                    JsonObject::parse(meta).value_or(message.meta));
}

std::string in_current_revision(const ClientMessage& message, std::string_view body,
                                const std::optional<TraceContext>& context) {
  if (message.is_legacy) {
    auto params = JsonWriter::object();
    params.fields(AllBut{message.params, {"_meta"}});
    return request_for(message, message.method, std::move(params), context);
  }
  std::string request(body);
  const std::string meta = meta_with(message, context);
  const std::string_view given = message.params["_meta"].raw();  // a new client has one
  if (!meta.empty())
    request.replace(static_cast<std::size_t>(given.data() - body.data()), given.size(), meta);
  return request;
}

std::string subscription_meta(const ClientMessage& listen) {
  if (listen.is_legacy) return {};
  return JsonWriter::object().raw("io.modelcontextprotocol/subscriptionId", listen.id.raw()).take();
}

std::string end_of_subscription(const ClientMessage& listen) {
  return JsonWriter::object()
      .member("resultType", "complete")
      .raw("_meta", subscription_meta(listen))
      .take();
}

std::string text_result(std::string_view text, bool is_error) {
  return JsonWriter::object()
      .member("resultType", "complete")
      .raw("content",
           json_array({JsonWriter::object().member("type", "text").member("text", text).take()}))
      .member("isError", is_error)
      .take();
}

std::string greeting_for(const ClientMessage& message, const JsonObject& discovered,
                         bool tells_changes) {
  if (message.method != "initialize") {
    return JsonWriter::object()
        .fields(AllBut{discovered, {"capabilities", "supportedVersions"}})
        .raw("supportedVersions", json_array({json_text(kVersion)}))
        .raw("capabilities", without_extensions(discovered["capabilities"]))
        .take();
  }
  // Nobody keeps an old client's subscriptions, or its level of logging.
  const JsonObject offered = members_of(discovered["capabilities"]);
  auto capabilities = JsonWriter::object();
  for (const std::string_view name : {"tools", "prompts", "resources", "completions"})
    if (offered[name]) capabilities.raw(name, tells_changes ? offered[name].raw() : "{}");
  const std::string wanted = message.params["protocolVersion"].text().value_or("");
  const Json server = members_of(discovered["_meta"])[kServerInfo];
  const Json instructions = discovered["instructions"];
  return JsonWriter::object()
      .member("protocolVersion", is_old_version(wanted) ? wanted : kOldVersions.back())
      .raw("capabilities", capabilities.take())
      .raw("serverInfo", server.is_object() ? server.raw() : R"({"name":"unnamed","version":"0"})")
      .raw("instructions", instructions.is_text() ? instructions.raw() : "")
      .take();
}

std::optional<std::string> for_legacy_client(const JsonObject& result) {
  // They take only objects as structured output. A tool also gives it as text.
  const Json content = result["structuredContent"];
  if (!content || content.is_object()) return std::nullopt;
  return JsonWriter::object().fields(AllBut{result, {"structuredContent"}}).take();
}

}  // namespace sluice::gateway::mcp
