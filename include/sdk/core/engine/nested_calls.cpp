#include "sdk/core/engine/nested_calls.hpp"

#include <utility>

namespace sluice::agentlib {

std::uint64_t NestedCalls::submit(Requests& requests, CallOptions&& options, std::uint64_t now_ns) {
  Request* request = requests.find(options.parent);
  if (request != nullptr && !options.priority) options.priority = request->priority;
  if (request != nullptr && !options.trace) options.trace = request->trace;
  // A one-way message outlives its parent.
  if ((options.flags & SLUICE_ANSWER_WANTED) == 0) return calls_.submit(std::move(options), now_ns);
  const bool is_awaited = request != nullptr && request->peer != nullptr;
  const ParentRequest parent = is_awaited ? parent_of(*request) : ParentRequest();
  const std::uint64_t call = calls_.submit(std::move(options), now_ns, &parent);
  if (is_awaited) requests.add_child(*request, call);
  return call;
}

// Senders choose the other addresses freely, so those share one entry in the statistics.
ParentRequest NestedCalls::parent_of(const Request& request) const {
  const std::uint64_t sent_to = access_.is_offered(request.sent_to) ? request.sent_to : 0;
  return {true, request.deadline_ns, {sent_to >> 8, request.tool_server >> 8}};
}

bool NestedCalls::is_open(std::uint64_t call) const noexcept {
  return calls_.find(call) != nullptr;
}

void NestedCalls::release(std::uint64_t call, bool cancels) {
  calls_.release_child(call, cancels);
}

}  // namespace sluice::agentlib
