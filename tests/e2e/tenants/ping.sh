#!/usr/bin/env bash
# ping and ping --route reach an agent of another tenant if both tenants allow each other.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317  # The functions are called by name.
. "$(dirname "$0")/../cluster.sh"

tenants='tenants:
  - {id: 1, name: one, token-key: 00112233445566778899aabbccddeeff, allow: [{tenant: 2, capabilities: [pay]}]}
  - {id: 2, name: two, token-key: ffeeddccbbaa99887766554433221100, allow: [{tenant: 1, capabilities: []}]}'
side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {restart-grace-s: 1}'
for name in r s; do wait_for agrees "$name"; done

options bank 10.77.2.1 2 s
run_as h2 bank listen "${given[@]}" --capability pay
wait_for logged bank listening
options ann 10.77.1.1 1 r
pings() { in_host h1 "$sluice" ping e2e/test/bank/1 "${given[@]}" "$@" >"$work/out"; }

check "ping gets its replies" wait_for pings --count 3 --interval 10ms
check "ping --route reaches the agent" pings --route --timeout 60s --json
is "it lists both routers and the agent" "$(jq '.hops | length' "$work/out")" 3
is "no reply counts as a spoofed message" "$(get_of s '[.. | .source_denied? // 0] | add' stats)" 0

finish
