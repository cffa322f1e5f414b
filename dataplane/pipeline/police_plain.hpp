// Checks whether the senders of eight plain messages may send them, with the same result as
// police.hpp and decide() have for one. A message that is not accepted here takes the general path,
// which finds the reason. Worker only.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/pipeline/lane.hpp"
#include "dataplane/pipeline/plain_routes.hpp"

namespace sluice::dataplane {

// Source guard. Returns 0 for each message whose source id belongs to a host behind the ingress
// port with the message's source address, UDP port and tenant. `actions` and `adjacencies` are
// those of the sources. `ingress` is as for AdjacencyWords::not_on().
template <class Ingress>
[[gnu::always_inline]] inline Words wrong_sources(const Action* actions,
                                                  const Adjacency* const* adjacencies,
                                                  const Arrivals& in,
                                                  const Ingress& ingress) noexcept {
  const ActionWords routes(actions);
  const auto lines = in_registers(adjacencies);
  const AdjacencyWords hosts(lines.data());
  const Columns address = load_columns(lines.data(), offsetof(Adjacency, destination));
  const Columns& sender = in.origins.source;
  Words wrong = routes.not_adjacency() |
                (routes.agent ^ join_halves(in.origins.ports, in.origins.tenant)) |
                hosts.not_on(ingress, in.layouts.six) | (address.at[0] ^ sender.at[0]);
  if (in.layouts.has_ipv6()) {
    wrong |= in.layouts.six & ((address.at[1] ^ sender.at[1]) | (address.at[2] ^ sender.at[2]) |
                               (address.at[3] ^ sender.at[3]));
  }
  return wrong;
}

// A bit for each of eight messages that has passed a check.
struct Passed {
  unsigned proven;   // source guard, if the port has it
  unsigned at_home;  // the destination belongs to the sender's tenant
};
struct Policed {
  unsigned accepted;
  unsigned dropped;
};

// The checks that most bursts do not need, for the messages in `rows` of the eight from `first` on:
// whether another router is the sender, whether a tenant may address another one, and rates. Drops
// the messages that exceed a rate.
Policed police_plain(Lane& lane, const Burst& burst, unsigned first, unsigned rows,
                     Passed passed) noexcept;

}  // namespace sluice::dataplane
