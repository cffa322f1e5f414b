#!/usr/bin/env bash
# What protects the router from its console, and the console from others: every call of the API at the read-only
# socket, and requests without the secret or from other sites. The console runs as its unit does: installed, as its own
# user, with a file for the secret.
# shellcheck source=tests/e2e/router.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../router.sh"
needs root
# shellcheck source=tests/e2e/console/browser.sh
. "$(dirname "$0")/browser.sh"

{ grep -v '^sluice-console:' /etc/passwd; echo 'sluice-console:x:64999:64999::/:/usr/sbin/nologin'; } >/run/passwd
mount --bind /run/passwd /etc/passwd
mkdir -p /run/prefix/bin /run/prefix/share/sluice
touch /run/prefix/bin/sluice
mount --bind "$sluice" /run/prefix/bin/sluice
cp -r "$source_root/controlplane/cli/console/pages" /run/prefix/share/sluice/console
chmod -R a+rX /run/passwd /run/prefix/share
install -d -o sluice-console /run/secrets
console_program=(setpriv --reuid 64999 --regid 64999 --clear-groups /run/prefix/bin/sluice)
as_console() { "${console_program[@]}" "$@"; }
reading=(--socket /run/r/api-read.sock)

write_router r <<<"$two_ports"
start_router r 1 2
check "the console's user cannot open the API's socket" refused 'no permission' \
  as_console --socket /run/r/api.sock status
check "but the read-only one" as_console "${reading[@]}" status

# ---- Every call that the schema has, with an empty request. Status 7 is PERMISSION_DENIED.
printf '\0\0\0\0\0' >"$work/empty"
answered() {
  local call
  awk '/^service / {service = $2} /^ +rpc / {sub(/\(.*/, "", $2); print service "/" $2}' \
    "$source_root"/controlplane/api/proto/*.proto | LC_ALL=C sort | while read -r call; do
    curl --silent --max-time 60 --http2-prior-knowledge --unix-socket /run/r/api-read.sock --output /dev/null \
      --dump-header "$work/headers" --header 'content-type: application/grpc' --header 'te: trailers' \
      --data-binary "@$work/empty" "http://localhost/sluice.api.$call" || true
    grep -q '^grpc-status: 7' "$work/headers" || echo "$call"
    rm -f "$work/headers"
  done | xargs
}
is "the read-only socket refuses all calls but these" "$(answered)" "$(echo Agents/{List,Show} Calls/{List,Show} \
  Capabilities/{Explain,List,Show} Cluster/{Check,ListNodes} Configuration/{History,State} DeadLetters/List \
  Forwarding/{ListLimits,ListPeers,ListPorts,ListTenants,LookupRoute} Jobs/View Passes/List \
  Router/{Drops,ListTraces,Stats,Status} Rules/List)"
check "a command is told why" refused 'this socket is read-only' \
  "$sluice" "${reading[@]}" agent add "$(agent eve)" 10.77.1.9:1 --tenant 1
check "it starts no trace" refused 'read-only' "$sluice" "${reading[@]}" trace --timeout 1
is "nothing has changed" "$(get .registry.agents status)" 0

# ---- It shows no payloads and no keys.
listen_as h2 bob 10.77.2.1
send_as h1 alice 10.77.1.1 bob --trace --text confidential
wait_for gets 1 '.messages | length' trace --recent
path=(--json trace --source "$(agent alice)" --sequence "$(get '.messages[0].sequence' trace --recent)")
payload=$(printf confidential | od -An -tx1 | tr -d ' \n')
check "an administrator sees the payload of a traced message" grep -q "$payload" <(ask "${path[@]}")
is "the console's user only its path" \
  "$(as_console "${reading[@]}" "${path[@]}" |
    jq -c --arg payload "$payload" '[.hops[].verdict, (tojson | contains($payload))]')" \
  '["forward",false]'
ask config set tenants.two.token-key 0123456789abcdef0123456789abcdef >"$work/out"
ask config commit >"$work/out"
echo 'misspelt-key: 0123456789abcdef' >>"$work/r.yaml"
changes() {
  "$sluice" "${reading[@]}" --json config history "$@" | jq -r '.changes[] | "\(.key) \(.before) \(.after)"'
}
is "the history needs no access to its files" \
  "$(as_console "${reading[@]}" --json config history | jq '.revisions | length')" 2
is "it hides a key, also from root" "$(changes 2 --changes)" 'tenants.two.token-key *** ***'
is "also under a wrong name" "$(changes 2)" 'misspelt-key "***" -'

# ---- Lists in pages.
for i in {1..30}; do echo "$(agent "Many$i") 1 10.77.1.9:$i"; done | ask agent add --from - >"$work/out"
page() { get '.agents[].id' agent list --search many1 "$@"; }
is "a search in pages gives the whole list" \
  "$(page --limit 4; page --limit 9 --after "$(page --limit 4 | tail -n 1)")" \
  "$(get '.agents[] | select(.name | contains("Many1")) | .id' agent list)"

# ---- The web server.
start_console r --port 0 --secret-file /run/secrets/secret --url https://sluice.example.com
is "a lasting secret stays out of the log" "$link" https://sluice.example.com/
is "only its owner can read it" "$(stat -c %a /run/secrets/secret)" 600
secret=$(cat /run/secrets/secret)
is "--link prints the link" "$("$sluice" console --link --secret-file /run/secrets/secret)" \
  "http://127.0.0.1:9465/#secret=$secret"
at=$(in_host desk ss -Hltn | awk '{print $4}')
is "the console listens only on loopback" "${at%:*}" 127.0.0.1
code() { in_host desk curl --silent --noproxy '*' --path-as-is --output "$work/body" --dump-header "$work/headers" \
  --write-out '%{http_code}' "${@:2}" "http://$at$1"; }
with=(--header "Authorization: Bearer $secret")
is "it answers with the secret" "$(code '/api/agent/list?limit=1&search=many%33%30' "${with[@]}")" 200
is "what the command prints" "$(jq -r '.answer.agents[].name' "$work/body")" "$(agent Many30)"
is "not without it" "$(code /api/status) $(code /api/rates) $(code /api/status --header 'Authorization: Bearer x')" \
  '401 401 401'
is "not under another name" "$(code /api/status "${with[@]}" --header 'Host: other.example')" 403
is "not for another site" "$(code /api/status "${with[@]}" --header 'Origin: http://other.example')" 403
is "but through its proxy" "$(code /api/status "${with[@]}" --header 'Host: sluice.example.com')" 200
is "it bears the cookies of other programs" "$(code / --header "Cookie: other=$(printf '%040000d' 0)")" 200
is "it takes no other method" "$(code /api/status "${with[@]}" --data x) $(code /x --request PUT)" '405 405'
is "it serves no other file" "$(code /../../../bin/sluice) $(code /%2e%2e/console/app.js%00)" '404 404'
is "it finds its pages below its prefix" "$(code /)" 200
check "they have a content security policy" grep -q "^Content-Security-Policy: default-src 'self';" "$work/headers"
check "a second console says that the port is taken" refused 'choose another --port' \
  in_host desk "$sluice" --socket /run/r/api.sock console --port "${at#*:}"
stop r-cp
check "the control plane removes the socket when it ends" test ! -e /run/r/api-read.sock
finish
