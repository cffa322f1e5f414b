// The table of what can be wrong with a running router. The control plane checks it for `sluice
// status`, doctor, report and the console, and for the metric that the alerts use; the alerts and
// the manual's list are made from it. A row judges only facts.hpp, so a test can provoke it.
// Constant data and plain values; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sluice::api {
class ServiceRow;
class StatusReply;
}  // namespace sluice::api

namespace sluice::health {

enum class Severity : std::uint8_t {
  kStops,  // the router, or a part of it, does not work
  kHarms,  // it works, but loses messages, is slow or insecure, or will soon stop
  kNote,   // may be intended
  kGood,
};
std::string_view word_of(Severity severity) noexcept;  // "fail", "warn", "note" or "pass"

struct Finding {
  Severity severity = Severity::kGood;
  std::string check;  // the part, such as "port agents"
  std::string message;
  std::string remedy;     // the command that fixes it, or what to change; may be empty
  std::string name = {};  // of the row; empty for doctor's checks of the machine
  // If it is of a service, and so the same at all routers.
  std::string service = {};
  std::uint32_t tenant = 0;
  // The values of Alert::labels. Only the metrics have them; the API does not.
  std::map<std::string, std::string> labels = {};

  friend bool operator==(const Finding&, const Finding&) = default;
};
using Findings = std::vector<Finding>;

struct Facts;
class Found;

// The rule that is generated for prometheus-alerts.yml. Several rows may share one alert.
struct Alert {
  std::string_view name;          // empty only for a note
  std::string_view after = "1m";  // how long the problem must last
  // The labels that each finding has, such as "port, member". Each combination is one alert.
  std::string_view labels = {};
  bool is_critical = false;      // Without this, only the level fail is critical.
  bool is_cluster_wide = false;  // One alert covers all routers that report the same labels.
  bool bridges_gaps = false;     // Gaps of under a minute do not interrupt a fluctuating problem.
  // A PromQL condition that also fires the alert, for what only Prometheus knows, such as a long
  // history. The manual lists `also_when`, which says it in words.
  std::string_view also = {};
  std::string_view also_when = {};
};

struct Row {
  std::string_view name;  // users match it, so it never changes
  Severity severity;
  Alert alert;
  std::string_view meaning;
  std::string_view remedy;
  void (*find)(const Facts& facts, Found& found);
};

// Collects the findings of one row.
class Found {
 public:
  Found(const Row& row, Findings& to) : row_(row), to_(to) {}
  // Without a remedy, the finding has that of the row.
  Finding& add(std::string check, std::string message, std::string remedy = {}) {
    if (remedy.empty()) remedy = row_.remedy;
    to_.push_back({row_.severity, std::move(check), std::move(message) + suffix_, std::move(remedy),
                   std::string(row_.name)});
    return to_.back();
  }
  // Returns a collector for the same row that appends this text to each message.
  Found with_suffix(std::string suffix) const {
    Found other(row_, to_);
    other.suffix_ = std::move(suffix);
    return other;
  }

 private:
  const Row& row_;
  Findings& to_;
  std::string suffix_;
};

// The parts of the table, each in the file rows_PART.cpp.
std::span<const Row> dataplane_rows();
std::span<const Row> machine_rows();
std::span<const Row> network_rows();
std::span<const Row> agent_rows();
std::span<const Row> service_rows();
std::span<const Row> call_rows();
std::span<const Row> job_rows();

const std::vector<Row>& all_rows();
// Returns what is wrong, worst first.
Findings find_problems(const Facts& facts);

// Returns the name of the row that reports a service in trouble.
std::string_view problem_name(const api::ServiceRow& service);
// Returns whether this is a real fault of a service, although its level is only note.
bool is_impairment(const Finding& finding);
// Those whose calls to a service in trouble fail: three names at most, and the number of the rest.
std::string failing_callers(const api::ServiceRow& service);

// Returns whether calls to a service without replicas cause drops for this reason.
bool is_drop_without_recipient(std::string_view reason);
inline constexpr std::string_view kNoRecipient = "no_recipient";  // the row for those drops

// The field StatusReply.problems.
void set_problems(const Findings& findings, api::StatusReply& status);
Findings problems_in(const api::StatusReply& status);

}  // namespace sluice::health
