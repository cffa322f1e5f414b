// Receives the reports of gateways (sluice/link/gateway_report.hpp), from the same users who may
// attach to a port for gateways. A gateway is known for as long as its connection is open. One
// thread at a time may call this, but not the control thread, because looking up a user can block.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "controlplane/api/health/facts.hpp"

namespace sluice::health {

class GatewayReports {
 public:
  GatewayReports();
  ~GatewayReports();

  // Listens at these ports, reads the waiting reports, and returns the latest of each gateway.
  std::vector<GatewayFacts> collect(const GatewaySockets& ports, std::uint64_t now_ns);

 private:
  class Listener;
  std::map<std::string, std::unique_ptr<Listener>> listeners_;  // by the socket of the port
};

}  // namespace sluice::health
