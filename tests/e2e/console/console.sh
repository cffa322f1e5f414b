#!/usr/bin/env bash
# The console in Chromium, beside three routers: every view, the keyboard, a phone's width, texts with markup, and five
# kinds of trouble on the first page. The times that these take are printed; the test's own limits are generous.
# shellcheck source=tests/e2e/cluster.sh disable=SC2317,SC2016  # functions are called by name; JavaScript
. "$(dirname "$0")/../cluster.sh"
# shellcheck source=tests/e2e/console/browser.sh
. "$(dirname "$0")/browser.sh"
programs=$build/tests/unit/include/sdk

markup='<img src=x onerror=window.ran=1><script>window.ran=1</script>'
mkdir -p /run/r/state
mount -t tmpfs -o size=64m,mode=755 tmpfs /run/r/state
tenants=${tenants/name: one,/name: one, rate: 1000, burst: 1000,}
side_by_side
start_cluster 'r s t' 'role: trunk' "capabilities: [{address: work, policy: least}]
leases: {restart-grace-s: 1}
rules: [{name: no-markup, tenant: 1, literal: '$markup', action: drop}]"
for name in busy idle bob shop; do file_for r $name 10.77.1.1; done
file_for r files 10.77.2.1
start_console r
start_browser
wait_for agrees r

# ---- Locked, then open.
view ''
check "without the secret, the page says how to get in" shows .locked 'sluice console --link'
visit "$link"
check "the first page says that all is well" shows h1 'All is well'
is "the secret has left the address" "$(drive GET /url)" "${link%%#*}#/"
check "the page shows its command" shows .verdict 'sluice --socket /run/r/api.sock status'
view fleet
check "the map has the ports and the routers" shows .map p1 core 'This routerr' 's0 agents' 't0 agents'

# ---- A service at another router.
start_in h2 files "$sluice" answer mcp/files --file "$work/files.agent"
call() { in_host h1 "$sluice" ask @mcp/files --file "$work/shop.agent" --data x "$@"; }
wait_for call
# The pages show the last minute, which a slow browser can outlast.
keep_calling() { while [ ! -e "$work/enough" ]; do call --wait 1 && sleep 1; done; }
start caller keep_calling
wait_for gets e2e/test/files '.services[] | select(.recent.calls > 0).served_by[]' service list
view ''
check "the first page draws who calls it" shows .calls 'e2e/test/shop → mcp/files' 'e2e/test/files'
check "it is among the MCP servers" shows '[aria-label="MCP servers"] tr' files
in_page 'document.querySelector(".calls .service").focus()' >/dev/null
press '\n'
check "the keyboard reaches its page, with members" shows '[aria-label=Replicas] tr' "$(agent files)" 'at s' '100 %'
check "and callers" shows '[aria-label=Callers] tr' e2e/test/shop
touch "$work/enough"
reap caller

check "a panel does not repeat the socket" shows 'footer .command[data-copy*="--socket"]' 'sluice service show'
in_page 'window.honest = fetch;
  window.fetch = async (...given) => {
    const reply = await (await honest(...given)).json();
    const rows = given[0].includes("service/list") && reply.answer?.services;
    if (rows) rows.push({...rows[0], name: "stopped", health: "idle", members: 0, problem: ""});
    return Response.json(reply);
  };' >/dev/null
view ''
check "a stopped service is only counted" shows '[data-inactive]' 'Show 1 without replicas'
is "and is not listed" "$(in_page 'return document.querySelector(".grid").textContent.includes("stopped")')" false
in_page 'document.querySelector("[data-inactive]").click()' >/dev/null
check "until the user asks for it" shows '[aria-label=Services] tr' stopped
in_page 'window.fetch = honest' >/dev/null

# ---- The views.
for name in busy idle; do start_in h1 $name "$programs/slow-agent" "$work/$name.agent" $name; done
wait_for gets 2 '.usable' capability members work --tenant 1
start_in h1 bob "$programs/agent-burst" "$work/bob.agent" "$(agent busy)" 20 1000
check "the command lists shares and loads" wait_for gets 'busy 0.5 20, idle 0.5 0' \
  '.candidates | map("\(.name | split("/")[2]) \(.share) \(.load)") | sort | join(", ")' \
  capability members work --tenant 1
