// Presents one HTTP request and its response to a route. Host, origin, credential and limits have
// been checked, and the body is complete. There is no socket here, so tests can implement their own
// Exchange. Use it from one thread only.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "dataplane/gateway/agents/caller.hpp"
#include "dataplane/gateway/common/audit.hpp"
#include "dataplane/gateway/common/clock.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/common/request.hpp"
#include "dataplane/gateway/common/rights.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::gateway {

// Lists the names and values of response headers. Control characters in values are replaced.
using Headers = std::span<const std::pair<std::string_view, std::string_view>>;

// Once the response has ended or the client has disconnected, the writing functions do nothing.
class Exchange {
 public:
  virtual const HttpRequest& request() const = 0;
  // Returns the agent that makes calls with this client's rights.
  virtual FleetCaller& caller() = 0;
  virtual Clock& clock() = 0;
  virtual IpAddress client_address() const = 0;
  // Returns gateway.url without a trailing slash.
  virtual std::string_view url() const = 0;
  // Returns null unless the request gets an audit line or a span. A route adds the facts that the
  // path and the response do not show.
  virtual CallRecord* record() { return nullptr; }
  // Returns the trace context for this request's calls, which derives from the traceparent header.
  virtual std::optional<TraceContext> context() const = 0;
  // Uses a trace context from the body instead of the header's. Call this before record().
  virtual void follow(const std::optional<TraceContext>& of_caller) = 0;
  // Returns the checked metadata and user for this request's calls, or null if it has neither.
  virtual const CheckedContext* call_context() const { return nullptr; }
  // Uses W3C Baggage from the body instead of the header's, if the settings import baggage. Call
  // this before call_context().
  virtual void prefer_baggage(std::string_view /*baggage*/) {}

  // Sends a complete response. `type` is the content type, and may be empty if the body is.
  virtual void respond(unsigned status, std::string_view type, std::string_view body,
                       Headers headers) = 0;
  // Ends the response with a failure, and counts it if it is a refusal. A response that has not
  // begun becomes application/problem+json. An event stream gets a final error event, and a chunked
  // response is closed without its final chunk.
  virtual void fail(const Failure& failure) = 0;
  // Counts a refusal for which the route writes its own response.
  virtual void count(Refusal refusal) = 0;
  // Sets how many bytes the route holds. They count against the pass's memory until the handler
  // ends. Returns a refusal if they do not fit.
  virtual std::optional<Failure> charge(std::size_t bytes) = 0;

  // Begins a chunked response with status 200, to which write() adds the chunks.
  virtual void begin(std::string_view type, Headers headers) = 0;
  virtual void write(std::string_view bytes) = 0;
  // Begins a stream of server-sent events with status 200. A keep-alive comment is sent
  // automatically after 15 s of silence.
  virtual void begin_events(Headers headers) = 0;
  // Each line of `data` becomes a line of the event. `name` and `id` may be empty.
  virtual void event(std::string_view name, std::string_view data, std::string_view id) = 0;
  // Ends a chunked response or an event stream.
  virtual void end() = 0;
  // Returns false while too much output waits for the client. Pause the calls until
  // Handler::on_room().
  virtual bool has_room() const = 0;

 protected:
  ~Exchange() = default;
};

// Works on one exchange, which outlives it. The handler is destroyed soon after the response has
// ended or the client has disconnected, but never while it is being called. Destroying it cancels
// its calls and timers.
class Handler {
 public:
  virtual ~Handler() = default;
  virtual void on_room() {}
  // Asks an open-ended response, such as a subscription, to end now. The gateway is stopping or out
  // of service, or the user's access has changed.
  virtual void on_drain() {}
  // Returns the target of the call that has started, if the request's path does not name it.
  virtual std::optional<AccessTarget> target() const { return std::nullopt; }
};

// Begins to work on an exchange. Returns nullptr if the response has ended already.
using Route = std::unique_ptr<Handler> (*)(Exchange& exchange);

// Returns the route for a request's path, or nullptr. The route checks the HTTP method.
Route route_of(std::string_view path) noexcept;
// Returns the HTTP method that a path expects, for the Allow header.
std::string_view method_for(std::string_view path) noexcept;

struct CallAddress {
  std::string to;  // This is "@CAPABILITY", "*CAPABILITY", or an agent's name or id.
  std::optional<Id> member = std::nullopt;  // The path /any/CAPABILITY/@ID names this replica.
};
// Parses a path below /any/, /all/ or /agent/. A trailing `suffix` is ignored.
std::expected<CallAddress, Failure> address_of(std::string_view path, std::string_view suffix = {});
inline bool is_to_one_agent(std::string_view path) noexcept {
  return path.starts_with("/any/") || path.starts_with("/agent/");
}
// Describes the call that a POST asks for, with the options of its query. The result points into
// the request and the address.
std::expected<Ask, Failure> ask_of(Exchange& exchange, const CallAddress& address);
// Converts a query parameter from seconds to milliseconds. Returns false for an invalid duration.
// Leaves `ms` as it is if the query has none.
bool read_seconds(const HttpRequest& request, std::string_view name, std::uint32_t& ms);
// Reads the query parameters that concern the routers, `priority` and `trace`.
void read_route_options(const HttpRequest& request, Ask& ask);

// An event stream's head waits this long for the first part, so that a quick failure can still set
// the HTTP status.
inline constexpr std::uint64_t kEventsAfterSilenceNs = 15 * kNsPerSecond;

}  // namespace sluice::gateway
