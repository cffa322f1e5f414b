#include "sdk/core/pubsub/feed.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sdk/core/engine/common/record_batch.hpp"

namespace sluice::agentlib {
namespace {

// A subscriber's next process may have other subscriptions, so records do not wait for it.
constexpr RetryPolicy kRecordRetries{
    .fails_at_shutdown = true,
    .shutdown_reason = SLUICE_BUSY,
    .shutdown_text = "not delivered: the subscriber is shutting down"};

}  // namespace

// Returns how many more records may be in flight. The first one finds out whether the subscriber
// keeps their order, and a single one also probes a subscriber that is full.
std::size_t Feed::window(const ReceiverStatus& status) const noexcept {
  const ReceiverQueue& receiver = status.queue;
  constexpr std::size_t kMaxBytes = 4 << 20;
  if (sent_.size() >= max_calls_ || sent_bytes_ >= kMaxBytes) return 0;
  std::size_t limit = 1;
  if (receiver.room)
    limit = *receiver.room == 0 ? TransferWindow::kTransfers : std::max(*receiver.room - 1, 1U);
  // A subscriber that keeps up makes room while the records travel.
  if (receiver.backlog == 0) limit += std::min<std::size_t>(status.in_transit, limit / 2);
  return limit - std::min(limit, sent_records_);
}

// Returns how many of the next records can share a message. A record that the program waits for has
// its own message, and thus its own time limit and outcome.
std::size_t Feed::batchable(std::size_t limit) const noexcept {
  constexpr std::size_t kMaxBytes = 60'000;
  limit = std::min({limit, queue_.size(), BatchedRecord::kMaxPerBatch});
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < limit; ++count) {
    bytes += queue_[count].record->batched().size();
    if (!queue_[count].record->is_queued || bytes > kMaxBytes) break;
  }
  return count;
}

bool Feed::has_batch(const Engine& engine) const {
  return batchable(2) == 2 && engine.receiver_status(subscriber_).queue.keeps_order();
}

bool Feed::send_next(Engine& engine, Fifo<Event>& events, std::uint64_t now_ns) {
  if (queue_.empty()) return false;
  if (engine.is_rate_limited()) max_calls_ = kMinCalls;
  const ReceiverStatus receiver = engine.receiver_status(subscriber_);
  const std::size_t room = window(receiver);
  if (room == 0) return false;
  const bool may_batch =
      queue_.size() > 1 && receiver.queue.keeps_order() && engine.may_batch(now_ns);
  const std::size_t count = may_batch ? std::max<std::size_t>(batchable(room), 1) : 1;
  Sent& sent = sent_.emplace();
  sent.time_ns = now_ns;
  const std::move_iterator next(queue_.begin());
  sent.deliveries.assign(next, next + static_cast<std::ptrdiff_t>(count));
  queue_.drop_front(count);
  if (count > 1) sent.batch = SharedBatch::of(sent.deliveries);
  const OutgoingRecord& first = *sent.deliveries.front().record;
  Payload payload = sent.batch ? sent.batch->view() : first.payload.view();
  sent.bytes = payload.size();
  sent_bytes_ += sent.bytes;
  sent_records_ += count;
  sent.call = engine.submit({.to = {.id = subscriber_},
                             .payload = std::move(payload),
                             .flags = first.flags,
                             .deadline_ns = first.deadline_ns,
                             .user = this,
                             .priority = first.priority,
                             .trace = count == 1 ? first.trace : std::nullopt,
                             .events = &events,
                             .is_ordered = true,
                             .batch_size = static_cast<std::uint32_t>(count),
                             .retry = &kRecordRetries},
                            now_ns);
  return true;
}

Feed::Sent Feed::pop_ended(std::uint64_t call) {
  const auto at = std::ranges::find(sent_, call, &Sent::call);
  std::rotate(sent_.begin(), at, at + 1);  // Calls usually end in order, so nothing moves.
  Sent sent = sent_.pop();
  if (!queue_.empty() && max_calls_ < TransferWindow::kTransfers) ++max_calls_;
  sent_bytes_ -= sent.bytes;
  sent_records_ -= sent.deliveries.size();
  return sent;
}

}  // namespace sluice::agentlib
