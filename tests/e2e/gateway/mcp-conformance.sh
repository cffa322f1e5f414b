#!/usr/bin/env bash
# On request (scripts/test --suite conformance): each of MCP's conformance scenarios for 2026-07-28 that a server passes
# directly also passes through gateway and bridge. They need Node.js 22 or later: in PATH, or named by SLUICE_NODE.
here=$(dirname "$0")
new_node=${SLUICE_NODE:-node}
"$new_node" -e 'process.exit(parseInt(process.versions.node) < 22 ? 1 : 0)' ||
  { echo "Bail out! the conformance scenarios need Node.js 22 or later; set SLUICE_NODE"; exit 1; }
modules=$("$here/../../../scripts/npm-modules" "$here/../../support/npm") || exit 1
suite=$("$here/../../../scripts/npm-modules" "$here/conformance")/.bin/conformance || exit 1
sdk=$("$here/../../../scripts/npm-modules" --sdk) || exit 1
# shellcheck source=tests/e2e/gateway/bridges.sh
. "$here/bridges.sh"
start_dev 8080 plain 'url: http://127.0.0.1:7001' 'origins: ["http://127.0.0.1:7001"]'
start server env PASS="$(make_pass client)" "$new_node" "$(script_with_modules "$modules" conformance/server.mjs)" \
  7000 7001 8080
wait_for logged server listening
pass_file tools --offer mcp/test
start bridge "${bridge[@]}" "$work/tools.agent" --mcp test=http://127.0.0.1:7000/mcp
wait_for gets 1 '.members | length' agent resolve mcp/test

# run NAME URL: writes the scenarios without a failed check to $work/NAME.passed.
run() {
  local checks_file
  "$new_node" "$suite" server --url "$2" --requirements 2026-07-28 --output-dir "$work/$1" >"$work/$1.out" 2>&1 || true
  for checks_file in "$work/$1"/*/checks.json; do
    if jq -e 'any(.status == "SUCCESS") and all(.status != "FAILURE")' "$checks_file" >/dev/null; then
      basename "$(dirname "$checks_file")" | sed -E 's/^server-//; s/-[0-9]{4}-[0-9]{2}-[0-9]{2}T.*//'
    fi
  done | sort >"$work/$1.passed"
  note "$1: $(wc -l <"$work/$1.passed") of $(find "$work/$1" -name checks.json | wc -l) scenarios pass"
}
run directly http://127.0.0.1:7000/mcp
run through http://127.0.0.1:7001/mcp/test
check "the server passes at least the 37 required scenarios" test "$(wc -l <"$work/directly.passed")" -ge 37
check "all that pass directly pass through the gateway" \
  prints '' comm -23 "$work/directly.passed" "$work/through.passed"

# An App has only tools, so the scenarios for resources, prompts and requests for input do not apply to it.
mkdir "$work/apps"
cp "$here"/conformance/app.* "$work/apps"
ln -s "$sdk" "$work/apps/node_modules"
pass_file py --offer 'py/**' --offer mcp/py
make_pass ts --offer 'ts/**' --offer mcp/ts --router ws://127.0.0.1:8080 --file "$work/ts.agent" >/dev/null
start py env -C "$work/apps" /usr/bin/python3 -B -m sluice run app:app --file "$work/py.agent"
start ts "$new_node" "$work/apps/app.mjs" "$work/ts.agent"
for app in py ts; do
  wait_for gets 1 '.members | length' agent resolve mcp/$app
  run $app http://127.0.0.1:7001/mcp/$app
  is "the App '$app' passes the tool scenarios" \
    "$(grep ^tools- "$work/$app.passed" | xargs)" "$(grep ^tools- "$work/directly.passed" | xargs)"
  check "and keeps the keywords of a tool's own schema" grep -x json-schema-2020-12 "$work/$app.passed"
done
finish
