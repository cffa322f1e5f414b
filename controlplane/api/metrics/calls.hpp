// Metrics of the calls that this router's agents have reported. Each call is counted at one router,
// so the metrics of all routers can be added. The control thread only copies the figures.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "controlplane/api/metrics/family.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "controlplane/delivery/capabilities/circuit_breaker.hpp"

namespace sluice::controlplane {

struct CallMetrics {
  struct OfTenant {
    std::uint64_t reporting = 0;  // agents
    std::uint64_t not_reporting = 0;
    std::uint64_t calls_without_row = 0;
  };
  std::vector<calls::Exported> rows;
  std::map<std::uint16_t, OfTenant> tenants;
  ReportCounters reports;
  std::vector<GuardedService> guarded = {};
};

// rate() and increase() miss the count with which a series appears. A series that the previous
// scrape did not have is therefore exported as 0 at first. Control thread only.
class NewSeries {
 public:
  void start_at_zero(CallMetrics& figures);

 private:
  using Key = std::tuple<std::uint16_t, calls::ServiceKind, std::string, std::string>;
  std::map<Key, unsigned> scrapes_;
  bool was_scraped_ = false;
};

CallMetrics copy_calls(const calls::CallStats& stats);  // control thread
Families collect_calls(const CallMetrics& figures);     // any thread

}  // namespace sluice::controlplane
