// Sends the offers with which calls look for a receiver. It decides how much payload an offer has
// and when it is repeated, from what it has learned about the replicas' distance. Has no clock; one
// thread.
#pragma once

#include <cstdint>
#include <vector>

#include "sdk/core/engine/caller/distant_replica.hpp"
#include "sdk/core/engine/caller/offers.hpp"
#include "sdk/core/engine/caller/waiting_calls.hpp"
#include "sdk/core/engine/transport/peer_transport.hpp"

namespace sluice::agentlib {

class OfferSender {
 public:
  // The usual and the longest pause before an unanswered offer is repeated.
  static constexpr std::uint64_t kFirstOfferNs = 50 * kNsPerMs;
  static constexpr std::uint64_t kMaxOfferNs = 500 * kNsPerMs;

  OfferSender(const EngineInputs& inputs, Counters& tally, PeerTransport& transport)
      : inputs_(inputs), tally_(tally), transport_(transport) {}

  // Returns the calls that are making offers, indexed by their transfer numbers.
  Offers& open() noexcept { return open_; }
  WaitingCalls& waiting() noexcept { return waiting_; }
  // Returns the calls to this named agent that it has not accepted yet.
  std::vector<Call*> offered_to(const Id& agent) const;
  // Queues the call's first or next offer, and sets Offer::due_ns for the one after it. A direct
  // offer that was unanswered or refused, or no longer fits, becomes an ordinary one with a new
  // number. After three unanswered offers, a named agent that was never heard also gets an echo
  // request and, in plaintext, a probe.
  void enqueue(Call& call, std::uint64_t now_ns);
  // Queues an additional offer of a waiting call directly to this replica. Does nothing if that
  // could bypass a content rule, or if the replica would not understand the offer.
  void enqueue_targeted(Call& call, const Id& replica, std::uint64_t now_ns);
  // Ends the call's offers, and gives up its tickets at all replicas except `chosen`.
  void withdraw(Call& call, const Peer* chosen);
  // Tells a replica that the offer no longer needs its position in the replica's queue.
  void return_ticket(const Peer& peer, std::uint64_t transfer);

  // Returns when the next queued offer may be sent, or kNever if there is none.
  std::uint64_t next_ns() const noexcept { return queue_.empty() ? kNever : throttled_until_ns_; }
  bool is_due(std::uint64_t now_ns) const noexcept {
    return !queue_.empty() && now_ns >= throttled_until_ns_;
  }
  // Removes the first queued offer, and returns the id of its call, which may have ended.
  std::uint64_t pop() { return queue_.pop(); }
  // Writes the offer of that call. Returns false if the call has found a receiver meanwhile. The
  // routing key changes after rejections or silence, so that the router picks another replica.
  // Under a rate limit, this also delays the next offer.
  bool write(Call& call, Datagram& out, std::uint64_t now_ns);

  // Returns how long the call waits for an answer before it repeats its offer.
  std::uint64_t wait_ns(const Call& call, std::uint64_t now_ns) const noexcept;
  // Returns how much of the message the next offer may contain.
  std::uint32_t payload_bytes(const Call& call, std::uint64_t now_ns) const noexcept;
  // Returns whether the next offer can contain the whole message.
  bool fits_whole(const Call& call, std::uint64_t now_ns) const noexcept;

  // Learns from the acceptance of an offer how long later offers should wait.
  void note_accepted(const Call& call, const Peer& replica, bool is_invitation,
                     std::uint64_t now_ns) noexcept;
  // Requests an echo from a replica that is known or suspected to be distant. `is_late` says that
  // its answer came after another replica had won the call.
  void measure_distance(Peer& replica, bool is_late, std::uint64_t now_ns) const noexcept;
  // Stores the round trip in `distant_replica_`, if this echo reply answers that request.
  void handle_echo(const Peer& replica, const Envelope& envelope, std::uint64_t now_ns) noexcept;

 private:
  // Writes the fields that describe the call, which are the same for every kind of offer.
  static void describe(const Call& call, Datagram::Head& head, std::uint64_t now_ns);
  void write_targeted(const Call& call, const Id& replica, Datagram& out, std::uint64_t now_ns);

  const EngineInputs& inputs_;
  Counters& tally_;  // counts only repeated offers
  PeerTransport& transport_;
  Offers open_{inputs_.options.secret};
  WaitingCalls waiting_;
  Fifo<std::uint64_t> queue_;             // the ids of the calls whose offers wait to be written
  DistantReplica distant_replica_;        // Offers wait long enough for this replica to answer.
  std::uint64_t throttled_until_ns_ = 0;  // Under a rate limit, no offer is sent before this time.
  std::uint64_t member_round_trip_ns_ = 0;  // It was measured to the latest accepting replica.
  // Until then, some replica is assumed to be down, so a call's first offers are repeated sooner.
  std::uint64_t silent_member_until_ns_ = 0;
};

}  // namespace sluice::agentlib
