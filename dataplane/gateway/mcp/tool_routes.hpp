// Chooses where to send one tool call, and where to send it next if it has not run there. The tool
// of an App goes to its function. The other routes serve replicas of release 0.5.0, and tenants
// that share only mcp/NAME. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "dataplane/gateway/mcp/server_lists.hpp"

namespace sluice::gateway::mcp {

struct ToolRoute {
  std::uint16_t type = 0;     // See sdk/core/engine/tool_call.hpp.
  std::string function = {};  // If this is empty, the call goes to mcp/NAME.
  std::optional<Id> replica = std::nullopt;
};

class ToolRoutes {
 public:
  ToolRoutes(ServerLists& lists, std::string server, std::string tool);

  // Moves to the next route, or returns a list that must be ready before the next call of
  // advance().
  AwaitedList* advance(ServerLists& lists);
  const ToolRoute& current() const noexcept { return current_; }
  bool has_next() const noexcept { return !has_replanned_ || !planned_.empty(); }
  // Returns true if the tool has not run on the current route, and another route follows.
  bool retries_after(const Failure& failure);
  // Call this when the current route has produced a result.
  void note_result(ServerLists& lists) const;

 private:
  void plan(const ServerLists& lists, const ServerList& list);

  std::string server_;
  std::string tool_;
  std::deque<ToolRoute> planned_;
  ToolRoute current_;
  std::shared_ptr<AwaitedList> refreshed_;
  bool has_replanned_ = false;
  bool is_function_unreachable_ = false;
};

}  // namespace sluice::gateway::mcp
