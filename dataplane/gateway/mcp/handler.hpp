// Provides the base class of the MCP handlers. It holds one request, waits for the servers' lists,
// and responds with JSON or server-sent events. routes.cpp chooses among the handlers that are
// declared at the end. Use it from one thread only.
#pragma once

#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/gateway/http/exchange.hpp"
#include "dataplane/gateway/mcp/request.hpp"
#include "dataplane/gateway/mcp/server_lists.hpp"

namespace sluice::gateway::mcp {

// Describes which servers a request's path and query select.
struct ServerSelection {
  std::string server;  // This is the NAME in /mcp/NAME, or empty at /mcp.
  // These are the sorted names in `?servers=`. An empty list selects all servers.
  std::vector<std::string> chosen;

  // Returns whether the request is for /mcp, which combines several servers.
  bool is_joined() const noexcept { return server.empty(); }
};

// Returns the key under which a legacy client's call can be cancelled. It combines the JSON-RPC id
// with the delegated user and the session id, or without a session id, with the client's URL, user
// agent and address.
std::string legacy_call_key(const Exchange& exchange, Json id);

class RequestHandler : public Handler {
 public:
  RequestHandler(Exchange& exchange, ServerSelection selection, ClientMessage message);
  ~RequestHandler() override { forget_legacy_call(); }
  RequestHandler(const RequestHandler&) = delete;
  RequestHandler& operator=(const RequestHandler&) = delete;

  // Call this once after construction. It runs work() for the first time.
  void begin();

 protected:
  struct Gathered {
    std::string server;
    ListKind kind;
    std::shared_ptr<AwaitedList> awaited;
  };

  // Handles the request. It runs from begin(), and again whenever something it waits for is ready.
  virtual void work() = 0;
  // Returns true if the list is not ready; work() then runs when it is.
  template <class List>
  bool waits_for(Awaited<List>& awaited) {
    return awaited.wakes(ready_);
  }
  const std::shared_ptr<Timer>& work_timer() const noexcept { return ready_; }
  void work_after(std::uint64_t ns) {
    if (ready_) ready_->after(ns);
  }
  // Fills `gathered_` with these lists of all selected servers that the client may reach. Returns
  // false while it waits, and work() then runs again. Afterwards, check failure_to_gather().
  bool gather(std::initializer_list<ListKind> kinds,
              ServerLists::Need need = ServerLists::Need::kSoon);
  // Returns a failure if the servers could not be listed, or if the gateway itself refused a query.
  // The failure of a single server does not count.
  std::optional<Failure> failure_to_gather() const;
  // Discards the gathered lists, so that the next gather() starts again.
  void reset_gathered();

  // Turns the response into an event stream. Returns false if the client does not accept one.
  bool begin_events();
  // Schedules begin_events(), so that a slow response gets keep-alive comments.
  void keep_alive();
  void answer(std::string_view result) { respond(200, response_with(message_.id, result)); }
  // Responds with a JSON-RPC error, and counts the refusal `not_found`.
  void refuse(Code code, std::string_view text);
  // Reports a failure as a tool result with `isError`, or for other methods as a JSON-RPC error.
  // Most of the gateway's own refusals become HTTP errors instead.
  void fail(const Failure& failure);
  // Returns the HTTP status for a JSON-RPC error code.
  unsigned status_for(std::string_view code) const;
  // Sends the final JSON-RPC response, as the body or as the last event.
  void respond(unsigned status, std::string_view response);
  // Stops the timers, so that work() does not run again. It sends nothing.
  void end();
  bool has_ended() const noexcept { return !ready_; }

  Exchange& exchange_;
  const ServerSelection selection_;
  const ClientMessage message_;
  const std::weak_ptr<ServerLists> lists_;  // The lists are destroyed with the agent.
  // This list of capabilities usually names the servers, as mcp/*.
  std::shared_ptr<Awaited<CapabilityList>> names_;
  std::vector<Gathered> gathered_;
  std::unique_ptr<CallHandle> call_;

 private:
  // Ends the call after a legacy client has sent notifications/cancelled.
  void cancel();
  void forget_legacy_call();
  Headers headers() const noexcept { return {&session_header_, session_.empty() ? 0U : 1U}; }

  // This entry lets a legacy client cancel the request.
  std::optional<decltype(ServerLists::legacy_calls)::iterator> legacy_call_;
  std::string session_;  // The response to `initialize` carries this new session id.
  std::pair<std::string_view, std::string_view> session_header_;
  bool has_asked_all_ = false;    // gather() has requested all of its lists.
  bool in_events_ = false;        // The response is an event stream.
  Timer keep_alive_timer_;        // This is the timer of keep_alive().
  std::shared_ptr<Timer> ready_;  // This timer runs work(), and is null after end().
};

// Handles every request that goes to a single server or agent (calls.cpp).
std::unique_ptr<RequestHandler> call_handler(Exchange& exchange, ServerSelection selection,
                                             ClientMessage message);
// Returns which combined list a request at /mcp asks for, or nullopt. A greeting needs
// kInstructions.
std::optional<ListKind> joined_list_for(const ClientMessage& message);
// Answers such a request from the lists of all selected servers (joined.cpp).
std::unique_ptr<RequestHandler> joined_handler(Exchange& exchange, ServerSelection selection,
                                               ClientMessage message, ListKind kind);
// Streams notifications when the lists at /mcp change (changes.cpp). It serves
// subscriptions/listen, and a legacy client's GET, for which `message` is empty.
std::unique_ptr<RequestHandler> changes_handler(Exchange& exchange, ServerSelection selection,
                                                ClientMessage message);

}  // namespace sluice::gateway::mcp
