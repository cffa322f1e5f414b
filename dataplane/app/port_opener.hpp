// Prepares a change of the ports of a running dataplane: compares the wanted ports with the present
// ones, checks the new ports as at startup, and opens either all of them or none. Slow, so that it
// runs on a thread of its own; the manager takes over the result.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "dataplane/app/machine.hpp"
#include "dataplane/app/port_differences.hpp"
#include "dataplane/io/host_interface.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/open_port.hpp"
#include "dataplane/io/ports.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

struct NewPort {
  std::unique_ptr<OpenPort> port;
  HostInterface interface;
};
struct PortPlan : PortDifferences {
  std::vector<NewPort> opened;  // those that are added
};

// Opens what `text` adds (config/load/ports_request.hpp). kUnsupported: only a restarted dataplane
// can have these ports. `ports` must not change during the call. `checked` remembers the ports of
// the previous request, whose unused NICs need not be probed again.
Result<PortPlan> open_ports(const std::string& text, const Ports& ports, const Mempools& pools,
                            const Machine& machine, std::vector<config::Port>& checked);
void close_ports(std::vector<NewPort> ports);

}  // namespace sluice::dataplane
