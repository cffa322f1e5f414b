// What a caller tells its router about the calls that have ended since its last report: the kinds
// of rows, the reasons, the buckets for times, and a row as the router reads it. All figures can be
// added, also those of several rows with one key. agent.proto has the bytes (CallReport), and
// sluice/wire/heartbeat.hpp the exchange. Plain values; any thread.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "sluice/base/ids.hpp"

namespace sluice {

// The numbers of these three enumerations are on the wire, so they only grow at their ends.
enum class CallKind : std::uint8_t {
  kRequest = 0,
  kSend = 1,   // ends when the other agent has the message
  kPost = 2,   // only counted: nothing is known of its failures, times and members
  kToAll = 3,  // a request to all members; it lasts until its deadline, so no times and members
};
inline constexpr std::size_t kCallKinds = 4;

// What the name of a row is.
enum class CallTarget : std::uint8_t {
  kCapability = 0,
  kExpression = 1,  // or a pattern, as the program wrote it
  kService = 2,     // of agents that were called by name: organisation/namespace/service
  kId = 3,          // all calls by bare id; no name
  kOther = 4,       // calls for whose destinations the caller had no more rows; no name
};
inline constexpr std::size_t kCallTargets = 5;

enum class CallFailure : std::uint8_t {
  kOther = 0,        // also the reasons of later releases
  kNoMember = 1,     // routers know no member of the capability that they can reach
  kUnreachable = 2,  // a certain agent, or no router answers
  kHandlerError = 3,
  kToolError = 4,  // the result of an MCP tool has `isError`
  kBusy = 5,
  kTimeout = 6,
  kLostContact = 7,
  kRestarted = 8,
  kTooLarge = 9,
  kDenied = 10,
  kCancelled = 11,  // by the caller, so it says nothing against the service
};
inline constexpr std::size_t kCallFailures = 12;

constexpr std::string_view to_string(CallKind kind) noexcept {
  constexpr std::array<std::string_view, kCallKinds> kNames = {"request", "send", "post", "to_all"};
  return kNames[static_cast<std::size_t>(kind)];
}
constexpr std::string_view to_string(CallTarget target) noexcept {
  constexpr std::array<std::string_view, kCallTargets> kNames = {"capability", "expression",
                                                                 "service", "id", "other"};
  return kNames[static_cast<std::size_t>(target)];
}
constexpr std::string_view to_string(CallFailure failure) noexcept {
  constexpr std::array<std::string_view, kCallFailures> kNames = {
      "other",   "no_member",    "unreachable", "handler_error", "tool_error", "busy",
      "timeout", "lost_contact", "restarted",   "too_large",     "denied",     "cancelled"};
  return kNames[static_cast<std::size_t>(failure)];
}

// Times are counted in microseconds, in four buckets for each power of two, so the middle of a
// bucket is within 12.5 % of all times in it. The last one also has all above 71 minutes.
inline constexpr std::size_t kTimeBuckets = 124;

constexpr std::uint8_t time_bucket(std::uint64_t time_us) noexcept {
  const auto us = static_cast<std::uint32_t>(std::min<std::uint64_t>(time_us, UINT32_MAX));
  const auto shift = static_cast<std::uint32_t>(29 - std::countl_zero(us | 4U));
  return static_cast<std::uint8_t>(4 * shift + (us >> shift));
}
// The shortest time in a bucket, which is also where the one before ends. `bucket` may be
// kTimeBuckets. For every fourth bucket from 4 on, it is a power of two.
constexpr std::uint64_t bucket_begin_us(std::size_t bucket) noexcept {
  return bucket < 4 ? bucket : std::uint64_t{4 + bucket % 4} << (bucket / 4 - 1);
}
static_assert(time_bucket(UINT64_MAX) == kTimeBuckets - 1 && time_bucket(3) == 3 &&
              time_bucket(bucket_begin_us(50)) == 50 && time_bucket(bucket_begin_us(50) - 1) == 49);

inline constexpr std::size_t kMaxReportBytes = 1100;  // of payload; fits into an MTU of 1280
inline constexpr std::size_t kMaxReportRows = 64;
inline constexpr std::size_t kMaxRowNameBytes = 255;
inline constexpr std::size_t kMaxToolBytes = 128;
inline constexpr std::size_t kMaxErrorTextBytes = 160;

// Whether the handler has blamed the request.
constexpr bool is_client_error(CallFailure reason, std::uint16_t code) noexcept {
  return reason == CallFailure::kHandlerError && code / 100 == 4;
}

// The one rule for whose fault a failed call is. Only the service's faults decide its health, its
// error rate and the status of a server span. The caller's faults are counted separately.
constexpr bool is_caller_fault(CallFailure reason, std::uint16_t code = 0) noexcept {
  return is_client_error(reason, code) || reason == CallFailure::kDenied ||
         reason == CallFailure::kTooLarge || reason == CallFailure::kCancelled;
}

struct BucketCount {
  std::uint32_t bucket = 0;  // below kTimeBuckets
  std::uint32_t count = 0;
};
struct CallTimes {
  std::span<const BucketCount> buckets;
  std::uint64_t sum_us = 0;
};
struct MemberCalls {
  Id id;
  std::uint32_t calls = 0;   // that ended at this member
  std::uint32_t failed = 0;  // of these, without those that the caller has cancelled
};
struct LastError {
  CallFailure reason = CallFailure::kOther;
  std::uint16_t code = 0;  // the handler's own
  Id member;               // nil: none had the call
  std::string_view text;   // empty if it may be from a sealed or encrypted reply
};

// Texts are valid UTF-8 without control characters, but otherwise the reporter's choice. A long row
// is split into several with the same key, and a tool's error can come one report after its call.
// So the parts of one row need not agree: it can have times, members or failures without calls.
struct CallRow {
  CallKind kind = CallKind::kRequest;  // with the next three: the key
  CallTarget target = CallTarget::kCapability;
  std::string_view name;
  std::string_view tool;  // of an MCP server; such calls are in no other row

  std::uint32_t calls = 0;  // with the failed ones
  std::array<std::uint32_t, kCallFailures> failed{};
  CallTimes waited;  // from a call's begin until a member took it, or until its end if none did
  CallTimes taken;   // from its begin to its end, so with the wait
  std::span<const MemberCalls> members;
  std::uint32_t calls_at_other_members = 0;  // for which the caller had no more room
  std::optional<LastError> last_error;       // never kCancelled
};

}  // namespace sluice
