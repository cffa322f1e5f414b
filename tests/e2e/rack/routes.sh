#!/usr/bin/env bash
# Service addresses, gateways and static routes without a routing daemon: both families, IPv6 next hops, weights in next
# hop objects, a port without a link, changes of the configuration, other people's routes, and link-local addresses.
# shellcheck source=tests/e2e/rack/flows.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/flows.sh"

four=(10.50.0.2 400 10.255.0.1)
six=(fd50::2 400 fd55::1)
{ "$flows" list "${four[@]}" && "$flows" list "${six[@]}"; } >"$work/agents"
# configure GATEWAYS [ROUTES]
configure() {
  write_router r <<YAML
ports:
$(port 1)
$(port 2)
$(port 3)
$tenants
agents-file: $work/agents
routes: [${2:-}]
YAML
  sed -i "1s/}/, service-addresses: [10.255.0.1, \"fd55::1\"], gateways: [$1]}/" "$work/r.yaml"
}
# The switch sends to the service addresses over the wires with these numbers.
switch_uses() {
  local n hops=() hops6=()
  for n in "$@"; do hops+=(nexthop via "10.77.$n.1") hops6+=(nexthop via "fd77:$n::1"); done
  ip -n switch route replace 10.255.0.0/24 "${hops[@]}"
  ip -n switch route replace fd55::/64 "${hops6[@]}"
}
own_routes() { for family in -4 -6; do ip "$family" -j route show proto 76; done | jq -rs '[add[].dst] | join(" ")'; }
own_routes_are() { prints "$1" own_routes; }
all_used() { for neighbor in "$@"; do uses "$neighbor" || return; done; }

make_network
# The machine's own default route leads through a card for management.
veth - management switch management
configure_link - management 10.60.0.2/24
ip route add default via 10.60.0.1
host_of=([1]=switch [2]=switch [3]=switch)
configure '10.77.1.2, 10.77.2.2, "fd77:1::2", "fd77:2::2"'
start_router r 1 2 3
switch_uses 1 2
wait_for all_used 10.77.{1,2}.2 fd77:{1,2}::2
check "two gateways share the flows" wait_for share_is 40 60 "${four[@]}"
check "those of IPv6, too" wait_for share_is 40 60 "${six[@]}"
is "the machine keeps its default route" "$(ip -j route get 10.50.0.2 | jq -r '.[0].dev')" management
check "nothing is dropped" prints '' all_drops

switch_uses 3
ping_as far ann 10.255.0.1 ann --count 1 --timeout 10 >"$work/out" 2>&1 || true
check "source guard refuses an agent on a port that does not lead to it" grep 'source denied' "$work/out"

switch_uses 2
ip -n switch link set dev wire1 down
check "all agents are reached when a port loses its link, although the route stays" all_reached "${four[@]}"
ip -n switch link set dev wire1 up
configure_link switch wire1 fd77:1::2/64
wait_for gets true '.ports[0].link_up' port list
switch_uses 1 2
check "the port is used again with its link" wait_for share_is 40 60 "${four[@]}"

# ---- Changes.
ip route add 10.61.0.0/24 via 10.77.1.2 metric 7600
for n in 1 2; do ip -n switch address add fe80::1/64 dev "wire$n" nodad; done
configure '' '{to: 10.50.0.0/24, via: ["fe80::1"], port: p1}, {to: 10.50.0.0/24, via: ["fe80::1"], port: p2},
  {to: 10.61.0.0/24, via: [10.77.2.2]}, {to: "fd50::/64", via: ["fd77:2::2"]}'
ask config reload >"$work/out"
check "a reload replaces the routes" wait_for own_routes_are "10.50.0.0/24 fd50::/64"
wait_for not uses 10.77.1.2
check "link-local next hops of an IPv4 route share the flows" wait_for share_is 40 60 "${four[@]}"
ip route del 10.50.0.0/24
# lint: allow limit: the event must do it, not a later periodic check
check "a route that somebody removes comes back" wait_for 10 own_routes_are "10.50.0.0/24 fd50::/64"
start monitor ip monitor route
monitor_listens() { ip route add 10.62.0.0/24 dev lo && ip route del 10.62.0.0/24 && logged monitor 10.62.0.0; }
wait_for monitor_listens
configure '' '{to: 10.50.0.0/24, via: [10.77.2.2]}, {to: 10.61.0.0/24, via: [10.77.3.2]},
  {to: "fd50::/64", via: ["fd77:1::2"]}'
ask config reload >"$work/out"
for route in '10.50.0.0/24 via 10.77.2.2' 'fd50::/64 via fd77:1::2'; do
  check "a route changes: $route" wait_for logged monitor "^$route"
done
check "and is never missing" not logged monitor '^Deleted (10.50.0.0|fd50::)/'
stop monitor
configure ''
ask config reload >"$work/out"
ask config add routes.10.51.0.0/24 via=10.77.1.2 >"$work/out"
ask config commit >"$work/out"
check "a route is added by command" wait_for own_routes_are 10.51.0.0/24
is "somebody else's route stays" "$(ip -j route show 10.61.0.0/24 | jq -r '.[0].gateway')" 10.77.1.2
stop r-cp
configure ''
sed -i '1s/, "fd55::1"//' "$work/r.yaml"
ip address add fd55::7/128 dev sl-p1
start_controlplane r
check "a new control plane removes the routes of an old configuration" wait_for own_routes_are ""
service_addresses_are() { [ "$(ip -o address | grep -o 'fd55::[0-9]*' | xargs)" = "$1" ]; }
check "and its addresses, but no others" wait_for service_addresses_are fd55::7

# As a routing daemon would set it, behind the default route for management.
ip route add default metric 32 src 10.255.0.1 nexthop via 10.77.1.2 nexthop via 10.77.2.2
wait_for all_used 10.77.{1,2}.2
check "somebody else's default route through the ports is used" wait_for share_is 40 60 "${four[@]}"
ip route delete default metric 32
wait_for not uses 10.77.1.2

# ---- Next hop objects, which the kernel does not list with their routes.
sysctl -qw net.ipv4.nexthop_compat_mode=0
for n in 1 2; do ip nexthop add id "$n" via "10.77.$n.2" dev "sl-p$n"; done
ip nexthop add id 9 group 1,3/2,1
ip route add 10.50.0.0/24 nhid 9 src 10.255.0.1
wait_for all_used 10.77.{1,2}.2
check "weights divide the flows" wait_for share_is 67 83 "${four[@]}"
ip nexthop replace id 9 group 1,1/2,3
check "also after the group has changed" wait_for share_is 17 33 "${four[@]}"

# ---- Other addresses.
ip address add 10.255.0.2/32 dev lo
listen_as far bob 10.255.0.2
ip -n switch route add 10.77.3.1/32 via 10.77.1.1
is "an address on lo, and that of another port, are reached over the uplinks" \
  "$(ping_as far ann 10.77.3.1 bob --count 3 --timeout 60 --json | jq .answered)" 3
stop bob
check "an agent at a link-local address is refused" \
  refused "link-local address, which does not say which port" ask agent add "$(agent lee)" "[fe80::1]:7700" --tenant 1
check "every message is accounted for" wait_for accounted
finish
