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

  void note_submitted(std::uint64_t now_ns) noexcept { call_counts_.note_open(now_ns); }
  // The first chunk of a reply can win a race, whose cancelled losers are then not failures.
  void note_first_chunk(const Call& call) noexcept {
    call_counts_.note_success(call.options.to.id, call.attempts.first_ns, inputs_.now_ns);
  }
  // Counts a call that has ended. `failure` is null if it has succeeded.
  void count(const Call& call, const Failure* failure, std::uint64_t now_ns);
  // Counts a call that is still open at the time of a report, if it has been running for long.
  void count_open(const Call& call, std::uint64_t now_ns);
  void count_post(const PostOptions& options, std::uint64_t now_ns);
  // Counts a failure that the engine does not see. With a `member`, which may be nil, it is written
  // in the reply to a request that is counted anyway. Without one, the request was never made.
  void count_failure(const CallOptions& given, CallFailure failure, const std::optional<Id>& member,
                     std::string_view why, std::uint64_t now_ns, std::uint16_t code);

 private:
  void count_in_row(const Call& call, const CallKey& key, const Failure* failure,
                    std::uint64_t now_ns);

  const EngineInputs& inputs_;
  CallCounts& call_counts_;
};

}  // namespace sluice::agentlib
