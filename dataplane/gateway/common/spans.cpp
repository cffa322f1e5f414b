#include "dataplane/gateway/common/spans.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "sluice/base/json_writer.hpp"
#include "sluice/base/random.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint64_t kSpansWaitNs = 5 * kNsPerSecond;

}  // namespace

Spans::Spans(Clock& clock)
    : clock_(clock),
      batch_timer_(clock,
                   [this] {
                     is_due_ = !batches_.empty();
                     post_if_due();
                   }),
      // Without calls, a receiver that is back would stay a problem.
      pause_timer_(clock,
                   [this] {
                     if (batches_.empty() && !in_flight_) batches_.emplace_back();
                     flush();
                   }),
      key_(SipKey::of(random_bytes<16>())) {}

void Spans::configure(bool is_on, double sample) {
  is_on_ = is_on;
  sample_ = sample;
  if (is_on) return;
  dropped_ += std::exchange(queued_, 0);
  batches_.clear();
}

void Spans::forget_receiver() {
  dropped_ += std::exchange(in_flight_, std::nullopt).value_or(0);
  is_paused_ = is_away_ = has_logged_outage_ = false;
  attempts_ = 0;
  pause_timer_.stop();
  post_if_due();
}

std::uint64_t Spans::next_random() noexcept {
  ++random_counter_;
  return siphash24(
      key_, {reinterpret_cast<const std::uint8_t*>(&random_counter_), sizeof random_counter_});
}

CallTrace Spans::follow(const std::optional<TraceContext>& of_caller) {
  if (!is_on_ || !(of_caller ? of_caller->is_sampled() : sample_ > 0)) return {.onward = of_caller};
  const auto fill = [this](auto& id) {
    for (std::size_t at = 0; at < id.size(); at += sizeof(std::uint64_t)) {
      const std::uint64_t word = std::max<std::uint64_t>(next_random(), 1);  // no id is all zeros
      std::memcpy(id.data() + at, &word, sizeof word);
    }
  };
  TraceContext own = of_caller.value_or(TraceContext());
  const auto parent = own.parent_id;
  fill(own.parent_id);
  own.flags &= TraceContext::kSampled | TraceContext::kRandomId;
  if (!of_caller) {
    fill(own.trace_id);
    // A call that is not chosen gets a context too, or its handler would start a trace of its own.
    if (static_cast<double>(next_random() >> 11) * 0x1p-53 < sample_)
      own.flags = TraceContext::kSampled;
  }
  return {.onward = own, .parent = parent, .has_span = own.is_sampled()};
}

void Spans::add(Span span) {
  if (!is_on_) return;
  if (queued_ >= kMostWaiting) return drop(1, "the collector cannot keep up");
  span.ended_ns = clock_.epoch_ns();
  span.began_ns = span.ended_ns - (clock_.now_ns() - span.call.began_ns);
  if (batches_.empty() || batches_.back().size() == kBatch) {
    batches_.emplace_back();
    batch_timer_.after(kSpansWaitNs);
  }
  batches_.back().push_back(std::move(span));
  ++queued_;
  post_if_due();
}

void Spans::flush() {
  is_paused_ = false;
  is_due_ = !batches_.empty();
  post_if_due();
}

void Spans::post_if_due() {
  if (in_flight_ || is_paused_ || !post || batches_.empty() ||
      (batches_.front().size() < kBatch && !is_due_))
    return;
  std::vector<Span> batch = std::move(batches_.front());
  batches_.pop_front();
  is_due_ = is_due_ && !batches_.empty();
  queued_ -= batch.size();
  in_flight_ = batch.size();
  post(std::move(batch));
}

void Spans::drop(std::size_t count, std::string_view why) {
  dropped_ += count;
  if (count != 0 && !is_away_ && drop_lines_.allow(clock_.now_ns()))
    spdlog::warn("event=spans_dropped total={} reason=\"{}\"", dropped_, why);
}

void Spans::pause(const Error& error, std::uint64_t delay_ns, std::string_view effect) {
  is_paused_ = is_away_ = true;
  pause_timer_.after(delay_ns);
  if (has_logged_outage_ || !away_lines_.allow(clock_.now_ns())) return;
  has_logged_outage_ = true;
  spdlog::warn("event=span_receiver_away error={} effect=\"{}\"", json_text(error.message()),
               effect);
}

void Spans::posted(const Result<std::uint64_t>& rejected, std::string_view message) {
  const std::size_t count = std::exchange(in_flight_, std::nullopt).value_or(0);
  // A permanent failure that follows transient ones has another cause, which is logged too.
  if (std::exchange(attempts_, 0) != 0 && !rejected) has_logged_outage_ = false;
  if (!rejected) {
    dropped_ += count;
    return pause(rejected.error(), kSpansWaitNs, "spans are dropped");
  }
  const std::size_t lost = std::min<std::uint64_t>(*rejected, count);
  is_paused_ = is_away_ = false;
  pause_timer_.stop();
  exported_ += count - lost;
  drop(lost, "the collector rejected the spans");
  if (!message.empty() && message_lines_.allow(clock_.now_ns()))
    spdlog::warn("event=span_receiver_message rejected={} message={}", lost, json_text(message));
  if (std::exchange(has_logged_outage_, false))
    spdlog::info("event=span_receiver_back dropped={}", dropped_);
  post_if_due();
}

void Spans::retry(std::vector<Span> batch, const Error& error, std::uint64_t min_delay_ns) {
  in_flight_.reset();
  std::uint64_t delay_ns = kSpansWaitNs;
  if (batch.empty() || ++attempts_ == kMaxAttempts) {
    dropped_ += batch.size();
    attempts_ = 0;
  } else {
    delay_ns = kNsPerSecond << std::min(attempts_ - 1, 3U);
    queued_ += batch.size();
    batches_.push_front(std::move(batch));
    is_due_ = true;
  }
  // The jitter keeps several gateways from returning at the same moment.
  delay_ns = std::max(delay_ns, min_delay_ns);
  pause(error, delay_ns + next_random() % (delay_ns / 4),
        "spans are retried, and dropped if that fails");
}

}  // namespace sluice::gateway
