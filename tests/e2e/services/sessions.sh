#!/usr/bin/env bash
# Programs with the library whose clock is wrong for a while, who inherit the UDP port of a killed agent, and who name
# their conversations.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
write_router r <<YAML
$two_ports
# A short heartbeat needs no clock. After the control plane has stalled, no lease ends for restart-grace-s.
leases: {default-s: 3, min-s: 1, grace-s: 1, restart-grace-s: 2, ticket-s: 2}
capabilities: [{address: store, policy: range}, {address: chat, policy: hash}]
YAML
start_router r 1 2
file_for r asker 10.77.1.1
# lint: allow limit: one try of a poll
answers() { in_host h1 "$sluice" ask "$(agent "$1")" --file "$work/asker.agent" --timeout 1 --data x; }
knows() { ask agent show "$(agent "$1")"; }

# ---- Clocks.
export SLUICE_CLOCK_SHIFT=$work/shift
set_clock() { echo "$1" >"$work/shift.new" && mv "$work/shift.new" "$work/shift"; }
start_shifted() { LD_PRELOAD=$build/tests/support/libclock_shift.so start_session h2 timed serve timed; }
file_for r timed 10.77.2.1
set_clock 25
start_shifted
check "an agent whose clock is 25 s ahead answers" wait_for answers timed
kill9 timed
set_clock 0
start_shifted
# lint: allow limit: long before the clock has caught up by 25 s
check "its next program, with the right clock, answers at once" wait_for 8 answers timed
set_clock 3600
check "with a clock that is an hour ahead, it loses its lease" wait_for refused 'has no agent' knows timed
set_clock 0
# lint: allow limit: the agent must not back off for longer
check "it is back soon after the clock is right" wait_for 4 knows timed
check "and it answers" wait_for answers timed
kill9 timed

# ---- Conversations.
for n in 0 1 2 3; do
  file_for r "m$n" 10.77.2.1
  start_session h2 "m$n" serve "m$n" store chat "shard:$n/4"
done
for name in store chat; do wait_for gets 4 '.members | length' agent resolve $name; done
for n in 0 1 2 3; do wait_for gets 1 '.members | length' agent resolve "shard:$n/4"; done
converse() {
  start_session h1 asker converse "$1"
  collect asker
  note "$1: $(cat "$work/asker.json")"
}
converse @store
is "under range, similar names spread over all shards" "$(report asker '.members == 4 and .least >= 70')" true
converse @chat
is "under hash, they have the same member as in release 0.2.0" "$(report asker .moved)" 0

# ---- A port changes hands.
ask agent token "$(agent heir)" --tenant 1 --router 10.77.2.1 --file "$work/heir.agent" >"$work/out"
port=$(get .endpoint agent show "$(agent m0)")
in_host h2 sysctl -qw net.ipv4.ip_local_port_range="${port##*:} ${port##*:}"
sed -i 's/grace-s: 1/grace-s: 60/' "$work/r.yaml"
ask config reload >"$work/out"
kill9 m0
converse @chat
is "they also have the same substitute for a member that has died" "$(report asker '[.members, .moved] | @csv')" 3,0
start_session h2 heir serve heir
wait_for knows heir
is "the next program gets the dead agent's port" "$(get .endpoint agent show "$(agent heir)")" "$port"
check "that ends the dead agent's lease" refused 'has no agent' knows m0
finish
