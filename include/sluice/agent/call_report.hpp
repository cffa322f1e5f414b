// Defines what an agent reports to its router about the calls since its last report. The agent
// counts in these rows, and the router reads them back. All figures can be added, also those of
// several rows with one key. agent.proto defines the encoding (CallReport), and
// sluice/wire/heartbeat.hpp the exchange. A member is a replica of a service. Any thread may use
// this file.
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
  kSend = 1,   // The call ends when the other agent has the message.
  kPost = 2,   // Posts are only counted, because their outcomes and receivers are unknown.
  kToAll = 3,  // A request to all replicas lasts until its deadline, so it has no times or members.
  kHandled = 4,  // The reporter is a replica. The row has its one-way messages and open requests.
};
// Callers report this many kinds, which excludes kHandled.
inline constexpr std::size_t kCallKinds = 4;

// Says what kind of destination CallRow::name contains.
enum class CallTarget : std::uint8_t {
  kCapability = 0,
  kExpression = 1,  // The name is an expression or pattern, as the program wrote it.
  kService = 2,     // Calls to agents by name are grouped as organisation/namespace/service.
  kId = 3,          // All calls by id share one row without a name.
  kOther = 4,       // This unnamed row has the calls for which the caller had no more rows.
};
inline constexpr std::size_t kCallTargets = 5;

enum class CallFailure : std::uint8_t {
  kOther = 0,        // This includes the reasons that later releases add.
  kNoMember = 1,     // The routers know no reachable replica of the capability.
  kUnreachable = 2,  // A specific agent is unreachable, or no router answers.
  kHandlerError = 3,
  kToolError = 4,  // The result of an MCP tool has `isError`.
  kBusy = 5,
  kTimeout = 6,
  kLostContact = 7,
  kRestarted = 8,
  kTooLarge = 9,
  kDenied = 10,
  kCancelled = 11,  // The caller has cancelled, which is not the service's fault.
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

// A payload of this size fits into an MTU of 1280.
inline constexpr std::size_t kMaxReportBytes = 1100;
inline constexpr std::size_t kMaxReportRows = 64;
inline constexpr std::size_t kMaxRowNameBytes = 255;
inline constexpr std::size_t kMaxToolBytes = 128;
inline constexpr std::size_t kMaxErrorTextBytes = 160;

// Returns whether the handler has blamed the request, with a code from 400 to 499.
constexpr bool is_client_error(CallFailure reason, std::uint16_t code) noexcept {
  return (reason == CallFailure::kHandlerError || reason == CallFailure::kToolError) &&
         code / 100 == 4;
}

// Decides whose fault a failed call is. Only the service's faults affect its health, its error rate
// and the status of a server span. The caller's faults are counted separately.
constexpr bool is_caller_fault(CallFailure reason, std::uint16_t code = 0) noexcept {
  return is_client_error(reason, code) || reason == CallFailure::kDenied ||
         reason == CallFailure::kTooLarge || reason == CallFailure::kCancelled;
}

inline constexpr std::uint64_t kAbandonedAfterUs = 1'000'000;
inline constexpr std::uint64_t kOverdueAfterUs = 10'000'000;

// Counts the outcomes of the calls to a service or to one replica.
template <class Count>
struct Outcomes {
  Count calls = 0;          // This many calls have ended.
  Count failed = 0;         // Cancelled calls do not count as failed.
  Count caller_faults = 0;  // This many of the failed calls were the caller's fault.
  Count cancelled = 0;
  // These calls were cancelled after kAbandonedAfterUs, and not because a parallel call had won.
  Count abandoned = 0;
  Count timed = 0;  // Counts the requests that were answered, were cancelled or timed out.
  // Sums the time_bucket() of the timed requests' durations at the replica. It yields a geometric
  // mean, which a few long calls hardly change.
  Count bucket_sum = 0;
  Count round_trips_ms = 0;  // Sums the network round trips of the timed requests.
  // Each report counts these two again while the calls last.
  Count open = 0;
  Count overdue = 0;  // These open calls have had no reply for kOverdueAfterUs.
  // These two count one-way messages, whose outcome only the replica knows.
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
  // Counts the failures that are the service's fault.
  std::uint64_t errors() const noexcept {
    return std::uint64_t{failed} - std::min(failed, caller_faults) + handler_failures;
  }
  bool has_lost_calls() const noexcept { return errors() + cancelled + overdue != 0; }
};

struct MemberCalls : Outcomes<std::uint32_t> {
  Id id;
};

// Counts the nested requests that ended or were overdue while their parent request was unanswered.
// Only `calls`, `failed`, `caller_faults`, `cancelled` and `overdue` are reported.
struct ParentCalls : Outcomes<std::uint32_t> {
  // The parents were sent to the capability whose id begins with these 7 bytes. It is 0 if they
  // were addressed by name or by an expression.
  std::uint64_t address = 0;
};

struct LastError {
  CallFailure reason = CallFailure::kOther;
  std::uint16_t code = 0;  // This is the handler's error code.
  Id member = {};          // The id is nil if no replica had the call.
  std::string text = {};   // The text is empty if it could come from an encrypted reply.
  Id trace = {};           // The trace id is nil if the call had no trace context.
};

// At a router, texts are valid UTF-8 without control characters, but otherwise the reporter's
// choice. A long row is split into several with the same key, and a tool's error can come one
// report after its call. So the parts of one row need not agree: it can have times, members or
// failures without calls.
struct CallRow {
  static constexpr std::size_t kMostMembers = 32;
  static constexpr std::size_t kMostParents = 32;

