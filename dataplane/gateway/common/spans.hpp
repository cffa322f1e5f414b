// Decides which calls get a span, and queues the spans for the receiver (an OTLP collector). It has
// no socket: it hands over one batch at a time, and is told the outcome. Nothing blocks, and spans
// that do not fit are dropped and counted. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "dataplane/gateway/common/clock.hpp"
#include "dataplane/gateway/common/otlp.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/hash/siphash.hpp"

namespace sluice::gateway {

class Spans {
 public:
  static constexpr std::size_t kBatch = 512;
  // This limit excludes the batch that is being posted.
  static constexpr std::size_t kMostWaiting = 4096;
  static constexpr unsigned kMaxAttempts = 10;  // The attempts for one batch take about a minute.

  explicit Spans(Clock& clock);

  // `sample` is the fraction of the calls without a trace context that begin a sampled trace.
  void configure(bool is_on, double sample);
  // Call this when the receiver has changed. It drops the batch in flight, and resets the backoff.
  void forget_receiver();

  // Decides from the caller's trace context whether a call gets a span, and which context it
  // forwards.
  CallTrace follow(const std::optional<TraceContext>& of_caller);
  // Queues the span of a call that has just ended, and sets its times.
  void add(Span span);
  // Starts posting the queued spans, even if the batch is not full or the last post has just
  // failed.
  void flush();

  // This callback exports a batch, and must not block. It is not called again before posted(),
  // retry() or forget_receiver().
  std::function<void(std::vector<Span> batch)> post;
  // Reports the outcome of a post. `rejected` counts the spans that the receiver did not keep,
  // which `message` may explain. An error drops the batch, and pauses posting for 5 s.
  void posted(const Result<std::uint64_t>& rejected, std::string_view message = {});
  // Takes the batch back after a transient failure, and posts it again with exponential backoff.
  // `min_delay_ns` is the delay that the receiver has asked for.
  void retry(std::vector<Span> batch, const Error& error, std::uint64_t min_delay_ns);

  bool is_on() const noexcept { return is_on_; }
  // Returns whether the last post has failed.
  bool receiver_is_away() const noexcept { return is_away_; }
  bool is_posting() const noexcept { return in_flight_.has_value(); }
  std::size_t waiting() const noexcept { return queued_ + in_flight_.value_or(0); }
  std::uint64_t exported() const noexcept { return exported_; }
  std::uint64_t dropped() const noexcept { return dropped_; }

 private:
  std::uint64_t next_random() noexcept;
  void drop(std::size_t count, std::string_view why);
  // Posts the oldest batch if it is full or due, unless a post or a pause is in progress.
  void post_if_due();
  // Suspends posting after a failure. `effect` describes the consequence in the log.
  void pause(const Error& error, std::uint64_t delay_ns, std::string_view effect);

  Clock& clock_;
  Timer batch_timer_;  // This timer makes a partial batch due.
  Timer pause_timer_;
  const SipKey key_;  // Random numbers are hashes of the counter below with this key.
  std::uint64_t random_counter_ = 0;
  bool is_on_ = false;
  double sample_ = 0;
  std::deque<std::vector<Span>> batches_;  // Only the last or a retried one can be partial.
  std::size_t queued_ = 0;                 // The batches hold this many spans.
  bool is_due_ = false;  // A partial batch may be posted without waiting for more spans.
  std::optional<std::size_t> in_flight_;  // This is the size of the batch that is being posted.
  unsigned attempts_ = 0;                 // Counts the failed attempts to post the oldest batch.
  bool is_paused_ = false;
  bool is_away_ = false;            // The last post has failed.
  bool has_logged_outage_ = false;  // That failure has been logged.
  std::uint64_t exported_ = 0;
  std::uint64_t dropped_ = 0;
  // These limit the log lines about outages, the receiver's messages and dropped spans.
  RateLimit away_lines_{5, 60 * kNsPerSecond};
  RateLimit message_lines_{1, 60 * kNsPerSecond};
  RateLimit drop_lines_{1, 60 * kNsPerSecond};
};

}  // namespace sluice::gateway
