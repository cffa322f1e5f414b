#!/usr/bin/env bash
# Agents reach a router of a cluster through source and destination NAT, with leases of an hour. The gateway h1 forgets
# its mappings again and again, and the agents come back. The times are asserted by recovery-times.sh,
# AgentFleet.ALostMappingIsSoonRepaired and
# SessionChangesTest.AnIdleAgentFindsALostMappingWithAndWithoutSourceGuard.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/services/calls.sh
. "$(dirname "$0")/calls.sh"
side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {default-s: 3600, restart-grace-s: 2}'
check "the routers find each other" wait_for agrees r

# The host "container" is masqueraded. For the host "routed", only the router's address is translated.
in_host h1 sysctl -qw net.ipv4.ip_forward=1
for inner in container:1 routed:2; do
  host "${inner%:*}"
  veth h1 "to-${inner%:*}" "${inner%:*}" eth0
  configure_link h1 "to-${inner%:*}" "172.17.${inner#*:}.1/24"
  configure_link "${inner%:*}" eth0 "172.17.${inner#*:}.2/24"
  ip -n "${inner%:*}" route add default via "172.17.${inner#*:}.1"
done
ip route add 172.17.2.0/24 via 10.77.1.2 dev sl-p1
in_host h1 nft -f - <<'NFT'
table ip nat {
  chain pre { type nat hook prerouting priority -100; ip daddr 203.0.113.7 dnat to 10.77.1.1; }
  chain post { type nat hook postrouting priority 100; ip saddr 172.17.1.0/24 masquerade fully-random; }
}
NFT
forget() { in_host h1 conntrack -F 2>"$work/out"; }
endpoint() { get .endpoint agent show "$(agent "$1")"; }
has_moved() { [ "$(endpoint "$1")" != "$2" ]; }
reaches() { in_host "$1" "$sluice" ask "$(agent "$3")" --file "$work/$2.agent" --timeout "${4:-2}" --data x; }

file_for s far 10.77.2.1
start_session h2 far serve far
file_for r plain 10.77.1.1
check "an agent behind masquerading needs no configuration" wait_for reaches container plain far

file_for r asker 203.0.113.7
reaches container asker far >"$work/refusal" 2>&1 || true
check "a translated address of the router is refused, with the remedy" \
  grep '203\.0\.113\.7 .*router\.public-addresses' "$work/refusal"
sed -i 's/^router: {/router: {public-addresses: [203.0.113.7], /' "$work/r.yaml"
check "the key changes while the router runs" ask config reload

# ---- An agent that sends.
start_session container asker ask "$(agent far)"
wait_for logged asker asking
for _ in 1 2 3 4; do
  wait_flowing 500
  before=$(endpoint asker)
  forget
  wait_for has_moved asker "$before"
done
end_role asker
note "$(cat "$work/asker.json")"
is "no request is lost" "$exit_status" 0
check "the agent has moved several times" [ "$(grep -c 'event=agent_moved.*asker' "$work/r-cp.log")" -ge 3 ]
check "that raises no alarm" not logged r-cp agent_restless

# ---- An agent that works on a request, and sends nothing else.
file_for s caller 10.77.2.1
file_for r worker 203.0.113.7
start_session container worker work 6
wait_for logged worker serving
before=$(endpoint worker)
reaches h2 caller worker 60 >"$work/long" 2>&1 &
request=$!
wait_for logged worker working
sleep 0.3
forget
# lint: allow limit: the idle echo comes after 5 s
check "an agent at work is back before its idle echo" wait_for 3 has_moved worker "$before"
check "its request is answered" wait "$request"

# ---- Idle agents.
for inner in container routed; do
  file_for r "$inner" 203.0.113.7
  start_session "$inner" "$inner" serve "$inner"
  check "$inner: the agent is reached from another router" wait_for reaches h2 caller "$inner"
  began=$(date +%s%3N)
  forget
  check "$inner: it answers a request that was sent while its mapping was lost" reaches h2 caller "$inner" 60
  took=$(($(date +%s%3N) - began))
  note "$inner: back after $took ms"
done

before=$(endpoint container)
sed -i 's/{name: p1, /{name: p1, source-guard: false, /' "$work/r.yaml"
ask config reload >"$work/out"
forget
check "without source guard, an idle agent finds the loss, too" wait_for has_moved container "$before"

# ---- Both routers have the address of the first one in cluster.join.
kill9 s-cp
is_alone() { gets 1 '[.nodes[] | select(.state == "alive")] | length' node list; }
wait_for is_alone
ask cluster check >"$work/check" 2>&1 || true
check "a router that is alone does not wait for an answer from itself" not grep 'answered yet' "$work/check"
finish
