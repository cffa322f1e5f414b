// The properties of the router that a load test needs: the addresses, VLAN and MAC address of the
// port on which messages arrive, the subnets of the agents, and the tenant. Taken from the running
// router, or from its configuration file. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "controlplane/cli/shell/context.hpp"
#include "sluice/loadtest/fleet.hpp"
#include "sluice/loadtest/frame.hpp"

namespace sluice::cli {

struct LoadPlan {
  loadtest::Link link;
  loadtest::Places agent_places;
  loadtest::Places sender_places;
  std::vector<IpAddress> addresses;  // all of the port on which messages arrive
  std::uint32_t agents;
  std::uint32_t senders;
  std::string from_interface;  // of the kernel, for the port on which messages arrive
  std::string to_interface;
  std::uint16_t side = 0;  // of the agents' ids; see fleet_id()

  // A capture needs this many messages to include every sender.
  std::uint32_t usual_messages() const { return std::max(senders, 4096U); }
  Id agent_id(std::uint32_t number) const { return loadtest::fleet_id(number, side); }
  Id sender_id(std::uint32_t number) const {
    return loadtest::fleet_id(number, static_cast<std::uint16_t>(side + 1));
  }
};

// Decides the number of senders if the command has no --senders.
enum class Spread : std::uint8_t { kAllWorkers, kOneFlowPerFamily };

// Reads the options that all commands of `loadtest` have in common.
Result<LoadPlan> load_plan(Context& c, Spread spread = Spread::kAllWorkers);

// Returns the capabilities that the agents offer, in turn; none without --capabilities.
std::vector<std::string> load_capabilities(const Context& c);

}  // namespace sluice::cli
