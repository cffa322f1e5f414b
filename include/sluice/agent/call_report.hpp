// What an agent tells its router about the calls since its last report. The agent counts in these
// rows, and the router reads them back. All figures can be added, also those of several rows with
// one key. agent.proto defines the bytes (CallReport), and sluice/wire/heartbeat.hpp the exchange.
// Plain values; any thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent/time_histogram.hpp"
#include "sluice/base/ids.hpp"

namespace sluice {

// The numbers of these three enumerations are on the wire, so they only grow at their ends.
enum class CallKind : std::uint8_t {
  kRequest = 0,
  kSend = 1,     // ends when the other agent has the message
  kPost = 2,     // only counted: nothing is known of its failures, times and members
  kToAll = 3,    // a request to all members; it lasts until its deadline, so no times and members
  kHandled = 4,  // The reporter is a replica. The row has its one-way messages and open requests.
};
inline constexpr std::size_t kCallKinds = 4;  // that callers report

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
  constexpr std::array<std::string_view, kCallKinds + 1> kNames = {"request", "send", "post",
                                                                   "to_all", "handled"};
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

inline constexpr std::size_t kMaxReportBytes = 1100;  // of payload; fits into an MTU of 1280
inline constexpr std::size_t kMaxReportRows = 64;
inline constexpr std::size_t kMaxRowNameBytes = 255;
inline constexpr std::size_t kMaxToolBytes = 128;
inline constexpr std::size_t kMaxErrorTextBytes = 160;

// Whether the handler has blamed the request.
constexpr bool is_client_error(CallFailure reason, std::uint16_t code) noexcept {
  return (reason == CallFailure::kHandlerError || reason == CallFailure::kToolError) &&
         code / 100 == 4;
}

// The one rule for whose fault a failed call is. Only the service's faults decide its health, its
// error rate and the status of a server span. The caller's faults are counted separately.
constexpr bool is_caller_fault(CallFailure reason, std::uint16_t code = 0) noexcept {
  return is_client_error(reason, code) || reason == CallFailure::kDenied ||
         reason == CallFailure::kTooLarge || reason == CallFailure::kCancelled;
}

inline constexpr std::uint64_t kAbandonedAfterUs = 1'000'000;
inline constexpr std::uint64_t kOverdueAfterUs = 10'000'000;

// How the calls to a service or to one replica have fared.
template <class Count>
struct Outcomes {
  Count calls = 0;          // that have ended
  Count failed = 0;         // excluding the cancelled calls
  Count caller_faults = 0;  // among the failed calls
  Count cancelled = 0;
  Count abandoned = 0;  // were cancelled after kAbandonedAfterUs, without having lost a race
  Count timed = 0;      // requests that were answered, cancelled or timed out
  // The sum of the time_bucket() of their times at the replica. It yields a geometric mean, which a
  // few long calls hardly change.
  Count bucket_sum = 0;
  Count round_trips_ms = 0;  // sums the network round trip of the timed requests
  // Each report counts these two again while the calls last.
  Count open = 0;
  Count overdue = 0;  // are open without any reply after kOverdueAfterUs
  // Only a replica knows the outcome of a one-way message.
  Count handled = 0;
  Count handler_failures = 0;

  // This order is part of the wire protocols, so new fields go at the end.
  static constexpr std::array kFields{
      &Outcomes::calls,      &Outcomes::failed,         &Outcomes::caller_faults,
      &Outcomes::cancelled,  &Outcomes::abandoned,      &Outcomes::timed,
      &Outcomes::bucket_sum, &Outcomes::round_trips_ms, &Outcomes::open,
      &Outcomes::overdue,    &Outcomes::handled,        &Outcomes::handler_failures};

  template <class Other>
  void add(const Outcomes<Other>& other) noexcept {
    for (std::size_t i = 0; i < kFields.size(); ++i)
      add_saturating(this->*kFields[i], other.*Outcomes<Other>::kFields[i]);
  }
  // The failures that are the service's fault.
  std::uint64_t errors() const noexcept {
    return std::uint64_t{failed} - std::min(failed, caller_faults) + handler_failures;
  }
};

struct MemberCalls : Outcomes<std::uint32_t> {
  Id id;
};

struct LastError {
  CallFailure reason = CallFailure::kOther;
  std::uint16_t code = 0;  // the handler's own
  Id member = {};          // nil: none had the call
  std::string text = {};   // empty if it may be from a sealed or encrypted reply
  Id trace = {};           // nil: the call had no trace context
};

// At a router, texts are valid UTF-8 without control characters, but otherwise the reporter's
// choice. A long row is split into several with the same key, and a tool's error can come one
// report after its call. So the parts of one row need not agree: it can have times, members or
// failures without calls.
struct CallRow {
  static constexpr std::size_t kMostMembers = 32;

  CallKind kind = CallKind::kRequest;  // with the next three: the key
  CallTarget target = CallTarget::kCapability;
  std::string name = {};
  std::string tool = {};  // of an MCP server; such calls are in no other row

  std::uint32_t calls = 0;  // with the failed ones
  std::array<std::uint32_t, kCallFailures> failed{};
  std::uint32_t client_errors = 0;  // among the handler errors and tool errors
  std::uint32_t abandoned = 0;      // See Outcomes for these three.
  std::uint32_t open = 0;
  std::uint32_t overdue = 0;
  // The time that the row covers. Agents before release 0.5.0 send 0 here and in the four counts
  // above.
  std::uint32_t period_ms = 0;
  std::uint32_t delay_ms = 0;  // from the end of that time until the report was sent
  Histogram<std::uint32_t> waited =
      {};  // until a member took the call, or until its end if none did
  Histogram<std::uint32_t> taken = {};  // from its begin to its end, so with the wait
  std::vector<MemberCalls> members = {};
  std::uint32_t calls_at_other_members = 0;  // for which the caller had no more room
  std::optional<LastError> last_error = {};  // never kCancelled

  std::uint32_t failed_as(CallFailure reason) const noexcept {
    return failed[static_cast<std::size_t>(reason)];
  }
  // Returns nullptr if there is no room for this one.
  MemberCalls* member(const Id& id) {
    for (MemberCalls& known : members)
      if (known.id == id) return &known;
    return members.size() < kMostMembers ? &members.emplace_back(MemberCalls{{}, id}) : nullptr;
  }
};

}  // namespace sluice
