// The rate limits that apply to the whole router. All workers draw from the same buckets, so
// neither a limit nor a tenant's share of it depends on which workers receive the traffic. Any
// worker may use them without a lock. Forwarding an ordinary message does not touch them.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/table/request_meter.hpp"
#include "dataplane/table/trace_quota.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/fair_share.hpp"
#include "sluice/link/messages.hpp"

namespace sluice::dataplane {

struct alignas(kCacheLineBytes) RouterLimits {
  // Writes to shared memory only if a setting has changed.
  void configure(const link::Settings& settings, std::uint64_t tsc_hz) noexcept {
    // The largest burst is a tenth of the rate per second.
    const auto set = [tsc_hz](FairRate& rate, std::uint32_t per_second) {
      rate.set(per_second, per_second / 10 + 1, tsc_hz);
    };
    set(notices, settings.notices_per_second);
    set(heartbeats, settings.heartbeats.per_second);
    set(refusals, std::max(settings.heartbeats.per_second, settings.punts_per_second));
    set(reports, link::kReportCostPerSecond);
    set(report_refusals, link::kReportCostPerSecond);
    requests.set(settings.punts_per_second, tsc_hz);
  }

  FairRate notices;
  FairRate heartbeats;
  FairRate refusals;  // replies to rejected requests and heartbeats
  FairRate reports;   // in units of link::report_cost()
  FairRate report_refusals;
  RequestMeter requests;
  WaitingLines waiting;
  TraceQuota flagged;
};

}  // namespace sluice::dataplane
