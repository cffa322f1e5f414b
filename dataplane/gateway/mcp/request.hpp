// The messages of MCP at the gateway. In the fleet there is only the stateless form of 2026-07-28;
// requests of older clients are made to fit, and so are the results for them. Plain functions; any
// thread.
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
inline constexpr std::size_t kMostServers = 500;  // at /mcp; each needs one of the pass's calls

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

// A request or notification of a client. Its values are views of the body.
struct ClientMessage {
  Json id = {};  // missing in a notification
  std::string method = {};
  JsonObject params = {};
  JsonObject meta = {};
  bool is_legacy = false;  // from a client that begins with `initialize`

  bool is_greeting() const noexcept {
    return method == (is_legacy ? "initialize" : "server/discover");
  }
  std::optional<TraceContext> context() const {
    return parse_traceparent(meta["traceparent"].text().value_or(""),
                             meta["tracestate"].text().value_or(""));
  }
};

// An argument that new clients repeat in a header.
struct MirroredArgument {
  std::string header;             // in lower case
  std::vector<std::string> path;  // within the arguments

  friend bool operator==(const MirroredArgument&, const MirroredArgument&) = default;
};

// Why a message is refused with status 400.
struct Rejection {
  Refusal refusal = Refusal::kInvalid;
  std::string response;
};

// Checks the body, the version, and the headers that repeat the body, except those of arguments.
std::expected<ClientMessage, Rejection> read_message(const HttpRequest& request);
// Checks the headers that repeat the arguments of a tool.
std::optional<Rejection> check_arguments(const HttpRequest& request, const ClientMessage& message,
                                         const std::vector<MirroredArgument>& mirrored);

// Whether mcp/`name` is a server: 1 to 24 small letters, digits and hyphens.
bool is_server_name(std::string_view name);

// Returns a request in the fleet's form. `id`: as JSON; `params`: without _meta, which is that of
// the client with what an old one lacks, and without the extensions that are not announced.
std::string request_of(std::string_view id, std::string_view method, JsonWriter params,
                       const JsonObject& meta);
// The same on behalf of a client's request, with this trace context in its _meta.
std::string request_for(const ClientMessage& message, std::string_view method, JsonWriter params,
                        const std::optional<TraceContext>& context);
// That request itself, which was read from `body`.
std::string in_current_revision(const ClientMessage& message, std::string_view body,
                                const std::optional<TraceContext>& context);
// The _meta of what belongs to a subscription, which is empty for an old client; and its result.
std::string subscription_meta(const ClientMessage& listen);
std::string end_of_subscription(const ClientMessage& listen);
// The result of a tool that consists of this text.
std::string text_result(std::string_view text, bool is_error);

// The result of server/discover as a client gets it: for an old one, that of its `initialize`.
// Extensions are not announced, because their later requests may reach another replica; but that
// for the pages of tools has none. `tells_changes`: old clients get a stream, too.
std::string greeting_for(const ClientMessage& message, const JsonObject& discovered,
                         bool tells_changes);
// Takes out of the result of a tool what an old client would refuse. Returns nothing if it can
// stay.
std::optional<std::string> for_legacy_client(const JsonObject& result);

}  // namespace sluice::gateway::mcp
