// How the registry hands the reports of callers to whoever adds them up: see CallReports::observe()
// in call_reports.hpp, which LinkedRenewals::reports() returns. Each report comes once, and only
// from an agent that is registered here. Control thread only.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "controlplane/registry/agent.hpp"
#include "sluice/agent/call_report.hpp"

namespace sluice::controlplane {

// Who has made the calls, as the registry knows it. A report cannot choose any of this.
struct Reporter {
  Id id;
  std::uint16_t tenant = 0;
  std::string_view service;  // organisation/namespace/service; empty: the agent has no name
};

class CallObserver {
 public:
  virtual ~CallObserver() = default;

  // Views are valid only during the call. It comes about 12,000 times a second in a large fleet,
  // and with up to 120,000 rows in a flood, so it should take a microsecond or two for each.
  virtual void calls_reported(const Reporter& reporter, std::span<const CallRow> rows,
                              Time now) = 0;
};

}  // namespace sluice::controlplane
