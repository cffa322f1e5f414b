// Defines the gateway's metrics. One table produces both the response at /metrics and the list in
// the manual's page generated/metrics.md, which a test writes. Use it from one thread only.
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
  // The function returns nullopt to omit the metric. The pointer is null for the counter of
  // refusals, which has one value per reason.
  std::optional<std::uint64_t> (*value)(const ServerState& server);

  std::string_view type() const noexcept { return name.ends_with("_total") ? "counter" : "gauge"; }
};

std::span<const Metric> all_metrics() noexcept;
// Returns all metrics in Prometheus's text format.
std::string metrics_of(const ServerState& server);

}  // namespace sluice::gateway
