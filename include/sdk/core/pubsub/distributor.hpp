// Delivers records whose subscribers are known. Each subscriber has its own Feed, so that none
// delays another. This class chooses the members of groups, and decides what a failure means: after
// one, nobody waits for that subscriber until it responds again. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <unordered_map>
#include <utility>

#include "sdk/core/pubsub/feed.hpp"
#include "sdk/core/pubsub/terms_wait.hpp"

namespace sluice::agentlib {

class Distributor {
 public:
  // Returns a record's audience as of a later time, or null while that is being looked up.
  using FindAudience = std::function<AudiencePtr(const OutgoingRecord&, std::uint64_t time_ns)>;

  Distributor(Engine& engine, FindAudience find_audience)
      : engine_(engine), find_audience_(std::move(find_audience)) {}

  // Queues the record for each subscriber in its audience, which must be set, and for one member of
  // each group. `recalls` changes whenever subscriptions have changed.
  void add(const RecordPtr& record, std::uint64_t recalls, std::uint64_t now_ns);
  // Counts a queued record that will not reach add() as dropped and unconfirmed.
  void count_dropped() noexcept;
  // Handles ended calls and timeouts, reassigns the records of groups, and submits queued records
  // to the engine. Call this after add(), after input for the engine, and at next_ns().
  void advance(std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept {
    return std::min(review_ns_, ready_.empty() && held_.empty() ? kNever : refill_ns_);
  }
  // Drops the oldest sixteenth of the queue that is furthest behind, or cancels a call that has
  // been open for a second. Spares records that publish() awaits. Returns false if nothing can be
  // dropped.
  bool shed(std::uint64_t now_ns);
  // Drops all unsent records, and cancels the open calls.
  void close(std::uint64_t now_ns);
  // Returns whether any publication or flush still waits for a delivery.
  bool is_awaited() const noexcept { return awaited_ != 0; }
  // Returns how many deliveries of queued records have gone unconfirmed since the last call.
  std::uint64_t pop_unconfirmed() noexcept { return std::exchange(unconfirmed_, 0); }
  // Returns the same number without resetting it.
  std::uint64_t unconfirmed() const noexcept { return unconfirmed_; }
  // Returns whether a Publication has been completed since the last call.
  bool pop_finished() noexcept { return std::exchange(has_finished_, false); }

 private:
  // The queue and the health of one subscriber.
  struct Route : Feed {
    using Feed::Feed;

    // The failure that has marked the subscriber as unresponsive, and when it occurred.
    std::optional<Failure> trouble;
    std::uint64_t trouble_ns = 0;
    // When probe_if_avoided() last sent a probe.
    std::uint64_t probed_ns = 0;
    std::uint64_t grace_ns = 0;  // Until then, records are awaited in spite of the trouble.
    // When a record was last queued, and the value of `recalls_` at that time.
    std::uint64_t used_ns = 0;
    std::uint64_t recalls = 0;
    // The highest OutgoingRecord::number that was queued.
    std::uint64_t last_record = 0;
    // The value of `turns_` when it was last chosen for a group, or a lower pseudo-random number.
    std::uint64_t turn = 0;
    bool is_ready = false;  // It is in `ready_` or `held_`.
  };

  // A group's record that has certainly not arrived at the chosen member.
  struct Returned {
    Delivery delivery;
    Id member;
    Failure why;
    // When the record was returned.
    std::uint64_t since_ns = 0;
  };

  // Returns the subscriber's route, and creates it if necessary.
  Route& route_to(const Id& subscriber);
  // Clears `trouble` if the subscriber has recovered, and returns whether it is still set.
  bool is_unresponsive(Route& route);
  // Returns the queue length that a slow subscriber has reported.
  std::size_t stated_backlog(const Route& route) const;
  // Probes a failed or slow group member that has no records, at most every 20 ms, to notice its
  // recovery.
  void probe_if_avoided(Route& route);
  // Returns the group's member with the shortest backlog, preferring those that respond. Equal
  // members take turns, and the others may be probed. For a retry, returns null if no untried
  // member responds.
  const Subscriber* choose(const OutgoingRecord& record, std::uint64_t group, bool is_retry);
  // Counts a new delivery as open, and queues it. Drops it if the subscriber is unreachable or
  // already has later records. For an unresponsive subscriber, it is queued but reported as failed.
  void begin(const RecordPtr& record, const Subscriber& to);
  // Appends the delivery to the route's queue, and marks the route as used and ready.
  void queue(Route& route, Delivery delivery);
  // Adds the route to `ready_` if it has queued records and is not listed yet.
  void make_ready(Route& route);
  // Moves all routes from `held_` to `ready_`.
  void release_held();
  // Ends the wait for a delivery, once. The outcome is stored in the Publication, except for a
  // record from enqueue(), whose failure only counts as unconfirmed.
  void report(Delivery& delivery, const Id& subscriber, const Failure& outcome);
  // Like report(), for a delivery that is given up. It also counts a dropped record, unless the
  // program gets `why` as its result.
  void drop(Delivery& delivery, const Id& subscriber, const Failure& why);
  // Looks up the groups of the records in `returned_` again, for up to a second. Then queues each
  // record for another member, or drops it if there is none or its deadline has passed.
  void reassign_returned();
  // Handles the end of a call: updates the subscriber's `trouble`, and reports or drops the
  // deliveries. A group's records go to `returned_` if they have certainly not arrived.
  void pop_ended(const Event& event);
  // Drops the route's expired records. If the subscriber is unresponsive, also moves the unsent
  // records of groups to `returned_`, and stops waiting for the others.
  void review(Route& route);
  // Destroys routes that have been idle for a minute, calls review() for those with a backlog, and
  // sets `review_ns_`.
  void review_all();

  Engine& engine_;
  FindAudience find_audience_;
  Fifo<Returned> returned_;
  std::unordered_map<Id, Route, IdHash> routes_;
  // The routes that may be able to send, which take turns.
  Fifo<Route*> ready_;
  // The routes whose next records wait for the permission to share a message. They also become
  // ready at `refill_ns_`, because those records may have been dropped.
  Fifo<Route*> held_;
  // The engine puts the last event of each call here.
  Fifo<Event> ended_;
  // The time of the last add() or advance().
  std::uint64_t now_ns_ = 0;
  // The value that was last passed to add().
  std::uint64_t recalls_ = 0;
  // When review_all() is due.
  std::uint64_t review_ns_ = kNever;
  // The open calls that began in the current 10 ms. Sending pauses at 256 to protect the socket.
  std::size_t burst_ = 0;
  // When `burst_` is reset.
  std::uint64_t refill_ns_ = 0;
  TermsWait terms_wait_;
  // Increases with each choice of a group member.
  std::uint64_t turns_ = UINT32_MAX;
  // The number of deliveries that have no outcome yet.
  std::size_t awaited_ = 0;
  std::uint64_t unconfirmed_ = 0;
  bool has_finished_ = false;
};

}  // namespace sluice::agentlib
