// The gateway's spans: which call gets one, and the queue in which they wait for the receiver. It
// has no socket: it hands over one batch at a time, and is told what has become of it. No call
// waits; what does not fit is dropped and counted. One thread.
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
  static constexpr std::size_t kMostWaiting = 4096;  // beside the batch that is on its way
  static constexpr unsigned kMaxAttempts = 10;       // They take about a minute.

  explicit Spans(Clock& clock);

  // `sample`: the share of calls without a context that begin a trace.
  void configure(bool is_on, double sample);
  // The settings name another receiver, and the batch on its way has been given up.
  void forget_receiver();

  // What a call with this context of its caller passes on, and whether it has a span.
  CallTrace follow(const std::optional<TraceContext>& of_caller);
  // Takes the span of a call that has ended now, and gives it its times.
  void add(Span span);
  // What waits goes on now, also if it is no full batch, or if the last post has just failed.
  void flush();

  // Must not wait. It is not called again before posted(), retry() or forget_receiver().
  std::function<void(std::vector<Span> batch)> post;
  // `rejected`: how many of the batch the receiver has not kept, which `message` may explain. After
  // a failure nothing is posted for 5 s, so that a receiver that refuses costs next to nothing.
  void posted(const Result<std::uint64_t>& rejected, std::string_view message = {});
  // Takes the batch back after a transient failure, and posts it again with exponential backoff.
  // `min_delay_ns` is the delay that the receiver has asked for.
  void retry(std::vector<Span> batch, const Error& error, std::uint64_t min_delay_ns);

  bool is_on() const noexcept { return is_on_; }
  bool receiver_is_away() const noexcept { return is_away_; }
  bool is_posting() const noexcept { return in_flight_.has_value(); }
  std::size_t waiting() const noexcept { return queued_ + in_flight_.value_or(0); }
  std::uint64_t exported() const noexcept { return exported_; }
  std::uint64_t dropped() const noexcept { return dropped_; }

 private:
  std::uint64_t next_random() noexcept;
  void drop(std::size_t count, std::string_view why);
  void post_if_due();
  void pause(const Error& error, std::uint64_t delay_ns, std::string_view effect);

  Clock& clock_;
  Timer batch_timer_;
  Timer pause_timer_;
  const SipKey key_;
  std::uint64_t random_counter_ = 0;
  bool is_on_ = false;
  double sample_ = 0;
  std::deque<std::vector<Span>> batches_;  // Only the last or a retried one can be partial.
  std::size_t queued_ = 0;                 // their spans
  bool is_due_ = false;                    // the last one goes as it is
  std::optional<std::size_t> in_flight_;
  unsigned attempts_ = 0;  // failed attempts to post the oldest batch
  bool is_paused_ = false;
  bool is_away_ = false;
  bool has_logged_outage_ = false;
  std::uint64_t exported_ = 0;
  std::uint64_t dropped_ = 0;
  RateLimit away_lines_{5, 60 * kNsPerSecond};
  RateLimit message_lines_{1, 60 * kNsPerSecond};
  RateLimit drop_lines_{1, 60 * kNsPerSecond};
};

}  // namespace sluice::gateway
