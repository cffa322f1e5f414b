// Reads and converts MCP messages. The fleet uses only the stateless revision 2026-07-28. The
// requests of legacy clients, which begin with `initialize`, are converted to it, and their results
// are converted back. Any thread may call these functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/exchange.hpp"

namespace sluice::gateway::mcp {

inline constexpr std::string_view kVersion = "2026-07-28";
inline constexpr std::string_view kServerInfo = "io.modelcontextprotocol/serverInfo";
inline constexpr std::string_view kSessionHeader = "mcp-session-id";
// /mcp combines at most this many servers, because each needs one of the pass's concurrent calls.
inline constexpr std::size_t kMostServers = 500;

// These are the error codes of JSON-RPC and MCP.
enum Code : std::int16_t {
  kParseError = -32700,
  kInvalidRequest = -32600,
  kMethodNotFound = -32601,
  kInvalidParams = -32602,
  kInternalError = kInternalErrorCode,
  kHeaderMismatch = -32020,
  kMissingCapability = -32021,
  kUnsupportedVersion = -32022,
};

// Holds a client's request or notification. Its JSON values point into the HTTP body.
struct ClientMessage {
  Json id = {};  // A notification has no id.
  std::string method = {};
  JsonObject params = {};
  JsonObject meta = {};  // This is `params._meta`.
  bool is_legacy = false;

  bool is_greeting() const noexcept {
    return method == (is_legacy ? "initialize" : "server/discover");
  }
  std::optional<TraceContext> context() const {
    return parse_traceparent(meta["traceparent"].text().value_or(""),
                             meta["tracestate"].text().value_or(""));
  }
};

// Describes a tool argument that clients of kVersion must repeat in an HTTP header.
struct MirroredArgument {
  std::string header;             // The header's name is in lower case.
  std::vector<std::string> path;  // These keys lead from `arguments` to the value.

  friend bool operator==(const MirroredArgument&, const MirroredArgument&) = default;
};

// Describes why a message is refused with status 400.
struct Rejection {
  Refusal refusal = Refusal::kInvalid;
  std::string response;  // This is the JSON-RPC error for the client.
};

// Checks the body, the version, and the headers that repeat the body, except those of arguments.
std::expected<ClientMessage, Rejection> read_message(const HttpRequest& request);
// Checks the headers that repeat the arguments of a tool.
std::optional<Rejection> check_arguments(const HttpRequest& request, const ClientMessage& message,
                                         const std::vector<MirroredArgument>& mirrored);

// Returns whether `name` is valid in mcp/NAME: 1 to 24 lower-case letters, digits and hyphens.
bool is_server_name(std::string_view name);

// Builds a request of kVersion. `id` is JSON, and `params` must not contain `_meta`. That member is
// made from `meta`, by adding the version and capabilities and removing unsupported extensions.
std::string request_of(std::string_view id, std::string_view method, JsonWriter params,
                       const JsonObject& meta);
// Works like request_of(), with the id and `_meta` of a client's request and this trace context.
std::string request_for(const ClientMessage& message, std::string_view method, JsonWriter params,
                        const std::optional<TraceContext>& context);
// Returns the client's own request in the form of kVersion, with this trace context. `message` must
// have been read from `body`.
std::string in_current_revision(const ClientMessage& message, std::string_view body,
                                const std::optional<TraceContext>& context);
// Returns the `_meta` that ties a notification to its subscription, or "" for a legacy client.
std::string subscription_meta(const ClientMessage& listen);
// Returns the result that ends a subscriptions/listen request.
std::string end_of_subscription(const ClientMessage& listen);
// Returns a tool result that consists of this text.
std::string text_result(std::string_view text, bool is_error);

// Converts a result of server/discover for the client, or into a result of `initialize` for a
// legacy client. Only the UI extension is announced, because the follow-up requests of others may
// reach another replica. With `tells_changes`, legacy clients are offered change notifications.
std::string greeting_for(const ClientMessage& message, const JsonObject& discovered,
                         bool tells_changes);
// Removes `structuredContent` from a tool result if it is not an object, which a legacy client
// would reject. Returns nullopt if no change is needed.
std::optional<std::string> for_legacy_client(const JsonObject& result);

}  // namespace sluice::gateway::mcp
