// All that one router keeps of one tenant's calls to one service. Its lists are bounded; what finds
// no room in them is the difference to the whole. Control thread only; time is injected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/delivery/calls/figures.hpp"

namespace sluice::calls {

inline constexpr std::size_t kMostCallers = 32;
inline constexpr std::size_t kMostMembers = 64;
inline constexpr std::size_t kMostTools = 128;
inline constexpr std::size_t kMostErrors = 10;
// Recent failures from which on a service has a problem: a typing error is none.
inline constexpr std::uint64_t kLeastAbsences = 3;
inline constexpr std::uint64_t kLeastFaults = 5;
inline constexpr std::string_view kOtherName = "(other)";
inline constexpr std::string_view kByIdName = "(by id)";
inline constexpr std::string_view kUnnamed = "(unnamed)";

// The numbers are those of the API, and travel between routers.
enum class ServiceKind : std::uint8_t { kCapability, kName, kId, kOther };
inline constexpr std::size_t kServiceKinds = 4;

// When a report has come, and how long its sender takes for the next one.
struct Arrival {
  std::uint32_t now_s = 0;
  std::uint32_t interval_s = 0;
};

struct Rates {
  double calls = 0;
  double failed = 0;
};

class ServiceCalls {
 public:
  struct Caller {
    std::string name;
    Tally tally;
  };
  struct Member {
    Id id;
    Tally tally;
  };
  struct Tool {
    WindowedCounts counts;
    std::uint32_t used_s = 0;
    bool is_exported = false;  // as a metric
  };
  struct Failure {
    std::uint32_t time_s = 0;
    CallFailure reason = CallFailure::kOther;
    std::uint16_t code = 0;
    Id member;
    std::string text;
    std::string caller;
    std::string tool;
  };
  struct Step {
    Rates sums;  // calls, not yet divided by the time
    Histogram<std::uint32_t> taken;
    void clear() {
      sums = {};
      taken.clear();
    }
  };

  explicit ServiceCalls(ServiceKind kind) : kind_(kind) {}

  void add(const CallRow& row, std::string_view caller, Arrival at);
  // Call this before a report, and every second while watches_members(). When the first member is
  // back, the failures of its absence are no longer held against the service.
  void set_has_members(bool has_members, std::uint32_t now_s);
  bool is_absent() const { return absent_s_ != 0; }
  bool watches_members(std::uint32_t now_s) const {
    return faults_.has_failed(now_s, kWindowS) || (is_absent() && now_s - used_s_ <= kWindowS);
  }

  std::uint32_t used_s() const { return used_s_; }
  const WindowedCounts& counts() const { return counts_; }
  Rates rates(std::uint32_t now_s) const;
  const Step* step(std::uint32_t number) const { return history_.find(number); }
  Standing standing(const Tally& tally, std::uint32_t now_s) const {
    return tally.standing(now_s, fresh_s());
  }
  Standing faults(std::uint32_t now_s) const { return faults_.lasting(now_s, fresh_s()); }
  // Its failures are the calls that reached nobody.
  Standing absences(std::uint32_t now_s) const { return absences_.lasting(now_s, fresh_s()); }
  const Tally& reached() const { return reached_; }  // calls that ended at any member
  const std::vector<Caller>& callers() const { return callers_; }
  const std::vector<Member>& members() const { return members_; }
  const std::vector<Failure>& errors() const { return errors_; }  // latest first
  // If the calls of all routers show a problem, this holds at one of them at least.
  bool is_suspect(std::uint32_t now_s) const;

  // These belong to the table, which knows the tenant's shares.
  std::map<std::string, Tool, std::less<>> tools;
  Id capability;               // nil: the service is no single capability
  std::uint32_t looked_s = 0;  // when a report last made it look for members
  bool is_exported = false;
  bool is_spare = false;
  bool was_served = false;  // it has had a replica, possibly at a router that has failed since

 private:
  static constexpr std::uint32_t kLongestSpreadS = 30;

  std::uint32_t fresh_s() const { return 2 * interval_s_ + 10; }
  void spread(const CallRow& row, std::uint64_t faults, Arrival at);
  void judge(const CallRow& row, std::uint64_t faults, Arrival at);
  void add_error(const CallRow& row, std::string_view caller, std::uint32_t now_s);

  ServiceKind kind_;
  std::uint32_t used_s_ = 0;
  std::uint32_t active_s_ = 0;  // of the first report after a pause of a whole window
  std::uint32_t interval_s_ = 0;
  std::uint32_t absent_s_ = 0;   // since when it has no member; 0: it has, or nobody has looked
  std::uint32_t excused_s_ = 0;  // until then, reports can tell of an absence that is over
  WindowedCounts counts_;
  Tally faults_;
  Tally absences_;
  Tally reached_;
  std::vector<Caller> callers_;
  std::vector<Member> members_;
  std::vector<Failure> errors_;
  Ring<Step, kHistorySteps + kLongestSpreadS / kStepS + 1> history_;
};

// The failures of a row that have reached nobody.
std::uint64_t absences_in(const CallRow& row);

}  // namespace sluice::calls
