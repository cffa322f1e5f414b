// Checks the tenants that have enabled durable jobs.
// Any thread; no state.
#pragma once

#include "config/load/reader.hpp"

namespace sluice::config {

// Call this after the agents files have been read.
void check_jobs(const Node& document, const Config& config, Report& report);

}  // namespace sluice::config