listen_at h2 sue 10.77.2.1 s

view history
press /
check "the key / leads to the search" shows h2 agents
press IDLE
check "a part of a name finds the agent" shows .panel '1 agent' "$(agent idle)" 'agent list --search IDLE --limit 200'
is "the search has an address" "$(drive GET /url)" "${link%%#*}#/agents?search=IDLE"
press '\t\t\t\n'
check "the keyboard reaches the agent and its route" shows .grid '10.77.1.2:' 'Next hop'
view "agents?search=$(agent sue)"
check "a whole name is found at another router" shows_afar tr "$(agent sue)" 'at s'

view capabilities
check "the capabilities are listed" shows tr work 2
is "with one field" "$(in_page 'return [...document.querySelectorAll(".field")].filter((one) => one.checkVisibility())
  .length')" 1
press '/work and'
check "half an expression is explained" shows .failed 'a name is missing at the end'
press ' not beta'
check "and the whole one" shows .reading 'not beta' '2 of 2 replicas'
view 'capabilities?address=work'
check "members have shares and loads" shows tr "$(agent busy)" '50 %20'
stop bob

has_trace() { [ "$(get_of "$1" '.messages | length' trace --recent)" -gt 0 ]; }
send_at h1 ann 10.77.1.1 r sue --trace --text hello
for name in r s; do wait_for has_trace $name; done
view paths
check "the traced message is offered" shows tr "#$(get '.messages[0].sequence' trace --recent)" forward
in_page 'document.querySelector("td a").click()' >/dev/null
check "its path leads over two routers" shows_afar .hops 'rforwardport p1 → core' 'sforwardport core → p2'

options ann 10.77.1.1
run_as h1 ann send "$(agent sue)" "${given[@]}" "${endless[@]}" --rate 200
view tenants
check "tenants stand against their limits" shows .tenant one 'of 1,000' '0 of 10,000'
check "the rate of a tenant is measured" wait_for gets true \
  '.tenants[0].messages_per_second | . > 100 and . < 400' tenant limits
view traffic
check "rates are drawn" in_page 'return new Promise((resolve) => setInterval(() => {
  if (Chart.getChart(document.querySelector("canvas"))?.data.datasets[0]?.data.some(({y}) => y > 100)) resolve(true);
}, 50));'
stop ann
view 'fleet?port=core'
check "a port shows all that the command knows" shows .facts 192.0.2.1/24 'Source guard'

# ---- Markup.
rejects_markup() { exits_with 2 "<b>' is not (valid|allowed)" ask "$@"; }
check "an agent's name cannot have markup" rejects_markup agent add 'a/b/c/<b>' 10.77.1.9:1 --tenant 1
check "nor a router's" rejects_markup config set router.name '<b>'
view tenants
check "a rule's markup is text" shows tr no-markup script
ask config set tenants.two.rate 77 >"$work/out"
ask config commit --comment "$markup" >"$work/out"
view history
check "so is a comment" shows .timeline "${markup}20"
check "the history shows the change" shows tr tenants.two.rate 77
view "agents?agent=$(jq -rn --arg text "$markup" '$text | @uri')"
check "an error that cites markup is text" shows .failed "$markup"
# lint: allow status: the next check looks for this call
not in_host h1 "$sluice" ask "@$markup" --file "$work/shop.agent" --data x --wait 0.1 >"$work/out" 2>&1
view "service?name=$(jq -rn --arg text "$markup" '$text | @uri')"
check "so is a destination that a caller has made up" shows .calls "e2e/test/shop → $markup"
# As if a router of another make had let such names in.
in_page 'const [markup] = arguments;
  window.honest = fetch;
  window.fetch = async (...given) => new Response((await (await honest(...given)).text())
    .replaceAll("e2e/test", markup).replaceAll(`"s"`, JSON.stringify(markup)));' "$markup" >/dev/null
