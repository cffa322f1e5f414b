#!/usr/bin/env bash
# What agents do about their own host: its address changes (DHCP), and messages are larger than its MTU. What the router
# does about agents after it stood still.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<YAML
$two_ports
leases: {default-s: 3, min-s: 1, grace-s: 1}
YAML
start_router r 1 2
listen_as h2 bob 10.77.2.1 --count 10

# ---- Larger than the MTU.
options alice 10.77.1.1
send_large() { in_host h1 "$sluice" send "$(agent bob)" "${given[@]}" --size 2000 --count 10; }
is_refused() {
  local status=0
  send_large >"$work/said" 2>&1 || status=$?
  cat "$work/said"
  [ "$status" -ne 0 ] && grep -q 'MTU of 1500 bytes, so a payload can have 1408' "$work/said"
}
check "a message larger than the MTU is an error that names the limit" is_refused
check "no fragment was sent" prints '' all_drops

# ---- The host gets another address.
endpoint_is() { gets "$1" '.endpoint | split(":")[0]' agent show "$(agent bob)"; }
check "the agent is known at its address" endpoint_is 10.77.2.2
ip -n h2 address del 10.77.2.2/24 dev wire2
ip -n h2 address add 10.77.2.3/24 dev wire2
check "it registers again from the new address" wait_for endpoint_is 10.77.2.3
send_as h1 alice 10.77.1.1 bob --count 10 --rate 100
collect bob
is "it gets its messages there" "$(report bob .received)" 10

# ---- The control plane stands still for longer than a lease.
listen_as h2 carol 10.77.2.1
start_signer dan h2 10.77.2.1
kill -STOP "${pid_of[r-cp]}"
sleep 5.5
kill -CONT "${pid_of[r-cp]}"
sleep 0.5
check "no lease ends because renewals were not read" not grep event=lease_expired "$work/r-cp.log"
stop carol
finish
