#!/usr/bin/env bash
# The dataplane of a router is killed. Its neighbour names it within a moment and tells senders that its agents are
# unreachable. The router is used again when it is back. An orderly restart of a dataplane gives no alarm.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

# Agents: host h1 at router r, host h2 at router t.
side_by_side
dead_after_ms=1500
cluster_keys=', suspicion-mult: 20' # only the dataplane's probes notice the death
start_cluster 'r t' 'role: trunk' ''

# said EVENT: succeeds if router r has said this about router t since the last call of forget.
said() { tail -n "+$((seen + 1))" "$work/r-cp.log" | grep "event=$1 router=t "; }
forget() { seen=$(wc -l <"$work/r-cp.log"); }
seen=0
listen_to_t() {
  : >"$work/tom.log"
  options tom 10.77.2.1 1 t
  run_as h2 tom listen "${given[@]}"
  wait_for logged tom listening
}
listen_to_t
reaches() {
  options ann 10.77.1.1 1 r
  # lint: allow limit: one try of a poll
  in_host h1 "$sluice" ping "$(agent tom)" "${given[@]}" --count 1 --timeout 0.3
}
check "router r reaches an agent of router t" wait_for reaches
# Both dataplanes have heard each other, so they notice when one is silent.
judged() { logged r-dp 'event=router_link address=192.0.2.2 state=up'; }
check "the routers probe each other" wait_for judged

# ---- Killed under traffic: 500 messages per second.
start_stream h1 ann 10.77.1.1 tom --rate 500 --notify
wait_flowing 100 forwarded t
killed_ms=$(date +%s%3N)
kill -KILL "${pid_of[t-dp]}"
check "the neighbour names the killed router" wait_for said router_silent
check "the report names it, too" refused '^ *t: 192.0.2.2 is not responding' ask cluster check
is "and shows its state" "$(get '.routers[0].silent' cluster check)" true
named=$(said router_silent | sed 's/^time=\([^ ]*\) .*/\1/')
took=$(($(date -d "$named" +%s%3N) - killed_ms))
note "named $took ms after the kill" # LinkJudge.AKilledRouterIsNoticedInTime asserts the time
kill9 t-dp
wait_flowing 200 notices
stop_stream h1 ann 10.77.1.1
stop tom
refused=$(report ann '.notices.unreachable // 0')
check "senders are told that the agent is unreachable" test "$refused" -gt 100
silent=$((sent - $(report tom .received) - refused))
note "the first notice came $((silent * 2)) ms after the last delivered message"
send_as h1 amy 10.77.1.1 tom --count 100 --rate 500 --wait-notices 60
is "from then on, no message is lost without a notice" "$(report amy .notices.unreachable)" 100
becomes "every message is accounted for" 0 unaccounted_of r

# ---- Back again, then restarted in order.
forget
start_dataplane t
plug 2 t
check "the router is used again when it is back" wait_for said router_answers
listen_to_t
check "its agents are reached again" wait_for reaches
forget
stop t-dp
is "the dataplane stops in order" "$exit_status" 0
rest_ms "$dead_after_ms" # long enough for an alarm
start_dataplane t
plug 2 t
check "the neighbour has been told of the stop" wait_for said router_stopping
check "and uses the router at its first probe" wait_for said router_answers
check "an orderly restart gives no alarm" not said router_silent
check "the agent is reached after the restart" wait_for reaches
stop tom
finish
