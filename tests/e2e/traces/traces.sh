#!/usr/bin/env bash
# One trace, by OpenTelemetry's SDKs: a client in Node.js, the gateway, an agent in Python, another at a second
# router, and an MCP server behind a bridge. In clear and sealed, whole and in parts, with and without the gateway's
# span. Then the example of config/manual/services/tracing.md. Python's SDK has a stand-in, unless it is installed.
# shellcheck disable=SC2317  # functions are called by name
here=$(cd "$(dirname "$0")" && pwd)
scripts=$here/../../../scripts
# Before the scenario loses its network.
sdk=$("$scripts/npm-modules" --sdk) && mcp=$("$scripts/npm-modules" "$here/../../support/npm") &&
  for_node=$("$scripts/npm-modules" "$here/../../support/telemetry") || exit 1
# shellcheck source=tests/e2e/cluster.sh
. "$here/../cluster.sh"
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$here/../gateway/bridges.sh"
mkdir "$work/node_modules"
ln -s "$sdk/sluice-agent" "$mcp/@modelcontextprotocol" "$for_node/@opentelemetry" "$work/node_modules"
cp "$here"/*.mjs "$work"
export SPANS=$work/spans.jsonl PYTHONDONTWRITEBYTECODE=1
if /usr/bin/python3 -c 'import opentelemetry.sdk.trace' 2>/dev/null; then
  note "Python uses the real OpenTelemetry SDK."
else
  note "Python uses a stand-in, because the OpenTelemetry SDK is not installed."
  PYTHONPATH+=:$here/../../support/telemetry
fi
: >"$SPANS"

more_ports=$gateway_ports
tenants='tenants:
  - {id: 1, name: clear, token-key: 00112233445566778899aabbccddeeff}
  - {id: 2, name: sealed, seal: required, token-key: ffeeddccbbaa99887766554433221100}'
side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {restart-grace-s: 1}'
start receiver /usr/bin/python3 "$here/receiver.py" 4318
start_gateway plain 8443 plain
start_gateway exporting 8444 plain 'traces: {url: "http://127.0.0.1:4318/v1/traces"}'

declare -A pass_of=()
for tenant in clear sealed; do
  for place in r/front s/back s/tools; do
    ask pass create "e2e/test/${place#*/}" --tenant $tenant --offer '**' --router "/run/${place%/*}/local/local" \
      --file "$work/$tenant-${place#*/}.agent" >/dev/null
  done
  pass_of[$tenant]=$(ask pass create e2e/test/client --tenant $tenant --offer '**')
  for role in front back; do
    start $tenant-$role /usr/bin/python3 "$here/agents.py" $role "$work/$tenant-$role.agent"
  done
  start $tenant-tools "${bridge[@]}" "$work/$tenant-tools.agent" --mcp tools -- \
    env "SPANS=$SPANS" PROGRAM=server "${node[@]}" "$work/server.mjs"
done
wait_for agrees r

# has_chain TRACE NAME...: the trace has just these spans, each under the one before.
has_chain() {
  jq -rs --arg trace "$1" --arg root "${root:-}" 'map(select(.trace == $trace)) as $spans |
    def below($id): $spans[] | select((.parent // "") == $id) | .name, below(.id);
    below($root), "\($spans | length) spans, \($spans | unique_by(.parent) | length) parents"' "$SPANS" |
    diff - <(printf '%s\n' "${@:2}" "$(($# - 1)) spans, $(($# - 1)) parents")
}

for through in exporting plain; do
  for tenant in clear sealed; do
    SLUICE_PASS=${pass_of[$tenant]} PROGRAM=client "${node[@]}" "$work/client.mjs" "${url_of[$through]/http/ws}" |
      sed "s/^/$through $tenant /" >>"$work/calls"
  done
done
is "all calls were made" "$(wc -l <"$work/calls")" 8
by_mcp=4bf92f3577b34da6a3ce929d0e0e4736
curl -fsS -m 60 -H "Authorization: Bearer ${pass_of[sealed]}" -H "traceparent: 00-$by_mcp-00f067aa0ba902b7-01" \
  -d '{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "who"}}' \
  "${url_of[exporting]}/mcp/tools" >"$work/out"

# ---- The manual's example, while the gateway gathers its spans.
awk -v work="$work" '/^```/ {file = ""} /^(#|\/\/) [a-z]+\.(py|mjs)$/ {file = work "/" $2} file {print > file}' \
  "$source_root/config/manual/services/tracing.md"
export SLUICE_PASS=${pass_of[clear]} SLUICE_ROUTERS=/run/r/local/local SLUICE_URL=${url_of[plain]/http/ws}
start translate /usr/bin/python3 "$work/translate.py"
wait_for gets 1 '.members | length' agent resolve translate
"${node[@]}" "$work/ask.mjs" >"$work/asked"
wait_for logged translate '"name": "process translate"'
printed() { sed -n "s/^  $1: '\(.*\)',$/0x\1/p" "$work/asked"; }
wanted="$(printed traceId) $(printed id)"
has_printed() {
  jq -ers --arg wanted "$wanted" '[.[1].context.trace_id + " " + .[1].parent_id, .[0].parent_id, .[0].name] ==
    [$wanted, .[1].context.span_id, "look up"]' "$work/translate.log"
}
check "the example of the manual prints three spans, each under the one before" wait_for has_printed

while read -r through tenant form trace reply; do
  [ "$form" = whole ] && text=ab$tenant || text="a|b|$tenant"
  [ "$through" = plain ] && own=() || own=('gateway: forward front')
  is "$through gateway, $tenant, $form: the reply" "$reply" "$text"
  check "and the trace" wait_for has_chain "$trace" 'client: job' 'client: send front' "${own[@]}" \
    'front: process front' 'front: send back' 'back: process back' 'back: send mcp/tools' 'server: tools/call who'
done <"$work/calls"
root=00f067aa0ba902b7
check "the header of an MCP client reaches the server" \
  wait_for has_chain $by_mcp 'gateway: tools/call who' 'server: tools/call who'
finish
