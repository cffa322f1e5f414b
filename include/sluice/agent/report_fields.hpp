// Lists the field numbers of CallReport in agent.proto, for programs that write reports without the
// protobuf library.
#pragma once

#include <cstdint>

namespace sluice::report_field {
// These are the fields of CallReport.
enum : std::uint8_t { kRow = 1, kDelay, kKnowsParents };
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
  kOverdue,
  kParent
};
// These are the fields of the message in kParent.
enum : std::uint8_t {
  kParentAddress = 1,
  kParentCalls,
  kParentFailed,
  kParentCallerFaults,
  kParentCancelled,
  kParentOverdue
};
// These are the fields of the message in kError.
enum : std::uint8_t { kErrorReason = 1, kErrorCode, kErrorMember, kErrorText, kErrorTrace };
}  // namespace sluice::report_field
