#!/usr/bin/env bash
# The example orders.py wants 300 customers at router a, with b as its standby, and gets what is published at c. Its
# selectors outlast a restart of the router, the loss of its store, and its death.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
host_of=([1]=agents [2]=agents [3]=far)
side_by_side
start_cluster 'a b c' 'role: trunk' 'leases: {default-s: 3600, restart-grace-s: 2}'
for name in a b c; do check "router $name finds the others" wait_for agrees "$name"; done
orders=(/usr/bin/python3 "$source_root/include/sdk/examples/orders.py")
file_for a billing 10.77.1.1 10.77.2.1
file_for c shop 10.77.3.1
mapfile -t customers < <(seq 300)
start_in agents billing "${orders[@]}" "$work/billing.agent" want "${customers[@]}"
has_all() { [ "$(ask_of "$1" selector list --csv | grep -c order.customer)" = 300 ]; }
publish() { in_host far "${orders[@]}" "$work/shop.agent" publish "{\"order\": {\"customer\": $1}}"; }
arrives() { [ "$(publish "$1")" = "1 got it, 0 did not" ] && wait_for logged billing "'customer': $1}"; }

check "the first router has the selectors" wait_for has_all a
check "a record from another router arrives" wait_for arrives 1
is "one that nobody wants goes nowhere" "$(publish 301)" "0 got it, 0 did not"

kill9 a-cp
start_controlplane a
check "after a restart of the control plane, records arrive" wait_for arrives 2

kill9 a-dp
kill9 a-cp
began=$(date +%s%3N)
check "the idle agent takes them to the next router" wait_for has_all b
note "after $(($(date +%s%3N) - began)) ms"
check "records arrive there" wait_for arrives 3

kill9 b-cp
find /run/b/state -mindepth 1 -maxdepth 1 ! -name cluster.keys -exec rm -r {} +
start_controlplane b
check "a router that has lost its store gets them again" wait_for has_all b
check "and records arrive again" wait_for arrives 4
finish
