// Finds the sockets of DPDK's AF_PACKET driver, for which DPDK has no API, by asking Linux. One
// thread at a time.
#pragma once

#include <cstddef>
#include <vector>

namespace sluice::dataplane {

// Returns the sockets of a device by queue, or fewer if they are not found. `queues` is the number
// with which it was probed. Call this once per device. Devices that share an interface must claim
// their sockets in the order in which they were probed.
std::vector<int> claim_driver_sockets(unsigned ifindex, std::size_t queues);

}  // namespace sluice::dataplane
