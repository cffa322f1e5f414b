// Whether the caller of a request still waits, and the calls that a handler makes on its behalf. No
// work goes on for a caller that is gone.
#include <algorithm>
#include <utility>
#include <vector>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

bool Engine::is_awaited(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request != nullptr && request->peer != nullptr;
}

// A caller that lives cancels its request at the deadline, unless the deadline was only inherited
// and holds no longer. So this ends only the requests of callers that are silent since then.
void Engine::watch_deadlines(Peer& peer, std::uint64_t now_ns) {
  constexpr std::uint64_t kApartNs = 20 * kNsPerMs;  // between two searches
  constexpr std::uint8_t kProbes = 3;
  peer.look_ns = kNever;
  std::vector<std::uint64_t> over;
  for (const auto& [transfer, request] : peer.requests) {
    if (now_ns >= request->look_ns) {
      request->look_ns = kNever;
      const bool is_queued = !request->is_fetched && !request->input;  // see drop_if_late()
      if (is_queued) continue;
      if (peer.heard_ns > request->deadline_ns) {
        request->deadline_ns = kNever;
      } else if (request->probes++ == kProbes) {
        over.push_back(transfer);
      } else {
        peer.probe_now = true;
        request->look_ns = now_ns + kCancelNs + peer.sender.path().round_trip_ns();
      }
    }
    peer.look_ns = std::min(peer.look_ns, std::max(request->look_ns, now_ns + kApartNs));
  }
  for (const std::uint64_t transfer : over)
    end_unwanted(peer, transfer);
}

// Probes a silent caller, and ends its requests if it stays so. The sender of an incomplete message
// gets less time, because it would be sending.
void Engine::watch_caller(Peer& peer, std::uint64_t now_ns) {
  constexpr std::uint64_t kGoneNs = 10 * kNsPerSecond;
  if (peer.requests.empty()) peer.look_ns = kNever;
  if (peer.requests.empty() || now_ns < peer.heard_ns + kAskNs) return;
  peer.probe_now = true;
  const std::uint64_t excused_ns =
      std::min(std::max(outage_ns_, limited_ns_), peer.heard_ns + kMostExcusedNs);
  const std::uint64_t silent_ns = now_ns - std::max({peer.heard_ns, resumed_ns_, excused_ns});
  const bool is_unknown =
      peer.missing_ns != 0 && now_ns >= peer.missing_ns + kMissingNs && peer.borne_ns <= kOutageNs;
  std::vector<std::uint64_t> over;
  for (const auto& [transfer, request] : peer.requests) {
    const bool is_sending = request->input && !request->input->has_ended;
    if (is_unknown || silent_ns >= std::max(peer.borne_ns, is_sending ? kSilenceNs : kGoneNs))
      over.push_back(transfer);
  }
  for (const std::uint64_t transfer : over)
    end_unwanted(peer, transfer);
}

// Ends a request without its caller's word.
void Engine::end_unwanted(Peer& peer, std::uint64_t transfer) {
  const Request& request = *peer.requests.find(transfer);
  if (request.input && !request.input->has_ended) abandon(peer, transfer);
  end_request(peer, transfer);
}

// ---- Nested calls.

// Returns false if the call has ended, because nobody waits for its parent.
bool Engine::follow_parent(Call& call, std::uint64_t now_ns) {
  Request* parent = requests_.find(call.options.parent);
  if (parent != nullptr && !call.options.priority) call.options.priority = parent->priority;
  if (parent != nullptr && !call.options.trace) call.options.trace = parent->trace;
  if (!call.wants_reply()) return true;
  if (parent == nullptr || parent->peer == nullptr) {
    call.is_orphan = true;
    call.options.deadline_ns = now_ns;
    advance(call, now_ns);
    return false;
  }
  call.own_deadline_ns = call.options.deadline_ns;
  call.options.deadline_ns = std::min(call.options.deadline_ns, parent->deadline_ns);
  std::vector<std::uint64_t>& children = parent->children;
  if (children.size() == children.capacity()) {
    std::erase_if(children, [this](std::uint64_t child) { return !is_open(child); });
    children.reserve(2 * children.size());
  }
  children.push_back(call.id);
  return true;
}

// Call this when a request ends. Its timer cancels each call, because that changes other peers.
void Engine::release_children(Request& request, bool cancels) {
  for (const std::uint64_t child : std::exchange(request.children, {}))
    release_child(child, cancels);
}

void Engine::release_child(std::uint64_t child, bool cancels) {
  Call* call = calls_.find(child);
  if (call == nullptr) return;
  call->is_orphan = cancels;
  call->options.deadline_ns = cancels ? now_ns_ : call->own_deadline_ns;
  set_timer(*call, now_ns_);
}

}  // namespace sluice::agentlib
