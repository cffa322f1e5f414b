// How the reports of callers (sluice/wire/heartbeat.hpp) cross the link: several in one slot of
// kind kReports, each a Report with its payload behind it. Plain values of fixed layout; any
// thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/link/heartbeat_messages.hpp"

namespace sluice::link {

// A bit of Region::features: the dataplane takes HeartbeatSettings::reports.
inline constexpr std::uint32_t kCallReports = 4096;

// Limits count a long report as several, because it takes the control plane longer.
constexpr std::uint32_t report_cost(std::size_t payload_bytes) noexcept {
  return static_cast<std::uint32_t>(payload_bytes / 256 + 1);
}
inline constexpr std::uint32_t kReportCostPerSecond = 50'000;  // that the workers pass on

// Its ticket is valid for this sender.
struct Report {
  Beat from;  // without `kind` and `selectors`
  std::uint32_t sequence;
  std::uint16_t number;
  std::uint16_t interval_s;
  std::uint32_t bytes;  // of the payload
};
static_assert(sizeof(Report) == 76);

}  // namespace sluice::link
