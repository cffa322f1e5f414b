#!/usr/bin/env bash
# What works between an MCP client and a server directly works through gateway and bridge: the official clients, old and
# new, make the same calls both ways to real servers from npm. mcp-direct-all.sh has more servers.
here=$(dirname "$0")
modules=$("$here/../../../scripts/npm-modules" "$here/../../support/npm") || exit 1
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$here/bridges.sh"
start_dev 8080 plain
pass_file tools --offer 'mcp/*'
PASS=$(make_pass client)
export PASS HOME=$work FILES=$work/files MEMORY_FILE_PATH=$work/memory.jsonl
mkdir "$FILES"
comparison=$(script_with_modules "$modules" mcp_direct.mjs)
cp "$source_root/tests/e2e/gateway/mcp_direct_calls.mjs" "$work/"

# compare NAME SCRIPT [ARGUMENT]...
compare() {
  local name=$1
  shift
  start "$name" "${bridge[@]}" "$work/tools.agent" --mcp "$name" -- "${node[@]}" "$@"
  wait_for gets 1 '.members | length' agent resolve "mcp/$name"
  check "$name gives the same answers" "${node[@]}" "$comparison" "${url_of[g]}" "$name" "${node[@]}" "$@"
  note "$(tail -n 1 "$work/.check")"
  stop "$name"
}
compare everything "$modules/@modelcontextprotocol/server-everything/dist/index.js" stdio
compare filesystem "$modules/@modelcontextprotocol/server-filesystem/dist/index.js" "$FILES"
compare memory "$modules/@modelcontextprotocol/server-memory/dist/index.js"
if [ -n "${more_servers:-}" ]; then
  compare thinking "$more_servers/@modelcontextprotocol/server-sequential-thinking/dist/index.js"
  compare clock "$more_servers/@modelcontextprotocol/server-basic-vanillajs/dist/index.js" --stdio
  compare budget "$more_servers/@modelcontextprotocol/server-budget-allocator/dist/index.js" --stdio
  compare github "$more_servers/@modelcontextprotocol/server-github/dist/index.js"
  compare notion "$more_servers/@notionhq/notion-mcp-server/bin/cli.mjs"
  compare playwright "$more_servers/@playwright/mcp/cli.js" --isolated
  cd "$FILES" || exit 1
  echo 'export default [{rules: {"no-unused-vars": "error"}}];' >eslint.config.mjs
  echo 'let unused;' >a.js
  compare eslint "$more_servers/@eslint/mcp/src/mcp-cli.js"
fi
finish
