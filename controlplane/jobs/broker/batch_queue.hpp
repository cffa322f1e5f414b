// Divides one kind of database work into batches, whose size follows the database's speed. The
// items of a failed batch are retried in ever smaller groups, which take turns with new work, until
// the item that fails is alone. Items must therefore be independent of each other. Times are on the
// monotonic clock. Only one batch may be in progress. Use it from one thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <utility>
#include <vector>

namespace sluice::jobs {

// The cost of an item is the bytes that it reads, writes and deletes, plus kRowBytes for each row.
inline constexpr std::int64_t kRowBytes = 8 << 10;
inline constexpr std::int64_t kMaxBatchBytes = 16 << 20;

template <class Item>
class BatchQueue {
 public:
  // Background work starts with small batches, and pauses for longer after a failure.
  explicit BatchQueue(bool is_background = false)
      : is_background_(is_background), limit_(is_background ? min_limit() : kMaxBatchBytes) {}

  void push(Item item) { fresh_.push_back(std::move(item)); }
  void push_front(Item item) { fresh_.push_front(std::move(item)); }
  // Returns whether items wait for their first batch.
  bool has_fresh() const noexcept { return !fresh_.empty(); }
  // Returns whether an item waits that has not failed twice in a batch of its own.
  bool has_viable() const {
    return has_fresh() ||
           std::ranges::any_of(retries_, [](const Retry& one) { return one.failures < 2; });
  }
  bool is_ready(std::int64_t now_ms) const {
    return is_fresh_ready(now_ms) ||
           (now_ms >= retry_ms_ &&
            std::ranges::any_of(retries_, [&](const Retry& one) { return one.due_ms <= now_ms; }));
  }
  // A batch costs at most this much, unless it has only one item.
  std::int64_t limit() const noexcept { return limit_; }
  std::vector<Item>& batch() noexcept { return batch_; }

  // Fills batch(), which stays empty unless is_ready() is true.
  void begin(std::int64_t now_ms, const auto& cost_of) {
    const bool is_fresh_turn = failures_ && is_fresh_ready(now_ms);
    const auto retry = is_fresh_turn ? retries_.end() : next_retry(now_ms);
    cost_ = 0;
    failures_.reset();
    if (retry != retries_.end()) {
      failures_ = retry->failures;
      fill(retry->items, cost_of);
      if (retry->items.empty()) retries_.erase(retry);
    } else if (is_fresh_ready(now_ms)) {
      fill(fresh_, cost_of);
    }
  }
  // Adds a cost that was not known when the batch began.
  void add_cost(std::int64_t cost) noexcept { cost_ += cost; }
  // Ends the batch and returns its items. Later batches are sized to take about `target_ms`.
  std::vector<Item> succeed(std::int64_t now_ms, std::int64_t took_ms, std::int64_t target_ms) {
    const std::int64_t fitting = cost_ * target_ms / std::max<std::int64_t>(took_ms, 1);
    if (took_ms > target_ms) {
      limit_ = std::clamp(fitting, min_limit(), limit_);
    } else if (now_ms >= grow_ms_) {
      limit_ = std::clamp(fitting, limit_, std::min(2 * limit_, kMaxBatchBytes));
    }
    return std::exchange(batch_, {});
  }

  // Returns whether the batch is one item that has already failed alone.
  bool is_isolated() const noexcept { return failures_.value_or(0) != 0; }
  // Returns the longest pause before an item that fails after `took_ms` is tried again.
  static std::int64_t max_pause_ms(std::int64_t took_ms) noexcept { return 60 * lost_ms(took_ms); }
  // Ends a batch that has had no effect, and retries the items that are still in batch().
  void fail(std::int64_t now_ms, std::int64_t took_ms) {
    constexpr std::size_t kGroups = 8;
    // These pauses leave most of the database's time to the work that succeeds.
    if (failures_ || is_background_)
      (failures_ ? retry_ms_ : fresh_ms_) = now_ms + (is_background_ ? 8 : 2) * lost_ms(took_ms);
    if (batch_.size() > 1) {
      limit_ = std::clamp(cost_ / 2, min_limit(), limit_);
      grow_ms_ = now_ms + 10'000;
    }
    const int before = failures_.value_or(0);
    const std::int64_t pause_ms =
        before == 0 ? 0 : std::min(lost_ms(took_ms) << before, max_pause_ms(took_ms));
    const int failures = batch_.size() == 1 ? std::min(before + 1, 6) : 0;
    const std::size_t group_size = batch_.size() / kGroups + 1;
    for (std::size_t i = 0; i < batch_.size(); ++i) {
      if (i % group_size == 0) retries_.push_back({{}, now_ms + pause_ms, failures});
      retries_.back().items.push_back(std::move(batch_[i]));
    }
    batch_.clear();
  }
  // Removes an item that has failed alone.
  void remove(const Item& item) {
    retries_.remove_if([&](const Retry& one) { return one.items.front() == item; });
  }

 private:
  struct Retry {
    std::deque<Item> items;
    std::int64_t due_ms = 0;
    int failures = 0;  // The only item has failed this often in a batch of its own.
  };

  // Returns how long a failure holds up other work, including the pause before reconnecting.
  static std::int64_t lost_ms(std::int64_t took_ms) noexcept {
    return std::clamp<std::int64_t>(took_ms, 500, 5000);
  }
  // If the database is slow because of its latency, smaller batches would only lower its
  // throughput.
  std::int64_t min_limit() const noexcept { return (is_background_ ? 8 : 128) * kRowBytes; }
  bool is_fresh_ready(std::int64_t now_ms) const noexcept {
    return has_fresh() && now_ms >= fresh_ms_;
  }
  // Items that have failed alone let the others go first, but not indefinitely.
  auto next_retry(std::int64_t now_ms) {
    if (now_ms < retry_ms_) return retries_.end();
    const auto first = std::ranges::min_element(retries_, {}, [&](const Retry& one) {
      return one.due_ms > now_ms ? INT64_MAX : one.due_ms + one.failures * std::int64_t{10'000};
    });
    return first != retries_.end() && first->due_ms <= now_ms ? first : retries_.end();
  }
  void fill(std::deque<Item>& items, const auto& cost_of) {
    for (; !items.empty(); items.pop_front()) {
      const std::int64_t cost = cost_of(items.front());
      if (!batch_.empty() && cost_ + cost > limit_) return;
      cost_ += cost;
      batch_.push_back(std::move(items.front()));
    }
  }

  bool is_background_;
  std::int64_t limit_;
  std::deque<Item> fresh_;
  std::list<Retry> retries_;
  // New items, retries and the growth of the limit wait until these times.
  std::int64_t fresh_ms_ = 0;
  std::int64_t retry_ms_ = 0;
  std::int64_t grow_ms_ = 0;

  std::vector<Item> batch_;
  std::int64_t cost_ = 0;
  std::optional<int> failures_;  // If the latest batch was a retry, this is its Retry::failures.
};

}  // namespace sluice::jobs
