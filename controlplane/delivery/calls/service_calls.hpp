// All that one router keeps of one tenant's calls to one service. Its lists are bounded; what finds
// no room in them is the difference to the whole. Control thread only; time is injected.
#pragma once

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
inline constexpr std::size_t kMostTools = 128;
inline constexpr std::size_t kMostErrors = 10;
inline constexpr std::string_view kOtherName = "(other)";
inline constexpr std::string_view kByIdName = "(by id)";
inline constexpr std::string_view kUnnamed = "(unnamed)";

// The numbers are those of the API, and travel between routers.
enum class ServiceKind : std::uint8_t { kCapability, kName, kId, kOther };
inline constexpr std::size_t kServiceKinds = 4;

// Who has sent a report, when it has come, and how long its sender takes for the next one.
struct ReportArrival {
  Id agent;
  std::string_view service;
  std::uint32_t now_s = 0;
  std::uint32_t interval_s = 0;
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
  struct Member {
    Id id;
    OutcomeWindow outcomes;
    std::uint32_t open = 0;  // as the member itself has reported at `open_s`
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
    CallRates sums;  // calls, not yet divided by the time
    Histogram<std::uint32_t> taken;
  };

  explicit ServiceCalls(ServiceKind kind) : kind_(kind) {}

  void add(const CallRow& row, const ReportArrival& at);
  // Call this before a report, and every second while watches_members(). When the first member is
  // back, the failures of its absence are no longer held against the service.
  void set_has_members(bool has_members, std::uint32_t now_s);
  bool is_absent() const { return absent_s_ != 0; }
  bool watches_members(std::uint32_t now_s) const {
    return judged_.has_failed(now_s, kWindowS) || (is_absent() && now_s - used_s_ <= kWindowS);
  }

  ServiceKind kind() const { return kind_; }
  std::uint32_t used_s() const { return used_s_; }
  const WindowedCounts& counts() const { return counts_; }
  CallRates rates(std::uint32_t now_s) const;
  const Step* step(std::uint32_t number) const { return history_.find(number); }
  RecentOutcomes recent(const OutcomeWindow& window, std::uint32_t now_s) const {
    return window.recent(now_s, (2 * interval_s_) + 10);
  }
  const OutcomeWindow& judged() const { return judged_; }
  const OutcomeWindow& absences() const { return absences_; }  // Its failures have reached nobody.
  const OutcomeWindow& reached() const { return reached_; }    // calls that ended at any member
  std::uint32_t open_at(const Member& member, std::uint32_t now_s) const {
    return now_s - member.open_s <= (interval_s_ * 3 / 2) + 1 ? member.open : 0;
  }
  const std::vector<Caller>& callers() const { return callers_; }
  const std::vector<Member>& members() const { return members_; }
  const std::vector<Failure>& errors() const { return errors_; }  // latest first
  // If the calls of all routers show a problem, this holds at one of them at least.
  bool is_suspect(std::uint32_t now_s) const;

  Thresholds thresholds;
  Incident incident;
  // The incident last changed at this time. For a while, it can still explain those of callers.
  std::uint32_t incident_s = 0;

  // These belong to the table, which knows the tenant's shares.
  std::map<std::string, Tool, std::less<>> tools;
  Id capability;                      // nil: the service is no single capability
  std::uint32_t looked_s = 0;         // when a report last made it look for members
  std::unique_ptr<Figures> exported;  // has the calls since it got its metric labels, if it has any
  bool is_spare = false;
  bool was_served = false;  // it has had a replica, possibly at a router that has failed since

 private:
  static constexpr std::uint32_t kLongestSpreadS = 30;

  void spread(const CallRow& row, std::uint64_t faults, const ReportArrival& at);
  void judge(const CallRow& row, Outcomes<std::uint64_t> outcomes, const ReportArrival& at);
  void add_members(const CallRow& row, const Outcomes<std::uint64_t>& all, std::uint32_t now_s);
  void add_error(const CallRow& row, const ReportArrival& at);
  bool has_suspect_member(std::uint32_t now_s) const;

  ServiceKind kind_;
  std::uint32_t used_s_ = 0;
  std::uint32_t called_s_ = 0;
  std::uint32_t active_s_ = 0;  // of the first report after a pause of a whole window
  std::uint32_t interval_s_ = 0;
  std::uint32_t absent_s_ = 0;  // since when it has no member; 0: it has, or nobody has looked
  std::uint32_t ignores_absences_until_s_ =
      0;  // until then, reports can tell of an absence that is over
  WindowedCounts counts_;
  OutcomeWindow judged_;
  OutcomeWindow absences_;
  OutcomeWindow reached_;
  std::vector<Caller> callers_;
  std::vector<Member> members_;
  std::vector<Failure> errors_;
  StepRing<Step, kHistorySteps + kLongestSpreadS / kStepS + 1> history_;
};

// The failures of a row that have reached nobody.
std::uint64_t absences_in(const CallRow& row);

}  // namespace sluice::calls
