// What has become of an agent's calls since its last report, in one row for each destination
// (sluice/agent/call_report.hpp). A call costs some comparisons and increments; memory is taken
// only for a new row, member or range of times. Has no clock; one thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/timers.hpp"
#include "sluice/agent.h"
#include "sluice/agent/call_report.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/wire/trace_context.hpp"

namespace sluice::agentlib {

// Maps a failure to its category in reports. `is_missing` says that a call to a capability has
// found no replica.
CallFailure counted_as(sluice_reason reason, bool is_missing) noexcept;

// Returns the id of a sampled trace. Other traces have no spans, so they get the nil id.
inline Id trace_id_of(const std::optional<TraceContext>& trace) noexcept {
  return trace && trace->is_sampled() ? Id{trace->trace_id} : Id{};
}

// Identifies the row in which a call is counted.
struct CallKey {
  CallKind kind = CallKind::kRequest;
  CallTarget target = CallTarget::kId;
  std::string_view name = {};
  std::string_view tool = {};
  bool is_routed = false;  // The two rows of a routed tool call have a limit of their own.

  bool matches(const CallRow& row) const noexcept {
    return kind == row.kind && target == row.target && name == row.name && tool == row.tool;
  }
};

class CallCounts {
 public:
  // Further destinations share one row with the target kOther for each kind of call.
  static constexpr std::size_t kMostRows = 256;

  // Enables or disables counting. Disabling it discards the rows.
  void set_enabled(bool is_on);
  bool is_on() const noexcept { return is_on_; }
  // Whether the error messages of encrypted calls are reported.
  void set_reveals_errors(bool reveals) noexcept { reveals_errors_ = reveals; }
  bool reveals_errors() const noexcept { return reveals_errors_; }

  // Finds or adds a row, which is valid until the next call of this function or of take().
  CallRow& row(const CallKey& key, std::uint64_t now_ns) {
    return last_ < rows_.size() && key.matches(rows_[last_]) ? rows_[last_]
                                                             : another_row(key, now_ns);
  }
  // Counts a failure, but not its call. `member` may be nullptr.
  void fail(CallRow& row, CallFailure reason, std::uint16_t code, const Id* member,
            std::string_view text, std::uint64_t now_ns, const Id& trace = {});
  // The row for the messages that this agent handles. `sent_to` is as in Message.
  CallRow& handled(std::uint64_t sent_to, std::uint64_t now_ns);
  // Makes a report due even if no call ends, so that open calls are reported.
  void note_open(std::uint64_t now_ns) noexcept { first_ns_ = std::min(first_ns_, now_ns); }

  // A cancelled call has lost a race if another one has just succeeded that began with it or had
  // the same destination.
  void note_success(const Id& to, std::uint64_t begin_ns, std::uint64_t now_ns) noexcept {
    if (now_ns >= begin_ns + (kAbandonedAfterUs * 1000 / 2))
      winners_[next_winner_++ % winners_.size()] = {to, begin_ns, now_ns};
  }
  // Returns whether a cancelled call had waited for long without losing such a race.
  bool is_abandoned(const Id& to, std::uint64_t begin_ns, std::uint64_t now_ns) const noexcept;

  // Return when the first call and the first failure were counted, or kNever.
  std::uint64_t first_ns() const noexcept { return first_ns_; }
  std::uint64_t failed_ns() const noexcept { return failed_ns_; }
  // Returns an estimate of the rows' memory in bytes.
  std::size_t memory() const noexcept { return (rows_.size() + handled_.size()) * 1024; }
  // Returns all rows, and begins anew. `capability_of` names the rows of handled messages.
  using CapabilityOf = std::function<std::shared_ptr<const std::string>(std::uint64_t sent_to)>;
  std::vector<CallRow> take(const CapabilityOf& capability_of = {});

 private:
  struct Winner {
    Id to;
    std::uint64_t begin_ns;
    std::uint64_t end_ns;
  };

  CallRow& another_row(const CallKey& key, std::uint64_t now_ns);
  std::size_t find_or_add(const CallKey& key);

  std::vector<CallRow> rows_;
  // The hash of each row's key.
  std::vector<std::uint32_t> hashes_;
  std::size_t routed_rows_ = 0;
  // The index of the most recently used row.
  std::size_t last_ = 0;
  std::vector<std::pair<std::uint64_t, CallRow>> handled_;
  std::array<Winner, 8> winners_{};  // the latest long calls that have succeeded
  std::size_t next_winner_ = 0;
  std::uint64_t first_ns_ = kNever;
  std::uint64_t failed_ns_ = kNever;
  bool is_on_ = false;
  bool reveals_errors_ = false;
};

}  // namespace sluice::agentlib
