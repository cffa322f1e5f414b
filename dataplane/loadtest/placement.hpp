// Decides where the generator runs, from its options and this machine, and warns about choices that
// would slow it. Main thread.
#pragma once

#include <string>
#include <vector>

#include "config/os/machine.hpp"
#include "dataplane/loadtest/pktgen_layout.hpp"
#include "dataplane/loadtest/rate_test.hpp"
#include "sluice/base/result.hpp"

namespace sluice::loadtest {

struct GeneratorPlacement {
  config::CoreSet cores;  // that send and receive; exactly one without Pktgen
  PktgenOptions pktgen;
  std::vector<std::string> warnings;
};

// `model` matters only if the options name a Pktgen.
Result<GeneratorPlacement> place_generator(const config::Machine& machine, const Options& options,
                                           PktgenModel model);

}  // namespace sluice::loadtest
