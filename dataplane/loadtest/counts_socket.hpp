// The generator's end of the socket on which `sluice loadtest run` serves the router's counters.
// Without that command, the socket is -1 and no counters are available. Main thread.
#pragma once

#include <optional>

#include "sluice/loadtest/router_counts.hpp"

namespace sluice::loadtest {

WorkerCounts request_worker_counts(int socket);
std::optional<RouterCounts> request_router_counts(int socket, CountsRequest request);

}  // namespace sluice::loadtest
