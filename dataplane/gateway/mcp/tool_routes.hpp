// Chooses where to send one tool call, and where to send it next if it has not run there. The tool
// of an App goes to its function, unless a rule or policy applies to mcp/NAME. The other routes
// also serve replicas of release 0.5.0, and tenants that share only mcp/NAME. Use it from one
// thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "dataplane/gateway/mcp/server_lists.hpp"

namespace sluice::gateway::mcp {

struct ToolRoute {
  std::string function = {};  // The call goes to this capability, or to mcp/NAME if it is empty.
  std::optional<Id> replica = std::nullopt;  // The call goes to this replica of mcp/NAME.
  // An App may reject the call and ask for it to be routed by function
  // (tool_call::kRoutableSuffix).
  bool invites_redirection = false;

  bool has_fallback() const noexcept { return !function.empty() || replica.has_value(); }
};

class ToolRoutes {
 public:
  // `has_listed` says that the server's list was requested for this call.
  ToolRoutes(const ServerLists& lists, const Clock& clock, std::string server, std::string tool,
             bool has_listed);

  // Moves to the next route. If it returns false, call it again when `ready` runs.
  bool advance(ServerLists& lists, const std::shared_ptr<Timer>& ready);
  const ToolRoute& current() const noexcept { return current_; }
  bool has_next() const noexcept { return !has_replanned_ || !planned_.empty(); }
  // Returns true if the tool has not run on the current route, and another route follows.
  bool retries_after(const Failure& failure);
  // Call this when the current route has produced a result.
  void note_result(ServerLists& lists) const;

 private:
  // Adds the routes for `unplanned_` to `planned_`. Returns false while it waits for the router.
  bool plan(ServerLists& lists, const std::shared_ptr<Timer>& ready);

  const Clock& clock_;
  std::uint64_t begin_ns_;
  std::string server_;
  std::string tool_;
  std::shared_ptr<const ServerList> unplanned_;  // The next routes come from this list.
  std::deque<ToolRoute> planned_;
  ToolRoute current_;
  // The tools are fetched again when all planned routes have failed.
  std::shared_ptr<AwaitedList> refreshed_;
  // This query asks whether rules or policies apply to the server.
  std::shared_ptr<AwaitedBindings> bindings_;
  std::string missing_function_;  // This function was unreachable on an earlier route.
  bool has_replanned_ = false;  // The routes from `refreshed_` have been planned, and are the last.
};

}  // namespace sluice::gateway::mcp
