#!/usr/bin/env bash
# Two routers of a cluster reach each other at their service addresses, each over two uplinks to a switch. Their
# messages share the links, and outlast the loss of one.
# shellcheck source=tests/e2e/rack/flows.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/flows.sh"

# The agents of even numbers are at r, the others at s, so that each message passes both.
fleet=(10.50.0.2 400 "10.255.0.1,10.255.0.2")
make_network
host second
place_of[s]=second
host_of=([1]=switch [2]=switch [3]=switch [4]=switch)
# start_member NAME NUMBER PORT PORT
start_member() {
  "$flows" list "${fleet[@]}" | awk -v n="$2" 'NR % 2 == n % 2' >"$work/$1.agents"
  write_router "$1" <<YAML
ports:
$(port "$3" 'routers: true')
$(port "$4" 'routers: true')
$tenants
agents-file: $work/$1.agents
leases: {restart-grace-s: 1}
cluster: {bind: 0.0.0.0, encryption: false, join: [10.255.0.1], dead-after-ms: 1000}
YAML
  sed -i "1s/}/, service-addresses: [10.255.0.$2], gateways: [10.77.$3.2, 10.77.$4.2]}/" "$work/$1.yaml"
  in_host "${place_of[$1]:--}" sysctl -qw net.ipv4.conf.all.ignore_routes_with_linkdown=1
  start_dataplane "$1"
  plug "$3" "$1"
  plug "$4" "$1"
  ip -n switch route add "10.255.0.$2" nexthop via "10.77.$3.1" nexthop via "10.77.$4.1"
  start_controlplane "$1"
}
start_member r 1 1 2
start_member s 2 3 4
check "the routers exchange their agents" all_reached "${fleet[@]}"
check "and find nothing wrong" wait_for ask cluster check
check "the links share the flows" wait_for share_is 40 60 "${fleet[@]}"

ip -n switch route replace 10.255.0.1 via 10.77.2.1
ip -n switch link set dev wire1 down
check "all agents are reached when a link is lost" all_reached "${fleet[@]}"
check "over the other one" wait_for share_is 0 2 "${fleet[@]}"
check "neither router has taken the other for silent" not grep router_silent "$work"/{r,s}-cp.log
finish
