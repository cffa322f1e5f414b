#include "controlplane/routing/link/closed_port_notifier.hpp"

#include <tuple>

#include "controlplane/routing/link/hop_header.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/wire/closed_port.hpp"

namespace sluice::controlplane {

void ClosedPortNotifier::notify(const Envelope& refused, std::uint32_t agent,
                                std::uint64_t now_ns) {
  if (!filter_.admit(refused, parts_.agents.at(agent), now_ns)) return;
  parts_.when_applied([this, refused](const Status& applied) {
    if (applied) send(refused);
  });
}

void ClosedPortNotifier::send(const Envelope& refused) {
  const auto route = parts_.routes.find(refused.source);
  if (!route || route->kind != ActionKind::kAdjacency || route->tenant != refused.tenant.get())
    return;
  const std::uint32_t first = parts_.adjacencies.first_of(route->handle);
  const Hop* hop = parts_.next_hops.find(parts_.adjacencies.key(first).destination);
  if (hop == nullptr || !hop->is_up()) return;
  // The route of an agent with a standby router has the UDP port of that standby.
  const bool has_own_port = first != route->handle && hop->probe_port != 0;
  const auto to =
      header_via(parts_.next_hops, *hop, {parts_.adjacencies.source(first), parts_.message_port},
                 {hop->destination, has_own_port ? hop->probe_port : route->udp_port});
  const ClosedPortNotice notice = make_closed_port_notice(refused, parts_.router, realtime_ns());
  std::ignore = parts_.inject(to, {reinterpret_cast<const std::uint8_t*>(&notice), sizeof notice});
}

}  // namespace sluice::controlplane
