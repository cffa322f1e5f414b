// The orderly end of an agent, in two steps. While it drains, it refuses new messages as busy, so
// that they go to other members, and its program finishes the accepted ones. Then it finishes: it
// gives up what is left, and waits until the others have its last messages.
#include <algorithm>
#include <unordered_set>
#include <vector>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib {

void Engine::drain(std::uint64_t posts_until_ns, std::uint64_t now_ns) {
  closing_.posts_until_ns = std::min(closing_.posts_until_ns, posts_until_ns);
  if (is_draining()) return;
  admission_.close();
  closing_.until_ns = now_ns + options_.close_timeout_ns;
  closing_.look_ns = now_ns;
}

void Engine::watch_drain(std::uint64_t now_ns) {
  constexpr std::uint64_t kLookNs = 5 * kNsPerMs;
  const auto receives = [&](const auto& peer) { return is_receiving(*peer.second, now_ns); };
  const bool has_work =
      waiting() != 0 || now_ns < closing_.posts_until_ns || std::ranges::any_of(peers_, receives);
  if (has_work && now_ns < closing_.until_ns) {
    closing_.look_ns = now_ns + kLookNs;
  } else {
    end_drain();
  }
}

// Gives up all accepted messages. Those that no handler has begun go back to their senders.
void Engine::end_drain() {
  constexpr std::string_view kText = "the other agent was closed before it began this request";
  closing_.look_ns = kNever;
  closing_.posts_until_ns = 0;
  closing_.is_drained = true;
  tally_.hurry();
  for (const auto& [id, peer] : peers_)
    release_records(*peer, true);
  for (const MessagePtr& message : admission_.take_all())
    if (give_back(*message, kText)) tally_.lose(Counter::kReturnedClosing);
  requests_.for_each([&](Request& request) {
    if (!request.is_fetched) {  // its parts were being joined
      tally_.lose(Counter::kReturnedClosing);
      return send_error(request, kText, error_type::kReturned);
    }
    tally_.lose(Counter::kDroppedUnanswered);
    push_event({.kind = SLUICE_EVENT_CANCELLED, .id = request.id});
    release_children(request, true);
    send_error(request, "the other agent was closed before it answered", error_type::kClosed);
  });
}

bool Engine::finish(std::uint64_t now_ns) {
  const std::uint64_t linger_ns = 500 * kNsPerMs + 2 * router_.cluster_round_trip_ns;
  if (closing_.finish_ns == kNever) {
    closing_.finish_ns = now_ns;
    drain(now_ns, now_ns);
    end_drain();
  }
  const bool is_late = now_ns >= std::max(closing_.until_ns, closing_.finish_ns + linger_ns);
  std::vector<std::uint64_t> useless;
  calls_.for_each([&](const Call& call) {
    const bool is_whole = !call.upload || call.upload->has_ended;
    if (is_late || call.wants_reply() || !is_whole || call.attempts.missing_ns != 0)
      useless.push_back(call.id);
  });
  for (const std::uint64_t id : useless)
    cancel(id, now_ns);
  bool goes_on = calls_.size() != 0;
  for (const auto& [id, peer] : peers_) {
    if (peer->ack_due_ns != kNever) {
      peer->ack_now = true;
      schedule(*peer);
    }
    // A message that follows an accepted offer must meet a refusal, not silence: only then does its
    // sender know that it may ask another member.
    goes_on = goes_on || peer->promises.is_open(now_ns) || is_receiving(*peer, now_ns) ||
              is_sending(*peer, now_ns) ||
              (!peer->sender.idle() && now_ns < closing_.finish_ns + linger_ns);
  }
  return goes_on && !is_late;
}

// Whether a message has arrived in part, and its sender is alive.
bool Engine::is_receiving(const Peer& peer, std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kPausedNs = 2 * kNsPerSecond;
  if (!peer.early.messages.empty() && now_ns < peer.heard_ns + kPausedNs) return true;
  return std::ranges::any_of(peer.incoming, [&](const Incoming& one) {
    return !one.is_reply && now_ns < one.last_ns + kPausedNs;
  });
}

// Whether a reply is on its way to an agent that is alive. One that ends in an error is not worth
// waiting for: its reader may be slow.
bool Engine::is_sending(const Peer& peer, std::uint64_t now_ns) {
  constexpr std::uint64_t kSilentNs = 3 * kNsPerSecond;
  if (now_ns >= peer.heard_ns + kSilentNs) return false;
  std::unordered_set<std::uint64_t> failed;
  for (const auto& message : peer.sender.messages())
    if ((message->flags & frame_flag::kError) != 0) failed.insert(message->transfer);
  return std::ranges::any_of(peer.sender.messages(), [&](const auto& message) {
    return (message->flags & frame_flag::kReply) != 0 && !failed.contains(message->transfer);
  });
}

}  // namespace sluice::agentlib
