#!/usr/bin/env bash
# A rolling deployment on two routers adds one tool and removes another, while both official MCP clients call through
# both gateways. No call may fail while a replica has its tool. Each version has a Python and a TypeScript replica.
# shellcheck disable=SC2317  # functions are called by name
here=$(cd "$(dirname "$0")" && pwd)
modules=$("$here/../../../scripts/npm-modules" "$here/../../support/npm") || exit 1
sdk=$("$here/../../../scripts/npm-modules" --sdk) || exit 1
# shellcheck source=tests/e2e/cluster/site.sh
. "$here/site.sh"

site_seal=${SEAL:-required}
start_site 2
start_site_gateway 1
start_site_gateway 2
cd "$work"
mkdir node_modules
ln -s "$sdk/sluice-agent" "$modules/@modelcontextprotocol" node_modules
cp "$here/tool_callers.mjs" .
cat >shop.py <<'END'
import os, sluice
app = sluice.App()
def returning(text):
    return lambda: text
for name in os.environ["TOOLS"].split():
    app.serve(f"shop/{name}", tool=True)(returning(name))
END
cat >shop.mjs <<'END'
import {App} from 'sluice-agent';
const app = new App();
for (const name of process.env.TOOLS.split(' ')) app.serve(`shop/${name}`, {tool: true}, () => name);
await app.run(process.argv[2], {openTimeoutMs: 60_000});
END
pass=$(ask_of r1 pass create e2e/test/host --tenant 1 --call mcp/shop)

# deploy NAME ROUTER TOOLS: a replica at a gateway uses TypeScript.
deploy() {
  local command=(/usr/bin/python3 -m sluice run shop:app --file) n
  [[ $2 != g* ]] || command=(node shop.mjs)
  site_file "$1" "$2"
  start "$1" env TOOLS="$3" "${command[@]}" "$1.agent"
  for n in 1 2; do wait_for knows_replica "r$n" "$1"; done
}
knows_replica() { [[ $(ask_of "$1" agent resolve mcp/shop) = *"/$2/"* ]]; }
rpc() {
  curl -sS -m 60 -H "Authorization: Bearer $pass" --json '{"jsonrpc":"2.0","id":1,'"$2}" "${url_of[g2]}$1"
}
listed() { rpc "$1" '"method":"tools/list"' | query '[.result.tools[].name] | sort | join(" ")'; }
rounds() { grep -c ": $1\$" callers.log || true; }
has_rounds() { ! alive callers || [ "$(rounds "$1")" -ge "$2" ]; }
# calls_succeed TOOLS: the clients call these tools from now on, and this waits for ten rounds.
calls_succeed() {
  echo "$1" >tools.new && mv tools.new tools
  wait_for has_rounds "$1" $(($(rounds "$1") + 10)) && alive callers
}

deploy old1 1 'kept removed'
deploy old2 g2 'kept removed'
echo kept >tools
start callers env PASS="$pass" node tool_callers.mjs "${url_of[g1]}" "${url_of[g2]}"
check "the old version answers" calls_succeed 'kept removed'
deploy new1 g1 'kept added'
check "the added tool works with its first replica" calls_succeed 'kept removed added'
is "the server lists the tools of all replicas" "$(listed /mcp/shop)" 'added kept removed'
is "and so does /mcp" "$(listed '/mcp?servers=shop')" 'shop__added shop__kept shop__removed'
stop old2
check "the removed tool works with its last replica" calls_succeed 'kept removed added'
deploy new2 2 'kept added'
check "all tools work with a second new replica" calls_succeed 'kept removed added'
check "the clients stop calling the removed tool" calls_succeed 'kept added'
stop old1
check "the new version answers" calls_succeed 'kept added'
note "$(tail -n 1 callers.log)"
is "the removed tool is unknown" \
  "$(rpc /mcp/shop '"method":"tools/call","params":{"name":"removed"}' | query .error.code)" -32602
check "and leaves the list" wait_for prints 'added kept' listed /mcp/shop
stop callers
finish
