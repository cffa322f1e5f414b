#!/usr/bin/env bash
# An ordinary user works with `sluice dev`: requests in five ways, the other commands, changes that outlast a restart,
# and other users and hosts.
# shellcheck disable=SC2317,SC2016  # functions are called by name; inner shells
here=$(cd "$(dirname "$0")" && pwd)
sdk=$("$here/../../../scripts/npm-modules" --sdk) || exit 1
# shellcheck source=tests/e2e/dev/user.sh
. "$here/user.sh"
unset http_proxy HTTP_PROXY all_proxy ALL_PROXY

cp "$(program libsluice-agent.so.0)" "$here/requests.sh" "$prefix/lib"
cp -rL "$source_root/include/sdk/python/sluice" "$prefix/lib"
cp -rL "$sdk" "$prefix/lib/node_modules"
cc -I "$source_root/include" "$here/ask.c" "$prefix/lib/libsluice-agent.so.0" -Wl,-rpath,"$prefix/lib" \
  -o "$prefix/lib/ask-c"
chmod -R a+rX "$prefix"
is "C, Python, TypeScript, curl and MCP get their replies" \
  "$("${as_user[@]}" "PATH=/usr/bin:$PATH" "PYTHONPATH=$prefix/lib" "LD_LIBRARY_PATH=$prefix/lib" \
    "$prefix/bin/sluice" dev -- bash "$prefix/lib/requests.sh" "$prefix/lib" 2>&1 | xargs)" \
  'C Python TypeScript curl MCP'

# ---- Until Ctrl-C, with a second shell.

