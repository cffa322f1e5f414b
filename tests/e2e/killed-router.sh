#!/usr/bin/env bash
# The dataplane of a router is killed. Its neighbour names it within a moment and tells senders that its agents are
# unreachable. The router is used again when it is back. An orderly restart of a dataplane gives no alarm.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

# Agents: host h1 at router r, host h2 at router t.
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
options ann 10.77.1.1 1 r
run_as h1 ann send "$(agent tom)" "${given[@]}" --count 1000 --rate 500 --wait-notices 0.5
received() { [ "$(get_of t '[.ports[].counters.forwarded] | add' stats)" -gt "$1" ]; }
wait_for received 100
killed_ms=$(date +%s%3N)
kill -KILL "${pid_of[t-dp]}"
check "the neighbour names the killed router" wait_for said router_silent
check "the report names it, too" refused '^ *t: 192.0.2.2 is not responding' ask cluster check
is "and shows its state" "$(get '.routers[0].silent' cluster check)" true
named=$(said router_silent | sed 's/^time=\([^ ]*\) .*/\1/')
took=$(($(date -d "$named" +%s%3N) - killed_ms))
note "named $took ms after the kill"
check "it does so soon" test "$took" -lt 1000
kill9 t-dp
collect ann
stop tom
refused=$(report ann '.notices.unreachable // 0')
check "senders are told that the agent is unreachable" test "$refused" -gt 100
silent=$((1000 - $(report tom .received) - refused))
note "the first notice came $((silent * 2)) ms after the last delivered message"
check "few messages are lost without a notice" test "$silent" -lt 500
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
start_dataplane t
plug 2 t
check "the neighbour has been told of the stop" wait_for said router_stopping
check "and uses the router at its first probe" wait_for said router_answers
check "an orderly restart gives no alarm" not said router_silent
check "the agent is reached after the restart" wait_for reaches
stop tom
finish
