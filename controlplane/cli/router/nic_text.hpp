// Renders one device for `sluice port show`: its firmware, link modes, transceiver and non-zero
// driver counters. Any thread; no state.
#pragma once

#include <string>

#include "controlplane/cli/shell/text.hpp"
#include "nics.pb.h"

namespace sluice::cli {

std::string nic_text(const api::Nic& nic, const Paint& paint);

}  // namespace sluice::cli
