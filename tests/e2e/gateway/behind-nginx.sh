#!/usr/bin/env bash
# Two gateways behind nginx, with the configuration of config/manual/gateway/http.md: HTTP, events and the WebSocket.
# Then the gateways, and two bridges each for MCP and A2A, are restarted in turn under load.
# shellcheck disable=SC2317  # functions are called by name
modules=$("$(dirname "$0")/../../../scripts/npm-modules" "$(dirname "$0")/../../support/npm") || exit 1
sdk=$("$(dirname "$0")/../../../scripts/npm-modules" --sdk) || exit 1
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$(dirname "$0")/bridges.sh"
needs root
mkdir "$work/node_modules"
ln -s "$modules"/* "$sdk/sluice-agent" "$work/node_modules"
server=$(script_with_modules "$modules" ../../interop/a2a/server.mjs)
for name in a b; do start "server-$name" "${node[@]}" "$server" "$name"; done

url=https://127.0.0.1
make_certificate
start_gateway_router
start_gateway g 8080 plain 'behind-proxy: true' "url: $url"
start_gateway h 8081 plain 'behind-proxy: true' "url: $url"
{
  echo "daemon off; master_process off; pid nginx.pid; error_log stderr; events {} http { access_log off;"
  for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path $work/nginx-$kind;"; done
  # shellcheck disable=SC2016  # the marks of a block
  sed -n '/^```nginx$/,/^```$/{/^```/!p}' "$source_root/config/manual/gateway/http.md" |
    sed "s|10.0.0.1:7680|127.0.0.1:8080|; s|10.0.0.2:7680|127.0.0.1:8081|
      s|/etc/ssl/agents/fullchain.pem|gateway.crt|; s|/etc/ssl/agents/key.pem|gateway.key|"
  # What nginx does by itself: HTTP/1.0, and no upgrade.
  echo 'server { listen 127.0.0.1:8000; location / { proxy_pass http://127.0.0.1:8080; } } }'
} >"$work/nginx.conf"
start nginx /usr/sbin/nginx -e stderr -p "$work" -c "$work/nginx.conf"
wait_for curl -fsS "$url/healthz"

PASS=$(make_pass client)
export PASS
pass_file tools --offer '**'
# Calls wait for a restarting bridge, so the other calls must not starve it on a busy machine.
bridge=("${with_priority[@]}" "${bridge[@]}")
start_bridge() {
  local server=server-${1#*-}
  wait_for logged "$server" '^http'
  case $1 in
    a2a-*) start "$1" "${bridge[@]}" "$work/tools.agent" --serve "poet=$(grep '^http' "$work/$server.log")" ;;
    mcp-*) start "$1" "${bridge[@]}" "$work/tools.agent" --mcp demo -- \
      "${node[@]}" "$modules/@modelcontextprotocol/server-everything/dist/index.js" stdio ;;
  esac
}
has_members() { gets "$2" '.members | length' agent resolve "$1"; }
has_all_bridges() { has_members poet 2 && has_members mcp/demo 2; }
for name in {mcp,a2a}-{a,b}; do start_bridge "$name"; done
agent=("${node[@]}" "$(script_with_modules "$modules" proxied_agent.mjs)")
agent_pass=$(make_pass web --offer 'web/*')
start agent env PASS="$agent_pass" "${agent[@]}" "wss://127.0.0.1"
wait_for logged agent '^serving'

post() { curl -fsSN -m 60 -H "Authorization: Bearer $PASS" "$@"; }
head -c 3000000 /dev/urandom >"$work/long"
post --data-binary "@$work/long" -o "$work/echoed" "$url/any/web/echo"
check "a long message reaches an agent at the WebSocket, and comes back" cmp "$work/long" "$work/echoed"
start events post -H 'Accept: text/event-stream' -d 'first part' "$url/any/web/hold"
check "an event arrives while its stream is open" wait_for logged events '^data: first part'
post -d x "$url/any/web/release" >/dev/null
collect events
check "and a failure is its last one" logged events '^data: .*"detail":"released"'
for front in "$url" http://127.0.0.1:8000; do
  : >"$work/cut.log"
  start cut post -d 'first part' "$front/any/web/hold"
  wait_for logged cut 'first part'
  post -d x "$url/any/web/release" >/dev/null
  collect cut
  is "curl notices a reply that breaks off, at $front" "$exit_status" 18
done
says_no_upgrade() { { "$@" || true; } 2>&1 | grep 'status 400: .*has no upgrade; a proxy must'; }
check "without the upgrade, Node.js names the cause" wait_for says_no_upgrade "${agent[@]}" ws://127.0.0.1:8000
check "and so does Python" wait_for says_no_upgrade /usr/bin/python3 -B -c 'import os, sluice.sync
sluice.sync.Agent(routers="ws://127.0.0.1:8000", pass_=os.environ["PASS"], open_timeout_ms=500).__enter__()'

# ---- Restarts.
wait_for has_all_bridges
start load "${node[@]}" "$(script_with_modules "$modules" proxied_load.mjs)" "$url"
rounds() { grep -c '^round' "$work/load.log" || true; }
has_rounds() { [ "$(rounds)" -ge "$1" ] || ! alive load; }
goes_on() { wait_for has_rounds $(($(rounds) + 3)); }
for name in {mcp,a2a}-a {mcp,a2a}-b; do
  goes_on
  stop "$name"
  is "bridge $name ends in order" "$exit_status" 0
  start_bridge "$name"
  wait_for has_all_bridges
done
for name in g h; do
  goes_on
  stop $name
  is "gateway $name ends in order" "$exit_status" 0
  run_gateway $name
done
goes_on
stop load
note "$(tail -n 1 "$work/load.log")"
is "no call has failed meanwhile" "$exit_status" 0
check "no sanitizer has reported anything" not grep -aE 'Sanitizer|runtime error' "$work"/{g,h}.log
finish
