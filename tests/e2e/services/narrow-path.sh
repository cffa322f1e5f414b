#!/usr/bin/env bash
# A service is behind a link with an MTU of 1280, while both agents and the router have 1500. A megabyte goes there and
# back, whether or not anybody reports by ICMP that datagrams are too long.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
write_router r <<<"$two_ports"
start_router r 1 2
file_for r asker 10.77.1.1
in_host h2 sysctl -qw net.ipv4.ip_forward=1

# through NAME N: makes the hosts NAME-middle and NAME behind h2, with the network 10.88.N.0 between h2 and the middle.
through() {
  host "$1-middle"
  host "$1"
  veth h2 "to-$1" "$1-middle" near
  veth "$1-middle" far "$1" eth0
  ip -n "$1" link set dev eth0 gso_max_segs 1 # joined datagrams would pass any MTU of a virtual link
  configure_link h2 "to-$1" "10.88.$2.1/24"
  ip route add "10.88.$2.0/23" via 10.77.2.2 dev sl-p2
}
# round_trip NAME
round_trip() {
  file_for r "$1" 10.77.2.1
  start_role "$1" "$1" serve "$work/journal"
  wait_for serving r 1
  start_role h1 asker once 1000000
  collect asker
  note "$1: $(report asker .ms) ms" # Transport.AMegabytePassesANarrowPathInBothDirections asserts the time
  is "$1: the megabyte comes back" "$(report asker .same)" true
  kill9 "$1"
  ask agent delete "$(agent "$1")" >"$work/out"
}

# A switch drops long frames without a word.
through silent 0
ip -n silent-middle link add lan type bridge
for link in near far; do ip -n silent-middle link set dev "$link" mtu 1280 master lan up; done
ip -n silent-middle link set dev lan up
configure_link silent eth0 10.88.0.2/24
ip -n silent route add default via 10.88.0.1
round_trip silent

# The gateways at both ends of a tunnel answer them with "fragmentation needed".
through reported 2
ip -n h2 link set dev to-reported mtu 1280
ip -n reported-middle link set dev near mtu 1280
configure_link reported-middle near 10.88.2.2/24
configure_link reported-middle far 10.88.3.1/24
configure_link reported eth0 10.88.3.2/24
in_host reported-middle sysctl -qw net.ipv4.ip_forward=1
ip -n h2 route add 10.88.3.0/24 via 10.88.2.2
ip -n reported-middle route add default via 10.88.2.1
ip -n reported route add default via 10.88.3.1
round_trip reported
finish
