#!/usr/bin/env bash
# The examples of config/manual/services/metadata-and-users.md. The same services then show that Python's calls inherit
# between agents with different links, and that a bridge tells its server the user and the listed metadata.
# shellcheck source=tests/e2e/sdk/user.sh
. "$(dirname "$0")/user.sh"

SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONPATH=$source_root/include/sdk/python
mkdir node_modules
ln -s "$sdk_modules/sluice-agent" node_modules
start dev sluice dev

take_blocks services/metadata-and-users.md
for block in "${blocks[@]}"; do
  # shellcheck source=/dev/null
  case $block in
    *.sh) . "$block" >>output ;;
    *.text) expected=$(cat "$block") ;;
    *) save "$block" || true ;;
  esac
done
is "Python, TypeScript, the CLI and curl each reach the last service" "$(grep -oF "$expected" output | wc -l)" 4

cp "$source_root/tests/e2e/sdk/metadata_links.py" .
check "calls inherit between the library, the gateway and a test message" timeout 120 python3 metadata_links.py \
  "$(sluice dev --env --json --name plain | query .SLUICE_PASS)"

call_tool() {
  curl -fsS -m 60 "$SLUICE_URL/mcp/$1" -H "Authorization: Bearer $SLUICE_PASS" \
    -H 'Sluice-Metadata: request=7,private=1' -H 'Sluice-For-User: dev/dev/web/ann' \
    --json '{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"'"$2"'"}}' | sed -n 's/^data: //; /^{/p'
}
is "a tool sees both values" "$(call_tool orders mine | query '.result.content[0].text')" "$expected"
start bridge sluice-bridge --mcp told --metadata request -- \
  python3 "$source_root/tests/unit/dataplane/bridges/mcp_server.py" new
wait_for logged bridge 'serving mcp/told'
meta=$(call_tool told tell | query '.result.lines[-1] | fromjson | .params._meta')
is "a bridged server gets the user and only the listed key" \
  "$(query '.baggage + " " + .["sluice/caller"].for_user' <<<"$meta")" "request=7 dev/dev/web/ann"

# shellcheck disable=SC2046  # one word for each job
kill $(jobs -pr)
finish
