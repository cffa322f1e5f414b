#!/usr/bin/env bash
# Stages an incident among 14 services at two routers. The culprit must head the console, and a real Prometheus with the
# supplied rules must fire one steady alert until the fault ends.
#
#   INCIDENT     stops, crashes (default), slow, hangs, blocks, errors, or none: see incident_fleet.py
#   HOLD_S       how long the alert, or the healthy state, is watched; default: 10
#   DELAY_MS     the round-trip time between the routers; default: none
#   SCREENSHOTS  a folder for pictures of the console
# shellcheck source=tests/e2e/cluster/site.sh disable=SC2317  # functions are called by name
. "$(dirname "$0")/../cluster/site.sh"
# shellcheck source=tests/e2e/console/browser.sh
. "$(dirname "$0")/../console/browser.sh"

declare -A alert_of=([stops]=Missing [errors]=Failing)
incident=${INCIDENT:-crashes}
fleet=$source_root/tests/e2e/services/incident_fleet.py
start_site 2 'metrics: {listen: "0.0.0.0:9464"}'
[ -z "${DELAY_MS:-}" ] || slow_trunk 2 "$DELAY_MS"
for n in 1 2; do start_site_gateway $n; done
cd "$work"
for name in user $(/usr/bin/python3 "$fleet" list); do
  for n in 1 2; do
    ask_of r1 pass create "e2e/shop/$name" --tenant 1 --offer "$name" --router 10.77.0.$n --file "$name-$n.agent" >out
  done
done
cat >prometheus.yml <<YAML
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [$source_root/config/deploy/monitoring/prometheus-alerts.yml]
scrape_configs: [{job_name: sluice, static_configs: [{targets: ["10.88.0.1:9464", "10.88.0.2:9464"]}]}]
YAML
start prometheus prometheus --config.file=prometheus.yml --storage.tsdb.path=/run/prometheus \
  --web.listen-address=127.0.0.1:9090
start_console r1
start_browser
start fleet /usr/bin/python3 "$fleet" "$incident"
wait_for logged fleet running
visit "$link"

# alerts_in QUERY
alerts_in() {
  curl -fsS http://127.0.0.1:9090/api/v1/query --data-urlencode "query=$1" |
    jq -r '[.data.result[].metric | "\(.alertname) \(.service)"] | join(", ")'
}
firing() { alerts_in 'ALERTS{alertstate="firing"}'; }
marked() { get_of r2 '[.services[] | select(.problem != "") | "\(.name): \(.problem)"] | join(", ")' service list; }
# warned_by_doctor [OPTION]: prints the services that make it fail.
warned_by_doctor() {
  doctor_of r1 '[.problems[] | select(.service != "" and .severity == "warn") | .service] | sort | join(" ")' "$@"
}
# values_of COMMAND: prints each change of its output during HOLD_S.
values_of() {
  local end=$((SECONDS + ${HOLD_S:-10}))
  while ((SECONDS < end)); do "$1" && sleep 2 || exit; done | uniq
}
photograph() {
  [ -n "${SCREENSHOTS:-}" ] || return 0
  screen 1440 1700 light && sleep 4
  drive GET /screenshot | base64 -d >"$SCREENSHOTS/$incident-$1.png"
}

wait_for prints 14 get_of r1 '[.services[] | select(.health == "good")] | length' service list
check "404s, denied callers, hedged calls and streams mark no service" prints '' values_of marked
wanted=
if [ "$incident" != none ]; then
  wanted="SluiceService${alert_of[$incident]:-Degraded} ledger"
  touch fault
  began=$SECONDS
  check "the culprit heads the console" shows '.findings > :first-child h2' 'Service ledger'
  note "after $((SECONDS - began)) s"
  sleep 45 # The rule waits for a minute.
  photograph overview
  wait_for prints "$wanted" firing
  note "$(marked)"
  is "its alert is steady" "$(values_of firing)" "$wanted"
  case $incident in
    stops) is "its callers keep their own problems" "$(warned_by_doctor)" 'checkout ledger payments web' ;;
    slow | errors)
      check "no service fails doctor" prints '' warned_by_doctor
      is "the culprit fails doctor --strict" "$(warned_by_doctor --strict)" ledger
      ;;
  esac
  view 'service?name=ledger&tenant=1'
  check "its page shows the replicas" shows '[aria-label=Replicas]' eplica
  photograph service
  rm fault
  becomes "the alert ends with the fault" '' firing
fi
is "no other alert has fired" "$(alerts_in 'count_over_time(ALERTS{alertstate="firing"}[1h])')" "$wanted"
check "the console has no errors" prints '' browser_errors
stop_browser
finish
