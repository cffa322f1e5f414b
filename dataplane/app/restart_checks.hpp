// Some changes of the ports wait for a restart. These checks reject at once those with which the
// restart would fail, or lose a port. They run on the thread that changes the ports.
#pragma once

#include <vector>

#include "config/config.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/ports.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

// Checks the wanted ports against what is known about the devices in use. Calls no driver.
Status check_restart(const std::vector<config::Port>& wanted, const Ports& ports);
// Probes and checks the NICs of `next` that no port uses, which can take seconds.
Status check_unused_nics(const config::Port& next, const Ports& ports, const Mempools& pools,
                         const Machine& machine);
// Whether one of `others` has the devices of `port`, and the same values of the checked settings.
bool has_same_demands(const std::vector<config::Port>& others, const config::Port& port);

}  // namespace sluice::dataplane