  // The kind, target, name and tool together form the row's key.
  CallKind kind = CallKind::kRequest;
  CallTarget target = CallTarget::kCapability;
  std::string name = {};
  std::string tool = {};  // Calls of an MCP tool are counted only in the row with its name.

  std::uint32_t calls = 0;                            // The count includes the failed calls.
  std::array<std::uint32_t, kCallFailures> failed{};  // The index is the CallFailure.
  std::uint32_t client_errors = 0;  // This many handler errors and tool errors had a 4xx code.
  std::uint32_t abandoned = 0;      // See Outcomes for these three.
  std::uint32_t open = 0;
  std::uint32_t overdue = 0;
  // The row covers this much time. Agents before release 0.5.0 send 0 here and in the four counts
  // above.
  std::uint32_t period_ms = 0;
  std::uint32_t delay_ms = 0;  // The report was sent this long after the end of that period.
  // Measures the time until a replica accepted the call, or until its end if none did.
  Histogram<std::uint32_t> waited = {};
  Histogram<std::uint32_t> taken = {};  // Measures the whole duration, including that wait.
  std::vector<MemberCalls> members = {};
  // These calls went to replicas that did not fit into `members`.
  std::uint32_t calls_at_other_members = 0;
  std::optional<LastError> last_error = {};  // A cancellation is never recorded here.
  std::vector<ParentCalls> parents = {};
  bool knows_parents = true;  // Agents before release 0.7.0 do not report parents.

  std::uint32_t failed_as(CallFailure reason) const noexcept {
    return failed[static_cast<std::size_t>(reason)];
  }
  // Finds or adds the counts of this replica. Returns nullptr if `members` is full.
  MemberCalls* member(const Id& id) {
    for (MemberCalls& known : members)
      if (known.id == id) return &known;
    return members.size() < kMostMembers ? &members.emplace_back(MemberCalls{{}, id}) : nullptr;
  }
  // Finds or adds the counts of this parent address. If `parents` is full, a call that `is_lost`
  // replaces an entry without lost calls. Otherwise, the result is then nullptr.
  ParentCalls* parent(std::uint64_t address, bool is_lost) {
    for (ParentCalls& known : parents)
      if (known.address == address) return &known;
    if (parents.size() < kMostParents) return &parents.emplace_back(ParentCalls{{}, address});
    if (!is_lost) return nullptr;
    for (ParentCalls& known : parents)
      if (!known.has_lost_calls()) return &(known = {{}, address});
    return nullptr;
  }
};

}  // namespace sluice
