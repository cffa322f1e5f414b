// Converts the dataplane's NIC segment into the API's messages. The segment is untrusted input.
// Any thread; no state.
#pragma once

#include <cstddef>

#include "config/config.hpp"
#include "sluice.pb.h"
#include "sluice/link/nics.hpp"

namespace sluice::controlplane {

// `to` must already have its index, its link and its bond.
void fill_nics(const link::NicRegion& region, const config::Port& configured, bool with_counters,
               api::Port& to);
void fill_nic_stats(const link::NicPortInfo& port, std::size_t queues, api::PortStats& to);

}  // namespace sluice::controlplane
