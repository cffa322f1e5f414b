// Decides in which rows of the CallCounts an outgoing call is counted, and with which outcome and
// times. The driver reports those rows to the router. Has no clock; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "sdk/core/engine/caller/call.hpp"
#include "sdk/core/engine/common/call_counts.hpp"
#include "sdk/core/engine/common/options.hpp"

namespace sluice::agentlib {

class CallStatistics {
 public:
  CallStatistics(const EngineInputs& inputs, CallCounts& call_counts)
      : inputs_(inputs), call_counts_(call_counts) {}

  // Makes a report due, so that the call is reported even while it is open. Counts nothing.
  void note_submitted(std::uint64_t now_ns) noexcept { call_counts_.note_open(now_ns); }
  // Notes the call as a winner of a race, so that its cancelled rivals do not count as abandoned.
  void note_first_chunk(const Call& call) noexcept {
    call_counts_.note_success(call.options.to.id, call.attempts.first_ns, inputs_.now_ns);
  }
  // Counts a call that has ended. `failure` is null if it has succeeded. Each record of a batch
  // counts, and a routed tool call counts in two rows. Child calls, posts, uncounted calls and tool
  // calls that will be rerouted are left out.
  void count(const Call& call, const Failure* failure, std::uint64_t now_ns);
  // Counts a request or stream as open if its receiver has had it for a second. If it is not
  // streaming, it later also counts as overdue.
  void count_open(const Call& call, std::uint64_t now_ns);
  // Counts a post in the row of its destination, without an outcome or a time.
  void count_post(const PostOptions& options, std::uint64_t now_ns);
  // Counts a failure that the engine does not see. With a `member`, which may be nil, it is written
  // in the reply to a request that is counted anyway. Without one, the request was never made.
  void count_failure(const CallOptions& given, CallFailure failure, const std::optional<Id>& member,
                     std::string_view why, std::uint64_t now_ns, std::uint16_t code);

 private:
  // Adds one ended call to the key's row, to its replica and to a parent that waits for it, with
  // its waiting time, duration and outcome. A stream that its reader has cancelled is a success.
  // The error text of an encrypted call is hidden by default, and a bridge's greeting counts only
  // if it finds no replica. `messages` exceeds 1 only for a batch that has succeeded.
  void count_in_row(const Call& call, const CallKey& key, const Failure* failure,
                    std::uint32_t messages, std::uint64_t now_ns);

  const EngineInputs& inputs_;
  CallCounts& call_counts_;
};

}  // namespace sluice::agentlib
