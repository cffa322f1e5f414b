#!/usr/bin/env bash
# Measures the console in Chromium, beside a real router with very many agents. Prints one JSON object per result, for
# scripts/bench. Needs root; runs in namespaces of its own.
#
#   --smoke       a quick run with 2000 agents; its figures are meaningless
#   --agents N    default: 1000000    --runs N    default: 5    --seconds S    for each share of a core; default: 20
#   --capabilities N   that the agents offer; default: 100000. Twenty more are called
#
#   first-page     from opening the link to the verdict, the map of services and the figures
#   search         from the last key to the result, for one agent, for none, and for a text that all have
#   status         `sluice status` as the console asks it, while searches follow each other without a pause
#   open-page      processor time with the first page open: what the console and the control plane take beyond what
#                  the control plane takes without a console; and all processes of the browser, which has no GPU here
agents=1000000 capabilities=100000 runs=5 seconds=20
read_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --smoke) agents=2000 capabilities=1000 runs=1 seconds=1 ;;
      --agents) agents=$2 && shift ;;
      --capabilities) capabilities=$2 && shift ;;
      --runs) runs=$2 && shift ;;
      --seconds) seconds=$2 && shift ;;
      --help) sed -n '2,/^agents=/s/^# \{0,1\}//p' "$0" && exit ;;
      *) echo "unknown option $1; see --help" >&2 && exit 2 ;;
    esac
    shift
  done
}
read_options "$@"
# shellcheck source=tests/e2e/router.sh disable=SC2317,SC2016  # functions are called by name; JavaScript
. "$(dirname "$0")/../../tests/e2e/router.sh"
# shellcheck source=tests/e2e/console/browser.sh
. "$source_root/tests/e2e/console/browser.sh"
exec 3>&1 1>&2

# result NAME UNIT [WHAT] <VALUES
result() {
  jq -sc --arg name "$1" --arg unit "$2" --arg what "${3:-}" --argjson agents "$agents" \
    --argjson capabilities "$capabilities" 'sort | {name: $name,
    params: ({agents: $agents, capabilities: $capabilities, what: $what} | del(.what | select(. == ""))), unit: $unit,
    min: .[0], median: .[length / 2 | floor], max: .[-1], runs: length}' >&3
}
# processor_ns PID...
processor_ns() {
  local pid
  for pid in "$@"; do cat "/proc/$pid"/task/*/schedstat 2>/dev/null || true; done |
    awk '{ns += $1} END {printf "%.0f", ns}'
}
share() { jq -n "($2 - $1) / $seconds / 1e7"; }

awk -v agents="$agents" -v capabilities="$capabilities" 'BEGIN {
  for (i = 0; i < agents; i++)
    printf "bench/prod/service%d/%d 1 10.77.2.2:%d work/%d\n", i % 1000, i, 1024 + i % 60000, i % capabilities
}' >/run/agents
# A part of each table is kept for the second tenant, whose services are called.
write_router r 'memory-mb: 512' "routes: $((agents + 2 * capabilities + 16384))" \
  "groups: $((2 * capabilities + 4096))" "members: $((2 * agents + 4096))" <<YAML
$two_ports
agents-file: /run/agents
store: {agents: $((agents + 1000))}
YAML
wait_ready() { wait_for 600 is_ready "$1"; }
start_router r 1 2
wait_for 600 gets idle .base.state status

before=$(processor_ns "${pid_of[r-cp]}")
sleep "$seconds"
alone=$(share "$before" "$(processor_ns "${pid_of[r-cp]}")")

start_console r
start_browser
for name in server caller; do
  ask pass create "bench/prod/$name" --tenant 2 --offer 'called/*' --router 10.77.1.1 --file "$work/$name.agent"
done >/dev/null
for i in {1..20}; do start_in h1 "server$i" "$sluice" answer "called/$i" --file "$work/server.agent"; done
for _ in $(seq "$runs"); do
  for i in {1..20}; do wait_for 60 in_host h1 "$sluice" ask "@called/$i" --file "$work/caller.agent" --data x; done
  visit about:blank
  visit "$link"
  shows '#view:has(.drawing .line):has(.tile) h1' '' >/dev/null
  in_page 'return performance.now()'
done | result first-page ms

mapfile -t browser < <(pgrep chromium)
before=$(processor_ns "${pid_of[r-cp]}" "${pid_of[console]}")
browser_before=$(processor_ns "${browser[@]}")
sleep "$seconds"
jq -n "$(share "$before" "$(processor_ns "${pid_of[r-cp]}" "${pid_of[console]}")") - $alone" |
  result open-page '% of a core' router
share "$browser_before" "$(processor_ns "${browser[@]}")" | result open-page '% of a core' browser

view agents
# shellcheck disable=SC2016  # JavaScript
for search in "one /$((agents - 1))" 'none nobody' 'all prod'; do
  for _ in $(seq "$runs"); do
    in_page 'const input = document.querySelector("input");
      const find = (text) => new Promise((resolve) => {
        const began = performance.now();
        input.value = text;
        input.dispatchEvent(new Event("input"));
        const timer = setInterval(() => {
          if (!document.querySelector("footer").textContent.includes(`--search ${text} `)) return;
          clearInterval(timer);
          resolve(performance.now() - began);
        }, 5);
      });
      return find("other").then(() => find(arguments[0]));' "${search#* }"
  done | result search ms "${search%% *}"
done
stop_browser

start searches bash -c 'while "$@" >/dev/null; do :; done' - "$sluice" --socket /run/r/api.sock agent list \
  --search nobody --limit 200
for _ in $(seq $((runs * 10))); do
  in_host desk curl --silent --fail --noproxy '*' --output /dev/null --write-out '%{time_total}\n' \
    --header "Authorization: Bearer ${link#*=}" "${link%%#*}api/status"
done | jq '. * 1000' | result status ms 'while searching'
check "the searches have not failed" alive searches
stop searches
finish
