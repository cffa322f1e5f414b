#!/usr/bin/env bash
# One of two gateways is killed under agents in Node.js and Python that serve.
# shellcheck source=tests/e2e/gateway/clients.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/clients.sh"

start_gateway_router
start_gateway g1 8443 tls
start_gateway g2 8444 tls
start_peer
client_file node g1 g2
client_file python g1 g2
start node "${node_agent[@]}" serve "$work/node.agent"
start python "${python_agent[@]}" serve "$work/python.agent"
wait_for logged node serving
wait_for logged python serving

answers() { [ "$(printf hello | peer_asks "@$1/echo" 200)" = hello ]; }
members() { for name in node python; do get '.members[].id' agent resolve "$name/echo"; done; }
has_agents() { [ "$(gateway_metric "$1" sluice_gateway_agents)" = "$2" ]; }
before=$(members)
check "both are at the first gateway" has_agents g1 2
# shellcheck disable=SC2016  # for the inner shell
start open bash -c '"$0" ask "$1" @node/hang <<<open' "$work/peer" "$work/c.agent"
wait_for logged node 'begun open'

began=$(date +%s%3N)
kill9 g1
for name in node python; do
  check "$name answers again" before_expiry answers "$name"
  note "$name has answered $(($(date +%s%3N) - began)) ms after the gateway was killed"
done
check "through the second gateway" has_agents g2 2
is "with the same ids, and no dead member is left" "$(members)" "$before"
check "the handler that was running is cancelled" before_expiry logged node cancelled
collect open
is "and its caller gets an error" "$exit_status" 1
finish
