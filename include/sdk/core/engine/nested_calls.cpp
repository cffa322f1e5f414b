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
  const ParentRequest parent{is_awaited, is_awaited ? request->deadline_ns : kNever};
  const std::uint64_t call = calls_.submit(std::move(options), now_ns, &parent);
  if (is_awaited) requests.add_child(*request, call);
  return call;
}

bool NestedCalls::is_open(std::uint64_t call) const noexcept {
  return calls_.find(call) != nullptr;
}

void NestedCalls::release(std::uint64_t call, bool cancels) {
  calls_.release_child(call, cancels);
}

}  // namespace sluice::agentlib
