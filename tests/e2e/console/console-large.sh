#!/usr/bin/env bash
# The console beside an agent with 500 capabilities, an App with 53 tools, and a job in backoff.
#
#   SCREENSHOTS  a folder for pictures of every view
# shellcheck source=tests/e2e/gateway/gateway.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../gateway/gateway.sh"
# shellcheck source=tests/e2e/console/browser.sh
. "$(dirname "$0")/browser.sh"
SLUICE_AGENT_LIBRARY=$(program libsluice-agent.so.0)
export SLUICE_AGENT_LIBRARY PYTHONDONTWRITEBYTECODE=1
export PYTHONPATH=$source_root/include/sdk/python:$source_root/tests/e2e/console

start_dev 8080 plain
for app in store wide; do
  pass_file $app --offer '**'
  echo "name: $(agent $app)" >>"$work/$app.agent"
  start $app /usr/bin/python3 -m sluice run large_apps:$app --file "$work/$app.agent"
done
for app in store wide; do wait_for logged $app serving; done
start_console r
start_browser
visit "$link"

# ---- Tool calls count once.
pass=$(make_pass host)
# call KEY
call() {
  curl -fsS -m 60 -H "Authorization: Bearer $pass" "${url_of[g]}/mcp/kv" --json '{"jsonrpc": "2.0", "id": 1,
    "method": "tools/call", "params": {"name": "search_documents_7", "arguments": {"key": "'"$1"'"}}}' >"$work/out"
}
for key in a b c broken; do call $key; done
check "the tiles count a failed tool call once" shows .tile 'Errors25 %1 in the last'
for name in mcp/kv kv/search_documents_7; do
  becomes "although $name has it" '4 1' get '.service.total | "\(.calls) \(.errors)"' service show $name
done

# ---- Many capabilities.
check "idle services leave room for other programs" shows '[aria-label=Services] tr' dev/echo
check "and for the largest one" shows '[aria-label=Services] tr' models/
view agents
check "an agent has a few capabilities and a count" shows tr "$(agent wide)" 'and 497 more'
check "its MCP server is among them" shows tr "$(agent store)" mcp/kv 'and 51 more'
is "and its name has one line" "$(in_page 'return document.querySelector("td .name[href*=store]").getClientRects()
  .length')" 1
view "agents?agent=$(agent wide)"
check "its page has all of them" shows '[aria-label=Capabilities]' variant-0 variant-498
press /variant-49
check "and a search" shows '.chips:has(> :nth-child(10):last-child)' variant-49 variant-498

# ---- A job in backoff.
refunds=accounting/refunds_with_a_name_that_is_longer/than_any_column_of_a_table
pass_file shop
submit() { "$sluice" job submit "@$refunds" --file "$work/shop.agent" --data '{}' "$@"; }
id=$(submit)
submit --delay 3d >"$work/out"
view jobs
check "a job in backoff is retrying" shows tr "$id" retrying 'its next attempt is due in 5' '<b>the bank is closed</b>'
check "and a delayed one is waiting" shows tr waiting 'it is due in 2 d'
check "the command says so too" mentions 'it is retrying at 20' ask job show "$id" --tenant 1

# ---- Every view fits the window, and so do its tables.
views=('' 'service?name=mcp/kv' "service?name=$refunds" fleet traffic agents "agents?agent=$(agent wide)" capabilities
  "capabilities?address=$refunds" paths jobs "jobs?id=$id" tenants history)
for width in 1440 900 360; do
  screen $width 1500 light
  for n in "${!views[@]}"; do
    view "${views[n]}"
    shows '#view:not(:has(.panel:not([hidden]) .loading)) .panel' '' >/dev/null
    is "'${views[n]}' fits $width pixels" "$(in_page 'return [document.documentElement,
      ...document.querySelectorAll(".scroll")].every((one) => one.scrollWidth <= one.clientWidth)')" true
    [ -z "${SCREENSHOTS:-}" ] || drive GET /screenshot | base64 -d >"$SCREENSHOTS/$width-$n.png"
  done
done
check "the browser has logged no error" prints '' browser_errors
stop_browser
finish
