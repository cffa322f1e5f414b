#!/usr/bin/env bash
# The example of config/manual/gateway/oauth.md, with servers behind another router: clients sign in, users have their
# rights and their lines in the log, and the gateway outlives a new pass, a new key and an issuer that fails.
# shellcheck disable=SC2317  # functions are called by name
here=$(cd "$(dirname "$0")" && pwd)
pinned() { "$here/../../../scripts/npm-modules" "$@"; }
modules=$(pinned "$here/../../support/npm") && own=$(pinned "$here/sign_in") && sdk=$(pinned --sdk) || exit 1
# shellcheck source=tests/e2e/cluster.sh
. "$here/../cluster.sh"
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$here/bridges.sh"
node -e "URL.parse('')" 2>/dev/null || cannot_run "needs Node.js 20.18 or later for its identity provider"
cd "$work"
mkdir node_modules
ln -s "$modules/@modelcontextprotocol" "$own/oidc-provider" "$sdk/sluice-agent" node_modules
cp "$here/sign_in.mjs" .
export MCP_REMOTE=$own/mcp-remote/dist/proxy.js BRIEF_S=4
url=http://127.0.0.1:7680
people=("${node[@]}" sign_in.mjs "$url")
servers=(/usr/bin/python3 -B "$here/sign_in_servers.py")

