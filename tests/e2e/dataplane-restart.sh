#!/usr/bin/env bash
# A dataplane that is stopped in order and started again: other machines find the router at the same MAC address, and
# nothing is left behind in between. perf/e2e/restart.sh measures how long messages stop.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"
write_router r <<'YAML'
ports: [{name: p1, device: net_null1, addresses: [10.77.1.1/24]}]
YAML
mac() { grep -o 'event=port_started .* mac=[^ ]*' "$work/r-dp.log" | tail -n 1 | sed 's/.*mac=//'; }
# Another dataplane of this machine may be starting.
waits_are_normal() { ! grep -q 1 /sys/kernel/rcu_expedited; }

start_dataplane r
first=$(mac)
is "the host interface has the port's MAC address" "$(cat /sys/class/net/sl-p1/address)" "$first"
check "the kernel's waits are as before once it runs" wait_for waits_are_normal
stop r-dp
is "it ends in order" "$exit_status" 0
check "the kernel's waits are as before once it has ended" wait_for waits_are_normal
check "its host interface is gone" not test -e /sys/class/net/sl-p1
check "its socket is gone" not test -e /run/r/dataplane.sock
check "DPDK's directory is gone" not test -e /var/run/dpdk
start_dataplane r
is "the port has the same MAC address after a restart" "$(mac)" "$first"
finish
