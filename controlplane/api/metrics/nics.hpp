// The metrics of NICs, their transceivers and their receive queues, from the dataplane's NIC
// segment. Any thread; no state.
#pragma once

#include <span>
#include <string>

#include "controlplane/api/metrics/family.hpp"
#include "sluice/link/nics.hpp"
#include "sluice/link/status.hpp"

namespace sluice::controlplane {

// `ports` has the names by index. The devices are omitted unless the dataplane `runs`.
void collect_nics(const link::NicRegion& region, const link::StatusRegion& status,
                  std::span<const std::string> ports, bool runs, Families& families);

}  // namespace sluice::controlplane
