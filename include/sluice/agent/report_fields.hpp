// The field numbers of CallReport in agent.proto, for programs that write reports without the
// protobuf library. Constants only.
#pragma once

#include <cstdint>

namespace sluice::report_field {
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
}  // namespace sluice::report_field
