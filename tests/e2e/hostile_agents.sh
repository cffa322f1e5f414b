#!/usr/bin/env bash
# Hostile agents with valid tokens: none may take the router's id or receive messages for another agent.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/router.sh"

write_router r <<<"$two_ports"
start_router r 1 2
check "the router answers" ping_as h1 pinger 10.77.1.1 router/r --count 2 --timeout 60
router=$(get .router_id status)

# ---- The router's own id is registered, added, and used as the name of a capability.
ask agent token "$router" --tenant 1 >"$work/router.token"
start_in h1 evil "$sluice" listen --id "$router" --tenant 1 --token-file "$work/router.token" --router 10.77.1.1
collect evil
check "the router's id cannot be registered" logged evil "belongs to a router"
check "an agent with the router's id cannot be added" \
  refused "belongs to a router" ask agent add "$router" 10.77.1.2:9999 --tenant 1
listen_as h1 evil 10.77.1.1 --capability router/r
check "the router still answers" ping_as h2 pinger 10.77.2.1 router/r --count 2 --timeout 60
stop evil
is "no other agent received the pings" "$(report evil .received)" 0
check "the router still answers when that agent has left" ping_as h2 pinger 10.77.2.1 router/r --count 2 --timeout 60

# ---- Addresses that no agent or peer can have.
for address in '10.77.1.1:9 own' '10.77.1.255:9 broadcast' '255.255.255.255:9 broadcast' '127.0.0.1:9 loopback' \
  '224.0.0.9:9 multicast' '0.0.0.0:9 unspecified' '[fd77:1::1]:9 own' '[ff02::9]:9 multicast'; do
  check "no agent is added at ${address% *}" \
    refused "${address#* }" ask agent add "$(agent none)" "${address% *}" --tenant 1
done
check "no peer is added at the router's own address" refused own ask peer add mirror 10.77.1.1
check "the broadcast address of an unknown network is accepted" \
  ask agent add "$(agent far)" 192.0.2.255:9 --tenant 1
ask agent delete "$(agent far)" >"$work/out"

# ---- A capability with the name of an absent agent.
listen_as h1 eve 10.77.1.1 --capability "$(agent carl)"
send_as h2 alice 10.77.2.1 carl --count 5 --wait-notices 60
is "messages for an absent agent are undeliverable" \
  "$(report alice '.notices | tostring')" '{"unknown destination":5}'
options alice 10.77.2.1
in_host h2 "$sluice" send "$(agent carl)" --capability "${given[@]}" --count 2 >"$work/out"
wait_handled h2 10.77.2.1
stop eve
is "an agent with that capability gets only messages for the capability" "$(report eve .received)" 2

check "every message is accounted for" wait_for accounted
finish
