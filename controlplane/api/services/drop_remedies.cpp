// What an operator can do about each drop reason. Commands stand between backticks.
// `sluice drops`, the console and the manual's generated/drop-reasons.md show these texts.
#include "controlplane/api/services/convert.hpp"

namespace sluice::controlplane {

// NOLINTNEXTLINE(readability-function-size): one switch lets the compiler find a missing reason
std::string_view remedy_for(DropReason reason) noexcept {
  switch (reason) {
    case DropReason::kTruncated:
    case DropReason::kBadUdpLength:
    case DropReason::kBadHeaderLength:
    case DropReason::kBadPayloadLength:
    case DropReason::kUnknownType:
    case DropReason::kReservedBits:
      return "correct the program that sends these messages; `sluice trace` shows the next one";
    case DropReason::kBadIpHeader:
      return "correct the sender, which must not use IPv4 options; see `sluice trace`";
    case DropReason::kChained:
      return "keep messages within ports[].mtu";
    case DropReason::kBadIpChecksum:
      return "check the cable and the sender";
    case DropReason::kFragment:
      return "send smaller messages";
    case DropReason::kNoUdpChecksum:
      return "let the sender compute UDP checksums";
    case DropReason::kBadVersion:
      return "correct the sender, or find out what else sends to the message port";
    case DropReason::kHopLimit:
      return "look for a loop between peers: `sluice peer list` on each router. `sluice ping "
             "--route` also causes a few of these drops";
    case DropReason::kExpired:
      return "compare the clocks of sender and router, or allow a longer lifetime";
    case DropReason::kTypeNotAllowed:
      return "correct the sender, which may also have addressed this type to the router itself; "
             "load reports need ports[].source-guard";
    case DropReason::kSourceDenied:
      return "let the agent register first and send from the same socket; the log names it "
             "(event=source_denied). A port that leads to other routers needs `routers: true`";
    case DropReason::kUnknownPeer:
      return "`sluice cluster check`; for a router outside the cluster: `sluice peer add`";
    case DropReason::kTenantDenied:
      return "if the tenant should reach the other one, add that one to its tenants[].allow";
    case DropReason::kRateLimited:
      return "`sluice tenant limits` shows the tenant; reduce its traffic, or raise its "
             "tenants[].rate and tenants[].burst";
    case DropReason::kUnknownDestination:
      return "start the agent, or correct the name that the sender uses; `sluice service list` "
             "shows the missing services and their callers. Either a recent lookup of the id "
             "failed, or a message to a capability lacks that flag in its envelope";
    case DropReason::kHoldFull:
      return "start the agent that the messages wait for, which `sluice service list` names, or "
             "raise hold.per-id and hold.total";
    case DropReason::kHoldExpired:
      return "start the agent, or correct the name that the sender uses; `sluice service list` "
             "shows the missing services. For agents that start late, raise hold.time-ms";
    case DropReason::kUnreachable:
      return "`sluice agent show NAME` shows the agent's state and its IP address, to which the "
             "router needs a route; for agents of other routers: `sluice cluster check`";
    case DropReason::kAdjacencyDown:
      return "`sluice neighbor list` shows the host that is not responding, `sluice cluster check` "
             "the router";
    case DropReason::kPortDown:
      return "restore the link or enable the port; `sluice port list` shows the port";
    case DropReason::kEmptyGroup:
      return "start a replica; `sluice service list` names the address, and `sluice capability "
             "explain ADDRESS` says why none can be chosen for this sender. The last replica at "
             "this router may also have just left";
    case DropReason::kTooBig:
      return "send smaller messages, or raise ports[].mtu";
    case DropReason::kEgressFull:
      return "unless `sluice status` reports that the port is stuck, send less or use a faster "
             "port; see `sluice stats --watch`";
    case DropReason::kDispatchFull:
      return "add workers, or receive queues (ports[].rx-queues)";
    case DropReason::kPuntFull:
      return "no action is needed if the drops stop: too many agents are registering at once, and "
             "they will retry";
    case DropReason::kPuntLimited:
      return "`sluice status` shows whether requests or heartbeats are at their limit; find the "
             "sender, or raise limits.punts-per-second or limits.heartbeats-per-second";
    case DropReason::kPuntTooBig:
      return "correct the agent: its request is too large";
    case DropReason::kNoControlPlane:
    case DropReason::kNoRouteTable:
      return "`systemctl start sluice-controlplane`";
    case DropReason::kNoBuffer:
      return "raise dataplane.mbufs, then: `systemctl restart sluice-dataplane`";
    case DropReason::kShutdown:
      return "no action is needed: this is normal while the dataplane stops";
    case DropReason::kForeignMac:
      return "no action is needed: this is normal in promiscuous mode, or if a switch floods";
    case DropReason::kTooManyMembers:
      return "raise limits.copies, or send to one member";
    case DropReason::kRule:
      return "`sluice rule list` shows which rule matches; correct the sender or the rule";
    case DropReason::kRuleLimit:
      return "`sluice rule list` shows which rule matches; send less, or raise its rate and burst";
    case DropReason::kRulesLoading:
      return "wait a few seconds; `sluice rule list` shows when the rules are in use, or why they "
             "are not";
    case DropReason::kReportLimited:
      return "no action is needed if the drops stop: agents resend their reports, and are told to "
             "send fewer";
    case DropReason::kOverload:
      return "add workers, or make content rules cheaper; `sluice stats --watch` shows which port "
             "receives too much";
    case DropReason::kCount:
      break;
  }
  return {};
}

}  // namespace sluice::controlplane
