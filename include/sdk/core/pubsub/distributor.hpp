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

namespace sluice::agentlib {

class Distributor {
 public:
  // Returns a record's audience as of a later time, or null while that is being looked up.
  using FindAudience = std::function<AudiencePtr(const OutgoingRecord&, std::uint64_t time_ns)>;

  Distributor(Engine& engine, FindAudience find_audience)
      : engine_(engine), find_audience_(std::move(find_audience)) {}

  // The record must have its audience. `recalls` changes whenever subscriptions have changed.
  void add(const RecordPtr& record, std::uint64_t recalls, std::uint64_t now_ns);
  // Counts a queued record that will not reach add().
  void count_dropped() noexcept;
  void advance(std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept {
    return std::min(review_ns_, ready_.empty() ? kNever : refill_ns_);
  }
  // Drops old records of the subscriber that is furthest behind. Returns false if there are none.
  bool shed(std::uint64_t now_ns);
  // Gives up all records.
  void close(std::uint64_t now_ns);
  // Returns whether any publication or flush still waits for a delivery.
  bool is_awaited() const noexcept { return awaited_ != 0; }
  // Returns how many deliveries of queued records have gone unconfirmed since the last call.
  std::uint64_t take_unconfirmed() noexcept { return std::exchange(unconfirmed_, 0); }
  // Returns whether a Publication has been completed since the last call.
  bool take_finished() noexcept { return std::exchange(has_finished_, false); }

 private:
  // The queue and the health of one subscriber.
  struct Route : Feed {
    using Feed::Feed;

    // The failure that has marked the subscriber as unresponsive, and when it occurred.
    std::optional<Failure> trouble;
    std::uint64_t trouble_ns = 0;
    std::uint64_t probed_ns = 0;
    std::uint64_t grace_ns = 0;  // Until then, records are awaited in spite of the trouble.
    // When a record was last queued, and the value of `recalls_` at that time.
    std::uint64_t used_ns = 0;
    std::uint64_t recalls = 0;
    // The highest OutgoingRecord::number that was queued.
    std::uint64_t last_record = 0;
    std::uint64_t turn = 0;  // when it was last chosen for a group
    bool is_ready = false;   // It is in `ready_`.
  };

  // A group's record that has certainly not arrived at the chosen member.
  struct Returned {
    Delivery delivery;
    Id member;
    Failure why;
    std::uint64_t since_ns = 0;
  };

  Route& route_to(const Id& subscriber);
  bool is_unresponsive(Route& route);
  // Returns the queue length that a slow subscriber has reported.
  std::size_t stated_backlog(const Route& route) const;
  // Probes a group member that gets no records, to notice its recovery.
  void probe_if_avoided(Route& route);
  // Returns the group's least loaded member. For a retry, returns null if no untried one responds.
  const Subscriber* choose(const OutgoingRecord& record, std::uint64_t group, bool is_retry);
  void begin(const RecordPtr& record, const Subscriber& to);
  void queue(Route& route, Delivery delivery);
  void make_ready(Route& route);
  // Records the outcome of a delivery in its Publication, unless it already has one.
  void report(Delivery& delivery, const Id& subscriber, const Failure& outcome);
  // Like report(), for a delivery that is given up. It also counts the loss.
  void drop(Delivery& delivery, const Id& subscriber, const Failure& why);
  // Sends the records in `returned_` to other members of their groups.
  void reassign_returned();
  void take_ended(const Event& event);
  // Stops waiting for an unresponsive subscriber, and drops its expired records.
  void review(Route& route);
  void review_all();

  Engine& engine_;
  FindAudience find_audience_;
  Fifo<Returned> returned_;
  std::unordered_map<Id, Route, IdHash> routes_;
  Fifo<Route*> ready_;
  Fifo<Event> ended_;
  std::uint64_t now_ns_ = 0;
  std::uint64_t recalls_ = 0;
  std::uint64_t review_ns_ = kNever;
  std::size_t burst_ = 0;  // calls that have begun recently and are still open
  // When `burst_` is reset.
  std::uint64_t refill_ns_ = 0;
  std::uint64_t turns_ = UINT32_MAX;
  // The number of deliveries that have no outcome yet.
  std::size_t awaited_ = 0;
  std::uint64_t unconfirmed_ = 0;
  bool has_finished_ = false;
};

}  // namespace sluice::agentlib
