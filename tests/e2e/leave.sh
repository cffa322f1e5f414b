#!/usr/bin/env bash
# One of two routers leaves the cluster with `sluice node leave`: an agent with a second router goes there first, new
# agents are refused, an agent without one is named, and the other router forgets at once what has stayed.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {default-s: 6, min-s: 1, grace-s: 1, restart-grace-s: 1}'
check "the routers find each other" wait_for agrees r
wait_for agrees s

listen_at h1 tom 10.77.1.1 r
listen_at h1 mia 10.77.1.1 r
knows() { ask_of s route lookup "$(agent "$1")"; }
check "the other router reaches an agent" wait_for knows mia

# ---- Mia's program has a second router: it registers there when the first one says that it is leaving.
refuses() { # SHORT REASON
  options "$1" 10.77.1.1
  refused "$2" in_host h1 "$sluice" listen "${given[@]}" --timeout 1
}
# Sue can never register at router r, so she cannot count as moved. The reason shows when the command has begun.
ask_of s agent add "$(agent sue)" 10.77.2.2:7700 --tenant 2 >"$work/out"
wait_for ask route lookup "$(agent sue)"
start left "$sluice" --socket /run/r/api.sock --json node leave --within 10s
wait_for refuses sue 'leaving the cluster'
kill9 mia
listen_at h2 mia 10.77.2.1 s
check "new agents are refused with the reason" refuses eve 'leaving the cluster'
# lint: allow limit: the command has 10 s
collect left 15
is "the command ends" "$exit_status" 0
jq -r '"\(.moved) \(.staying) \(.names | join(" "))"' "$work/left.log" >"$work/out" || true
is "it names the agent that has no second router" "$(cat "$work/out")" "1 1 $(agent tom)"
has_left() { [ "$(get_of s '.nodes[] | select(.name == "r") | .state' node list)" = left ]; }
check "the router has left" wait_for has_left
check "the other router forgets it at once" refused 'no route' knows tom
check "it still reaches the one that has moved" knows mia
check "the router that has left says so" refused 'has left its cluster; restart' ask cluster init
finish
