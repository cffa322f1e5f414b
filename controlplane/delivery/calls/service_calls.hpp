// Holds one router's statistics of one tenant's calls to one service. A member is a replica. The
// lists are bounded, and calls that find no entry count only in the totals. Only the control thread
// uses it, and supplies the time.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/delivery/calls/health_rules.hpp"

namespace sluice::calls {

inline constexpr std::size_t kMostCallers = 32;
inline constexpr std::size_t kMostMembers = 64;
inline constexpr std::size_t kMostParents = 32;
inline constexpr std::size_t kMostTools = 128;
inline constexpr std::size_t kMostErrors = 10;
inline constexpr std::string_view kOtherName = "(other)";
inline constexpr std::string_view kByIdName = "(by id)";
inline constexpr std::string_view kUnnamed = "(unnamed)";

// The numbers are those of the API, and travel between routers.
enum class ServiceKind : std::uint8_t { kCapability, kName, kId, kOther };
inline constexpr std::size_t kServiceKinds = 4;

// Describes a report's sender, its arrival time, and the time until the sender's next report.
struct ReportArrival {
  Id agent;
  std::string_view service;
  std::uint32_t now_s = 0;
  std::uint32_t interval_s = 0;
};

// Identifies the handlers that have waited for calls.
struct ParentKey {
  // Stands for any handler of a program whose SDK does not report parents.
  static constexpr std::uint64_t kAnyAddress = UINT64_MAX;

  std::string program;        // organisation/namespace/service
  std::uint64_t address = 0;  // See ParentCalls.

  friend auto operator<=>(const ParentKey&, const ParentKey&) = default;
};

struct CallRates {
  double calls = 0;
  double failed = 0;
};

class ServiceCalls {
 public:
  struct Caller {
    std::string name;
    OutcomeWindow outcomes;
  };
  struct Parent {
    ParentKey key;
    OutcomeWindow outcomes;
  };
  struct Member {
    Id id;
    OutcomeWindow outcomes;
    std::uint32_t open = 0;  // The member has reported this many running handlers at `open_s`.
    std::uint32_t open_s = 0;
  };
  struct Tool {
    WindowedCounts counts;
    std::uint32_t used_s = 0;
    std::unique_ptr<Figures> exported;
  };
  struct Failure : LastError {
    std::uint32_t time_s = 0;
    std::string caller;
    std::string tool;
  };
  struct Step {
    // These are counts of calls, not yet divided by the time.
    CallRates sums;
    Histogram<std::uint32_t> taken;
  };

  explicit ServiceCalls(ServiceKind kind) : kind_(kind) {}

  void add(const CallRow& row, const ReportArrival& at);
  // Call this before a report, and every second while watches_members(). When the first member is
  // back, the failures of its absence are no longer held against the service.
  void set_has_members(bool has_members, std::uint32_t now_s);
  // Returns whether the service is known to have no member.
  bool is_absent() const { return absent_s_ != 0; }
  bool watches_members(std::uint32_t now_s) const {
    return judged_.has_failed(now_s, kWindowS) || (is_absent() && now_s - used_s_ <= kWindowS);
  }

  ServiceKind kind() const { return kind_; }
  std::uint32_t used_s() const { return used_s_; }
  const WindowedCounts& counts() const { return counts_; }
  // Returns the recent calls and failures per second.
  CallRates rates(std::uint32_t now_s) const;
  const Step* step(std::uint32_t number) const { return history_.find(number); }
  RecentOutcomes recent(const OutcomeWindow& window, std::uint32_t now_s) const {
    return window.recent(now_s, (2 * interval_s_) + 10);
  }
  // These outcomes decide the service's health.
  const OutcomeWindow& judged() const { return judged_; }
  // In this window, only calls that found no member count as failed.
  const OutcomeWindow& absences() const { return absences_; }
  // These calls have ended at some member.
  const OutcomeWindow& reached() const { return reached_; }
  // Returns the member's running handlers, or 0 if its report is too old.
  std::uint32_t open_at(const Member& member, std::uint32_t now_s) const {
    return now_s - member.open_s <= (interval_s_ * 3 / 2) + 1 ? member.open : 0;
  }
  const std::vector<Caller>& callers() const { return callers_; }
  const std::vector<Parent>& parents() const { return parents_; }
  const std::vector<Member>& members() const { return members_; }
  // The latest error comes first.
  const std::vector<Failure>& errors() const { return errors_; }
  // Returns whether the service may be unhealthy. If the sum of all routers shows a problem, this
  // is true at one of them at least.
  bool is_suspect(std::uint32_t now_s) const;

  Thresholds thresholds;
  Incident incident;
  // The incident last changed at this time. For a while, it can still explain those of callers.
  std::uint32_t incident_s = 0;

  // CallTable maintains the following fields, because it knows the tenant's shares.
  std::map<std::string, Tool, std::less<>> tools;
  Id capability;               // The id is nil unless the service is a single capability.
  std::uint32_t looked_s = 0;  // A report last caused a check for members at this time.
  // If the service has its own metric labels, this counts the calls since it got them.
  std::unique_ptr<Figures> exported;
  bool is_spare = false;  // The row is beyond the tenant's share, and may be evicted.
  // The service has had a member, possibly at a router that has failed since.
  bool was_served = false;

 private:
  static constexpr std::uint32_t kLongestSpreadS = 30;

  // Distributes a report's calls evenly over the steps of the history, so that rates are smooth.
  void spread(const CallRow& row, std::uint64_t faults, const ReportArrival& at);
  // Adds a row to judged() and absences(), taking into account whether the service had members.
  void judge(const CallRow& row, Outcomes<std::uint64_t> outcomes, const ReportArrival& at);
  void add_members(const CallRow& row, const Outcomes<std::uint64_t>& all, std::uint32_t now_s);
  void add_parent(std::uint64_t address, const Outcomes<std::uint64_t>& outcomes,
                  const ReportArrival& at);
  void add_error(const CallRow& row, const ReportArrival& at);
  bool has_suspect_member(std::uint32_t now_s) const;

  ServiceKind kind_;
  // These are the times of the latest report, and of the latest report from a caller.
  std::uint32_t used_s_ = 0;
  std::uint32_t called_s_ = 0;
  std::uint32_t active_s_ = 0;  // Calls resumed at this time, after a pause of a whole window.
  std::uint32_t interval_s_ = 0;
  // The service has had no member since this time. It is 0 if it has one, or if that is unknown.
  std::uint32_t absent_s_ = 0;
  // Until this time, reported failures from an absence that has ended are ignored.
  std::uint32_t ignores_absences_until_s_ = 0;
  WindowedCounts counts_;
  OutcomeWindow judged_;
  OutcomeWindow absences_;
  OutcomeWindow reached_;
  std::vector<Caller> callers_;
  std::vector<Parent> parents_;
  std::vector<Member> members_;
  std::vector<Failure> errors_;
  StepRing<Step, kHistorySteps + kLongestSpreadS / kStepS + 1> history_;
};

// Counts the calls of a row that failed because there was no member to receive them.
std::uint64_t absences_in(const CallRow& row);

}  // namespace sluice::calls
