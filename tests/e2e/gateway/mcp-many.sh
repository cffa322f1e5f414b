#!/usr/bin/env bash
# One of 100 MCP servers hangs, and the tools of the others are listed; prints how long that takes. Lists and calls keep
# to what the pass allows.
# shellcheck source=tests/e2e/gateway/bridges.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/bridges.sh"
start_dev 8443 tls
pass_file servers --offer 'mcp/*' --offer shout
start servers /usr/bin/python3 -B "$source_root/tests/e2e/gateway/mcp_servers.py" "$work/servers.agent"
pass=$(make_pass client)

fetch() { curl -sS -m 60 -H "Authorization: Bearer $pass" "${url_of[g]}$1" "${@:2}"; }
# request PATH METHOD PARAMS [OPTION OF curl...]
request() { fetch "$1" -d "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"$2\", \"params\": $3}" "${@:4}"; }
tool() { request /mcp tools/call "{\"name\": \"$1\", \"arguments\": ${2:-null}}" | jq -r '.result.content[0].text'; }
tools() { request "$1" tools/list {} | jq -r '[.result.tools[].name | sub("__.*"; "")] | join(" ")'; }
all_are_there() { [ "$(ask capability list --json | grep -oE '"(mcp/s[0-9]+|shout)"' | sort -u | wc -l)" = 101 ]; }
others_are_listed() {
  request /mcp tools/list {} -o "$work/list" -w '%{time_total}' >"$work/seconds"
  jq -e '[.result.tools[].name | select(contains("__"))] | length == 99 and . == sort' "$work/list"
}

wait_for all_are_there
check "the tools of the other 99 servers are listed" wait_for others_are_listed
note "after $(cat "$work/seconds") s"
check "without a long wait" jq -e '. < 10' "$work/seconds"
# The log takes 20 such lines a minute, and other servers may have been late at first.
is_in_log() { logged g 'event=left_out address="@mcp/s50"' || { tools /mcp && false; }; }
# lint: allow limit: longer than that minute
check "the log names the server that hangs" wait_for 80 is_in_log
name=s7__who_am_i__$(printf 's7__who am i?' | sha256sum | cut -c 1-8)
check "a name is made to fit" grep -q "\"$name\"" "$work/list"
tool_answers() { [ "$(tool "$name")" = 'mcp/s7 who am i?' ]; }
check "and its server gets its own" wait_for tool_answers
is "the tool ask reaches a plain capability" "$(tool ask '{"to": "shout", "text": "hello"}')" HELLO
is "find_capabilities finds it" "$(tool find_capabilities '{"match": "*"}' | jq -c .capabilities)" \
  '[{"name":"shout","members":1}]'
check "a call that nobody takes has not run" grep -q 'has not run' <<<"$(tool nobody__tool)"
is "all names are listed, over several pages of the router" \
  "$(fetch '/capabilities?match=mcp/*&after=mcp/s1' | jq -c '[(.capabilities | length, .[0].name), .next]')" \
  '[98,"mcp/s10",null]'
lists() { [ "$(tools "$1")" = "$2" ]; }
check "servers can be chosen" wait_for lists '/mcp?servers=s2,s1,nobody' 's1 s2'

pass=$(make_pass guest --call mcp/s3)
check "a pass lists only the tools that it may call" wait_for lists /mcp 'ask find_capabilities s3'
is "and only such capabilities" "$(fetch /capabilities | jq -r '.capabilities[].name')" mcp/s3
is "it is refused at another server" "$(request /mcp/s4 tools/list {} -o /dev/null -w '%{http_code}')" 403
check "also by a tool's name" grep -q 'has not run' <<<"$(tool s4__tool)"
check "and by the tool ask" grep -q 'has not run' <<<"$(tool ask '{"to": "shout", "text": "hello"}')"
is "each refusal is counted" "$(refusals g denied)" 3
finish
