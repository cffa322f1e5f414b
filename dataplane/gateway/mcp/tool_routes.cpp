#include "dataplane/gateway/mcp/tool_routes.hpp"

#include <utility>

#include "sdk/core/engine/common/tool_call.hpp"
#include "sluice/base/random.hpp"

namespace sluice::gateway::mcp {

namespace tool_call = agentlib::tool_call;

// The routers know which replicas have a function, so a list of any age is worth trying.
ToolRoutes::ToolRoutes(const ServerLists& lists, const Clock& clock, std::string server,
                       std::string tool, bool has_listed)
    : clock_(clock),
      begin_ns_(clock.now_ns()),
      server_(std::move(server)),
      tool_(std::move(tool)),
      unplanned_(lists.last_of_app(server_)) {
  if (!unplanned_) planned_.push_back({.invites_redirection = !has_listed});
}

// Returns false while it waits for the router.
bool ToolRoutes::plan(ServerLists& lists, const std::shared_ptr<Timer>& ready) {
  constexpr std::size_t kBlindAttempts = 8;
  const ListEntry* entry = unplanned_ ? unplanned_->find(tool_) : nullptr;
  if (entry == nullptr) return true;
  if (!bindings_) bindings_ = lists.bindings.of(server_);
  if (bindings_->wakes(ready)) return false;
  const agent::Binding binding = std::exchange(bindings_, nullptr)->list.at(server_);
  const bool is_free = binding == agent::Binding::kFree;
  if (is_free && !entry->function.empty() &&
      !lists.missing_functions.is_skipped(entry->function, clock_.now_ns()))
    planned_.push_back({.function = entry->function});
  // A call gets past this route only if the rules have let it reach a replica without the tool.
  const std::vector<Id>& replicas = entry->replicas;
  if (!is_free || replicas.empty()) planned_.emplace_back();
  if (binding != agent::Binding::kSteered) {
    const auto first = static_cast<std::size_t>(random_bytes<1>()[0]);
    for (std::size_t i = 0; i < replicas.size(); ++i)
      planned_.push_back({.replica = replicas[(first + i) % replicas.size()]});
  } else if (!replicas.empty()) {
    planned_.resize(kBlindAttempts);
  }
  unplanned_.reset();
  return true;
}

bool ToolRoutes::advance(ServerLists& lists, const std::shared_ptr<Timer>& ready) {
  if (!refreshed_ && !plan(lists, ready)) return false;
  if (planned_.empty()) {
    if (!refreshed_) refreshed_ = lists.list(server_, ListKind::kTools, ServerLists::Need::kNew);
    if (refreshed_->wakes(ready)) return false;
    unplanned_ = refreshed_->list;
    if (!plan(lists, ready)) return false;
    // In the end, any replica gives the client its answer.
    if (planned_.empty() || planned_.back().replica) planned_.emplace_back();
    has_replanned_ = true;
  }
  current_ = std::move(planned_.front());
  planned_.pop_front();
  return true;
}

bool ToolRoutes::retries_after(const Failure& failure) {
  if (failure.refusal) return false;
  if (current_.invites_redirection) return tool_call::is_redirection(failure.code, failure.detail);
  if (!current_.function.empty() && failure.reason == SLUICE_UNREACHABLE)
    missing_function_ = current_.function;
  return tool_call::is_misdirected(current_.has_fallback(), failure.reason, failure.delivered);
}

void ToolRoutes::note_result(ServerLists& lists) const {
  if (!current_.function.empty()) {
    lists.missing_functions.note_reached(current_.function);
  } else if (!missing_function_.empty()) {
    lists.missing_functions.note_missing(missing_function_, begin_ns_, clock_.now_ns());
  }
}

}  // namespace sluice::gateway::mcp
