// Addresses a message that the control plane sends on its own initiative, and not as a reply.
// Control thread only.
#pragma once

#include "controlplane/routing/tables/next_hop_table.hpp"
#include "sluice/link/messages.hpp"

namespace sluice::controlplane {

// Returns the header for Link::inject() that sends a datagram along this path.
inline link::SlotHeader header_via(const NextHopTable& next_hops, const Hop& hop,
                                   const Endpoint& local, const Endpoint& remote) {
  link::SlotHeader to{};
  to.family = remote.address.family();
  to.port = hop.next.port;
  to.vlan = next_hops.vlan_of(hop.next.port);
  to.mac = hop.next.mac;
  to.local_udp_port = local.port;
  to.remote_udp_port = remote.port;
  to.local = local.address;
  to.remote = remote.address;
  return to;
}

}  // namespace sluice::controlplane
