#!/usr/bin/env bash
# Six programs with the routers a and b each make another kind of call to a program at router c. Router a dies without
# a sign: all go on through b after a moment, and no call fails.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
kinds=(name capability stream parts all post)
host_of=([1]=agents [2]=agents [3]=far)
side_by_side
start_cluster 'a b c' 'role: trunk' 'leases: {restart-grace-s: 1}'
for name in a b c; do wait_for agrees "$name"; done
# As behind a switch: the host keeps its link when the router is gone.
ip -n agents address flush dev wire1
ip -n agents link add lan address 02:77:00:00:01:01 type bridge
ip -n agents link add other type veth peer name other-end
for link in wire1 other; do ip -n agents link set dev "$link" master lan up; done
ip -n agents link set dev other-end up
configure_link agents lan 10.77.1.2/24

file_for c service 10.77.3.1
start_role far service serve "$work/posts"
wait_for serving a 1
for kind in "${kinds[@]}"; do
  file_for a "$kind" 10.77.1.1 10.77.2.1
  start_role agents "$kind" keep "$kind" "$(agent service)"
done
for kind in "${kinds[@]}"; do wait_for logged "$kind" calling; done
standbys() { [ "$(ask_of b agent list --origin standby | grep -c e2e/)" = "$1" ]; }
check "all have a standby at router b" wait_for standbys "${#kinds[@]}"
kill9 a-dp 2>/dev/null
kill9 a-cp 2>/dev/null
check "all move there" before_expiry standbys 0
posted_again() { [ "$(wc -l <"$work/posts")" -gt "$1" ]; }
check "single datagrams arrive again" wait_for posted_again "$(($(wc -l <"$work/posts") + 20))"

for kind in "${kinds[@]}"; do
  end_role "$kind"
  is "$kind: no call fails" "$exit_status" 0
  pause=$(report "$kind" .longest_ms)
  [ "$kind" != post ] || pause=$(awk 'NR > 1 && $1 - t > m { m = $1 - t } { t = $1 } END { printf "%d", m * 1000 }' \
    "$work/posts")
  # AgentFleet.EachKindOfCallGoesOnSoonAfterTheFirstRouterHasDied asserts the time.
  note "$kind: the longest pause is $pause ms"
done
finish
