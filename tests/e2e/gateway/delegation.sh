#!/usr/bin/env bash
# A backend names its users through the gateway. They get their own MCP sessions on two replicas, their own job keys and
# their own audit lines, and no client can forge a user.
# shellcheck disable=SC2317  # functions are called by name
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$(dirname "$0")/bridges.sh"
# shellcheck source=tests/e2e/jobs/jobs.sh
. "$source_root/tests/e2e/jobs/jobs.sh"
tenants=${tenants/name: one/name: one, jobs: true}
start_gateway_router "jobs: {directory: $work/jobs, min-free-mb: 1}
capabilities: [{address: mcp/shop, tenant: 1, policy: hash}]"
start_jobs j
(umask 077 && make_pass people --users >"$work/people.pass")
start provider /usr/bin/python3 "$source_root/tests/e2e/contract/access_servers.py"
start shop /usr/bin/python3 -B "$source_root/tests/unit/dataplane/bridges/mcp_shop.py"
wait_for curl -fsS http://127.0.0.1:9000/keys
wait_for logged shop '^http://'
shop=$(grep '^http://' "$work/shop.log")
start_gateway g 8443 plain 'metadata-headers: [X-Request-Id]' \
  "sign-in: {issuer: 'http://127.0.0.1:9000', pass-file: people.pass, grants: [{call: ['mcp/*']}]}"
desk=$(make_pass desk --act-for e2e/test/people)
other=$(make_pass other)
bob=$(curl -fsS http://127.0.0.1:9000/token/bob | jq -r .)
pass_file tools --offer 'mcp/*'
for replica in first second; do
  start $replica "${bridge[@]}" "$work/tools.agent" --mcp "shop=$shop/mcp" --sessions caller
done
start mirror "${bridge[@]}" "$work/tools.agent" --metadata x-request-id,order --mcp mirror -- \
  /usr/bin/python3 -B "$source_root/tests/unit/dataplane/bridges/mcp_server.py" old
wait_for gets 2 '.members | length' agent resolve mcp/shop
wait_for gets 1 '.members | length' agent resolve mcp/mirror

# request BEARER USER PATH [CURL-OPTION...]: an empty USER sends no header.
request() {
  curl -sS -m 60 -H "Authorization: Bearer $1" -H "Sluice-For-User: ${2:+e2e/test/people/$2}" "${@:4}" "${url_of[g]}$3"
}
# tool BEARER USER SERVER PARAMS [CURL-OPTION...]
tool() {
  request "$1" "$2" "/mcp/$3" "${@:5}" \
    --json "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"tools/call\", \"params\": {$4}}"
}
# seen BEARER USER FILTER [CURL-OPTION...]: forges a user in `_meta`, and filters what the server gets.
seen() {
  tool "$1" "$2" mirror '"name": "tell", "_meta": {"sluice/caller": {"user": "eve", "for_user": "eve"}}' "${@:4}" |
    jq -c ".result.lines[-1] | fromjson | .params._meta | $3"
}
# Prints the cart of each user, with the user's own name replaced by "own".
carts() {
  local user
  for user in user{1..12}; do
    tool "$desk" "$user" shop "\"name\": \"add\", \"arguments\": {\"item\": \"$user\"}" |
      jq -r '.result.content[0].text' | sed "s/\\b$user\\b/own/g"
  done | sort -u
}
answering_replicas() { sed -nE 's/.*for_user=.* to=mcp\/shop .* member=(\S+) .*/\1/p' "$work/g.log" | sort -u | wc -l; }
submit() { request "$desk" "$1" '/any/report?mode=job' -H 'Idempotency-Key: monthly' -d x; }

identity='."sluice/caller" | [.service, .user, .for_user]'
is "a server learns the delegated user" "$(seen "$desk" ann "$identity")" '["e2e/test/desk",null,"e2e/test/people/ann"]'
is "a forged user is stripped" "$(seen "$other" '' "$identity" -H 'Sluice-User: forged')" '["e2e/test/other",null,null]'
is "a signed-in user stays the same user" "$(seen "$bob" '' '."sluice/caller".user')" '"bob"'
is "a pass without the claim cannot name a user" "$(tool "$other" ann mirror '"name": "tell"' | jq -r .reason)" denied
is "nor can a signed-in user" "$(tool "$bob" ann mirror '"name": "tell"' | jq -r .reason)" denied
is "metadata and a listed header reach the server" \
  "$(seen "$desk" ann '.baggage | split(",") | sort' -H 'Sluice-Metadata: order=private' -H 'X-Request-Id: 7')" \
  '["order=private","x-request-id=7"]'

is "each delegated user starts with an empty cart" "$(carts)" own
is "and finds it again" "$(carts)" 'own own'
becomes "the users of one pass spread over the replicas" 2 answering_replicas

id=$(submit ann | jq -r .id)
is "a job keeps its user" "$(request "$desk" '' "/jobs/$id" | jq -r .user)" e2e/test/people/ann
is "the same user may repeat the key" "$(submit ann | jq -r .id)" "$id"
is "another user does not get that job" "$(submit bob | jq -r .code)" 422

check "the submission is audited" wait_for logged g "service=e2e/test/desk .*for_user=e2e/test/people/ann .* job=$id"
check "and so is the denied attempt" logged g 'user=bob .*for_user=e2e/test/people/ann .*result=denied'
check "the log has no metadata" not mentions private cat "$work/g.log"
finish
