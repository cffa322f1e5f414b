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
  CallTarget target = CallTarget::kId;  // says what kind of destination `name` is
  std::string_view name = {};           // the capability, expression or service; empty for an id
  std::string_view tool = {};           // the MCP tool, or empty
  bool is_routed = false;  // The two rows of a routed tool call have a limit of their own.

  bool matches(const CallRow& row) const noexcept {
    return kind == row.kind && target == row.target && name == row.name && tool == row.tool;
  }
};

class CallCounts {
 public:
  // Further destinations share one row with the target kOther for each kind of call.
  static constexpr std::size_t kMaxRows = 256;

  // Enables or disables counting. Disabling it discards the rows. The users of this class check
  // is_on() before they count.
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
  // Counts a failure, but not its call, in the row and for the replica `member`, which may be null.
  // Unless it is a cancellation, it also updates failed_ns(), and becomes the row's sample error if
  // the present one is not more useful (a fault of the service, preferably with a trace).
  void fail(CallRow& row, CallFailure reason, std::uint16_t code, const Id* member,
            std::string_view text, std::uint64_t now_ns, const Id& trace = {});
  // Finds or adds the row for incoming messages with this Message::sent_to. Beyond a limit, all
  // further addresses share one row.
  CallRow& handled(std::uint64_t sent_to, std::uint64_t now_ns);
  // Makes a report due even if no call ends, so that open calls are reported.
  void note_open(std::uint64_t now_ns) noexcept { first_ns_ = std::min(first_ns_, now_ns); }

  // Remembers a long call that has succeeded, for is_abandoned(), and counts nothing. A cancelled
  // call has lost a race if such a call has just ended that began with it or had its destination.
  void note_success(const Id& to, std::uint64_t begin_ns, std::uint64_t now_ns) noexcept {
    if (now_ns >= begin_ns + (kAbandonedAfterUs * 1000 / 2))
      winners_[next_winner_++ % winners_.size()] = {to, begin_ns, now_ns};
  }
  // Returns whether a cancelled call had waited for long without losing such a race.
  bool is_abandoned(const Id& to, std::uint64_t begin_ns, std::uint64_t now_ns) const noexcept;

  // Returns when the first call since take() was counted or noted as open, or kNever.
  std::uint64_t first_ns() const noexcept { return first_ns_; }
  // Returns when the first failure since take() was counted, or kNever. Cancellations do not count.
  std::uint64_t failed_ns() const noexcept { return failed_ns_; }
  // Returns an estimate of the rows' memory in bytes.
  std::size_t memory() const noexcept { return (rows_.size() + handled_.size()) * 1024; }
  // Returns the name of this agent's capability at an address, or null.
  using CapabilityOf = std::function<std::shared_ptr<const std::string>(std::uint64_t sent_to)>;
  // Returns all rows, and starts a new period. `capability_of` names the rows of handled messages.
  std::vector<CallRow> take(const CapabilityOf& capability_of = {});

 private:
  // A call that note_success() has remembered, with its destination.
  struct Winner {
    Id to;
    std::uint64_t begin_ns;
    std::uint64_t end_ns;
  };

  // The slow path of row(). Truncates long names, finds or adds the row, and updates `last_` and
  // `first_ns_`.
  CallRow& another_row(const CallKey& key, std::uint64_t now_ns);
  // Returns the index of the key's row. At the limit, a new key gets the shared kOther row.
  std::size_t find_or_add(const CallKey& key);

  std::vector<CallRow> rows_;  // the rows of outgoing calls
  // The hash of each row's key.
  std::vector<std::uint32_t> hashes_;
  std::size_t routed_rows_ = 0;  // how many of the rows have a key with `is_routed`
  // The index of the most recently used row.
  std::size_t last_ = 0;
  // The rows of incoming messages, by address.
  std::vector<std::pair<std::uint64_t, CallRow>> handled_;
  std::array<Winner, 8> winners_{};  // the latest long calls that have succeeded
  std::size_t next_winner_ = 0;      // the position in that ring that is overwritten next
  std::uint64_t first_ns_ = kNever;
  std::uint64_t failed_ns_ = kNever;
  bool is_on_ = false;
  bool reveals_errors_ = false;
};

}  // namespace sluice::agentlib
