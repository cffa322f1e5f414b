#!/usr/bin/env bash
# The trials of a load test above the NDR: their classes, with content rules, and with a router that does not keep up.
# shellcheck disable=SC2317  # functions are called by name
unset SLUICE_WORKERS # This scenario needs the real cores.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"

write_router r <<YAML
ports:
  - {name: in, device: "net_vhost0,iface=$work/in.sock", addresses: [10.78.1.1/24]}
  - {name: out, device: "net_vhost1,iface=$work/out.sock", addresses: [10.78.2.1/24]}
tenants: [{id: 1, name: one}, {id: 2, name: two}, {id: 3, name: three, seal: off}]
rules:
  - {name: demote, tenant: 2, match: '\\x00{8}', action: class, class: 0}
  - {name: copy, tenant: 3, match: '\\x00{8}', action: mirror, address: loadtest/0}
YAML
start_router r
wait_for mentions 'in use' ask rule list
options=(loadtest run --overload --agents 100 --hosts 10 --sizes 200 --page "$work/page.html")
# These trials have too few messages to fill a queue, so a busy machine loses none.
run() { ask --json "${options[@]}" --most 1500 --seconds 0.2 --tries 10 "$@" >"$work/result.json"; }
classes() { report result '[.overload[-1].classes[] | "\(.class):\(.sent - .delivered)"] | join(" ")'; }

check "a fixed rate has no NDR" exits_with 2 'cannot be used with --rate' ask "${options[@]}" --rate 1k
check "the test runs" run
is "at both loads" "$(report result '[.overload[].rate / .rates[-1].rate * 100 | round] | join(" ")')" "150 300"
is "both classes arrive" "$(classes)" "1:0 7:0"
is "and the high one is a tenth" "$(report result '.overload[-1] | .classes[1].sent / .trial.sent * 10 | round')" 1
check "the page has the charts" grep -q 'Goodput, 200 bytes</h3><figure>.*Loss per class' "$work/page.html"
check "it runs with replies from capabilities" run --capabilities 5 --replies
is "which arrive in both classes" "$(classes)" "1:0 7:0"
check "it runs with a rule that changes the class" run --tenant 2
check "which has matched" mentions '^demote .* class +[1-9]' ask rule list
is "but causes no loss" "$(classes)" "1:0 7:0"
check "it runs with a rule that copies each message" run --tenant 3 --capabilities 3
is "whose copies arrive" "$(report result '.overload[-1].trial.classes[0].duplicates > 0')" true
is "but can hide no loss" "$(report result '[.trials[], .overload[].trial | .received <= .sent] | all')" true

# ---- The router stops for longer than its receive queue lasts.
start stalled "$sluice" --socket /run/r/api.sock --json "${options[@]}" --most 4k --seconds 3 --tries 1
wait_for logged stalled '1.5 times the NDR'
kill -STOP "${pid_of[r-dp]}"
sleep 2
kill -CONT "${pid_of[r-dp]}"
collect stalled
grep '^{' "$work/stalled.log" >"$work/result.json"
note "$(report result '.overload[-1] | del(.trial.classes) | tojson')"
is "the generator does not wait for a full queue" "$(report result '.overload[-1].refused > 0')" true
is "and the router has lost those messages" \
  "$(report result '.overload[-1] | .trial.lost.router >= .refused and .trial.lost.way_in == 0')" true
finish
