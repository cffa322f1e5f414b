#!/usr/bin/env bash
# Five routers. An agent at each of them gets the messages that agents at all others send; two routers are cut off for a
# while, in which an agent moves to the other side; afterwards, all routers agree again by themselves.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

side_by_side
start_cluster 'r s t u v' 'role: trunk' "$long_leases"
for name in "${routers[@]}"; do check "router $name finds the others" wait_for agrees "$name"; done

# ---- Everybody sends to all members of a capability. The first agent only listens, the second only sends.
for n in 1 2 3 4 5; do
  listen_at "h$n" "member$n" "10.77.$n.1" "${routers[n - 1]}" --capability work/all
done
knows_all() { [ "$(get_of "$1" '[.members[].weight] | add' route lookup work/all)" = 5 ]; }
for name in "${routers[@]}"; do check "router $name knows the members at all others" wait_for knows_all "$name"; done
for n in 1 2 3 4 5; do
  options "sender$n" "10.77.$n.1" 1 "${routers[n - 1]}"
  run_as "h$n" "sender$n" send work/all --all-members "${given[@]}" --count 20 --rate 200 --wait-notices 1
done
for n in 1 2 3 4 5; do collect "sender$n"; done
for n in 1 2 3 4 5; do wait_handled "h$n" "10.77.$n.1"; done
for n in 2 3 4 5; do wait_handled - "192.0.2.$n"; done
for n in 1 2 3 4 5; do
  stop "member$n"
  is "the agent at router ${routers[n - 1]} has got every message once" "$(report "member$n" .received)" 100
done

# ---- Routers u and v are cut off.
listen_at h5 mia 10.77.5.1 v
is_at() { [ "$(get_of "$1" '.router // "here"' agent show "$(agent mia)")" = "$2" ]; }
check "router r knows where the agent is" wait_for is_at r v
for name in u v; do switch link set dev "port-$name" down; done
is_cut_off() { refused '^ *v: ' ask cluster check; }
check "router r reports the cut" wait_for is_cut_off
kill9 mia
listen_at h1 mia 10.77.1.1 r
for name in u v; do switch link set dev "port-$name" up; done
check "the routers agree again" wait_for agrees r
wait_for agrees v
check "the agent belongs to the router at which it registered last" wait_for is_at v r
send_at h5 ann 10.77.5.1 v mia --count 20 --wait-notices 1
wait_handled h5 10.77.5.1
wait_handled at-v 192.0.2.1
stop mia
is "messages from the other side reach it" "$(report mia '"\(.received) \(.lost)"')" "20 0"
finish
