// Shows how the traffic of each port is spread over its receive queues and over the workers. The
// two differ if a worker polls several queues, or if software dispatches the frames. One thread.
#pragma once

#include <string>

#include "controlplane/cli/router/rates.hpp"
#include "controlplane/cli/shell/json.hpp"
#include "controlplane/cli/shell/text.hpp"
#include "sluice.pb.h"

namespace sluice::cli {

// Shows totals if `rates` is null.
std::string queue_tables(const api::StatsReply& totals, const Rates* rates, const Paint& paint);
// Adds the members "queues" and "workers" to the object of a port from Rates::port().
void write_queue_rates(JsonWriter& json, const api::PortStats& port, const Rates& rates);

}  // namespace sluice::cli
