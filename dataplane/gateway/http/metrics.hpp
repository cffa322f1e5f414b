// The gateway's metrics. One table gives the response at /metrics and the list in the manual's page
// generated/metrics.md, which a test writes. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "dataplane/gateway/http/server_state.hpp"

namespace sluice::gateway {

struct Metric {
  std::string_view name;
  std::string_view help;
  // Returns nothing while the metric is left out. Null: it has a value for each reason of refusals.
  std::optional<std::uint64_t> (*value)(const ServerState& server);

  std::string_view type() const noexcept { return name.ends_with("_total") ? "counter" : "gauge"; }
};

std::span<const Metric> all_metrics() noexcept;
// In the text format of Prometheus.
std::string metrics_of(const ServerState& server);

}  // namespace sluice::gateway
