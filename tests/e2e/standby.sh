#!/usr/bin/env bash
# An agent with two routers, a and b, and a sender at a third one, c. Router a is killed while messages flow: they reach
# the agent through b, where it is registered as standby, and from then on none is lost.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"
rate=500

host_of=([1]=agents [2]=agents [3]=sender)
side_by_side
start_cluster 'a b c' 'role: trunk' 'leases: {default-s: 3, min-s: 1, grace-s: 1, restart-grace-s: 2}'
for name in b c; do check "router $name finds the others" wait_for agrees "$name"; done

# ---- The agent registers at a, and as standby at b.
options tom 10.77.1.1 1 a
start_in agents tom "$sluice" listen "${given[@]}" --router 10.77.2.1 --show --count 1000000
role_is() { [ "$(get_of "$1" '"\(.standby) \(.standby_in_use)"' agent show "$(agent tom)")" = "$2" ]; }
check "router b has the agent as standby" wait_for role_is b "true false"
check "router a has it as usual" role_is a "false false"
check "the list shows it" bash -c "'$sluice' --socket /run/b/api.sock agent list | grep -q 'standby '"
is "and can list only such agents" "$(get_of b '.agents | length' agent list --origin standby)" 1

# ---- Router a is killed while messages flow.
options ann 10.77.3.1 1 c
run_as sender ann send "$(agent tom)" "${given[@]}" --rate $rate "${endless[@]}"
arrived() { [ "$(grep -c ' #' "$work/tom.log")" -ge "$1" ]; }
check "messages arrive" wait_for arrived $rate
kill9 a-dp
kill9 a-cp
before=$(grep -c ' #' "$work/tom.log")
check "they arrive again after router a was killed" wait_for arrived $((before + rate))
check "the agent has moved to router b" wait_for role_is b "false false"
arrived_since=$(grep -c ' #' "$work/tom.log")
wait_for arrived $((arrived_since + rate))
stop ann
stop tom

# The gaps in the numbers of the messages that arrived, and how many are missing in them.
read -r gaps missing < <(awk '/ #/ {
    n = substr($2, 2) + 0  # a number, not text
    if (last != "" && n != last + 1) { gaps++; missing += n - last - 1 }
    last = n
  } END { print gaps + 0, missing + 0 }' "$work/tom.log")
note "no message arrived for $((missing * 1000 / rate)) ms"
is "nothing is lost after the switch" "$gaps" 1
finish
