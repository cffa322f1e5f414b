// Tracks the work that keeps failing although the database works in general, and decides when to
// give up on a job's data. Times are on the monotonic clock. Use it from one thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include "controlplane/jobs/store/records.hpp"
#include "sluice/base/result.hpp"

namespace sluice::jobs {

class BlockedWork {
 public:
  enum class Verdict : std::uint8_t {
    kRetry,
    kAwaitRepair,  // The change is retried, and the time for which it was blocked does not count.
    kDiscard
  };

  // Decides on a change that has failed alone, and has been blocked for `blocked_ms`.
  Verdict verdict_on(const RowChange& change, const Error& error, std::int64_t blocked_ms) const {
    constexpr std::int64_t kDiscardMs = 60'000;
    constexpr std::int64_t kMaxBytes = 128 << 20;
    if (!change.stores_data()) return Verdict::kRetry;
    const bool is_confirmed = change.action != RowChange::kInsert;
    if (is_confirmed && error.code() == ErrorCode::kExhausted) return Verdict::kAwaitRepair;
    if (bytes_ > kMaxBytes) return Verdict::kDiscard;
    if (is_confirmed && stores_nothing()) return Verdict::kAwaitRepair;
    return blocked_ms >= kDiscardMs ? Verdict::kDiscard : Verdict::kRetry;
  }

  // The blocked changes occupy this much memory.
  std::int64_t bytes() const noexcept { return bytes_; }
  void add_bytes(std::int64_t bytes) noexcept { bytes_ += bytes; }

  void note_unstored_job() noexcept { ++unstored_jobs_; }
  void note_stored_data() noexcept { unstored_jobs_ = 0; }
  // Returns whether the data of several jobs has failed, and no data has been stored since.
  bool stores_nothing() const noexcept { return bytes_ != 0 && unstored_jobs_ >= 3; }

  void block(const RowLookup& lookup, std::int64_t until_ms) {
    lookups_[{lookup.id, lookup.data}] = until_ms;
  }
  bool is_blocked(const RowLookup& lookup) const {
    return lookups_.contains({lookup.id, lookup.data});
  }
  void expire_lookups(std::int64_t now_ms) {
    std::erase_if(lookups_, [now_ms](const auto& entry) { return entry.second <= now_ms; });
  }
  // Counts a failing query as blocked until this time.
  void report_query_until(std::int64_t ms) noexcept { query_until_ms_ = ms; }

  void set_cause(std::string cause) { cause_ = std::move(cause); }
  // Returns the latest cause while any work is blocked, and otherwise "".
  std::string cause(std::int64_t now_ms) const {
    return bytes_ != 0 || !lookups_.empty() || now_ms < query_until_ms_ ? cause_ : "";
  }

 private:
  std::int64_t bytes_ = 0;
  std::int64_t unstored_jobs_ = 0;
  // These lookups are not tried again before the time in the value.
  std::map<std::pair<Id, std::optional<Kind>>, std::int64_t> lookups_;
  std::int64_t query_until_ms_ = 0;
  std::string cause_;
};

}  // namespace sluice::jobs
