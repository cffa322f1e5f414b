// Publishes an agent's records: it keeps them in order while their subscribers are looked up, hands
// them to the Distributor, and bounds their memory. While the router's control plane does not
// answer, records go to the subscribers that are known. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sdk/core/pubsub/distributor.hpp"
#include "sdk/core/pubsub/subscriber_cache.hpp"
#include "sdk/core/session/session.hpp"

namespace sluice::agentlib {

// Returns the selectors that fit a record in JSON.
Result<std::vector<std::string>> selectors_of_record(std::string_view json);

class Publisher {
 public:
  Publisher(Engine& engine, Session& session);

  // Starts to publish a record, and returns its outcome, which advance() completes. Older queued
  // records may be dropped to make room.
  std::shared_ptr<Publication> publish(std::vector<std::string> selectors, RecordOptions options,
                                       std::uint64_t now_ns);
  // Queues a record without an outcome of its own. At the memory limit, older records are dropped,
  // or else this one.
  void enqueue(std::vector<std::string> selectors, Payload payload,
               const std::optional<TraceContext>& trace, std::uint64_t now_ns);
  // Counts a record that the caller could not queue as dropped and unconfirmed.
  void count_dropped() noexcept { distributor_.count_dropped(); }
  // Returns a mark behind the records that were queued so far.
  std::uint64_t begin_flush();
  // Returns whether all records before the mark have an outcome, which may be a failure.
  bool is_flushed(std::uint64_t mark) const noexcept { return mark <= flushed_; }
  // Returns how many deliveries of queued records have gone unconfirmed since the last call.
  std::uint64_t pop_unconfirmed() noexcept { return distributor_.pop_unconfirmed(); }
  // Returns the same number without resetting it.
  std::uint64_t unconfirmed() const noexcept { return distributor_.unconfirmed(); }
  // How many of these values would have to be looked up now.
  std::size_t count_unknown(SubscriberCache::Texts selectors, std::uint64_t now_ns) {
    return cache_.count_unknown(selectors, now_ns);
  }

  // Handles the answers and timeouts of lookups, starts new lookups, and advances the deliveries.
  // Returns whether a publication or a flush may have ended.
  bool advance(std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept {
    return std::min({review_ns_, cache_.next_ns(), distributor_.next_ns()});
  }
  // Returns whether any record still waits for its lookup or for a confirmation.
  bool is_busy() const noexcept { return !unresolved_.empty() || distributor_.is_awaited(); }
  // Gives up all records.
  void close(std::uint64_t now_ns);
  std::size_t memory() const noexcept { return record_bytes_ + cache_.memory(); }
  // Frees the cache, unless a record still needs it.
  void release_cache() {
    if (record_bytes_ == 0) cache_.clear();
  }

 private:
  // Drops old records until this many more bytes fit into a quarter of EngineOptions::max_memory.
  // Returns false if that is not possible.
  bool make_room(std::size_t bytes, std::uint64_t now_ns);
  // Numbers the record, and resolves it from the cache or appends it to `unresolved_`. Rejects it
  // while the routers refuse the agent, and ignores it if it has no selectors.
  void add(RecordPtr record, std::vector<std::string> selectors, std::uint64_t now_ns);
  // Sets the timer that checks whether the record's lookup is overdue.
  void plan_review(const OutgoingRecord& record, std::uint64_t now_ns) noexcept;
  // Ends a record's lookup: stores its audience, reports silent routers, and passes it to the
  // distributor unless it was cancelled. Also trims the cache.
  void resolve(const RecordPtr& record, AudiencePtr audience, std::uint64_t now_ns);
  // Ends a record's lookup with an error, and counts a queued record as dropped.
  void reject(const OutgoingRecord& record, const Error& error);
  // Rejects and removes all records in `unresolved_`.
  void reject_all(const Error& error);
  // With `has_answers`, resolves records from the front of `unresolved_` until one lacks an answer.
  // Then plans lookups for the following ones, as far as the cache has room.
  void look_up(bool has_answers, std::uint64_t now_ns);
  // Returns whether records should keep waiting for a control plane that does not answer. They wait
  // for 5 s, unless a deadline is near or memory is short.
  bool should_wait_for_lookup(std::uint64_t waited_ns, std::uint64_t now_ns) const noexcept;
  // Sends waiting records to the cached subscribers, although their leases have expired. Records
  // without a known subscriber keep waiting, and later ones may pass them.
  void use_known_subscribers(std::uint64_t now_ns);
  // Rejects the unresolved records whose deadline has passed or whose lookup has timed out, and
  // sets `review_ns_`.
  void end_overdue(std::uint64_t now_ns);
  // Removes completed periods from the front of `periods_`, and counts them in `flushed_`.
  void note_flushed();

  Engine& engine_;
  Session& session_;
  // The memory of all records. They update this counter, so it must outlive them.
  std::uint64_t record_bytes_ = 0;
  SubscriberCache cache_;
  Distributor distributor_{engine_, [this](const OutgoingRecord& record, std::uint64_t time_ns) {
                             return cache_.find(record.selectors, time_ns);
                           }};
  // The records whose subscribers are being looked up, in the order of publication.
  std::deque<RecordPtr> unresolved_;
  // The number of the latest record.
  std::uint64_t records_ = 0;
  // Records up to these numbers have had their lookups planned, or have no known subscriber.
  std::uint64_t planned_ = 0;
  std::uint64_t parked_ = 0;
  // When end_overdue() is due.
  std::uint64_t review_ns_ = kNever;
  // The earliest deadline in `unresolved_`.
  std::uint64_t earliest_deadline_ns_ = kNever;
  // Each flush ends one of these. New queued records belong to the last one.
  std::deque<std::shared_ptr<Publication>> periods_{std::make_shared<Publication>()};
  // The number of periods whose records all have an outcome.
  std::uint64_t flushed_ = 0;
  // A Publication has been completed since the last advance().
  bool has_finished_ = false;
};

}  // namespace sluice::agentlib
