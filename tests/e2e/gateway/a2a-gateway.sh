#!/usr/bin/env bash
# Three official A2A servers offer a capability. Through the gateway, the official client streams a task and fetches it
# again: its card leads it to the member that has the task. And it gets the same from one server directly,
# through the gateway, and through a bridge of its own.
# shellcheck disable=SC2317  # functions are called by name
modules=$("$(dirname "$0")/../../../scripts/npm-modules" "$(dirname "$0")/../../support/npm") || exit 1
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$(dirname "$0")/bridges.sh"
server=$(script_with_modules "$modules" ../../interop/a2a/server.mjs)
for name in a b c; do start "server-$name" "${node[@]}" "$server" "$name"; done
start_dev 8443 tls
pass_file poet --offer poet
extension=https://example.org/rhyme/v1  # the servers demand it
for name in a b c; do
  wait_for logged "server-$name" '^http'
  start "$name" "${bridge[@]}" "$work/poet.agent" --serve "poet=$(grep '^http' "$work/server-$name.log")" \
    --header "A2A-Extensions: $extension" --header "X-A2A-Extensions: $extension"
done
wait_for gets 3 '.members | length' agent resolve poet

PASS=$(make_pass client --call poet)
export PASS
client=$(script_with_modules "$modules" a2a_client.mjs)
for version in 1.0 0.3; do
  check "a client of A2A $version streams a task and fetches it again, at each member" \
    timeout 60 "${node[@]}" "$client" "${url_of[g]}/any/poet/" "$version"
done
card=${url_of[g]}/any/poet/.well-known/agent-card.json
is "a card needs a pass" "$(curl -sS -o /dev/null -w '%{http_code}' "$card")" 401

direct=$(grep '^http' "$work/server-a.log")
pass_file bard --offer bard
pass_file asker
start bard "${bridge[@]}" "$work/bard.agent" --serve "bard=$direct"
start asker "${bridge[@]}" "$work/asker.agent" --listen 127.0.0.1:8080
wait_for gets 1 '.members | length' agent resolve bard
wait_for logged asker listening
check "the answers differ only as the manual says" env PASS="$(make_pass other --call bard)" timeout 120 "${node[@]}" \
  "$(script_with_modules "$modules" a2a_compare.mjs)" "$direct/" "${url_of[g]}/any/bard/" http://127.0.0.1:8080/any/bard/
finish