start dev "${as_user[@]}" sluice dev
"${as_user[@]}" sluice dev --env --timeout 60 >"$work/variables"
# shellcheck disable=SC1091  # just written
. "$work/variables"
shell=("${as_user[@]}" "SLUICE_CONFIG=$SLUICE_CONFIG" "SLUICE_PASS=$SLUICE_PASS" "SLUICE_ROUTERS=$SLUICE_ROUTERS")
s() { "${shell[@]}" sluice "$@"; }
says() { { "${@:2}" 2>&1 || true; } | tee /dev/stderr | grep -E -- "$1"; }
folder=$home/.local/state/sluice/dev
is "the folder is the usual one, and private" "$(stat -c '%n %a' "${SLUICE_CONFIG%/*}")" "$folder 700"
is "the gateway has the usual address" "$SLUICE_URL" http://127.0.0.1:7680
check "it takes at most 200 MB" jq -en "$(memory_mb) <= 200"
wait_for logged dev curl
is "the commands that it prints work" \
  "$("${as_user[@]}" sh -ec "$(sed -n 's/^  //p' "$work/dev.log")" 2>/dev/null)" hellohello
check "no log has the pass or the console's secret" \
  not grep -F -e "${SLUICE_PASS##*.}" -e "${SLUICE_CONSOLE##*=}" "$work/dev.log" "$folder"/*.log
check "no log has a warning about the router" \
  not mentions 'level=(warning|error)' grep -hvE 'link_connect_failed|few_descriptors|_stalled' "$folder"/*.log
is "the console shows the router" \
  "$(curl -fsS -H "Authorization: Bearer ${SLUICE_CONSOLE##*=}" "${SLUICE_CONSOLE%%#*}api/status" |
    query .answer.router_name)" dev

suits() {
  s "$@" 2>&1 | tee "$work/said" && ! grep -iE 'systemctl|sudo|huge pages|host interface|sl-local' "$work/said"
}
while read -ra words; do
  check "sluice ${words[*]} works, and names nothing that this router lacks" suits "${words[@]}"
done <<'LIST'
status
doctor
port list
port show local
neighbor list
adjacency list
route count
stats
drops
agent list
capability show dev/echo
tenant list
pass list
pass show
pass create my/own/service --tenant dev --offer work
store verify
config check
config history
gateway show
gateway set limits.agents=50
ping @dev/echo --count 2 --interval 0.01
send @dev/echo --count 2
backup backup.sluice
LIST
is "SLUICE_CONFIG alone is enough to ask" \
  "$("${as_user[@]}" "SLUICE_CONFIG=$SLUICE_CONFIG" sluice ask @dev/echo --data hi)" hi
check "a report has the router's logs" says 'event=link_ready' s report -
check "the dataplane is not replaced" says "restart 'sluice dev'" s dataplane replace
check "setup leaves this router alone" says 'unset the variable' s setup --local

start trace "${shell[@]}" sluice trace --count 1 --timeout 60
is_traced() { s ask @dev/echo --data traced && logged trace '^classify'; }
check "a message is traced" wait_for is_traced
stop trace

start victim "${shell[@]}" sluice answer work --data victim
start survivor "${shell[@]}" sluice answer work --data survivor
has_members() { [ "$(s --json agent resolve work | query '.members | length')" = "$1" ]; }
wait_for has_members 2
kill9 victim
is_noticed() { s send @work --count 4 --wait-notices 0 && says ' 1 usable' s capability members work; }
check "the router notices a killed program at its next message" before_expiry is_noticed

commit() { s config add "$@" && s config commit; }
rule=(rules.no-secrets tenant=1 literal=secret action=drop)
check "a content rule makes payloads readable" says 'authenticated but not encrypted' commit "${rule[@]}"
check "status says so too" says 'authenticated but not encrypted' s status
check "and refuses a request" wait_for says 'refused by a rule' s ask @dev/echo --data secret
check "a port is added" commit ports.more device=local_more addresses=169.254.3.1/24 descriptors=256
is "and carries requests" \
  "$("${shell[@]}" "SLUICE_ROUTERS=${SLUICE_ROUTERS%/*}/more" sluice ask @dev/echo --data hi)" hi
check "a card is refused" says 'router.kernel is false' commit ports.card device=net_tap0
s config discard >/dev/null

stop dev INT
is "Ctrl-C ends it" "$exit_status" 0
check "commands then say how to start it" says "'sluice dev'" s status
mv "$folder" "$home/moved"
check "and do not turn to another router if its folder is gone" says 'SLUICE_CONFIG' s status
mv "$home/moved" "$folder"
start dev "${as_user[@]}" sluice dev
check "after a new start the old variables reach the agent that ran on" wait_for says survivor s ask @work --data hi
check "the rule has stayed" wait_for says 'refused by a rule' s ask @dev/echo --data secret
check "and so has the gateway's limit" says '^limits.agents +50 ' s gateway show
status_for() { curl -s -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $SLUICE_PASS" -d hi "$@"; }
s dev --env >/dev/null
is "on loopback another host name is refused" "$(status_for -H 'Host: sluice' "$SLUICE_URL/any/dev/echo")" 421
for origin in http://localhost:5173 http://localhost http://127.0.0.1:3000 'http://[::1]:3000'; do
  is "a page at $origin may call" "$(status_for -H "Origin: $origin" "$SLUICE_URL/any/dev/echo")" 200
done
for origin in http://localhost.example:5173 http://localhost:1.example http://127.0.0.11 null; do
  is "a page at $origin may not" "$(status_for -H "Origin: $origin" "$SLUICE_URL/any/dev/echo")" 403
done
named=$(s dev --env --name shop --json | query .SLUICE_PASS)
"${shell[@]}" "SLUICE_PASS=$named" sluice ask @dev/echo --data hi >/dev/null
check "--name names a caller" wait_for says dev/dev/shop s service show dev/echo
acting=$(s dev --env --act-for shop --json | query .SLUICE_PASS)
is "--act-for lets a pass name users" \
  "$("${shell[@]}" "SLUICE_PASS=$acting" sluice ask @dev/echo --data hi --for-user dev/dev/shop/ann)" hi
stop survivor
stop dev

# ---- For others.

host other
veth - here other there
configure_link - here 10.9.0.1/24
configure_link other there 10.9.0.2/24
install -d -o nobody /run/shared
start dev "${as_user[@]}" sluice dev --listen 0.0.0.0:8080 --share /run/shared
is "the variables name loopback" "$(s dev --env --json --timeout 60 | query .SLUICE_URL)" http://127.0.0.1:8080
curl() { in_host other "$(type -P curl)" "$@"; }
is "another host gets a reply, under any name" "$(status_for -H 'Host: sluice' http://10.9.0.1:8080/any/dev/echo)" 200
is "not from a foreign page" "$(status_for -H 'Origin: http://a.example' http://10.9.0.1:8080/any/dev/echo)" 403
is "and not without the pass" "$(SLUICE_PASS='' status_for http://10.9.0.1:8080/any/dev/echo)" 401
check "the command warns of plain HTTP" logged dev '^warning: .*plain HTTP'
check "and so does doctor" says 'WARN  gateway: accepts plain HTTP' s doctor
is "another user asks through the shared folder" "$(setpriv --reuid 4711 --regid 4711 --clear-groups env -i \
  "$prefix/bin/sluice" ask @dev/echo --data hi --file /run/shared/dev.agent)" hi
check "which only one router can have" says 'another router shares' s dev --share /run/shared -- true
stop dev
is "at the end it has no pass and no socket" "$(ls /run/shared)" dev.lock
finish
