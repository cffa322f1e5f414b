#!/usr/bin/env bash
# `sluice dev --mcp` offers the servers of a list although some fail, and follows the file. `sluice-bridge --list` shows
# them, and those of a bridge that comes through the gateway, as from another host.
# shellcheck source=tests/e2e/gateway/bridges.sh disable=SC2317,SC2016  # called by name; the bridge expands
. "$(dirname "$0")/bridges.sh"
export EXAMPLE=$source_root/config/deploy/agents/example-mcp-server
mkdir -p "$work/project/.vscode" "$work/project/inner"
cd "$work/project"
list=.vscode/mcp.json
# save ENTRY...: as an editor does, beside the server "steady", which notes each of its starts.
save() {
  printf '%s\n' '{"servers": { // mine' \
    '"Steady": {"command": "sh", "args": ["-c", "echo $WORD >>starts; exec ${EXAMPLE}"], "cwd": "inner",' \
    '           "envFile": "${workspaceFolder}/.env"},' "${@/%/,}" '}}' >next
  mv next $list
}
echo WORD=one >.env

echo '{"servers": {' >$list
check "a list that is not JSON ends sluice dev, with its place" \
  grep 'mcp.json:2:1: .* ends too early' <("$sluice" dev --mcp $list -- true 2>&1 || true)

save
soon='for _ in {1..60}; do sluice-bridge --list | grep serving, && break; sleep 1; done'
is "around a command, a server is offered, also without the C library" \
  "$(SLUICE_AGENT_LIBRARY=/none "$sluice" dev --mcp $list -- bash -c "$soon" 2>&1 | grep -c '^steady: serving')" 1

ends='"ends": {"command": "sh", "args": ["-c", "echo no $KEY >&2; exit 3"], "env": {"KEY": "hunter2-hunter2"}}'
save "$ends" '"wrong": {"command": "${UNSET}"}' '"off": {"command": "x", "disabled": true}' \
  '"few": {"command": "${EXAMPLE}", "disabledTools": ["shout", "typo"]}'
ln -s "$work/dev.run" /run/r
start dev "$sluice" dev --dir "$work" --listen 8080 --mcp $list
eval "$("$sluice" dev --dir "$work" --env --timeout 60)"

call() { # SERVER
  curl -fsS -m 60 -H "Authorization: Bearer $SLUICE_PASS" "$SLUICE_URL/mcp" -d '{"jsonrpc": "2.0", "id": 1,
    "method": "tools/call", "params": {"name": "'"$1"'__shout", "arguments": {"text": "hi"}}}' | grep HI
}
# lists SERVER JQ-CONDITION
lists() { "${bridge[@]}" --list --json | tee "$work/listed" | jq -e ".servers[] | select(.name == \"$1\") | $2"; }
starts() { [ "$(uniq inner/starts | xargs)" = "$1" ]; }
grep_list() { "${bridge[@]}" --list | tee "$work/listed" | grep -- "$1"; }

check "a server answers, although others fail" wait_for call steady
check "the status names no UDP port" grep 'messages only on local ports' <("$sluice" status)
check "it has its folder and its variables" starts one
check "sluice dev names the others" wait_for logged dev 'warning: mcp/wrong .*mcp.json:5: .*UNSET is not set'
check "a hidden tool is listed as left out" wait_for lists few '.tools == [] and .left_out[0].tool == "shout"'
check "so is a mistyped one" wait_for lists few 'any(.left_out[]; .tool == "typo")'
check "the first cannot be called" not call few
check "a server that ends is listed with its error" wait_for lists ends '.state == "down" and .last_error.text != ""'
has_all() {
  lists steady '.tools == ["steady__shout"]' &&
    [ "$(jq -r '.servers[] | select(.name != "ends") | .state' "$work/listed" | xargs)" = "$1" ]
}
check "the others have their states and tools" wait_for has_all 'serving disabled serving invalid'
check "the log has what the server has said" wait_for logged bridge 'no \*\*\*'
check "but nothing has its password" not grep hunter2 "$work"/{bridge.log,dev.log,listed}
check "the reports are no capability for clients" \
  not mentions _bridges curl -fsS -H "Authorization: Bearer $SLUICE_PASS" "$SLUICE_URL/capabilities"

start far env SLUICE_ROUTERS=ws://127.0.0.1:8080 "${bridge[@]}" --mcp steady=http://127.0.0.1:9/mcp
check "a replica that is down on another bridge is listed" \
  wait_for lists steady '[.state, .serving, .replicas] == ["degraded", 1, 2] and .last_error != null'
check "also as text" wait_for grep_list '^steady: degraded, 1 of 2 replicas, 1 tool'
stop far

pass_file single --offer 'mcp/*' --instances 1
start single "${bridge[@]}" "$work/single.agent" --mcp single --tools shout,typo -- \
  sh -c '[ ! -e single.off ] && echo $$ >single.pid && exec "$EXAMPLE"'
check "a bridge reports without a second instance of its pass" wait_for lists single '.left_out[0].tool == "typo"'
touch single.off
kill "$(<single.pid)"
check "also while its server is down" wait_for lists single '.bridges[0].state == "down"'
rm single.off
check "and the server gets the instance back" wait_for call single
stop single

before=$(wc -l <inner/starts)
save '"ends": {"command": "${EXAMPLE}"}' '"new": {"command": "${EXAMPLE}"}' '"mute": {"command": "sleep 1000"}' \
  '"void": {"command": "sh", "args": ["-c", "sed -u s/tools/none/ | ${EXAMPLE} | sed -u s/tools/none/"]}'
check "a new server is offered, beside one that never answers" wait_for call new
check "and so is a corrected one" wait_for call ends
check "sluice dev tells of the change" wait_for logged dev 'sluice-bridge: serving mcp/new'
check "a server that has nothing is listed as empty" wait_for lists void '.state == "empty"'
check "and sluice dev says so" wait_for logged dev 'mcp/void is empty'
check "a removed one goes" wait_for refused 'has no agent' ask agent resolve mcp/few
cp $list good
echo '{"servers": ' >$list
check "an invalid file is reported" wait_for grep_list 'keeps its earlier list: .*mcp.json:2:1'
check "also by sluice dev" wait_for logged dev 'the servers stay as they are'
check "which leaves out what servers print" not logged dev 'mcp/ends: '
check "and the servers stay" call new
is "the unchanged one was never started again" "$(wc -l <inner/starts)" "$before"
mv good $list
echo WORD=two >.env
check "until its variables change" wait_for starts 'one two'
check "and then it answers" wait_for call steady

stop dev
check "no server outlives sluice dev" wait_for not pgrep -f 'example-mcp-server|sleep 1000'
finish
