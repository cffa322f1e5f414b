#include "controlplane/routing/host/messages.hpp"

#include <libmnl/libmnl.h>
#include <linux/if.h>
#include <linux/if_addr.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/nexthop.h>
#include <linux/rtnetlink.h>

#include <array>
#include <cstring>

#include "controlplane/routing/host/attributes.hpp"
#include "controlplane/routing/host/route_messages.hpp"

namespace sluice::controlplane::netlink {

namespace {

Parsed parse_link(const nlmsghdr& message) {
  const auto* body = body_of<ifinfomsg>(message);
  if (body == nullptr || body->ifi_index <= 0) return {};
  const auto ifindex = static_cast<std::uint32_t>(body->ifi_index);
  if (message.nlmsg_type == RTM_DELLINK) return InterfaceGone{ifindex};
  const Attributes attributes(message, sizeof *body);
  if (!attributes.ok()) return {};
  return InterfaceFact{ifindex, attributes.text(IFLA_IFNAME), (body->ifi_flags & IFF_UP) != 0,
                       (body->ifi_flags & IFF_LOWER_UP) != 0,
                       attributes.mac(IFLA_ADDRESS).value_or(MacAddress{})};
}

Parsed parse_address(const nlmsghdr& message) {
  const auto* body = body_of<ifaddrmsg>(message);
  if (body == nullptr) return {};
  const Attributes attributes(message, sizeof *body);
  if (!attributes.ok()) return {};
  // IPv4: IFA_LOCAL is the interface's own address; on point-to-point links IFA_ADDRESS is the
  // address of the other side.
  auto address = attributes.address(IFA_LOCAL);
  if (!address) address = attributes.address(IFA_ADDRESS);
  if (!address) return {};
  const auto protocol = attributes.bytes(IFA_PROTO);
  const AddressFact fact{body->ifa_index,
                         {*address, body->ifa_prefixlen},
                         protocol.size() == 1 && protocol[0] == kOwnRouteProtocol};
  if (message.nlmsg_type == RTM_DELADDR) return AddressGone{fact};
  return fact;
}

Parsed parse_neighbor(const nlmsghdr& message) {
  const auto* body = body_of<ndmsg>(message);
  if (body == nullptr || body->ndm_ifindex <= 0) return {};
  if (body->ndm_family != AF_INET && body->ndm_family != AF_INET6) return {};
  const Attributes attributes(message, sizeof *body);
  const auto address = attributes.ok() ? attributes.address(NDA_DST) : std::nullopt;
  if (!address) return {};
  NeighborFact fact{static_cast<std::uint32_t>(body->ndm_ifindex), *address,
                    static_cast<NeighborState>(body->ndm_state), attributes.mac(NDA_LLADDR)};
  if (message.nlmsg_type == RTM_DELNEIGH) return NeighborGone{fact};
  return fact;
}

}  // namespace

void put_dump(Buffer& to, std::uint32_t sequence, Dump what) {
  switch (what) {
    case Dump::kLinks: {
      Request request(RTM_GETLINK, NLM_F_DUMP, sequence);
      request.body<ifinfomsg>().ifi_family = AF_UNSPEC;
      return request.append_to(to);
    }
    case Dump::kAddresses: {
      Request request(RTM_GETADDR, NLM_F_DUMP, sequence);
      request.body<ifaddrmsg>().ifa_family = AF_UNSPEC;
      return request.append_to(to);
    }
    case Dump::kNeighbors: {
      Request request(RTM_GETNEIGH, NLM_F_DUMP, sequence);
      request.body<ndmsg>().ndm_family = AF_UNSPEC;
      return request.append_to(to);
    }
    case Dump::kOwnRoutes: {
      Request request(RTM_GETROUTE, NLM_F_DUMP, sequence);
      request.body<rtmsg>().rtm_family = AF_UNSPEC;
      return request.append_to(to);
    }
    case Dump::kNextHopObjects: {
      Request request(RTM_GETNEXTHOP, NLM_F_DUMP, sequence);
      request.body<nhmsg>().nh_family = AF_UNSPEC;
      return request.append_to(to);
    }
  }
}

void put_ask_neighbor(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                      const IpAddress& address) {
  Request request(RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE, sequence);
  auto& body = request.body<ndmsg>();
  body.ndm_family = family_of(address);
  body.ndm_ifindex = static_cast<std::int32_t>(ifindex);
  body.ndm_state = NUD_NONE;
  body.ndm_flags = NTF_USE;
  request.put_address(NDA_DST, address);
  request.append_to(to);
}

void put_probe_neighbor(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                        const IpAddress& address, const MacAddress& mac) {
  Request request(RTM_NEWNEIGH, NLM_F_REPLACE, sequence);
  auto& body = request.body<ndmsg>();
  body.ndm_family = family_of(address);
  body.ndm_ifindex = static_cast<std::int32_t>(ifindex);
  body.ndm_state = NUD_PROBE;
  request.put_address(NDA_DST, address);
  request.put_mac(NDA_LLADDR, mac);
  request.append_to(to);
}

void put_set_up(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex) {
  Request request(RTM_NEWLINK, NLM_F_ACK, sequence);
  auto& body = request.body<ifinfomsg>();
  body.ifi_family = AF_UNSPEC;
  body.ifi_index = static_cast<std::int32_t>(ifindex);
  body.ifi_flags = IFF_UP;
  body.ifi_change = IFF_UP;
  request.append_to(to);
}

namespace {

ifaddrmsg& put_place(Request& request, std::uint32_t ifindex, const InterfaceAddress& address) {
  auto& body = request.body<ifaddrmsg>();
  body.ifa_family = family_of(address.address);
  body.ifa_prefixlen = address.prefix_length;
  body.ifa_index = ifindex;
  return body;
}

}  // namespace

void put_remove_address(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                        const InterfaceAddress& address) {
  Request request(RTM_DELADDR, NLM_F_ACK, sequence);
  put_place(request, ifindex, address);
  request.put_address(IFA_LOCAL, address.address);
  request.append_to(to);
}

void put_address(Buffer& to, std::uint32_t sequence, std::uint32_t ifindex,
                 const InterfaceAddress& address) {
  Request request(RTM_NEWADDR, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE, sequence);
  auto& body = put_place(request, ifindex, address);
  // The operator has chosen the address, so duplicate address detection (RFC 4862, 5.4) is skipped:
  // it would delay every restart of the dataplane by seconds.
  if (!address.address.is_v4()) body.ifa_flags = IFA_F_NODAD;
  request.put_address(IFA_LOCAL, address.address);
  request.put_address(IFA_ADDRESS, address.address);
  mnl_attr_put_u8(request.header(), IFA_PROTO, kOwnRouteProtocol);
  request.append_to(to);
}

Parsed parse(const nlmsghdr& message) {
  switch (message.nlmsg_type) {
    case RTM_NEWLINK:
    case RTM_DELLINK:
      return parse_link(message);
    case RTM_NEWADDR:
    case RTM_DELADDR:
      return parse_address(message);
    case RTM_NEWNEIGH:
    case RTM_DELNEIGH:
      return parse_neighbor(message);
    case RTM_NEWROUTE:
      if (auto route = parse_route(message)) return *std::move(route);
      return {};
    case RTM_DELROUTE:
      return RouteGone{};
    default:
      return {};
  }
}

}  // namespace sluice::controlplane::netlink
