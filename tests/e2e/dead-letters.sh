#!/usr/bin/env bash
# Messages for an agent that is away: the router keeps them while its control plane is killed and started again, and
# sends them when the agent is back. Every message arrives once.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<YAML
${two_ports/id: 1, name: one,/id: 1, name: one, dead-letters: 100,}
hold: {per-id: 4, time-ms: 200}
limits: {negative-cache-ms: 0}  # otherwise, late messages would have a third reason
YAML
start_router r 1 2
listed() { gets "$1" '.letters | length' dead list; }
check "nothing is kept at first" listed 0

# ---- The agent is away. The first messages are held, the others are dropped at once.
send_as h1 alice 10.77.1.1 bob --count 40 --rate 0 --text order
check "the undelivered messages are kept" wait_for listed 40
is "with the reasons" "$(get '[.letters[].reason] | unique | join(" ")' dead list)" "hold_expired hold_full"
is "they are found by their destination" "$(get '.letters | length' dead list --to "$(agent bob)")" 40
shown=$(get '.letters[0].number' dead list)
check "a message is shown with its payload" grep -q ' order' <(ask dead show "$shown")
check "a message to an unknown agent cannot be sent again" refused 'no agent has that id' ask dead replay "$shown"

# ---- The control plane is killed.
kill9 r-cp
start_controlplane r
is "the messages survive a kill of the control plane" "$(get '.letters | length' dead list)" 40

# ---- The agent comes back.
listen_as h2 bob 10.77.2.1 --count 40 --timeout 60
wait_for reach_is bob up
check "the messages are sent again" grep -qx 'sent 40 messages again' <(ask dead replay --all)
collect bob
is "every message has arrived" "$(report bob .received)" 40
is "once and in order" "$(report bob '"\(.duplicates) \(.reordered) \(.lost)"')" "0 0 0"
check "none is kept any more" listed 0
check "every message is accounted for" wait_for accounted
finish
