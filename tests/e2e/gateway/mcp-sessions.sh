#!/usr/bin/env bash
# With --sessions caller, services and signed-in users that come through a gateway have separate carts, also with two
# replicas of the bridge. The default shares one cart, and warns.
# shellcheck disable=SC2317  # functions are called by name
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$(dirname "$0")/bridges.sh"
start_gateway_router 'capabilities: [{address: mcp/shop, tenant: 1, policy: hash}]'
(umask 077 && make_pass people --users >"$work/people.pass")
start provider /usr/bin/python3 "$source_root/tests/e2e/contract/access_servers.py"
start shop /usr/bin/python3 -B "$source_root/tests/unit/dataplane/bridges/mcp_shop.py"
wait_for curl -fsS http://127.0.0.1:9000/keys
wait_for logged shop '^http://'
shop=$(grep '^http://' "$work/shop.log")
users=(user{1..12})
grants=$(printf "{claim: sub, has: %s, call: ['mcp/*']}," "${users[@]}")
start_gateway g 8443 plain "sign-in: {issuer: 'http://127.0.0.1:9000', pass-file: people.pass, grants: [${grants%,}]}"

declare -A credential_of=([web]=$(make_pass web) [batch]=$(make_pass batch))
for user in "${users[@]}"; do credential_of[$user]=$(curl -fsS "http://127.0.0.1:9000/token/$user" | jq -r .); done
pass_file tools --offer 'mcp/*'
jq -n --arg url "$shop/mcp" '{mcpServers: {shop: {url: $url, sessions: "caller"}}}' >"$work/mcp.json"
start first "${bridge[@]}" "$work/tools.agent" --mcp "shop=$shop/mcp" --sessions caller
start second "${bridge[@]}" "$work/tools.agent" --config "$work/mcp.json"
start common "${bridge[@]}" "$work/tools.agent" --mcp "common=$shop/mcp"
wait_for gets 2 '.members | length' agent resolve mcp/shop
wait_for gets 1 '.members | length' agent resolve mcp/common

# rpc CALLER PATH METHOD [PARAMS]
rpc() {
  curl -sS -m 60 -H "Authorization: Bearer ${credential_of[$1]}" -H 'Accept: application/json' \
    --json "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"$3\", \"params\": {${4:-}}}" "${url_of[g]}$2"
}
# add CALLER PATH TOOL: adds the caller's name, and prints the cart.
add() {
  rpc "$1" "$2" tools/call "\"name\": \"$3\", \"arguments\": {\"item\": \"$1\"}" | jq -r '.result.content[0].text'
}
# carts PATH TOOL: prints the cart of each caller, with its own name replaced by "own".
carts() {
  local caller
  for caller in "${!credential_of[@]}"; do add "$caller" "$@" | sed "s/\\b$caller\\b/own/g"; done | sort -u
}
sessions() { curl -fsS -m 60 "$shop/sessions"; }

is "each caller starts with an empty cart" "$(carts /mcp/shop add)" own
is "and finds it again at the other endpoint" "$(carts /mcp shop__add)" 'own own'
is "each caller and each bridge has one session" "$(sessions)" $((${#credential_of[@]} + 3))
is "a caller's list comes from its session" \
  "$(rpc user1 /mcp/shop tools/list | jq -r '[.result.tools[].name] | unique | join(" ")')" 'add ask remove-user1'
# The gateway fetches these lists itself, and each could come from the wrong replica by chance.
merged_lists() {
  local user
  for user in "${users[@]}"; do
    rpc "$user" /mcp tools/list | jq -r '[.result.tools[].name | select(startswith("shop__remove"))] | join(" ")' |
      sed "s/-$user\$/-own/"
  done | sort -u
}
becomes "and so does its merged list" shop__remove-own merged_lists

stop first
check "a failover mixes no carts" prints '' sed -E '/^own( own own)?$/d' <(carts /mcp/shop add)
is "the stopped bridge has deleted its sessions" "$(sessions)" $((${#credential_of[@]} + 2))
stop second
is "and so has the other" "$(sessions)" 1

add web /mcp/common add >/dev/null
is "by default, callers share a cart" "$(add batch /mcp/common add)" 'web batch'
add user1 /mcp/common add >/dev/null
is "and the bridge warns once" "$(grep -c -- '--sessions caller' "$work/common.log")" 1
finish
