// One HTTP request and its response, as a route sees them. Host, origin, pass and limits have been
// checked, and the body is complete. No socket is near: tests give a route an Exchange of their
// own. One thread.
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

// Control characters in values are replaced.
using Headers = std::span<const std::pair<std::string_view, std::string_view>>;

// Once the response has ended, or the client has gone, all that writes does nothing.
class Exchange {
 public:
  virtual const HttpRequest& request() const = 0;
  virtual FleetCaller& caller() = 0;
  virtual Clock& clock() = 0;
  virtual IpAddress client_address() const = 0;
  // gateway.url, without a slash at its end.
  virtual std::string_view url() const = 0;
  // Null unless the request gets a line in the log or a span. A route adds what path and response
  // do not say.
  virtual CallRecord* record() { return nullptr; }
  // The trace context for the calls of this request. It follows the header traceparent, unless the
  // route has found a context in the body; it says so before it looks at record().
  virtual std::optional<TraceContext> context() const = 0;
  virtual void follow(const std::optional<TraceContext>& of_caller) = 0;

  // The whole response. `type` may be empty if the body is.
  virtual void respond(unsigned status, std::string_view type, std::string_view body,
                       Headers headers) = 0;
  // Ends the response with a failure, and counts it if it is a refusal: as application/problem+json
  // with status_of(); events get a last one (failures.hpp); chunks end without the last one.
  virtual void fail(const Failure& failure) = 0;
  // Counts a refusal that the route tells in words of its own.
  virtual void count(Refusal refusal) = 0;
  // Counts so many bytes that the route holds, in place of the number before, against the memory of
  // the pass until the handler ends. Returns the refusal if they do not fit.
  virtual std::optional<Failure> charge(std::size_t bytes) = 0;

  // A response with status 200 in chunks.
  virtual void begin(std::string_view type, Headers headers) = 0;
  virtual void write(std::string_view bytes) = 0;
  // A response with status 200 in server-sent events; a comment follows 15 s of silence by itself.
  // Each line of `data` becomes a line of the event; `name` and `id` may be empty.
  virtual void begin_events(Headers headers) = 0;
  virtual void event(std::string_view name, std::string_view data, std::string_view id) = 0;
  // Ends chunks or events.
  virtual void end() = 0;
  // False while the client is behind: then pause the calls until Handler::on_room().
  virtual bool has_room() const = 0;

 protected:
  ~Exchange() = default;
};

// Works on one exchange, which outlives it. It is destroyed soon after the response has ended or
// the client has gone, but never while it is being called; that cancels its calls and timers.
class Handler {
 public:
  virtual ~Handler() = default;
  virtual void on_room() {}
  // The gateway is stopping: a response that would never end should end now.
  virtual void on_drain() {}
  // Returns the target of the call that has started, if the request's path does not name it.
  virtual std::optional<AccessTarget> target() const { return std::nullopt; }
};

// Begins to work on an exchange. Returns nullptr if the response has ended already.
using Route = std::unique_ptr<Handler> (*)(Exchange& exchange);

// The route for a request's path (routes.cpp), or nullptr. The route checks the method.
Route route_of(std::string_view path) noexcept;
// The method that a path takes.
std::string_view method_for(std::string_view path) noexcept;

// Whom a path below /any/, /all/ or /agent/ addresses; it ends before `suffix`, if it has that.
struct CallAddress {
  std::string to;  // as in Ask
  std::optional<Id> member = std::nullopt;
};
std::expected<CallAddress, Failure> address_of(std::string_view path, std::string_view suffix = {});
inline bool is_to_one_agent(std::string_view path) noexcept {
  return path.starts_with("/any/") || path.starts_with("/agent/");
}
// The call that a POST asks for, with the options of its query. It views request and address.
std::expected<Ask, Failure> ask_of(Exchange& exchange, const CallAddress& address);
// Returns false for an invalid duration. Leaves `ms` as it is if the query has none.
bool read_seconds(const HttpRequest& request, std::string_view name, std::uint32_t& ms);
// Reads only the options that are for routers, too: `priority` and `trace`.
void read_route_options(const HttpRequest& request, Ask& ask);

// An event stream waits so long for its first part, so that a quick failure gets its status.
inline constexpr std::uint64_t kEventsAfterSilenceNs = 15 * kNsPerSecond;

}  // namespace sluice::gateway
