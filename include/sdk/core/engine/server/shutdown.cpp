#include "sdk/core/engine/server/shutdown.hpp"

#include <algorithm>
#include <string_view>
#include <unordered_set>

namespace sluice::agentlib {
namespace {

// Returns the transfers of the unacknowledged replies to the peer. A reply that ends in an error
// does not count, because its reader may be slow.
std::unordered_set<std::uint64_t> replies_in_flight(const Peer& peer) {
  std::unordered_set<std::uint64_t> transfers;
  for (const auto& message : peer.sender().messages())
    if ((message->flags & frame_flag::kReply) != 0) transfers.insert(message->transfer);
  for (const auto& message : peer.sender().messages())
    if ((message->flags & frame_flag::kError) != 0) transfers.erase(message->transfer);
  return transfers;
}

}  // namespace

void Shutdown::drain(std::uint64_t posts_until_ns, std::uint64_t now_ns) {
  drain_.posts_until_ns = std::min(drain_.posts_until_ns, posts_until_ns);
  if (drain_.is_draining()) return;
  admission_.close();
  drain_.until_ns = now_ns + inputs_.options.close_timeout_ns;
  check_ns_ = now_ns;
}

// A message that meets silence during the switch could not be sent again, because it may have run.
// The agent therefore warns its peers first, and they send only offers until the successor answers.
void Shutdown::hand_over(std::uint64_t now_ns) {
  const std::uint64_t in_flight_ns = (50 * kNsPerMs) + (2 * inputs_.router.farthest_ns());
  defer_requests(true);
  drain(now_ns + in_flight_ns, now_ns);
  for (Peer* peer : transport_.peers().all()) {
    if (peer->incarnation() == 0 || peer->missing_ns() != 0) continue;
    transport_.refusals().push({.to = peer->id(),
                                .heard = static_cast<std::uint32_t>(peer->incarnation()),
                                .reason = RefuseReason::kBusy,
                                .type = busy_type::kLeaving});
  }
}

void Shutdown::advance(std::uint64_t now_ns) {
  constexpr std::uint64_t kLookNs = 5 * kNsPerMs;
  const auto receives = [&](const Peer& peer) { return is_receiving(peer, now_ns); };
  const bool has_work = handlers_.waiting() != 0 || now_ns < drain_.posts_until_ns ||
                        transport_.peers().any_of(receives);
  // The remaining records wait for silent publishers, but have been confirmed, so they must run.
  if (!has_work) deliver_held_records();
  if ((has_work || handlers_.waiting() != 0) && now_ns < drain_.until_ns) {
    check_ns_ = now_ns + kLookNs;
  } else {
    end_drain();
  }
}

void Shutdown::deliver_held_records() {
  for (Peer* peer : transport_.peers().all())
    records_.deliver_all(*peer);
}

void Shutdown::end_drain() {
  constexpr std::string_view kText = "the other agent was closed before it began this request";
  check_ns_ = kNever;
  drain_.posts_until_ns = 0;
  drain_.is_drained = true;
  tally_.expedite_warning();
  deliver_held_records();
  for (const MessagePtr& message : admission_.pop_all())
    if (handlers_.return_unfetched(*message, kText)) tally_.lose(Counter::kReturnedClosing);
  requests_.for_each([&](Request& request) {
    if (!request.is_fetched) {  // its parts were being joined
      tally_.lose(Counter::kReturnedClosing);
      return requests_.send_error(request, kText, error_type::kReturned);
    }
    tally_.lose(Counter::kDroppedUnanswered);
    events_.push({.kind = SLUICE_EVENT_CANCELLED, .id = request.id});
    requests_.release_children(request, true);
    requests_.send_error(request, "the other agent was closed before it answered",
                         error_type::kClosed);
  });
}

bool Shutdown::has_requests() const {
  const auto replies = [this](const Peer& peer) {
    return inputs_.now_ns < peer.heard_ns() + 3 * kNsPerSecond && !replies_in_flight(peer).empty();
  };
  return requests_.size() != 0 || transport_.peers().any_of(replies);
}

bool Shutdown::finish(std::uint64_t now_ns) {
  if (drain_.finished_ns == kNever) {
    drain_.finished_ns = now_ns;
    drain(now_ns, now_ns);
    end_drain();
  }
  return lingers(now_ns) || now_ns < drain_.until_ns;
}

bool Shutdown::lingers(std::uint64_t now_ns) const noexcept {
  return now_ns < drain_.finished_ns + 500 * kNsPerMs + 2 * inputs_.router.cluster_round_trip_ns;
}

bool Shutdown::has_traffic(std::uint64_t now_ns) const {
  // A message that follows an accepted offer must meet a refusal, not silence: only then does its
  // sender know that it may ask another replica.
  return transport_.peers().any_of([&](const Peer& peer) {
    return requester_of(peer).history.accepted_offers.is_open(now_ns) ||
           is_receiving(peer, now_ns) || is_replying(peer, now_ns) ||
           (lingers(now_ns) && !peer.sender().idle());
  });
}

bool Shutdown::is_receiving(const Peer& peer, std::uint64_t now_ns) {
  constexpr std::uint64_t kPausedNs = 2 * kNsPerSecond;
  if (requester_of(peer).records.has_held() && now_ns < peer.heard_ns() + kPausedNs) return true;
  return std::ranges::any_of(peer.incoming().partial(), [&](const Incoming& one) {
    return !one.is_reply && now_ns < one.last_ns + kPausedNs;
  });
}

bool Shutdown::is_replying(const Peer& peer, std::uint64_t now_ns) const {
  const bool had_outage = transport_.interruptions().outage_ns > peer.heard_ns();
  return now_ns < peer.heard_ns() + (had_outage ? limits::kOutageNs : limits::kSilenceNs) &&
         !replies_in_flight(peer).empty();
}

void Shutdown::abandon_replies() {
  transport_.peers().for_each([this](Peer& peer) {
    const auto transfers = replies_in_flight(peer);
    tally_.lose(Counter::kDroppedUnsent, transfers.size());
    peer.sender().remove_if([&](const Outgoing& message) {
      return (message.flags & frame_flag::kReply) != 0 && transfers.contains(message.transfer);
    });
  });
}

}  // namespace sluice::agentlib
