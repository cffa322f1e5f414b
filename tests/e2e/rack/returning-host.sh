#!/usr/bin/env bash
# An agent that has just registered is reachable, whatever the kernel found out about its address before.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
write_router r <<YAML
ports:
$(port 1)
  - {name: local, device: local, addresses: [169.254.1.1/28]}
$tenants
YAML
start_router r 1
is_confirmed() { [[ $(ip neighbour show "$1") = *REACHABLE* ]]; }

# ---- A program attaches after the kernel's last probe for the previous holder of its address.
echo 1 >/proc/sys/net/ipv4/neigh/sl-local/ucast_solicit
echo 2000 >/proc/sys/net/ipv4/neigh/sl-local/retrans_time_ms
ip neighbour replace 169.254.1.2 dev sl-local lladdr 02:53:6c:6f:63:00 nud probe
listen_as - near /run/r/local/local
wait_for is_confirmed 169.254.1.2
check "an earlier probe does not count against a local agent" not logged r-cp event=neighbor_failed

# ---- A failed host returns. It still knows the router's MAC address, so it sends no ARP request.
ip -n h1 neighbour replace 10.77.1.1 dev wire1 lladdr "$(cat /sys/class/net/sl-p1/address)" nud permanent
ip neighbour replace 10.77.1.2 dev sl-p1 lladdr 02:77:00:00:00:01 nud stale
ip neighbour replace 10.77.1.2 dev sl-p1 nud failed
listen_as h1 far 10.77.1.1
check "an agent on a returning host is reachable at once" reach_is far up
check "and receives messages" ping_as - caller /run/r/local/local far --count 1 --timeout 60
finish
