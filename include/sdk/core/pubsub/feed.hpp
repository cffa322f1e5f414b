// The records of a publisher for one subscriber. They are sent in order, as far as the subscriber
// has room, and small ones that have queued up share a message. Has no clock; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "sdk/core/engine/engine.hpp"
#include "sdk/core/pubsub/outgoing_record.hpp"
#include "sdk/core/pubsub/shared_batch.hpp"

namespace sluice::agentlib {

class Feed {
 public:
  // An open call, and the records that it carries.
  struct Sent {
    std::uint64_t call = 0;
    // When the call was submitted, and the size of its payload.
    std::uint64_t time_ns = 0;
    std::size_t bytes = 0;
    std::vector<Delivery> deliveries;
    // This holds the payload if there are several records.
    std::shared_ptr<const SharedBatch> batch;
  };

  explicit Feed(const Id& subscriber) noexcept : subscriber_(subscriber) {}

  const Id& subscriber() const noexcept { return subscriber_; }
  Fifo<Delivery, 1024>& queue() noexcept { return queue_; }
  Fifo<Sent>& sent() noexcept { return sent_; }
  // Returns the number of records that are queued or in flight.
  std::size_t backlog() const noexcept { return queue_.size() + sent_records_; }

  // Returns whether the next records would share a message if the router permitted batches.
  bool has_batch(const Engine& engine) const;
  // Submits a call with the next record or batch. Its event goes to `events`, with this object as
  // `user`. Returns false if the queue is empty or the window is full.
  bool send_next(Engine& engine, Fifo<Event>& events, std::uint64_t now_ns);
  // Removes and returns the entry of a call that has ended. Raises `max_calls_` if records wait.
  Sent pop_ended(std::uint64_t call);

 private:
  static constexpr std::size_t kMinCalls = 8;

  // Returns how many more records may be in flight.
  std::size_t window(const ReceiverStatus& status) const noexcept;
  // Returns how many of the next records can share a message, up to `limit`.
  std::size_t batchable(std::size_t limit) const noexcept;

  Id subscriber_;
  Fifo<Delivery, 1024> queue_;
  Fifo<Sent> sent_;
  // The limit of open calls. They can time out, so under a rate limit this falls back to kMinCalls,
  // and the records wait in the queue instead.
  std::size_t max_calls_ = kMinCalls;
  // The totals of the calls in `sent_`.
  std::size_t sent_records_ = 0;
  std::size_t sent_bytes_ = 0;
};

}  // namespace sluice::agentlib
