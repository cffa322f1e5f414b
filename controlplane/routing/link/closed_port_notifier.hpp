// Tells the sender of a datagram that the receiver's host has refused it
// (sluice/wire/closed_port.hpp). A lost notice is not repeated. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <utility>

#include "controlplane/routing/link/refusal_filter.hpp"
#include "controlplane/routing/tables/next_hop_table.hpp"
#include "sluice/link/messages.hpp"

namespace sluice::controlplane {

class ClosedPortNotifier {
 public:
  struct Parts {
    const AgentTable& agents;
    const Tenants& tenants;
    const RouteTable& routes;
    const AdjacencyTable& adjacencies;
    const NextHopTable& next_hops;
    // These two are the functions of Link.
    std::function<void(std::function<void(Status)>)> when_applied;
    std::function<Status(const link::SlotHeader&, std::span<const std::uint8_t>)> inject;
    Id router;
    std::uint16_t message_port;
  };
  explicit ClosedPortNotifier(Parts parts) : parts_(std::move(parts)), filter_(parts_.tenants) {}

  // `agent` is the slot of the agent at whose endpoint the datagram was refused. Call this after it
  // has been taken out of rotation. The notice waits until the dataplane has applied that change,
  // so that the caller's next offer reaches another replica.
  void notify(const Envelope& refused, std::uint32_t agent, std::uint64_t now_ns);

 private:
  // Follows the sender's route, because the registry lacks the agents of a cluster's other routers.
  void send(const Envelope& refused);

  Parts parts_;
  RefusalFilter filter_;
};

}  // namespace sluice::controlplane