# block KIND: the first block of this kind in the manual.
block() { sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`\`\`\$/q;/^\`\`\`/!p}" "$source_root/config/manual/gateway/oauth.md"; }
reloads() { grep -c 'event=reload' g.log || true; }
has_reloaded() { [ "$(reloads)" -gt "$1" ]; }
reload() { set -- "$(reloads)" && kill -HUP "${pid_of[g]}" && wait_for has_reloaded "$1"; }
start_issuer() { start issuer "${node[@]}" issuer.mjs && wait_for curl -fsS http://127.0.0.1:9000/jwks; }
token_of() { "${people[@]}" tokens "$1" | jq -r ".${2:-access_token}"; }
# call BEARER [TOOL]: prints the status; the response is in the file "answer".
call() {
  printf 'Authorization: Bearer %s\n' "$1" >header
  curl -sS -m 60 -o answer -w '%{http_code}' -H @header "$url/mcp/desk" \
    -d '{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"'"${2:-whoami}"'"}}'
}
answers() { [ "$(call "$2")" = "$1" ]; }
has_lines() { [ "$(grep -cE -- "event=call .*$2" g.log)" = "$1" ]; }
# tells PATTERN <TOKEN
tells() { { "$gateway" --config g.yaml --check-token || true; } | tee /dev/stderr | grep -E -- "$1" >/dev/null; }
offered() { curl -fsS -H "Authorization: Bearer $pass" "$url/capabilities" | jq -e '.capabilities | length == 2'; }

# The first token of the user "brief" is nearly beyond the gateway's 30 s for the issuer's clock.
# A client can refresh for two requests at once, which would end its grant if refresh tokens were rotated.
block js | sed "/^new Provider/a rotateRefreshToken: false,\\
  formats: { customizers: { jwt({ oidc }, token, { payload }) {\\
  if (payload.sub === 'brief' && oidc.params.code) payload.exp = payload.iat - 30 + $BRIEF_S; } } }," >issuer.mjs
start_issuer
tenants=${tenants/name: one,/name: one, seal: required,}
more_ports=$gateway_ports
side_by_side
start_cluster 'r s' 'role: trunk' 'leases: {restart-grace-s: 1}'
start_gateway g 7680 plain
ln -s g.yaml gateway.yaml # where the router looks
pass=$(make_pass client)
make_pass tools --offer 'mcp/*' --router /run/s/local/local --file tools.agent >/dev/null
start demo "${bridge[@]}" tools.agent --mcp demo -- "${node[@]}" \
  "$modules/@modelcontextprotocol/server-everything/dist/index.js" stdio
start desk "${bridge[@]}" tools.agent --mcp desk -- "${servers[@]}" desk
wait_for offered

# ---- One block of settings, one pass, one reload.
block yaml | tail -n +2 >>g.yaml
printf '      - {claim: sub, has: %s}\n' 'bob, tools: [desk/whoami]' 'brief, call: [mcp/desk]' >>g.yaml
set_up() {
  eval "$(block sh | sed "s|^sluice |ask |; s|/etc/sluice/||; s|-g sluice-gateway||; s|^systemctl .*|$1|
    s|^sluice-gateway .*|\"\$gateway\" --config g.yaml --check >/dev/null|")"
}
set_up reload
sed "s|^\( *\)issuer: .*|&\n\1keys: $work/g.yaml|" g.yaml >keys.yaml
check "--check reads a file of keys" refused 'is not a JWKS' "$gateway" --config keys.yaml --check
check "the gateway gets the issuer's keys" logged g 'event=issuer_keys .* keys=1'

start clients "${people[@]}" clients
# lint: allow limit: eight clients wait for their tokens to expire
collect clients 90
is "two clients at three addresses, mcp-remote and a WebSocket sign in, call and renew" \
  "$(grep -c ^renewed clients.log)" 8
check "two users have different tools, and nothing leads round a grant" timeout 60 "${people[@]}" rights
check "each of the seven attempts is in the record" wait_for has_lines 7 'user=bob .* result=denied delivered=no'
check "as is the call that was allowed" has_lines 1 'user=ann .* to=mcp/desk .* tool=wipe.all member=\S+ result=ok'
check "users are agents" gets true 'any(.agents[].name; startswith("acme/prod/people/ann.gw-"))' agent list

# ---- Tokens.
ann=$(token_of ann)
check "--check-token shows the grants" tells '^grant 1 +fits +groups has engineering: call mcp/\*' <<<"$ann"
is "so does gateway show" "$(get '."sign-in.grants"[0] | "\(.has) \(.call[0])"' gateway show --file g.yaml)" \
  'engineering mcp/*'
is "the server learns the user" "$(call "$ann") $(jq -r '.result.content[0].text | fromjson |
  ."sluice/caller" | .service + " " + .user' answer)" '200 acme/prod/people ann'
id_token=$(SCOPE='openid fleet' token_of ann id_token)
is "an ID token is refused" "$(call "$id_token") $(jq -r '.detail[:8]' answer)" '401 audience'
check "and --check-token says why" tells "^audience +FAILS aud is '.*', not '$url'" <<<"$id_token"
# Newer versions of curl do not send such a long header. The gateway may close the connection before its end.
(printf 'POST /mcp/desk HTTP/1.1\r\nHost: 127.0.0.1:7680\r\nAuthorization: Bearer %s%01000000d\r\n\r\n' "$ann" 0 \
  >/dev/tcp/127.0.0.1/7680) 2>/dev/null || true
becomes "so is a token of 1 MB" 1 refusals g long_headers
call "$(token_of $'a"b\nevent=call user=ann')" >/dev/null
check "a user's name stays text" wait_for has_lines 1 'user="a\\"b\\nevent=call user=ann" client=.* result=denied'
is "the client for Python takes a token" "$(SLUICE_PASS=$ann /usr/bin/python3 -B -c "import sluice.sync
with sluice.sync.Agent(routers='ws://127.0.0.1:7680') as agent: print(agent.name.split('.')[0])")" acme/prod/people/ann

# ---- The pass of the users.
check "revoking a user's agent points to the setting" grep "user 'bob' .*sign-in.blocked" \
  <(ask revoke --tenant 1 "$(get 'first(.agents[] | select(.name | contains("/bob."))).id' agent list)" 2>&1)
expired=$(make_pass late --lasts 1s)
wait_for answers 401 "$expired" # The pass may have expired during this call.
check "an expired pass is rejected" answers 401 "$expired"
check "and reported" wait_for gets true 'any(.problems[]; .name == "gateway_pass_expired")' status
check "and logged" logged g 'event=pass_expired .*e2e/test/late'
ask revoke --file people.pass >/dev/null
check "without a good pass, users get 503" wait_for answers 503 "$ann"
check "which is a problem" wait_for gets true 'any(.problems[]; .name == "users_pass_refused")' status
set_up ''
check "a new one needs no reload" wait_for answers 200 "$ann"

# ---- The issuer.
kill9 issuer 2>/dev/null
start_issuer
ann=$(token_of ann)
is "the first token of a new key works" "$(call "$ann")" 200
fetches=$(gateway_metric g sluice_gateway_issuer_fetches_total) refused=$(refusals g bad_token) began=$SECONDS
check "1000 tokens of unknown keys do not disturb 1000 calls" env TOKEN="$ann" timeout 120 "${people[@]}" load
check "they cause one request in 10 s at most" test "$(gateway_metric g sluice_gateway_issuer_fetches_total)" \
  -le $((fetches + 1 + (SECONDS - began) / 10))
is "each is counted once" "$(refusals g bad_token)" $((refused + 1000))
check "1000 calls have 1000 lines" wait_for has_lines 1000 'user=ann .* tool=count .* result=ok'
check "unknown keys are logged" logged g 'event=token_refused .*has no key'
check "the log has no argument, token or pass" not grep -E 'private|eyJ[A-Za-z0-9_-]*\.|sluice-pass' g.log

unknown=$(printf '{"alg":"RS256","kid":"x"}' | base64 | tr -d =).${ann#*.}
kill -STOP "${pid_of[issuer]}"
reload
is "while the issuer hangs, known keys and passes work, and other keys get 503" \
  "$(call "$ann") $(call "$pass") $(call "$unknown") $(refusals g no_issuer)" '200 200 503 1'
kill9 issuer 2>/dev/null
check "an issuer that is away is a problem" wait_for gets true 'any(.problems[]; .name == "issuer_away")' status
is "known keys and passes still work" "$(call "$ann") $(call "$pass")" '200 200'

make_certificate
unset SSL_CERT_FILE CURL_CA_BUNDLE
start flood "${servers[@]}" flood gateway.crt gateway.key
wait_for logged flood listening
sed -i 's|issuer: .*|issuer: https://127.0.0.1:9001|' g.yaml
check "an issuer needs a certificate of a known authority" tells '^keys +FAILS .*certificate' </dev/null
echo '    ca-file: gateway.crt' >>g.yaml
stop g
run_gateway g
check "one that answers with 1 GB is cut off" logged g 'event=issuer_away .*more than 1 MiB'
is "and the gateway starts all the same" "$(call "$pass")" 200
finish
