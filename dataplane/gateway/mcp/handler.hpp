// What all handlers of MCP have in common: one request, waiting for the lists of servers, and a
// response in the client's form, as JSON or as events. routes.cpp chooses among the handlers that
// are declared at the end. One thread.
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

// Whom a path and its query name.
struct ServerSelection {
  std::string server;               // empty: /mcp
  std::vector<std::string> chosen;  // by ?servers=, in order; empty: all

  bool is_joined() const noexcept { return server.empty(); }
};

// What tells the call of an old client from those of all others.
std::string legacy_call_key(const Exchange& exchange, Json id);

class RequestHandler : public Handler {
 public:
  RequestHandler(Exchange& exchange, ServerSelection selection, ClientMessage message);
  ~RequestHandler() override { forget_legacy_call(); }
  RequestHandler(const RequestHandler&) = delete;
  RequestHandler& operator=(const RequestHandler&) = delete;

  void begin();

 protected:
  struct Gathered {
    std::string server;
    ListKind kind;
    std::shared_ptr<AwaitedList> awaited;
  };

  // Runs at the beginning, and again when what it waits for is ready.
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
  // Fills gathered_ with the lists of all servers of the place, unless names_ fails. Returns false
  // while something is on its way.
  bool gather(std::initializer_list<ListKind> kinds,
              ServerLists::Need need = ServerLists::Need::kSoon);
  // Why the gateway itself could not gather all.
  std::optional<Failure> failure_to_gather() const;
  void reset_gathered();

  // Returns false if the client takes no events.
  bool begin_events();
  // Begins them if the response takes long.
  void keep_alive();
  void answer(std::string_view result) { respond(200, response_with(message_.id, result)); }
  void refuse(Code code, std::string_view text);
  void fail(const Failure& failure);
  unsigned status_for(std::string_view code) const;
  void respond(unsigned status, std::string_view response);
  // The response has ended, or is about to.
  void end();
  bool has_ended() const noexcept { return !ready_; }

  Exchange& exchange_;
  const ServerSelection selection_;
  const ClientMessage message_;
  const std::weak_ptr<ServerLists> lists_;  // they end with the agent
  std::shared_ptr<Awaited<CapabilityList>> names_;
  std::vector<Gathered> gathered_;
  std::unique_ptr<CallHandle> call_;

 private:
  void cancel();
  void forget_legacy_call();
  Headers headers() const noexcept { return {&session_header_, session_.empty() ? 0U : 1U}; }

  std::optional<decltype(ServerLists::legacy_calls)::iterator> legacy_call_;
  std::string session_;  // a new one, in the response to `initialize`
  std::pair<std::string_view, std::string_view> session_header_;
  bool has_asked_all_ = false;
  bool in_events_ = false;
  Timer keep_alive_timer_;
  std::shared_ptr<Timer> ready_;  // null after the end
};

// calls.cpp: all that goes to one server or agent.
std::unique_ptr<RequestHandler> call_handler(Exchange& exchange, ServerSelection selection,
                                             ClientMessage message);
// joined.cpp: the greeting and the lists of /mcp. Returns nothing for other requests.
std::optional<ListKind> joined_list_for(const ClientMessage& message);
std::unique_ptr<RequestHandler> joined_handler(Exchange& exchange, ServerSelection selection,
                                               ClientMessage message, ListKind kind);
// changes.cpp: subscriptions/listen at /mcp, and the GET of an old client, whose message is empty.
std::unique_ptr<RequestHandler> changes_handler(Exchange& exchange, ServerSelection selection,
                                                ClientMessage message);

}  // namespace sluice::gateway::mcp