view agents
check "the name of an agent would be text" shows 'td a' "$markup/idle/1"
view fleet
check "and that of a router" shows .stop "$markup"
view ''
check "and that of a card" shows .calls "$markup/files"
in_page 'window.fetch = async () => new Response("<h1>Bad Gateway</h1>", {status: 502})' >/dev/null
check "a proxy's error is not blamed on the router" shows h1 'The console is not answering'
is "no script has run" "$(in_page 'window.fetch = honest; return window.ran')" null

# ---- Trouble. on_first_page WHAT TEXT...: since $began.
now_ms() { date +%s%3N; }
on_first_page() {
  check "$1 is on the first page, with its remedy" shows .finding "${@:2}"
  note "$1: shown after $(($(now_ms) - began)) ms"
}
stop files
began=$(now_ms)
is_missed() { not call --wait 0.1 && gets true 'any(.problems[]; .name == "service_missing")' status; }
wait_for is_missed
on_first_page "a missing service" mcp/files e2e/test/shop 'sluice service show mcp/files'
check "the map says so in words" shows '.calls .service.fail' mcp/files 'no replica'
check "its drops are a part of that finding" shows .finding mcp/files 'Drops related to this'

options ann 10.77.1.1
began=$(now_ms)
run_as h1 ann send "$(agent sue)" "${given[@]}" --text "$markup"
on_first_page "a drop" 'refused by a content rule: 1 message dropped' 'sluice rule list'
collect ann
check "the command has the same remedy" grep -q 'about rule: `sluice rule list`' <(ask drops)

began=$(now_ms)
ip -n h1 link set dev wire1 down
on_first_page "a pulled cable" 'Port p1' 'has no link' 'ip link set wire1 up'

began=$(now_ms)
kill -KILL "${pid_of[t-dp]}" "${pid_of[t-cp]}"
on_first_page "a killed router" 't: ' 'sluice node force-leave t'
view fleet
check "the map marks it" shows '.stop.fail[title=t]' t
view ''
kill9 t-dp
kill9 t-cp

began=$(now_ms)
dd if=/dev/zero of=/run/r/state/filler bs=1M 2>"$work/out" || true
on_first_page "a full disk" 'the disk of the store is full' 'df -h /run/r/state'
rm /run/r/state/filler

screen 360 740 dark
for each in '' 'service?name=mcp/files' fleet traffic agents 'capabilities?address=work' paths tenants history; do
  view "$each"
  shows '#view:not(:has(.loading)) .panel' ' ' >/dev/null
  is "'$each' fits a phone" "$(in_page 'return document.documentElement.scrollWidth <= innerWidth')" true
done
is "the page follows the dark theme" "$(in_page 'return getComputedStyle(document.body).colorScheme')" dark

view ''
in_page 'window.fetch = async (...given) =>
  new Response((await (await honest(...given)).text()).replace(`"notices"`, `"renamed"`))' >/dev/null
check "a page of another release says so" shows .finding 'reload this page'
in_page 'window.fetch = honest' >/dev/null
shows .verdict 'Router r' >/dev/null
view history

stop r-cp
check "every view says when its router is gone" shows .banner 'The router is not answering'
view ''
check "and the first page what to do" shows .finding 'systemctl start sluice-controlplane'
start_controlplane r
check "the page goes on when it is back" shows .verdict 'Router r'

check "the browser has logged no error" prints '' browser_errors
is "and asked no other host" "$(hosts_asked)" 127.0.0.1:9465
kill -STOP "${pid_of[console]}"
began=$(now_ms)
on_first_page "a tunnel that hangs" 'has stopped or is unreachable'
check "old figures are not called live for long" test $(($(now_ms) - began)) -lt 14000
kill -CONT "${pid_of[console]}"
shows .verdict 'Router r' >/dev/null
stop console
is "the console ends in order" "$exit_status" 0
check "the page says that the console is gone" shows h1 'The console is not answering'
stop_browser
finish
