#!/usr/bin/env bash
# The servers behind both bridges learn who calls through the gateway, whatever the client says, and --callers keeps the
# others out.
# shellcheck disable=SC2317  # functions are called by name
export SLUICE_SEALED=1
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$(dirname "$0")/bridges.sh"
start_dev 8443 plain
declare -A pass_of=([payroll]=$(make_pass payroll) [support]=$(make_pass support --call 'mcp/*' --call poet))
pass_file tools --offer 'mcp/*' --offer poet

# list CALLERS-OF-DESK
list() {
  jq -n --arg server "$source_root/tests/unit/dataplane/bridges/mcp_server.py" --arg callers "$1" '
    {command: "/usr/bin/python3", args: [$server, "old"]} as $one |
    {mcpServers: {desk: ($one + {callers: [$callers]}), pay: $one}}' >"$work/mcp.json"
}
list 'e2e/test/*'
start mcp "${bridge[@]}" "$work/tools.agent" --config "$work/mcp.json" --callers e2e/test/payroll
start server /usr/bin/python3 -c '
from aiohttp import web
async def seen(request):
    return web.json_response({"jsonrpc": "2.0", "id": 1, "result": dict(request.headers)})
application = web.Application()
application.router.add_post("/rpc", seen)
web.run_app(application, host="127.0.0.1", port=9000)'
start a2a "${bridge[@]}" "$work/tools.agent" --serve poet=http://127.0.0.1:9000/rpc --callers e2e/test/support
wait_for logged mcp 'ready: 2 of 2'
wait_for gets 1 '.members | length' agent resolve poet
wait_for curl -s http://127.0.0.1:9000/

# rpc SERVICE PATH METHOD [PARAMS]
rpc() {
  curl -sS -m 60 -H "Authorization: Bearer ${pass_of[$1]}" -H 'Content-Type: application/json' \
    -H 'Sluice-Caller: forged' -H 'Accept: application/json' \
    -d "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"$3\", \"params\": {${4:-}}}" "${url_of[g]}$2"
}
# told SERVICE PATH TOOL: prints the service that the MCP server is told, or else the answer.
told() {
  rpc "$1" "$2" tools/call "\"name\": \"$3\", \"_meta\": {\"sluice/caller\": {\"service\": \"forged\"}}" |
    jq -r 'if .result.lines then .result.lines[-1] | fromjson | .params._meta["sluice/caller"].service else tojson end'
}
is_refused() { told "$@" | tee /dev/stderr | grep -q 'e2e/test/support.*mcp/'; }

for service in payroll support; do
  is "an MCP server is told of $service" "$(told $service /mcp desk__tell)" e2e/test/$service
done
is "the option admits its service" "$(told payroll /mcp/pay tell)" e2e/test/payroll
check "and no other" is_refused support /mcp/pay tell
is "which does not see the tools" \
  "$(rpc support /mcp tools/list | jq -c '[.result.tools[].name | select(contains("__"))]')" \
  '["desk__end","desk__tell"]'
list e2e/test/payroll
check "a changed list of callers is followed" wait_for is_refused support /mcp/desk tell

is "an A2A server is told of its caller" \
  "$(rpc support /any/poet SendMessage | jq -r '.result | .["Sluice-Caller"][:20] + " " + .["Sluice-Tenant"]')" \
  'e2e/test/support/gw- 1'
is "another is denied" "$(rpc payroll /any/poet SendMessage | jq -r .reason)" denied
pass_of[tools]=$(make_pass tools)
is "and so is the bridge's own service" "$(rpc tools /any/poet SendMessage | jq -r .code)" 403
finish
