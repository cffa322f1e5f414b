#include "dataplane/gateway/mcp/tool_routes.hpp"

#include <utility>

#include "sdk/core/engine/tool_call.hpp"
#include "sluice/base/random.hpp"

namespace sluice::gateway::mcp {

namespace tool_call = agentlib::tool_call;

// The routers know which replicas have a function, so a list of any age is worth trying.
ToolRoutes::ToolRoutes(ServerLists& lists, std::string server, std::string tool)
    : server_(std::move(server)), tool_(std::move(tool)) {
  if (const auto list = lists.last_of_app(server_)) {
    plan(lists, *list);
  } else {
    planned_.push_back({.type = tool_call::kRoutableType});
  }
}

void ToolRoutes::plan(const ServerLists& lists, const ServerList& list) {
  const Entry* entry = list.find(tool_);
  if (entry == nullptr) return;
  if (!entry->function.empty() && !lists.avoids_function(server_, tool_))
    planned_.push_back({.type = tool_call::kRoutedType, .function = entry->function});
  const std::vector<Id>& replicas = entry->replicas;
  if (replicas.empty()) return planned_.push_back({});
  const auto first = static_cast<std::size_t>(random_bytes<1>()[0]);
  for (std::size_t i = 0; i < replicas.size(); ++i)
    planned_.push_back({.replica = replicas[(first + i) % replicas.size()]});
}

AwaitedList* ToolRoutes::advance(ServerLists& lists) {
  if (planned_.empty()) {
    if (!refreshed_) refreshed_ = lists.list(server_, ListKind::kTools, ServerLists::Need::kNew);
    if (!refreshed_->is_ready) return refreshed_.get();
    if (refreshed_->list) plan(lists, *refreshed_->list);
    // In the end, any replica gives the client its answer.
    if (planned_.empty() || planned_.back().replica) planned_.emplace_back();
    has_replanned_ = true;
  }
  current_ = std::move(planned_.front());
  planned_.pop_front();
  return nullptr;
}

bool ToolRoutes::retries_after(const Failure& failure) {
  if (failure.refusal) return false;
  is_function_unreachable_ |= !current_.function.empty() && failure.reason == SLUICE_UNREACHABLE;
  if (current_.replica)
    return failure.reason == SLUICE_UNREACHABLE && failure.delivered == SLUICE_NOT_DELIVERED;
  return tool_call::is_misdirected(current_.type, failure.reason, failure.delivered, failure.code,
                                   failure.detail);
}

void ToolRoutes::note_result(ServerLists& lists) const {
  if (is_function_unreachable_ && current_.function.empty()) lists.avoid_function(server_, tool_);
}

}  // namespace sluice::gateway::mcp
