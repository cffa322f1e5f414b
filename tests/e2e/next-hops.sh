#!/usr/bin/env bash
# An agent behind a gateway, with every kind of next hop that the kernel has: an IPv4 address, an IPv6 address (BGP
# unnumbered), several next hops, and a next hop object that changes while its route stays. The agent accepts messages
# from one address of the router only, which the routes name.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<YAML
$two_ports
metrics: {listen: "[::]:9464"}
YAML
start_router r 1 2
check "metrics on [::] answer over IPv4, too" curl -sf -m 60 -o "$work/metrics" http://127.0.0.1:9464/metrics

# The network 10.99.0.0/24 with the agent lies behind both hosts.
host far
ip link add inside type bridge
ip link set inside up
veth far eth0 - to-far
configure_link far eth0 10.99.0.5/24
ip link set to-far master inside
for n in 1 2; do
  veth "h$n" inner - "inner$n"
  ip link set "inner$n" master inside
  configure_link "h$n" inner "10.99.0.$n/24"
  in_host "h$n" sysctl -qw net.ipv4.ip_forward=1
done
in_host far ip route add default via 10.99.0.2
ip -n h1 route add 10.77.2.0/24 via 10.77.1.1
ask agent add "$(agent fay)" 10.99.0.5:7700 --tenant 1 >"$work/out"
options fay 10.77.2.1
run_as far fay listen "${given[@]}" --no-register --local 10.99.0.5:7700
wait_for logged fay listening

via() { get '.adjacencies[] | select(.destination == "10.99.0.5") | .next_hop' adjacency list; }
via_is() { [[ " $2 " == *" $(via) "* ]] && reach_is fay up; }
sent=0
# reaches WHAT NEXT-HOP...: the router must use one of these next hops, and messages must arrive.
reaches() {
  local what=$1
  shift
  check "$what: the router follows" wait_for via_is - "$*"
  send_as h1 alice 10.77.1.1 fay --count 5 --rate 500 --wait-notices 0.1
  wait_handled h1 10.77.1.1
  sent=$((sent + 5))
}

ip route add 10.99.0.0/24 via 10.77.2.2 dev sl-p2
reaches "an IPv4 next hop" 10.77.2.2
ip route replace 10.99.0.0/24 via inet6 fd77:2::2 dev sl-p2
reaches "an IPv6 next hop of an IPv4 route" fd77:2::2
ip route replace 10.99.0.0/24 src 10.77.2.1 nexthop via 10.77.1.2 dev sl-p1 nexthop via inet6 fd77:2::2 dev sl-p2
reaches "two next hops" 10.77.1.2 fd77:2::2
ip route del 10.99.0.0/24
# As routing daemons advise: without it, the kernel reports each route that a changed object affects.
sysctl -qw net.ipv4.nexthop_compat_mode=0
ip nexthop add id 7 via 10.77.1.2 dev sl-p1
ip route add 10.99.0.0/24 nhid 7 src 10.77.2.1
reaches "a next hop object" 10.77.1.2
ip nexthop replace id 7 via 10.77.2.2 dev sl-p2
reaches "the changed next hop object" 10.77.2.2

stop fay
is "all messages arrived" "$(report fay .received)" "$sent"
check "every message is accounted for" wait_for accounted
finish
