#!/usr/bin/env bash
# A program with two routers, a and b, keeps 1000 requests open to one at a third router, c. Router a is killed: no
# request is lost, and replies arrive again after a moment.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/services/calls.sh"
programs=$build/tests/unit/include/sdk
host_of=([1]=agents [2]=agents [3]=far)
side_by_side
start_cluster 'a b c' 'role: trunk' 'leases: {default-s: 9, min-s: 1, grace-s: 1, restart-grace-s: 2}'
for name in a b c; do check "router $name finds the others" wait_for agrees "$name"; done

ask_of c agent token "$(agent echo)" --tenant 1 --router 10.77.3.1 --file "$work/echo.agent"
ask_of a agent token "$(agent ann)" --tenant 1 --router 10.77.1.1 --router 10.77.2.1 --file "$work/ann.agent"
start_in far echo "$programs/echo-agent" "$work/echo.agent"
knows() { ask_of "$1" agent show "$(agent "$2")" >"$work/out" 2>&1; }
check "router a knows the program at router c" wait_for knows a echo
start_in agents ann /usr/bin/python3 "$source_root/tests/e2e/services/service.py" load "$work/ann.agent" \
  "$(agent echo)" 1000 1000
check "it has a standby at router b" wait_for knows b ann
wait_flowing 2000 forwarded a
kill9 a-dp
kill9 a-cp
check "requests and replies flow through router b" wait_flowing 4000 forwarded b
stop ann
tail -n 1 "$work/ann.log" >"$work/ann.json"
# AgentFleet.EachKindOfCallGoesOnSoonAfterTheFirstRouterHasDied and recovery-times.sh assert the time.
note "$(cat "$work/ann.json")"
is "no request is lost" "$(report ann .failed)" 0
finish
