#!/usr/bin/env bash
# The official MCP clients, in the old form and the new one, call the reference server, which runs by stdio behind
# another router: with progress and cancelling, and without a failure while its replica is replaced.
# shellcheck disable=SC2317  # functions are called by name
modules=$("$(dirname "$0")/../../../scripts/npm-modules" "$(dirname "$0")/../../support/npm") || exit 1
# shellcheck source=tests/e2e/cluster.sh
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$(dirname "$0")/bridges.sh"
more_ports=$gateway_ports
side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {restart-grace-s: 1}'
start_gateway g 8443 tls
pass=$(make_pass client)
make_pass tools --offer 'mcp/*' --router /run/s/local/local --file "$work/tools.agent" >/dev/null

# start_replica NAME: all that its server gets is also written to $work/NAME.input.
start_replica() {
  # shellcheck disable=SC2016  # for the inner shell
  start "$1" "${bridge[@]}" "$work/tools.agent" --mcp everything -- sh -c 'tee "$0" | "$@"' "$work/$1.input" \
    "${node[@]}" "$modules/@modelcontextprotocol/server-everything/dist/index.js" stdio
}
listed() {
  curl -fsS -H "Authorization: Bearer $pass" "${url_of[g]}/capabilities" | tee /dev/stderr |
    jq -e '. == {capabilities: [{name: "mcp/everything", members: 1}], next: null, silent: []}'
}
has_got() { [ "$(grep -c -- "$2" "$work/$1.input")" -ge "$3" ]; }
is_calling() { logged clients '^calling' || ! alive clients; }

start_replica old
check "the older client compiles the simplified output schemas" "${node[@]}" \
  "$(script_with_modules "$modules" mcp_schemas.mjs)" "$source_root/tests/golden/gateway/output_schemas.tsv"
wait_for agrees r
check "the gateway lists the server of the other router" wait_for listed
start clients env PASS="$pass" "${node[@]}" "$(script_with_modules "$modules" mcp_clients.mjs)" "${url_of[g]}"
wait_for is_calling
alive clients || bail "the clients have failed"
start_replica new
is "three clients list, call, get progress and cancel at both paths" "$(grep -c '^checked' "$work/clients.log")" 6
check "each cancellation reaches the server" before_expiry has_got old notifications/cancelled 6

wait_for has_got new tools/call 3
stop old
is "the old replica ends with status 0" "$exit_status" 0
wait_for has_got new tools/call $(($(grep -c tools/call "$work/new.input") + 12))
stop clients
note "$(tail -n 1 "$work/clients.log")"
is "no call has failed meanwhile" "$exit_status" 0
finish
