#!/usr/bin/env bash
# Numbered requests go to three members at two routers, while datagrams are lost, and members, dataplanes and control
# planes are killed and stopped. No request is handled twice, none that failed as "not delivered" is handled, and each
# reply belongs to its request. SLUICE_SEED changes whom the faults hit.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
RANDOM=${SLUICE_SEED:-1}
side_by_side
dead_after_ms=600  # less than the pause of a dataplane below
start_cluster 'r s' 'role: trunk' 'leases: {default-s: 6, min-s: 1, grace-s: 2, restart-grace-s: 2}'
wait_for agrees r

declare -A side=([m1]=1 [m2]=2 [m3]=2)
start_member() { start_role "h${side[$1]}" "$1" serve "$work/journal"; }
for member in m1 m2 m3; do
  file_for r "$member" "10.77.${side[$member]}.1"
  start_member "$member"
done
wait_for serving r 3

# lose HOST PERCENT-IN PERCENT-OUT
lose() {
  in_host "$1" nft -f - <<NFT
flush ruleset
table inet loss {
  chain in { type filter hook input priority 0; udp sport 7600 numgen random mod 100 <= $(($2 - 1)) drop; }
  chain out { type filter hook output priority 0; udp dport 7600 numgen random mod 100 <= $(($3 - 1)) drop; }
}
NFT
}
# pause PROCESS SECONDS
pause() {
  kill -STOP "${pid_of[$1]}"
  sleep "$2"
  kill -CONT "${pid_of[$1]}"
}
lose h1 5 5
lose h2 5 5
file_for r asker 10.77.1.1
start_role h1 asker numbered "$work/journal"
wait_for logged asker calling

for fault in kill-member pause-member kill-cp pause-dp kill-member pause-cp one-way kill-dp; do
  member=m$((RANDOM % 3 + 1)) router=${routers[RANDOM % 2]}
  case $fault in
    kill-member) kill9 "$member" && start_member "$member" ;;
    pause-member) pause "$member" 2 ;;
    kill-cp) kill9 "$router-cp" && start_controlplane "$router" ;;
    pause-dp) pause "$router-dp" 1 ;;
    pause-cp) pause "$router-cp" 1 ;;
    one-way) lose h2 5 100 && sleep 1 && lose h2 5 5 ;;
    kill-dp) kill9 s-dp && start_dataplane s && plug 2 s ;;
  esac
  sleep 0.8 # requests meet the fault
done
end_role asker
note "$(cat "$work/asker.json")"
is "every request ends" "$exit_status" 0
is "most are answered" "$(report asker '.ends.answered > .requests / 2')" true
is "some fail as not delivered" "$(report asker '.ends.no > 0')" true
is "none of those was handled" "$(report asker .handled_after_no)" 0
is "none is handled twice" "$(report asker .twice)" 0
is "each reply comes from a handler of its request" "$(report asker '.not_handled + (.ends.wrong // 0)')" 0
finish
