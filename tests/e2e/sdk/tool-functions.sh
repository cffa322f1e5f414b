#!/usr/bin/env bash
# A tool call is a call of its function, in Python and TypeScript, under required encryption: its policy, concurrency
# limit, permissions, results and statistics, and how the console shows its failures.
# shellcheck disable=SC2317  # functions are called by name
here=$(cd "$(dirname "$0")" && pwd)
modules=$("$here/../../../scripts/npm-modules" "$here/../../support/npm") || exit 1
sdk=$("$here/../../../scripts/npm-modules" --sdk) || exit 1
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$here/../gateway/gateway.sh"
# shellcheck source=tests/e2e/console/browser.sh
. "$here/../console/browser.sh"
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1

tenants='tenants:
  - {id: 1, name: one, seal: required, token-key: 00112233445566778899aabbccddeeff,
     allow: [{tenant: 2, capabilities: []}]}
  - {id: 2, name: two, seal: required, token-key: ffeeddccbbaa99887766554433221100,
     allow: [{tenant: 1, capabilities: [mcp/*]}]}'
start_gateway_router 'capabilities: [{address: py/cart/add, policy: hash}, {address: ts/cart/add, policy: hash}]'
start_gateway g 8080 plain
cd "$work"
mkdir node_modules
ln -s "$sdk/sluice-agent" "$modules/zod" node_modules
cp "$here"/tool_app.* .
pass_file py --offer 'py/**' --offer mcp/py
make_pass ts --offer 'ts/**' --offer mcp/ts --router ws://127.0.0.1:8080 --file ts.agent >/dev/null
for replica in a b; do
  start py$replica env REPLICA=$replica /usr/bin/python3 -m sluice run tool_app:app --file py.agent
  start ts$replica env REPLICA=$replica node tool_app.mjs ts.agent
done
for name in pya pyb tsa tsb; do wait_for logged $name serving; done

post() { curl -sS -m 60 -H "Authorization: Bearer $pass" --json "$2" "${url_of[g]}$1" "${@:3}"; }
status_of() { post "$1" '{}' -o /dev/null -w '%{http_code}'; }
# call TOOL [PARAMETERS [CURL OPTION...]]
call() {
  post "/mcp/$app" '{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"'"$1\"${2:+,$2}}}" "${@:3}"
}
text_of() { call "$@" | query '.result.content[0].text // .error.code'; }
answers() { for _ in $(seq 12); do text_of "$1"; done | sort -u | xargs; }
is_sticky() { [[ $(answers cart_add) = [ab] ]]; }
progress_of() {
  call "$1" '"_meta":{"progressToken":0}' -H 'Accept: text/event-stream' | sed -n 's/^data: //p' |
    jq -r 'if .result then "end" else .params | "\(.progress + 0)/\(.total + 0):\(.message)" end' | xargs
}
echoed() { call echo '"arguments":{"value":'"$1}" | jq -cS '.result | del(.resultType)'; }
rpc() { post "/mcp/$app" '{"jsonrpc":"2.0","id":1,"method":"'"$1"'","params":{'"${2:-}}}"; }
figures='.service | "\(.total.calls) \(.total.failed) \(.total.errors) \(.health)"'

for app in py ts; do
  pass=$(make_pass one --tool $app/cart_add)
  check "$app: a pass with --tool follows the function's policy" is_sticky
  check "and cannot call another tool" grep 'not allowed' <<<"$(text_of single)"
  pass=$(make_pass functions --call "$app/**")
  is "a pass for the functions has no tools" "$(status_of /mcp/$app)" 403
  pass=$(make_pass server --call mcp/$app)
  check "a pass for the server follows the function's policy" is_sticky
  is "and cannot call the function directly" "$(status_of /any/$app/cart/add)" 403
  is "or reach a function that is not a tool" "$(text_of internal)" -32602
  check "the function's callers apply" grep 'does not accept' <<<"$(text_of private)"
  is "and admit a listed service" "$(pass=$(make_pass admin --tool $app/private) text_of private)" secret
  is "a client receives the instructions" \
    "$(rpc initialize '"protocolVersion":"2025-11-25"' | query .result.instructions)" 'Add before you pay.'
  is "and a tool's title and annotations" \
    "$(rpc tools/list | jq -c '.result.tools[] | select(.name == "find") | [.title, .annotations]')" \
    '["Find",{"readOnlyHint":true}]'
  is "a tenant that may call only the server has its tools" \
    "$(pass=$(ask pass create e2e/test/guest --tenant 2) answers pages)" ab

  call single '"arguments":{"hold":true}' >/dev/null &
  holder=$!
  wait_for test -s held
  is "calls avoid the replica whose function is occupied" "$(answers single)" "$(tr ab ba <held)"
  rm held
  wait $holder

  is "a tool returns an image" "$(call chart | jq -cS .result.content)" \
    '[{"data":"/w==","mimeType":"image/png","type":"image"}]'
  is "and reports its progress" "$(progress_of chart)" '1/2:drawing 2/2:drawing end'
  is "a list has texts and images" "$(call figure | jq -c '[.result.content[].type]')" '["text","image"]'
  is "a generator reports its items" "$(progress_of pages)" '1/0:a 2/0:b end'
  ported='{"content":[{"text":"no","type":"text"}],"isError":true}'
  is "a ToolResult is passed on" "$(call ported | jq -cS '.result | del(.resultType)')" "$ported"
  is "data that resembles one remains data" \
    "$(echoed "$ported" | jq -c '[.structuredContent, .isError]')" "[$ported,null]"
  check "and causes a warning" wait_for grep -q 'resembles an MCP result' ${app}a.log ${app}b.log
  is "a model reads a 404" "$(answers find)" 'not sold here'
  check "and a crash" grep 'a bug' <<<"$(answers crash)"
  check "whose log names the function" wait_for grep -q "handler of '$app/crash'" ${app}a.log ${app}b.log
  # Health covers only the last minute, so these checks must follow the calls.
  check "404s leave the function healthy" wait_for gets '12 12 0 good' "$figures" service show $app/find
  check "crashes make it fail" wait_for gets '12 12 12 failing' "$figures" service show $app/crash
done
is "a Python generator can yield images" "$(app=py pass=$(make_pass web) call slides | jq -cS .result.content)" \
  '[{"text":"title","type":"text"},{"data":"/w==","mimeType":"image/png","type":"image"}]'
is "whose progress has no text" "$(app=py pass=$(make_pass web) progress_of slides)" '1/0:title 2/0:null end'

start_console r
start_browser
visit "$link"
for app in py ts; do
  check "$app: the server counts each call of a tool once" wait_for gets '24 0' \
    '.tools[] | select(.name == "cart_add").total | "\(.calls) \(.failed)"' service show mcp/$app --tenant 1
  view "service?name=mcp/$app&tenant=1"
  check "the console shows the crash" shows '.entries li' 'in crash' crashed "$(agent $app | cut -d/ -f1-3)"
  check "the 404" shows '.entries li' '404 in find' 'not found'
  check "and the denial" shows '.entries li' '403 in private' denied
done
stop_browser
check "a crash in Python remains a tool error" \
  gets tool_error '[.service.total.failures[].reason] | join(" ")' service show py/crash

# This agent would answer any message, and its pass would even allow it to offer the server.
pass_file plain --offer '**'
start plain "$sluice" answer py/pages --file plain.agent
wait_for logged plain answering
is "a replica of the function without the MCP server gets no tool calls" \
  "$(app=py pass=$(make_pass web) answers pages)" ab
finish
