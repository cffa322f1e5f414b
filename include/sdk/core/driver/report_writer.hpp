// Writes counted calls as messages CallReport of sluice/agent/agent.proto. Texts lose their control
// characters, and what looks like a secret. Plain function; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sdk/core/engine/call_counts.hpp"

namespace sluice::agentlib {

namespace report_field {
enum : std::uint8_t { kRow = 1, kDelay };  // of CallReport
// These are the fields of CallRow.
enum : std::uint8_t {
  kKind = 1,
  kTarget,
  kName,
  kTool,
  kCalls,
  kFailed,
  kWaited,
  kWaitedSum,
  kTaken,
  kTakenSum,
  kMember,
  kAtOtherMembers,
  kError,
  kClientErrors,
  kPeriod,
  kAbandoned,
  kOpen,
  kOverdue
};
enum : std::uint8_t { kErrorReason = 1, kErrorCode, kErrorMember, kErrorText, kErrorTrace };
}  // namespace report_field

// Returns reports of at most `most_bytes` each, which must be at least 480. Rows with failures come
// first.
std::vector<std::string> write_reports(std::span<const CallRow> rows, std::size_t most_bytes);

}  // namespace sluice::agentlib
