#!/usr/bin/env bash
# What a cluster knows of its agents and of the way of a message, asked at one router: agents of the other router are
# found by name, id and capability; ping shows the routers on the way, and so do the records of a message.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/cluster.sh"

# The routers meet at edge ports, at which agents could be, too.
side_by_side
start_cluster 'r s' 'routers: true' 'leases: {restart-grace-s: 1}'
check "the routers exchange their agents" wait_for agrees r
wait_for agrees s

# ---- Agents of the other router.
options sam 10.77.2.1 1 s
run_as h2 sam listen "${given[@]}" --capability echo
wait_for logged sam listening
knows_sam() { gets "registered s" '"\(.origin) \(.router)"' agent show "$(agent sam)"; }
check "an agent of another router is found by name" wait_for knows_sam
id=$(get_of s .id agent show "$(agent sam)")
check "by id, with its endpoint" wait_for gets "$(get_of s .endpoint agent show "$id")" .endpoint agent show "$id"
check "and by its capability" \
  wait_for gets "true $(agent sam)" '"\(.capability) \(.members[0].name)"' agent resolve echo
check "an agent that nobody has is an error" refused "no router has an agent" ask agent show "$(agent nobody)"

# ---- The way of messages, over edge ports.
options ann 10.77.1.1
# The last name comes from the other router, for which an agent waits only 100 ms.
names_the_way() {
  in_host h1 "$sluice" --json ping "$(agent sam)" "${given[@]}" --route --timeout 60 |
    query '[.hops[].answers[0].name] | join(" ")' | grep -xF "router/r router/s $(agent sam)"
}
check "ping finds the routers on the way" wait_for names_the_way
ping_router() { # NAME [OPTION...]
  options ann 10.77.1.1
  in_host h1 "$sluice" --json ping "router/$1" "${given[@]}" --timeout 60 "${@:2}"
}
is "any router of the cluster answers pings" "$(ping_router s --count 3 | jq .answered)" 3
is "the way to it is shown, too" "$(ping_router s --route | jq -r '[.hops[].answers[0].name] | join(" ")')" \
  "router/r router/s"
options ann 10.77.1.1
check "a router that nobody knows is an error" refused "does not know a router named 'x'" \
  in_host h1 "$sluice" ping router/x "${given[@]}" --count 1
options ann 10.77.1.1
run_as h1 ann send "$(agent sam)" "${given[@]}" --count 50 --trace
collect ann
number=$(report ann .traced_sequence)
way_at() { # ROUTER: the routers on the way of the message, as this one shows it
  get_of "$1" '[.hops[] | "\(.router) \(.ingress_port) \(.verdict)"] | join(", ")' \
    trace --source "$(agent ann)" --sequence "$number"
}
both_know_the_way() { [ "$(way_at r)$(way_at s)" = "r p1 forward, s core forwardr p1 forward, s core forward" ]; }
check "each router shows the way of a message over both" wait_for both_know_the_way
stages='^(classify|resolve|police|rewrite|egress) +forward +[0-9,]+ '
shows_stages() { [ "$(ask trace --source "$(agent ann)" --sequence "$number" | grep -cE "$stages")" = 10 ]; }
check "with the cycles of each stage" wait_for shows_stages
check "a message without the flag has left no record" \
  refused "no router has a record" ask trace --source "$(agent ann)" --sequence $((number + 1))
finish
